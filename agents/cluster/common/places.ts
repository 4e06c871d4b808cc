/**
 * A place is one replica of a workload: a pod, together with its stand-ins if it has any. Whatever
 * counts replicas counts places, so that a stand-in never looks like a further replica. Pure.
 */

import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { Pod } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { originalNameOf } from '../../common/stand-ins.ts';
import { isPodActive, isPodReady } from './pods.ts';

/** Each pod comes after the pod for which it stands in. */
export type Place = readonly [Pod, ...Pod[]];

/** Groups pods of one namespace. A pod that is not active has a place of its own. */
export function placesOf(pods: readonly Pod[]): Place[] {
  const annotated = pods.filter((pod) => originalNameOf(pod) !== undefined && isPodActive(pod));
  if (annotated.length === 0) return pods.map((pod) => [pod]);
  const active = new Map(pods.filter(isPodActive).map((pod) => [pod.metadata.name, pod]));
  const originalOf = (pod: Pod): Pod | undefined => {
    const original = active.get(originalNameOf(pod) ?? '');
    return original && controllerOf(original)?.uid === controllerOf(pod)?.uid
      ? original
      : undefined;
  };
  const standIns = Map.groupBy(annotated, originalOf);
  const placed = new Set<Pod>();
  const placeOf = (first: Pod): Place => {
    const place: [Pod, ...Pod[]] = [first];
    for (const pod of place) {
      placed.add(pod);
      for (const standIn of standIns.get(pod) ?? []) place.push(standIn);
    }
    return place;
  };
  const places = pods.filter((pod) => !isPodActive(pod) || !originalOf(pod)).map(placeOf);
  // Annotations that a user has edited into a circle lead to no first pod, and mean nothing.
  return [...places, ...pods.filter((pod) => !placed.has(pod)).map((pod): Place => [pod])];
}

/** The pod that represents a place: the one that has been ready for longest, or else the newest. */
export function servingPod(place: Place): Pod {
  const since = (pod: Pod): string => findCondition(pod, 'Ready')?.lastTransitionTime ?? '';
  return place.reduce((best, pod) =>
    isPodReady(best) && !(isPodReady(pod) && since(pod) < since(best)) ? best : pod,
  );
}

/** One pod for each place. */
export function servingPods(pods: readonly Pod[]): Pod[] {
  return placesOf(pods).map(servingPod);
}
