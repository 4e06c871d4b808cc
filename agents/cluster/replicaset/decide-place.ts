/** Decides for one place whether a stand-in starts, and which of its pods end. Pure. */

import { findCondition } from '../../../src/resources/common/conditions.ts';
import { isHostUp, lacksPodNetwork } from '../../common/host-state.ts';
import type { Node, Pod } from '../../common/kinds.ts';
import { isAway } from '../../common/stand-ins.ts';
import { deadlineStartMs } from '../../common/times.ts';
import type { Place } from '../common/places.ts';
import { isPodReady, msUntilAvailable } from '../common/pods.ts';
import { isMoving } from '../common/stand-in-rule.ts';

export type PlaceInputs = {
  readonly nodeOf: (pod: Pod) => Node | undefined;
  readonly mayHaveStandIn: (pod: Pod) => boolean;
  readonly minReadySeconds: number;
  /** The time that an original has to become available after its node has returned. */
  readonly patienceMs: number;
  readonly nowMs: number;
};

export type PlaceDecision =
  | { readonly kind: 'start'; readonly original: Pod }
  /** `againMs` is the time after which the decision changes by itself, or Infinity. */
  | { readonly kind: 'end'; readonly pods: readonly Pod[]; readonly againMs: number };

const UNCHANGED = { kind: 'end', pods: [], againMs: Infinity } as const satisfies PlaceDecision;

/** False if clients cannot count on the node's pods, even on those that pass their own probes. */
export function canServe(node: Pick<Node, 'status'>): boolean {
  return isHostUp(node) && !lacksPodNetwork(node);
}

export function decidePlace(place: Place, inputs: PlaceInputs): PlaceDecision {
  const { nodeOf, mayHaveStandIn } = inputs;
  // Only the node tells whether a pod can serve: the pod is marked as not ready a moment later.
  const able = place.filter((pod) => !pod.spec.nodeName || canServe(nodeOf(pod) ?? {}));
  const [first] = able;
  if (first === undefined) {
    const original = place.at(-1) ?? place[0];
    const node = nodeOf(original);
    // Two pods on one lost node show that the scheduler ignores its taint. A further stand-in
    // would go there too, and so on without end.
    const isRepeated = new Set(place.map(({ spec }) => spec.nodeName)).size < place.length;
    const isDue = node !== undefined && isAway(node) && !isRepeated && mayHaveStandIn(original);
    return isDue ? { kind: 'start', original } : UNCHANGED;
  }
  if (first === place[0] && isMoving(first) && mayHaveStandIn(first)) {
    // The controller that has begun the move also ends it.
    return place.length === 1 ? { kind: 'start', original: first } : UNCHANGED;
  }
  return place.length === 1 ? UNCHANGED : decideEnds(place, [first, ...able.slice(1)], inputs);
}

/**
 * Reduces the pods that can serve to one, the earliest if possible. An earlier pod on a node that
 * is away stays, since its toleration decides about it.
 */
function decideEnds(place: Place, able: Place, inputs: PlaceInputs): PlaceDecision {
  const { minReadySeconds, nowMs } = inputs;
  const [first, ...later] = able;
  const availableInMs = (pod: Pod) => msUntilAvailable(pod, minReadySeconds, nowMs) ?? Infinity;
  if (availableInMs(first) === 0) {
    return { kind: 'end', pods: place.slice(place.indexOf(first) + 1), againMs: Infinity };
  }
  if (later.length === 0) return { ...UNCHANGED, againMs: availableInMs(first) };
  const leftMs = patienceLeftMs(first, inputs);
  if (leftMs > 0) {
    // A stand-in without a node is of no use any more, and could still preempt other pods.
    const pods = later.filter(({ spec }) => !spec.nodeName);
    return { kind: 'end', pods, againMs: Math.min(leftMs, availableInMs(first)) };
  }
  const stays = able.find((pod) => availableInMs(pod) === 0) ?? able.find(isPodReady) ?? first;
  return { kind: 'end', pods: able.filter((pod) => pod !== stays), againMs: Infinity };
}

function patienceLeftMs(pod: Pod, { nodeOf, patienceMs, nowMs }: PlaceInputs): number {
  const node = nodeOf(pod);
  if (node === undefined) return 0;
  const backMs = deadlineStartMs(node, findCondition(node, 'Ready')?.lastTransitionTime, nowMs);
  return backMs + patienceMs - nowMs || 0;
}
