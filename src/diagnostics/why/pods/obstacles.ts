/** Describes the refusal of a scheduler's filter: the numbers behind it, and what would lift it. */

import { cordon, missingLabel, nodeAffinity, taint, volumeNode } from './node-obstacles.ts';
import { hostPort, podAffinity, resources, topologySpread } from './pod-obstacles.ts';
import type { Obstacle, Refused } from './refused.ts';

/** By the filter's name. Undefined falls back to the scheduler's message. */
const DESCRIPTIONS: Readonly<Record<string, (refused: Refused) => Obstacle | undefined>> = {
  NodeUnschedulable: cordon,
  TaintToleration: taint,
  NodeAffinity: (refused) => missingLabel(refused) ?? nodeAffinity(refused),
  NodePorts: hostPort,
  NodeResourcesFit: resources,
  VolumeBinding: volumeNode,
  PodTopologySpread: topologySpread,
  InterPodAffinity: podAffinity,
};

/**
 * Describes a refusal. It reveals no more about nodes than the scheduler's message does, unless the
 * user may get them.
 */
export function describeObstacle(refused: Refused): Obstacle {
  const { filter, reason } = refused.refusal;
  return DESCRIPTIONS[filter]?.(refused) ?? { reason: 'Unschedulable', text: reason, remedies: [] };
}
