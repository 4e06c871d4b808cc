/** Decides the next step of the cluster's reboots. Pure. */

import type { RebootNote } from '../../../../../agents/common/node-maintenance.ts';
import { type Claim, decideClaim } from '../../../../extension/disruption/decide-claim.ts';
import { REBOOT_STOPS } from '../../../../extension/disruption/traces.ts';
import type { NodeFacts, PolicyFacts, World } from './facts.ts';
import type { RebootResult } from './reboot-result.ts';

export type Step = { readonly node: NodeFacts; readonly message: string } & (
  | { readonly kind: 'wait' | 'evict' }
  | { readonly kind: 'order'; readonly endBoot: string }
  | { readonly kind: 'note'; readonly note: Omit<RebootNote, 'since'> }
  /** Ends the attempt: removes the reboot annotation and its cordon, and records the result. */
  | { readonly kind: 'end'; readonly reason: RebootResult['reason'] }
);

type Attempt = {
  readonly node: NodeFacts;
  readonly policy: PolicyFacts;
  readonly note: NonNullable<NodeFacts['note']>;
};

const HOUR_MS = 3_600_000;
/**
 * How long a node is skipped after an attempt, by result. This limits any reboot loop, and still
 * allows a new attempt in the next nightly window.
 */
const REST_MS: Readonly<Record<RebootResult['reason'], number>> = {
  Rebooted: 12 * HOUR_MS,
  RebootStillRequired: 12 * HOUR_MS,
  RebootFailed: 12 * HOUR_MS,
  DrainTimedOut: 12 * HOUR_MS,
  RebootCancelled: HOUR_MS / 4,
};
const NAMES_SHOWN_MAX = 3;

/** The next step. Undefined if no node is being drained or rebooted, and no node is queued. */
export function decideReboot(world: World): Step | undefined {
  const steps = world.nodes.flatMap((node) => continueAttempt(node, world) ?? []);
  return steps.find(({ kind }) => kind === 'end') ?? steps[0] ?? beginAttempt(world);
}

/** Why a node that asks for a reboot is not in the queue; undefined if it is. */
export function whyPassedOver(node: NodeFacts): string | undefined {
  const { policy, report, result } = node;
  if (report?.refusal !== undefined) return 'it cannot reboot';
  if (standingResult(node)?.reason === 'RebootStillRequired') return 'a reboot did not help';
  if (result && result.ageMs < REST_MS[result.reason]) {
    return `it rests for ${REST_MS[result.reason] / 60_000} minutes from its attempt at ${result.time}`;
  }
  return policy?.closed;
}

/** The last result, unless the node has rebooted or withdrawn its request since. */
export function standingResult({ report, result }: NodeFacts): RebootResult | undefined {
  return report?.isRequired && report.bootId === result?.bootId ? result : undefined;
}

/** True if the node is not back in time. */
export function isOverdue({ note, policy }: NodeFacts): boolean {
  return note?.phase === 'Rebooting' && note.ageMs >= (policy?.returnTimeoutSeconds ?? 0) * 1000;
}

/**
 * The node's claim on the disruption lease. Once a reboot has begun, the holder remains the policy
 * that began it.
 */
export function claimOf({ name, note, policy }: NodeFacts): Claim {
  const holder = note ? { name: note.policy } : { name: policy?.name ?? '', uid: policy?.uid };
  return {
    holder: { kind: 'RebootPolicy', ...holder },
    nodes: [name],
    stops: REBOOT_STOPS,
    care: 'routine',
    isIrrevocable: note?.phase === 'Rebooting',
  };
}

function beginAttempt(world: World): Step | undefined {
  const queue = world.nodes.filter((node) => node.report?.isRequired && !whyPassedOver(node));
  const node = queue.find(({ name }) => name !== world.voters.leader) ?? queue[0];
  if (node?.policy === undefined || node.report === undefined) return undefined;
  const { name, policy, report, isCordoned: wasCordoned } = node;
  const unwell = world.nodes.find((one) => !one.isHealthy || (one.policy && !one.report));
  const recent = world.nodes.find(
    ({ result }) => result && result.ageMs < policy.pauseSeconds * 1000,
  );
  const obstacle =
    whyUnwanted(node, world) ??
    (unwell && `node ${unwell.name} is not healthy, or does not answer`) ??
    whyUnsafe(node, world) ??
    (recent && `the pause after node ${recent.name} has not ended`);
  if (obstacle) return { kind: 'wait', node, message: `Node ${name} waits: ${obstacle}` };
  const note = {
    policy: policy.name,
    phase: 'Draining',
    bootId: report.bootId,
    wasCordoned,
  } as const;
  return { kind: 'note', node, note, message: `Node ${name} is being drained for its reboot` };
}

