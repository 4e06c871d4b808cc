/** Decides whether an experiment accounts for the failure of its target. Pure. */

import type { Diagnosis } from '../../../diagnostics/why/common/explainer.ts';
import type { NodeAction } from '../kinds/schemas/node-chaos.ts';
import type { AnyExperiment } from './experiment.ts';

/** The strongest first. An `unrelated` experiment is only evidence. */
export const BLAMES = ['cause', 'suspect', 'unrelated'] as const;
export type Blame = (typeof BLAMES)[number];

const DOWN = ['HostDown', 'ProcessDown', 'RuntimeDown', 'ShuttingDown', 'NetworkUnavailable'];
/** The reasons of a Node's diagnosis that each action brings about. */
const NODE_EFFECTS: Readonly<Record<NodeAction, readonly string[]>> = {
  kill: DOWN,
  pause: DOWN,
  restart: DOWN,
  partition: DOWN,
  reboot: DOWN,
  'power-cut': DOWN,
  drain: ['Cordoned'],
  'fill-disk': ['DiskPressure'],
  'slow-disk': [],
  'clock-shift': [],
};

const EXITS = ['ContainerFailed', 'InitContainerFailed'];
/** The failures of a program that runs. No fault of a pod causes those of images, mounts or nodes. */
const OF_PROGRAM = [
  ...EXITS,
  'ContainerCompleted',
  'LivenessProbeFailed',
  'ReadinessProbeFailed',
  'StartupProbeFailed',
  'PostStartHookFailed',
  'OOMKilled',
  'Evicted',
  'SlowStart',
];
const OF_PROBES = ['PodNotAnswering', 'PodUnreachable', 'EntryUnreachable'];

/** For a running NodeChaos. Any action may have side effects on its node. */
export function blameForNode({ spec }: AnyExperiment, { reason }: Diagnosis): Blame {
  return NODE_EFFECTS[spec?.action as NodeAction]?.includes(reason) ? 'cause' : 'suspect';
}

/** For a running experiment, or a kill that has hit the pod. `wasKilled`: a last run got SIGKILL. */
export function blameForPod(
  { kind, spec }: AnyExperiment,
  { reason, culprit }: Diagnosis,
  wasKilled: boolean,
): Blame {
  if (spec?.action === 'container-kill') return EXITS.includes(reason) ? 'cause' : 'unrelated';
  if (spec?.action === 'pod-failure') return culprit?.kind === 'Node' ? 'unrelated' : 'cause';
  // The PodChaos that has sent the signal may be deleted by now.
  if (wasKilled && EXITS.includes(reason) && kind !== 'StressChaos') return 'unrelated';
  return OF_PROGRAM.includes(reason) ? 'suspect' : 'unrelated';
}

/** For an experiment on some of its pods. If those fail, their diagnosis has weighed it already. */
export function blameForService({ kind }: AnyExperiment, { reason }: Diagnosis): Blame {
  return kind === 'NetworkChaos' && OF_PROBES.includes(reason) ? 'suspect' : 'unrelated';
}
