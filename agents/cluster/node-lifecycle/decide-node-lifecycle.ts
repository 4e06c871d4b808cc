/** Conditions, taints and evictions that follow from a node's liveness and reports. Pure. */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { isHostUp, SKEIN_DOWN_MESSAGE, STOPPED_AT_ANNOTATION } from '../../common/host-state.ts';
import type { Node, NodeCondition, Pod, Taint } from '../../common/kinds.ts';
import { CUT_OFF_REASON, IMPAIRED, IMPAIRED_REASONS } from '../../common/node-health.ts';
import { UPGRADING_ANNOTATION } from '../../common/node-maintenance.ts';
import {
  TAINT_NOT_READY,
  TAINT_OUT_OF_SERVICE,
  TAINT_UNREACHABLE,
  TAINT_UNSCHEDULABLE,
  toleratedSeconds,
} from '../../common/taints.ts';
import { deadlineStartMs } from '../../common/times.ts';
import { type Health, isAtLeast } from './judge.ts';
import type { LossCause, ReportedReadiness } from './protocol.ts';

export type NodeView = {
  /** No member reaches the node. */
  readonly silent: boolean;
  /** The node's host answers probes. */
  readonly hostAnswers: boolean;
  /** The leader itself holds a current report of the node. */
  readonly speaking: boolean;
  readonly reported: ReportedReadiness | undefined;
  /** Why the node is silent. Default: not known. */
  readonly cause?: LossCause | undefined;
  /** The judge's verdict. Default: there is none yet, and the condition `Impaired` stays. */
  readonly health?: Health | undefined;
};

type News = { readonly status: string; readonly reason: string; readonly message: string };

const NOT_IMPAIRED: News = { status: 'False', reason: 'Working', message: 'the node works' };
/** Enough for a restart or an upgrade of Skein on a slow machine. */
const RESTART_GRACE_MS = 30_000;
/**
 * The grace period during an upgrade. It covers the longest trial run of a new version that hangs,
 * plus the rollback to the old version.
 */
const UPGRADE_GRACE_MS = 3_600_000;
const UNKNOWN_REASON = 'NodeStatusUnknown';
const UNKNOWN_MESSAGE = 'The node stopped posting node status.';

/**
 * Conditions that become Unknown for a lost node, and their values after the return until the
 * node reports others.
 */
const HEALTHY: Readonly<Record<string, News>> = {
  Ready: { status: 'True', reason: 'KubeletReady', message: 'kubelet is posting ready status' },
  MemoryPressure: {
    status: 'False',
    reason: 'KubeletHasSufficientMemory',
    message: 'kubelet has sufficient memory available',
  },
  DiskPressure: {
    status: 'False',
    reason: 'KubeletHasNoDiskPressure',
    message: 'kubelet has no disk pressure',
  },
  PIDPressure: {
    status: 'False',
    reason: 'KubeletHasSufficientPID',
    message: 'kubelet has sufficient PID available',
  },
};

/** Conditions with a NoSchedule taint. */
const CONDITION_TAINTS: Readonly<Record<string, string>> = {
  MemoryPressure: 'node.kubernetes.io/memory-pressure',
  DiskPressure: 'node.kubernetes.io/disk-pressure',
  PIDPressure: 'node.kubernetes.io/pid-pressure',
  NetworkUnavailable: 'node.kubernetes.io/network-unavailable',
};

/** Taints that this controller sets and removes; all others are the user's. */
const MANAGED_TAINTS: readonly string[] = [
  TAINT_NOT_READY,
  TAINT_UNREACHABLE,
  TAINT_UNSCHEDULABLE,
  ...Object.values(CONDITION_TAINTS),
];

/** The conditions for `node`, or undefined if they are up to date. */
export function decideConditions(
  node: Node,
  view: NodeView,
  nowMs: number,
): NodeCondition[] | undefined {
  const present = node.status?.conditions ?? [];
  const next = present.map((condition) => nextCondition(condition, view, nowMs));
  if (view.silent && !present.some(({ type }) => type === 'Ready')) {
    const never: NodeCondition = { type: 'Ready', status: 'Unknown' };
    next.push(changed(never, unknown(UNKNOWN_MESSAGE), nowMs));
  }
  if (view.health?.cause !== undefined && !present.some(({ type }) => type === IMPAIRED)) {
    next.push(changed({ type: IMPAIRED, status: 'False' }, impairment(view.health), nowMs));
  }
  return next.some((condition, index) => condition !== present[index]) ? next : undefined;
}

