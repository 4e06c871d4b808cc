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
  /** Likewise. During its turn, `unreadyPods` counts only pods from before it. */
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

/** What a leader carries from round to round. Losing it costs only time. */
export type Memory = {
  /** To the orders of the round before. */
  readonly answers: readonly Answer[];
  /** The process on trial that has been healthy in every round, or the unchanged wait for witnesses. */
  readonly stable?: Lasting | undefined;
  readonly fault?: Lasting | undefined;
};

type Lasting = { readonly what: string; readonly sinceMs: number };

export type Round = World & {
  readonly upgrade: Upgrade;
  readonly others: readonly Upgrade[];
  /** Without the nodes that have left. */
  readonly status: UpgradeStatus;
  readonly memory: Memory;
};

/** Where things stand, for the condition Healthy. */
export type Note = {
  readonly reason: string;
  readonly message: string;
  /** Makes it a fault, once it has lasted for `patienceMs` (default 0). */
  readonly remedy?: string;
  readonly patienceMs?: number;
  /** Makes Healthy Unknown. It is for a fault at the end, which no round could clear. Default: false. */
  readonly isUnknown?: boolean;
};

export type Step = {
  readonly status: UpgradeStatus;
  readonly note: Note;
  readonly orders?: readonly Order[];
  readonly stable?: Lasting;
};

/** For what usually passes by itself, such as a node's restart. */
export const PATIENCE_MS = 60_000;

/** For a witness, which may be busy with the upgrade of another cluster. */
export const WITNESS_PATIENCE_MS = 600_000;

/** Continues `before` if it is about the same thing. */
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

/** The node's answer to such an order of the round before. */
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

/** A machine that the status lacks is Pending. */
export const recordedOf = ({ status }: Round, name: string): NodeProgress =>
  status.nodes.find((one) => one.name === name) ?? { name, state: 'Pending' };

export const isWitness = ({ witnesses }: World, name: string): boolean =>
  witnesses.some((one) => one.name === name);
