/** The scheduler's entries in the journal. Each line of details begins with a node's name. */

import { DETAILS_MAX, journalSubject } from '../../../src/contracts/journal.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { Pod } from '../../common/kinds.ts';
import type { ControllerContext } from '../common/controller.ts';
import type { Decision } from './decide-placement.ts';

type Context = Pick<ControllerContext, 'journal'>;

/** Records a binding, with the best scores. */
export function recordPlacement(
  { journal }: Context,
  pod: Pod,
  { node, feasible, best }: Decision & { kind: 'fits' },
): void {
  const among =
    feasible === 1
      ? 'the only node that fits'
      : `with the best score of ${feasible} nodes that fit`;
  journal?.record({
    topic: 'scheduling',
    subject: journalSubject('v1', 'Pod', pod.metadata),
    text: `${pod.metadata.name} was placed on ${node}, ${among}`,
    details: feasible === 1 ? [] : best.map((one) => `${one.node}: score ${Math.round(one.score)}`),
  });
}

/** Records each node's reason, unless the pod was refused in the same words before. */
export function recordRefusal(
  { journal }: Context,
  pod: Pod,
  { message, refused }: Decision & { kind: 'unschedulable' },
): void {
  if (findCondition(pod, 'PodScheduled')?.message?.startsWith(message)) return;
  journal?.record({
    topic: 'scheduling',
    subject: journalSubject('v1', 'Pod', pod.metadata),
    text: `${pod.metadata.name} fits nowhere: ${message}`,
    details: (refused?.entries().take(DETAILS_MAX).toArray() ?? []).map(
      ([node, refusals]) => `${node}: ${refusals.map(({ reason }) => reason).join(', ')}`,
    ),
  });
}