function nextCondition(condition: NodeCondition, view: NodeView, nowMs: number): NodeCondition {
  if (condition.type === IMPAIRED) {
    return view.health ? changedTo(condition, impairment(view.health), nowMs) : condition;
  }
  const healthy = HEALTHY[condition.type];
  if (!healthy) return condition;
  if (view.silent) {
    // The host counts as up only if it has answered all along. A host that answers again after a
    // gap may have rebooted and lost its pods.
    const stillUp = view.hostAnswers && isHostUp({ status: { conditions: [condition] } });
    const cause = condition.type === 'Ready' && view.cause;
    const news = { ...unknown(stillUp ? SKEIN_DOWN_MESSAGE : UNKNOWN_MESSAGE), ...cause };
    return condition.message === news.message ? condition : changed(condition, news, nowMs);
  }
  const outOfService = condition.type === 'Ready' && outOfServiceBy(view);
  if (outOfService) return changedTo(condition, outOfService, nowMs);
  // The grace period after an election is no sign of life: only a report of the node counts.
  if (!view.speaking) return condition;
  if (condition.type === 'Ready') {
    // After registration, reports carry a node's readiness; its agent does not write this
    // condition.
    const said = view.reported ?? healthy;
    const same = condition.status === said.status && condition.message === said.message;
    const settled = said === healthy && condition.status === 'True';
    return same || settled ? condition : changed(condition, said, nowMs);
  }
  return condition.status === 'Unknown' ? changed(condition, healthy, nowMs) : condition;
}

/** The condition `Impaired` for a verdict. */
function impairment({ cause, probation }: Health): News {
  if (cause === undefined) return NOT_IMPAIRED;
  const proof = probation && `the node returns after ${probation.lastsMs / 1000} s without it`;
  const message = proof ? `a fault has come and gone (${cause.detail}), so ${proof}` : cause.detail;
  return { status: 'True', reason: IMPAIRED_REASONS[cause.part], message };
}

/**
 * The Ready condition of a node that the judge has taken out of service, unless the node itself
 * reports that it is not ready. A node that is cut off cannot confirm that a pod has ended, so it is
 * Unknown like a lost node.
 */
function outOfServiceBy({ health, speaking, reported }: NodeView): News | undefined {
  if (health?.step !== 'out') return undefined;
  const { reason, message } = impairment(health);
  if (health.isCutOff) return { status: 'Unknown', reason: CUT_OFF_REASON, message };
  return speaking && reported?.status !== 'False'
    ? { status: 'False', reason, message }
    : undefined;
}

/** As `changed`, but returns `condition` itself if `news` is no change. */
function changedTo(condition: NodeCondition, news: News, nowMs: number): NodeCondition {
  const isSame = condition.status === news.status && condition.message === news.message;
  return isSame ? condition : changed(condition, news, nowMs);
}

function unknown(message: string) {
  return { status: 'Unknown', reason: UNKNOWN_REASON, message };
}

function changed(condition: NodeCondition, news: News, nowMs: number): NodeCondition {
  const { lastTransitionTime } = condition;
  const since = condition.status === news.status ? lastTransitionTime : undefined;
  return { ...condition, ...news, lastTransitionTime: since ?? isoSeconds(nowMs) };
}

/**
 * The taints that follow from `conditions`, or undefined if the node has exactly these. A node that
 * is not ready has a NoExecute taint only if it `mayEvict` (eviction-limiter.ts). `health` is the
 * judge's verdict; default: healthy.
 */
export function decideTaints(
  node: Node,
  conditions: readonly NodeCondition[],
  {
    nowMs,
    mayEvict,
    health,
  }: Pick<NodeView, 'health'> & { readonly nowMs: number; readonly mayEvict: boolean },
): Taint[] | undefined {
  const present = node.spec.taints ?? [];
  const wanted = wantedTaints(node, conditions, health).filter(
    ({ effect }) => mayEvict || effect !== 'NoExecute',
  );
  const kept = present
    .filter(
      (taint) =>
        !MANAGED_TAINTS.includes(taint.key) ||
        wanted.some((other) => other.key === taint.key && other.effect === taint.effect),
    )
    .map((taint) => timed(taint, nowMs));
  const added = wanted
    .filter((taint) => !kept.some((k) => k.key === taint.key && k.effect === taint.effect))
    .map((taint) => ({ ...taint, timeAdded: isoSeconds(nowMs) }));
  const unchanged =
    kept.length === present.length && kept.every((taint, index) => taint === present[index]);
  return unchanged && added.length === 0 ? undefined : [...kept, ...added];
}

/**
 * Taints set by users have no timeAdded; tolerationSeconds count from when the taint was first
 * seen.
 */
function timed(taint: Taint, nowMs: number): Taint {
  if (taint.effect !== 'NoExecute' || taint.timeAdded !== undefined) return taint;
  return { ...taint, timeAdded: isoSeconds(nowMs) };
}

