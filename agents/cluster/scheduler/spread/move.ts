/** The writes of one move of a replica. */

import { isConflict, isNotFound } from '../../../../src/client/errors.ts';
import { unreachable } from '../../../../src/lib/invariant.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { isNodeReady } from '../../../common/host-state.ts';
import type { Pod, ReplicaSet } from '../../../common/kinds.ts';
import type { ControllerContext } from '../../common/controller.ts';
import { maybeEvict } from '../../common/drain.ts';
import { ownedPods } from '../../common/owner-index.ts';
import { placesOf } from '../../common/places.ts';
import { isPodActive } from '../../common/pods.ts';
import { MOVING_TO } from '../../common/stand-in-rule.ts';
import { ReadySnapshot } from '../ready-snapshot.ts';
import { subject } from '../refuse-pod.ts';
import { judgeMove, MOVE_TRIED_AT, type MoveVerdict } from './decide-move.ts';
import { takesPods } from './returns.ts';

export type Move = {
  readonly replicaSet: ReplicaSet;
  readonly pod: Pod;
  /** Monotonic time. */
  readonly beganMs: number;
};

const NODE_FAILED: MoveVerdict = {
  kind: 'give-up',
  why: 'one of the two nodes has failed or is cordoned',
};

export function zoneOf({ client }: ControllerContext, node: string): string | undefined {
  return ReadySnapshot.of(client).snapshot.node(node)?.zone;
}

export async function beginMove(
  context: ControllerContext,
  pod: Pod,
  target: string,
): Promise<void> {
  const triedAt = isoSeconds(context.clock.nowMs());
  await annotate(context, pod, { [MOVING_TO]: target, [MOVE_TRIED_AT]: triedAt });
  const text = `Starting a replacement, because this pod shares ${pod.spec.nodeName} with another replica and ${target} has room`;
  context.events.event(subject(pod), 'Normal', 'Spreading', text);
}

/** Takes the next step of a move, and says whether it is over. */
export async function continueMove(
  context: ControllerContext,
  move: Move,
): Promise<'under-way' | 'moved' | 'failed'> {
  const { client, clock } = context;
  const places = placesOf((await ownedPods(context, move.replicaSet)).filter(isPodActive));
  const place = places.find(([first]) => first.metadata.uid === move.pod.metadata.uid);
  if (place === undefined) return 'moved';
  const [original, standIn] = place;
  const hasFailedNode = place.some(({ spec: { nodeName: name } }) => {
    if (!name) return false;
    const node = client.informer('Node').get({ name });
    return node === undefined || !(name === original.spec.nodeName ? isNodeReady : takesPods)(node);
  });
  const verdict = hasFailedNode
    ? NODE_FAILED
    : judgeMove({
        original,
        standIn,
        pods: places.map(([first]) => first),
        zoneOf: (node) => zoneOf(context, node),
        minReadySeconds: move.replicaSet.spec.minReadySeconds ?? 0,
        elapsedMs: clock.monotonicMs() - move.beganMs,
        nowMs: clock.nowMs(),
      });
  switch (verdict.kind) {
    case 'wait':
      return 'under-way';
    case 'evict':
      return (await maybeEvict(client, original)) === true ? 'moved' : 'under-way';
    case 'give-up':
      await giveUpMove(context, original, verdict.why);
      return 'failed';
    default:
      return unreachable(verdict);
  }
}

/** The pod's ReplicaSet then ends the stand-in. */
export async function giveUpMove(context: ControllerContext, pod: Pod, why: string): Promise<void> {
  await annotate(context, pod, { [MOVING_TO]: null });
  const text = `The pod stays on ${pod.spec.nodeName}: ${why}`;
  context.events.event(subject(pod), 'Normal', 'SpreadingCancelled', text);
}

/** A pod that is gone needs no annotation. */
async function annotate(
  { client }: ControllerContext,
  { metadata }: Pod,
  annotations: Readonly<Record<string, string | null>>,
): Promise<void> {
  const { namespace, name, uid } = metadata;
  const body = { metadata: { uid, annotations } };
  try {
    await client.patch('Pod', { namespace, name }, { type: 'merge', body });
  } catch (error) {
    if (!isNotFound(error) && !isConflict(error)) throw error;
  }
}
