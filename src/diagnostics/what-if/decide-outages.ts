/** Turns the fates of pods into the outages of workloads, with their times and risks. Pure. */

import type { Outage, Risk } from '../../contracts/what-if.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import { identityOf } from '../why/common/refs.ts';
import { describeFate } from './describe-fate.ts';
import type { Casualty, Obstacle } from './types.ts';

export type DeadMachine = { readonly name: string; readonly isMetered: boolean };

const RISKS: readonly Risk[] = ['ok', 'warning', 'error'];
/** The time until the leader declares a machine lost. */
const NOTICE_MS = 2500;
const METERED_NOTICE_MS = 21_000;
/** Typical times to schedule a pod and start its containers, and to open a replicated volume. */
const START_MS = 2500;
const OPEN_VOLUME_MS = 2000;
/** An outage up to this long is no warning. It leaves room for a fencing lease of 30 s. */
const BRIEF_SECONDS_MAX = 60;

/** These obstacles may pass by themselves, or may not exist. */
const UNCERTAIN = new Set<Obstacle['reason']>([
  'NotSimulated',
  'PredecessorNotReady',
  'ImageWithheld',
]);

/** The outage of a pod's workload, if that pod were the first to be back. */
export function decideOutage(casualty: Casualty, machine: DeadMachine): Outage {
  const { workload, pod, fate } = casualty;
  const words = describeFate(casualty, machine.name);
  if (fate.kind === 'stays-down') {
    const { reason } = fate.obstacle;
    const [risk, downtime] = UNCERTAIN.has(reason)
      ? (['warning', 'unknown'] as const)
      : (['error', 'stays down'] as const);
    return { workload, risk, downSeconds: null, downtime, reason, ...words };
  }
  const { wait, afterMs, node, images } = fate;
  // The time depends on the size and the link, and the node may reach neither a registry nor a peer.
  if (images) {
    const unknown = { risk: 'warning', downSeconds: null, downtime: 'unknown' } as const;
    return { workload, ...unknown, movesTo: node, images, reason: 'ImageFetch', ...words };
  }
  const noticeMs = machine.isMetered ? METERED_NOTICE_MS : NOTICE_MS;
  const startMs = START_MS + (wait.reason === 'VolumeFailOver' ? OPEN_VOLUME_MS : 0);
  const seconds = Math.round((noticeMs + afterMs + startMs) / 1000) + probeDelaySeconds(pod);
  // No client waits for a Job.
  const isJob = workload.kind === 'Job' || workload.kind === 'CronJob';
  return {
    workload,
    risk: isJob || seconds <= BRIEF_SECONDS_MAX ? 'ok' : 'warning',
    downSeconds: seconds,
    downtime: seconds < 120 ? `about ${seconds} s` : `about ${Math.round(seconds / 60)} min`,
    movesTo: node,
    reason: wait.reason,
    ...words,
  };
}

/** Keeps the shortest outage of each workload, which is back with its first pod. The longest first. */
export function shortestOfEach(outages: readonly Outage[]): Outage[] {
  const lengthOf = ({ downSeconds }: Outage) => downSeconds ?? Number.MAX_SAFE_INTEGER;
  const sorted = outages.toSorted((a, b) => byRisk(a, b) || lengthOf(b) - lengthOf(a));
  const shortest = new Map(sorted.map((one) => [identityOf(one.workload), one]));
  return sorted.filter((one) => shortest.get(identityOf(one.workload)) === one);
}

/** Orders the worst first. */
export function byRisk(a: { readonly risk: Risk }, b: { readonly risk: Risk }): number {
  return RISKS.indexOf(b.risk) - RISKS.indexOf(a.risk);
}

/** The least time that the pod's probes make it wait for readiness. */
function probeDelaySeconds({ spec }: Pod): number {
  const probes = spec.containers.flatMap((one) => [one.startupProbe, one.readinessProbe]);
  return Math.max(0, ...probes.map((probe) => probe?.initialDelaySeconds ?? 0));
}