function continueAttempt(node: NodeFacts, world: World): Step | undefined {
  const { note, policy, report, name } = node;
  if (note === undefined) return undefined;
  if (policy === undefined) {
    const late = note.phase === 'Rebooting' ? '. If it has its order, it still reboots' : '';
    return cancel(node, `no RebootPolicy selects it any more${late}`);
  }
  if (report && report.bootId !== note.bootId && node.isHealthy) {
    return report.isRequired
      ? end(node, 'RebootStillRequired', `Node ${name} asks for a reboot right after one`)
      : end(node, 'Rebooted', `Node ${name} has rebooted`);
  }
  const attempt = { node, policy, note };
  return note.phase === 'Draining' ? drain(attempt, world) : reboot(attempt, world);
}

function drain({ node, policy, note: { ageMs, ...note } }: Attempt, world: World): Step {
  const { name, report, pods, budgets } = node;
  if (!node.isCordoned) return cancel(node, 'somebody has uncordoned it');
  if (!node.isHealthy) return cancel(node, 'it is not healthy');
  if (report?.isRequired === false) return cancel(node, 'it no longer asks for one');
  const unwanted = whyUnwanted(node, world);
  if (unwanted) return cancel(node, unwanted);
  const unsafe = report ? whyUnsafe(node, world) : 'it does not answer';
  const shown = (names: readonly string[]) => names.slice(0, NAMES_SHOWN_MAX).join(', ');
  const blocked =
    budgets.length > 0 ? `PodDisruptionBudget ${shown(budgets)} blocks evictions, so ` : '';
  const staying = `${blocked}these pods have not left: ${shown(pods)}`;
  const obstacle = unsafe ?? (pods.length > 0 ? staying : undefined);
  if (obstacle === undefined) {
    const message = `Node ${name} is rebooting`;
    return { kind: 'note', node, note: { ...note, phase: 'Rebooting' }, message };
  }
  if (ageMs >= policy.drainTimeoutSeconds * 1000) {
    const text = `Node ${name} was not drained within ${policy.drainTimeoutSeconds} s, since ${obstacle}`;
    return end(node, 'DrainTimedOut', text);
  }
  const message = `Node ${name} is being drained, and ${obstacle}`;
  return { kind: unsafe ? 'wait' : 'evict', node, message };
}

/**
 * The step in the phase Rebooting. The node may already have received the order, so only its report
 * or the timeout ends this phase.
 */
function reboot({ node, note }: Attempt, world: World): Step {
  const { name, report, isHealthy } = node;
  const waiting = { kind: 'wait', node, message: `Node ${name} is rebooting` } as const;
  if (report === undefined || !isHealthy) return waiting;
  const obstacle = report.isRequired
    ? (whyUnwanted(node, world) ?? whyUnsafe(node, world))
    : 'it no longer asks for one';
  if (report.refusal === undefined && !isOverdue(node)) {
    if (obstacle) return { ...waiting, message: `${waiting.message}, but ${obstacle}` };
    return { ...waiting, kind: 'order', endBoot: note.bootId };
  }
  if (obstacle) return cancel(node, obstacle);
  return end(
    node,
    'RebootFailed',
    `Node ${name} has not rebooted: ${report.refusal ?? 'its boot ID is the same'}`,
  );
}

/**
 * A reason to cancel a drain instead of waiting. These obstacles may last long, or mean that the
 * pods of other nodes may need this node.
 */
function whyUnwanted(node: NodeFacts, world: World): string | undefined {
  // A node in the phase Rebooting may already have its order. So its reboot continues, and an
  // Upgrade waits for it.
  const upgrade = node.note?.phase === 'Rebooting' ? undefined : world.rollOut;
  const refusal = decideClaim(claimOf(node), world);
  const other = world.nodes.find((one) => one !== node && !one.isHealthy);
  return (
    node.policy?.closed ??
    (upgrade && `the Upgrade ${upgrade} is changing nodes`) ??
    (refusal?.reason === 'NodeBusy' ? refusal.message : undefined) ??
    (other && `node ${other.name} is not healthy`)
  );
}

/** Why the disruption lease refuses this reboot now. A drain waits until that reason is gone. */
const whyUnsafe = (node: NodeFacts, world: World) => decideClaim(claimOf(node), world)?.message;

function end(node: NodeFacts, reason: RebootResult['reason'], message: string): Step {
  return { kind: 'end', node, reason, message };
}

function cancel(node: NodeFacts, why: string): Step {
  return end(node, 'RebootCancelled', `The reboot of node ${node.name} is cancelled: ${why}`);
}
