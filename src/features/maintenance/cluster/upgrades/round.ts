/** What goes into one round of decision, and what comes out. Pure. */

import type { Situation } from '../../../../extension/disruption/decide-claim.ts';
import type { NodeProgress, Upgrade, UpgradeStatus } from '../../kinds/upgrade.ts';
import type { OwnHealth } from '../../protocol/health.ts';
import type { InstallerOrder, InstallerReport, PackageTerms } from '../../protocol/installer.ts';
import type { Member, WitnessMember } from './ports.ts';

export type Order = { readonly node: string; readonly order: InstallerOrder };
export type Answer = Order & { readonly report: InstallerReport };

export type NodeView = Member & {
  readonly isReady: boolean;
  /** Absent if the node was not asked, or did not answer. */
  readonly report?: InstallerReport | undefined;
  /**
   * Absent in the same cases as `report`. During the node's turn, `unreadyPods` counts only pods
   * that were created before the turn.
   */
  readonly health?: (OwnHealth & { readonly unreadyPods: number }) | undefined;
};

export type World = Situation & {
  readonly nodes: readonly NodeView[];
  readonly witnesses: readonly (NodeView & WitnessMember)[];
  readonly level: number;
  readonly keys: readonly string[];
  readonly nowMs: number;
  readonly monotonicMs: number;
};

/** What a leader carries from round to round. Losing it only restarts timers. */
export type Memory = {
  /** The answers to the orders of the previous round. */
  readonly answers: readonly Answer[];
  /**
   * Since when the process on trial has been healthy in every round, or since when the wait for
   * witnesses has made no progress.
   */
  readonly stable?: Lasting | undefined;
  readonly fault?: Lasting | undefined;
};

type Lasting = { readonly what: string; readonly sinceMs: number };

export type Round = World & {
  readonly upgrade: Upgrade;
  readonly others: readonly Upgrade[];
  /** The Upgrade's status, without the nodes that have left the cluster (unless they failed). */
  readonly status: UpgradeStatus;
  readonly memory: Memory;
};

/** The reason and message for the condition Healthy. */
export type Note = {
  readonly reason: string;
  readonly message: string;
  /**
   * With a remedy, the note sets Healthy to False once it has lasted for `patienceMs` (default 0).
   */
  readonly remedy?: string;
  readonly patienceMs?: number;
  /**
   * Sets Healthy to Unknown. Used for a fault that remains when the Upgrade ends, because no later
   * round could clear a False. Default: false.
   */
  readonly isUnknown?: boolean;
};

export type Step = {
  readonly status: UpgradeStatus;
  readonly note: Note;
  readonly orders?: readonly Order[];
  readonly stable?: Lasting;
};

/** How long a problem that is usually transient, such as a node's restart, is not yet a fault. */
export const PATIENCE_MS = 60_000;

/** How long to wait for a witness, which may be busy with the upgrade of another cluster. */
export const WITNESS_PATIENCE_MS = 600_000;

/**
 * Tracks since when `what` has been the case. Keeps the start time of `before` if that tracks the
 * same thing.
 */
export const lasting = (what: string, before: Lasting | undefined, nowMs: number): Lasting =>
  before?.what === what ? before : { what, sinceMs: nowMs };

/** The id of the Upgrade's installations. */
export const idOf = ({ metadata }: Upgrade): string => metadata.uid ?? '';

export const viewOf = ({ nodes, witnesses }: World, name: string): NodeView | undefined =>
  nodes.find((node) => node.name === name) ?? witnesses.find((one) => one.name === name);

/** Undefined if the Upgrade has no package for the node's architecture. */
export function termsFor(
  { upgrade, keys, level }: Round,
  report: InstallerReport,
): PackageTerms | undefined {
  const fitting = upgrade.spec.packages.find((one) => one.architecture === report.architecture);
  return fitting && { id: idOf(upgrade), digest: fitting.digest, keys, level };
}

/** The node's answer to the previous round's order with this action. */
export function answerOf(
  { memory }: Round,
  node: string,
  action: InstallerOrder['action'],
): InstallerReport | undefined {
  return memory.answers.find((one) => one.node === node && one.order.action === action)?.report;
}

export function withNode(status: UpgradeStatus, node: NodeProgress): UpgradeStatus {
  return { ...status, nodes: status.nodes.map((one) => (one.name === node.name ? node : one)) };
}

/** The progress that the status records for a machine. An unlisted machine is Pending. */
export const recordedOf = ({ status }: Round, name: string): NodeProgress =>
  status.nodes.find((one) => one.name === name) ?? { name, state: 'Pending' };

export const isWitness = ({ witnesses }: World, name: string): boolean =>
  witnesses.some((one) => one.name === name);