function wantedTaints(
  node: Node,
  conditions: readonly NodeCondition[],
  health: Health | undefined,
): Taint[] {
  const taints: Taint[] = [];
  const ready = conditions.find(({ type }) => type === 'Ready')?.status ?? 'False';
  if (ready !== 'True') {
    const key = ready === 'Unknown' ? TAINT_UNREACHABLE : TAINT_NOT_READY;
    taints.push({ key, effect: 'NoSchedule' }, { key, effect: 'NoExecute' });
  } else if (isAtLeast(health?.step ?? 'healthy', 'closed')) {
    // A taint of our own would stay for ever under a leader of an older release. That leader removes
    // this one from a Ready node.
    taints.push({ key: TAINT_NOT_READY, effect: 'NoSchedule' });
  }
  for (const { type, status } of conditions) {
    const key = CONDITION_TAINTS[type];
    if (key !== undefined && status === 'True') taints.push({ key, effect: 'NoSchedule' });
  }
  if (node.spec.unschedulable === true) {
    taints.push({ key: TAINT_UNSCHEDULABLE, effect: 'NoSchedule' });
  }
  return taints;
}

export type Eviction =
  | { readonly kind: 'stays' }
  | { readonly kind: 'leaves'; readonly inMs: number; readonly force: boolean };

export type EvictionOptions = {
  readonly defaultTolerationSeconds: number;
  readonly nowMs: number;
  /** The pod must have terminated before a replacement runs (single-writer.ts). */
  readonly mustEnd: boolean;
  /** The time for which the taint unreachable evicts no pod yet. Default 0. */
  readonly restartGraceMs?: number;
};

/** The time that is left for Skein to return after an orderly stop; 0 unless the host answers. */
export function restartGraceLeftMs(node: Node, nowMs: number): number {
  const ready = findCondition(node, 'Ready');
  if (ready?.message !== SKEIN_DOWN_MESSAGE) return 0;
  const silentMs = deadlineStartMs(node, ready.lastTransitionTime, nowMs);
  const leftMs = (endMs: number): number => (endMs > nowMs ? endMs - nowMs : 0);
  if (node.metadata.annotations?.[UPGRADING_ANNOTATION]) return leftMs(silentMs + UPGRADE_GRACE_MS);
  const stoppedMs = Date.parse(node.metadata.annotations?.[STOPPED_AT_ANNOTATION] ?? '');
  // Use the earlier time, so that a node whose clock is ahead gets no longer grace period.
  return leftMs(Math.min(stoppedMs, silentMs) + RESTART_GRACE_MS);
}

/**
 * Whether and when `pod` is evicted from a node with `taints`. For each taint the first matching
 * toleration counts, from the taint's timeAdded. A pod without a toleration for not-ready and
 * unreachable gets `defaultTolerationSeconds`. An unreachable node cannot confirm the termination:
 * the pod is deleted with grace period 0, unless it `mustEnd`. Then it stays Terminating
 * until the node is back, or has the out-of-service taint.
 */
export function decideEviction(
  pod: Pod,
  taints: readonly Taint[],
  options: EvictionOptions,
): Eviction {
  const executing = taints.filter(({ effect }) => effect === 'NoExecute');
  const has = (wanted: string) => taints.some(({ key }) => key === wanted);
  const isOff = has(TAINT_OUT_OF_SERVICE) && (has(TAINT_UNREACHABLE) || has(TAINT_NOT_READY));
  const leaving = pod.metadata.deletionTimestamp !== undefined;
  if (isOff && leaving) return { kind: 'leaves', inMs: 0, force: true };
  const force = isOff || (has(TAINT_UNREACHABLE) && !options.mustEnd);
  let inMs: number | undefined;
  for (const taint of executing) {
    const seconds = toleratedSeconds(pod, taint, options.defaultTolerationSeconds);
    if (seconds === undefined) continue;
    const sinceMs = deadlineStartMs(pod, taint.timeAdded, options.nowMs);
    const fromMs = Number.isNaN(sinceMs) ? options.nowMs : sinceMs;
    const leastMs = taint.key === TAINT_UNREACHABLE ? (options.restartGraceMs ?? 0) : 0;
    const dueMs = Math.max(leastMs, fromMs + seconds * 1000 - options.nowMs);
    if (inMs === undefined || dueMs < inMs) inMs = dueMs;
  }
  // A pod that is terminating on a dead node would wait for a confirmation that never comes.
  if (inMs === undefined || (leaving && !force)) return { kind: 'stays' };
  return { kind: 'leaves', inMs, force };
}
