/**
 * The one judgement of a half-broken node: how far it is taken out of service, by its symptoms, its
 * earlier faults and the state of the other nodes. Pure; times are monotonic.
 */

import type { NodePart, Symptom } from '../../../src/contracts/node-health.ts';

/**
 * The steps of the response. Each includes the earlier ones.
 * - `named`: the node is reported, and leaves the leadership and its vote to others.
 * - `closed`: it gets no new pods, and pods that are stuck in their start move.
 * - `out`: it is not Ready, so it gets no traffic, and its pods move when their tolerations end.
 */
const STEPS = ['healthy', 'named', 'closed', 'out'] as const;
export type Step = (typeof STEPS)[number];

export type ObservedSymptom = Symptom & {
  /** The node itself declares that it is not ready, as a kubelet does while its runtime is down. */
  readonly isDeclared?: true;
};

/** The verdict on one node, with what the next judgement must remember. */
export type Health = {
  readonly step: Step;
  /** The symptom that led to the step; undefined exactly if the node is healthy. */
  readonly cause: ObservedSymptom | undefined;
  /** The node is out, and may not learn of the cluster's decisions, such as a pod's deletion. */
  readonly isCutOff: boolean;
  /** Since when each current symptom has been observed without a break. */
  readonly sinceMs: Readonly<Partial<Record<NodePart, number>>>;
  /** Set while the symptoms have ended or eased, but the node has to prove that this lasts. */
  readonly probation: { readonly sinceMs: number; readonly lastsMs: number } | undefined;
  /** How often in a row the node was closed again soon after it had returned. */
  readonly relapses: number;
  readonly returnedMs: number | undefined;
  /** False if the step may change by the passing of time alone. */
  readonly isSettled: boolean;
};

/** The other nodes: those with a symptom that closes a node, and the live ones without one. */
export type Others = { readonly broken: number; readonly fit: number };

type Situation = { readonly others: Others; readonly nowMs: number };

export const HEALTHY: Health = {
  step: 'healthy',
  cause: undefined,
  isCutOff: false,
  sinceMs: {},
  probation: undefined,
  relapses: 0,
  returnedMs: undefined,
  isSettled: true,
};

/**
 * Other nodes probe their own parts when one node is impaired. This delay gives them time to report
 * the same fault, which then takes no node out of service.
 */
const OUT_MS = 12_000;
/** A node's copy of the cluster's state lags for a moment after every election and restart. */
const CATCH_UP_MS = 5_000;
/**
 * Shorter than `OUT_MS`, because a shared fault breaks the links of all nodes at the same time. It
 * is also shorter than the few seconds for which such a link carries reports before it clogs again.
 */
const LINK_OUT_MS = 2_000;

/**
 * How long a symptom must last for each step. A part without `out` leaves the running pods alone:
 * either they do not need the part, or a tenant's load could cause the symptom.
 */
const DELAYS_MS: Readonly<Record<NodePart, Partial<Record<Step, number>>>> = {
  descriptors: { closed: 0 },
  disk: { closed: 0, out: OUT_MS },
  runtime: { closed: 0, out: OUT_MS },
  link: { closed: 0, out: LINK_OUT_MS },
  sandbox: { closed: 0 },
  'cluster-state': { closed: CATCH_UP_MS, out: CATCH_UP_MS + OUT_MS },
  'service-rules': { closed: 0 },
  presence: { closed: 0 },
  processor: { closed: 0 },
  clock: { named: 0 },
};

/** The parts through which a node learns of the cluster's decisions. */
const RECEIVING_PARTS: readonly NodePart[] = ['link', 'cluster-state'];

/** A node that is closed again within this time after its return has relapsed. */
const RELAPSE_MS = 600_000;
/** The probation after the first relapse. It doubles with each further one. */
const PROBATION_MS = 10_000;
const PROBATION_MS_MAX = 320_000;

export function isAtLeast(step: Step, least: Step): boolean {
  return STEPS.indexOf(step) >= STEPS.indexOf(least);
}

