/** Decides whether an experiment accounts for the failure of its target. Pure. */

import type { Diagnosis } from '../../../diagnostics/why/common/explainer.ts';
import type { NodeAction } from '../kinds/schemas/node-chaos.ts';
import type { AnyExperiment } from './experiment.ts';

/**
 * How likely an experiment is to have caused a failure, strongest first. An `unrelated` experiment
 * is only listed as evidence.
 */
export const BLAMES = ['cause', 'suspect', 'unrelated'] as const;
export type Blame = (typeof BLAMES)[number];

const DOWN = ['HostDown', 'ProcessDown', 'RuntimeDown', 'ShuttingDown', 'NetworkUnavailable'];
/** For each action, the reasons in a Node's diagnosis that the action is expected to cause. */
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
/**
 * The reasons for which a running program fails. A fault in a pod can cause these, but not failures
 * of images, mounts or nodes.
 */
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

/**
 * For a running NodeChaos. It is always at least a suspect, since any action may have side effects
 * on its node.
 */
export function blameForNode({ spec }: AnyExperiment, { reason }: Diagnosis): Blame {
  return NODE_EFFECTS[spec?.action as NodeAction]?.includes(reason) ? 'cause' : 'suspect';
}

/**
 * For a running experiment, or a container-kill that has hit the pod. `wasKilled` is true if the
 * last run of one of the pod's containers ended with SIGKILL.
 */
export function blameForPod(
  { kind, spec }: AnyExperiment,
  { reason, culprit }: Diagnosis,
  wasKilled: boolean,
): Blame {
  if (spec?.action === 'container-kill') return EXITS.includes(reason) ? 'cause' : 'unrelated';
  if (spec?.action === 'pod-failure') return culprit?.kind === 'Node' ? 'unrelated' : 'cause';
  // Do not blame this experiment for a SIGKILL, unless it is a StressChaos. The signal may have
  // come from a PodChaos that has been deleted by now.
  if (wasKilled && EXITS.includes(reason) && kind !== 'StressChaos') return 'unrelated';
  return OF_PROGRAM.includes(reason) ? 'suspect' : 'unrelated';
}

/**
 * For an experiment on some of a Service's pods. If those pods fail, their own diagnosis has
 * already considered the experiment.
 */
export function blameForService({ kind }: AnyExperiment, { reason }: Diagnosis): Blame {
  return kind === 'NetworkChaos' && OF_PROBES.includes(reason) ? 'suspect' : 'unrelated';
}
