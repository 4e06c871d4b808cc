/** The spec of a NodeChaos. */

import { about, choice, flag, int32, list, object } from '../../../../resources/declared/schema.ts';
import { SELECTOR_MODES, type Spec, string, stringMap, strings } from './shared.ts';

export type NodeChaosSpec = Spec<typeof NODE_CHAOS>;
export type NodeAction = NodeChaosSpec['action'];

const NODE_ACTIONS = [
  'kill',
  'pause',
  'restart',
  'partition',
  'slow-disk',
  'fill-disk',
  'clock-shift',
  'drain',
  'reboot',
  'power-cut',
] as const;

const target = object({
  // With `minority`, the leader is chosen last among the voters.
  role: about(
    "Selects nodes by their role. leader: the cluster's current leader. minority: as many voters (nodes that count for the quorum) as the cluster can lose without losing its quorum.",
    choice('leader', 'minority'),
  ),
  zone: about('Selects the nodes whose label topology.kubernetes.io/zone has this value.', string),
  nodes: about('The nodes with these names.', strings),
  selector: about(
    'The nodes with these labels.',
    object({
      matchLabels: stringMap,
      matchExpressions: list(object({ 'key!': string, 'operator!': string, values: strings })),
    }),
  ),
});

export const NODE_CHAOS = object({
  'action!': choice(...NODE_ACTIONS),
  'target!': about(
    'Selects the candidate nodes, from which spec.mode chooses. Set exactly one of role, zone, nodes and selector.',
    target,
  ),
  mode: about(
    'How many of the nodes in spec.target get the fault: one, all, the number in spec.value (fixed), the percentage in spec.value (fixed-percent), or a random percentage up to spec.value (random-max-percent). Default: all.',
    choice(...SELECTOR_MODES),
  ),
  value: about(
    'The number of nodes for the mode fixed, or the percentage of nodes for the modes fixed-percent and random-max-percent. Write it as a string without a percent sign, such as "2".',
    string,
  ),
  // Without a duration, `kill` starts the process again at once.
  duration: about(
    'How long the fault lasts, such as 30s, and at most 24h. Not allowed for the actions restart, reboot and power-cut. Optional for kill, where without it the process is started again at once. Required for all other actions.',
    string,
  ),
  process: about(
    "For the actions kill, pause and restart: the process to act on. The value docker means the node's container runtime, even if that is containerd. Default: skein.",
    choice('skein', 'docker'),
  ),
  direction: about(
    'For the action partition: which packets are dropped. to: those that the chosen nodes send to other nodes. from: those that they receive from other nodes. Default: both.',
    choice('both', 'to', 'from'),
  ),
  iops: about(
    "For the action slow-disk: the limit on writes per second to the disk that holds Skein's data directory.",
    int32(2, 1000),
  ),
  // Refers to the file system that holds Skein's data directory.
  percent: about(
    "For the action fill-disk: how full the file system that holds Skein's data directory becomes, in percent. Default: 100.",
    int32(1, 100),
  ),
  timeOffset: about(
    "For the action clock-shift: the time that is added to the node's clock, such as -10m. From 1s to 24h in either direction.",
    string,
  ),
  allowQuorumLoss: about(
    'If true, the fault is injected even if it makes the cluster lose its quorum. The experiment cannot be deleted without a quorum: wait for the end of its duration, or run "skein chaos stop" on each target.',
    flag,
  ),
  ignoreDisruptionBudgets: about(
    'If true, the fault is injected even if it violates PodDisruptionBudgets. Only for the actions drain, partition, reboot and power-cut, and for kill or restart of the process docker.',
    flag,
  ),
});