/** True if a symptom of one of the `parts` closes a node, now or if it lasts. */
export function isBroken(parts: readonly NodePart[]): boolean {
  return parts.some((part) => DELAYS_MS[part].closed !== undefined);
}

/** Returns the health with which a new leader continues the verdict that it finds on a Node. */
export function resumed(step: Step, cause: ObservedSymptom, nowMs: number): Health {
  const lastedMs = DELAYS_MS[cause.part][step] ?? 0;
  return { ...HEALTHY, step, cause, sinceMs: { [cause.part]: nowMs - lastedMs }, isSettled: false };
}

/** Judges a node by its current `symptoms`, of which the most serious comes first. */
export function judge(
  before: Health,
  symptoms: readonly ObservedSymptom[],
  situation: Situation,
): Health {
  const health = judgeStep(before, symptoms, situation);
  const isDeaf = [health.cause, ...symptoms].some(
    (symptom) => symptom !== undefined && RECEIVING_PARTS.includes(symptom.part),
  );
  return { ...health, isCutOff: health.step === 'out' && isDeaf };
}

function judgeStep(
  before: Health,
  symptoms: readonly ObservedSymptom[],
  { others, nowMs }: Situation,
): Health {
  const limit = limitOf(others);
  const sinceMs = Object.fromEntries(
    symptoms.map(({ part }) => [part, before.sinceMs[part] ?? nowMs]),
  );
  let due: Pick<Health, 'step' | 'cause'> = HEALTHY;
  let isSettled = true;
  for (const symptom of symptoms) {
    const lastedMs = nowMs - (sinceMs[symptom.part] ?? nowMs);
    const step = symptom.isDeclared ? 'out' : lower(stepAfter(symptom.part, lastedMs), limit);
    if (!isAtLeast(due.step, step)) due = { step, cause: symptom };
    isSettled &&= stepAfter(symptom.part, lastedMs) === stepAfter(symptom.part, Infinity);
  }
  const next = { ...before, step: due.step, cause: due.cause, sinceMs, isSettled };
  const [wasClosed, isClosed] = [isAtLeast(before.step, 'closed'), isAtLeast(due.step, 'closed')];
  if (!wasClosed) {
    const isRelapse = nowMs - (before.returnedMs ?? -Infinity) < RELAPSE_MS;
    return isClosed ? { ...next, relapses: isRelapse ? before.relapses + 1 : 0 } : next;
  }
  // Probation is subject to the limit too: a node that works is needed if the others do not.
  const held = lower(before.step, limit);
  const probation = before.probation ?? { sinceMs: nowMs, lastsMs: probationMs(before.relapses) };
  const isHeld = isAtLeast(held, 'closed') && !isAtLeast(due.step, held);
  if (isHeld && nowMs < probation.sinceMs + probation.lastsMs) {
    // A symptom that has returned starts the probation again, even before it has reached the step.
    const hasReturned = before.cause !== undefined && before.cause.part in sinceMs;
    const kept = { step: held, cause: before.cause, isSettled: false };
    return { ...next, ...kept, probation: hasReturned ? undefined : probation };
  }
  return { ...next, probation: undefined, ...(!isClosed && { returnedMs: nowMs }) };
}

/**
 * The furthest step that helps. Without a fit node, pods and traffic have nowhere to go. While most
 * nodes are broken, the cause is rarely in the nodes, and the rest could not carry the load.
 */
function limitOf({ broken, fit }: Others): Step {
  if (fit === 0) return 'named';
  return broken + 1 > fit ? 'closed' : 'out';
}

function stepAfter(part: NodePart, lastedMs: number): Step {
  const delays = DELAYS_MS[part];
  return STEPS.findLast((step) => lastedMs >= (delays[step] ?? Number.NaN)) ?? 'healthy';
}

function lower(step: Step, limit: Step): Step {
  return isAtLeast(step, limit) ? limit : step;
}

function probationMs(relapses: number): number {
  return relapses === 0 ? 0 : Math.min(PROBATION_MS * 2 ** (relapses - 1), PROBATION_MS_MAX);
}
