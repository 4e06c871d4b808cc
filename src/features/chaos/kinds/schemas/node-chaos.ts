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
    'The leader, or as many voters as the quorum can spare.',
    choice('leader', 'minority'),
  ),
  zone: about('The nodes with this label topology.kubernetes.io/zone.', string),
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
  'target!': about('The nodes to choose from. It has exactly one field.', target),
  mode: about('How many of them are chosen. Default: all.', choice(...SELECTOR_MODES)),
  value: about('The number or percentage for the mode.', string),
  // Without a duration, `kill` starts the process again at once.
  duration: about('How long it lasts, such as 30s. Not for restart, reboot and power-cut.', string),
  process: about('For kill, pause and restart. Default: skein.', choice('skein', 'docker')),
  direction: about(
    'For partition: the packets to the other nodes, those from them, or both (the default).',
    choice('both', 'to', 'from'),
  ),
  iops: about('For slow-disk: writes per second.', int32(2, 1000)),
  // Refers to the file system that holds Skein's data directory.
  percent: about('For fill-disk: how full it becomes. Default: 100.', int32(1, 100)),
  timeOffset: about('For clock-shift, such as -10m.', string),
  allowQuorumLoss: about('Run even if the cluster loses its quorum.', flag),
  ignoreDisruptionBudgets: about(
    'For drain, partition, reboot, power-cut, and kill or restart of docker.',
    flag,
  ),
});
