/**
 * The annotation from which proxies measure how long a change takes to reach them. It is derived
 * from the stored object and its successor, so a new leader needs no history.
 */

import type { Informer } from '../../../src/client/types.ts';
import type { Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { EndpointSlice, Endpoints, Pod, Service } from '../../common/kinds.ts';

export const TRIGGER_TIME = 'endpoints.kubernetes.io/last-change-trigger-time';

type Change<T> = {
  readonly service: Service;
  /** The stored objects that `next` replaces; undefined if the Service has had none so far. */
  readonly before: readonly T[] | undefined;
  readonly next: T;
};

/**
 * `next` with the time of what caused it: the creation of the Service, or the earliest Ready
 * transition of the pods that are new or have changed. Other changes remove the annotation.
 */
export function* withTriggerTime<T extends Endpoints | EndpointSlice>(
  pods: Informer<Pod>,
  { service, before, next }: Change<T>,
): Steps<T> {
  const { namespace, creationTimestamp } = service.metadata;
  const known = new Map(before?.flatMap(readinessOf));
  let time = before === undefined ? creationTimestamp : undefined;
  for (const [name, isReady] of before === undefined ? [] : readinessOf(next)) {
    if (known.get(name) === isReady) continue;
    const pod = pods.get({ namespace, name });
    const changed = pod && findCondition(pod, 'Ready')?.lastTransitionTime;
    if (changed && (!time || changed < time)) time = changed;
    yield;
  }
  const { [TRIGGER_TIME]: _old, ...others } = next.metadata.annotations ?? {};
  const annotations = time ? { ...others, [TRIGGER_TIME]: time } : others;
  return { ...next, metadata: { ...next.metadata, annotations } };
}

type Readiness = readonly [pod: string, isReady: boolean];

function readinessOf(object: Endpoints | EndpointSlice): Readiness[] {
  if ('addressType' in object) {
    return (object.endpoints ?? []).map(
      ({ targetRef, conditions }): Readiness => [
        targetRef?.name ?? '',
        conditions?.serving === true,
      ],
    );
  }
  return (object.subsets ?? []).flatMap(({ addresses = [], notReadyAddresses = [] }) => [
    ...addresses.map(({ targetRef }): Readiness => [targetRef?.name ?? '', true]),
    ...notReadyAddresses.map(({ targetRef }): Readiness => [targetRef?.name ?? '', false]),
  ]);
}
