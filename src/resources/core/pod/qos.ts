/** Quality of service class of a pod: the order of eviction under node pressure. */

import { compareQuantities, quantityOf } from '../../common/quantity.ts';
import type { Pod } from '../../generated/kinds.ts';

export type QosClass = 'Guaranteed' | 'Burstable' | 'BestEffort';

/** Resources that determine the QoS class. */
const COUNTED = ['cpu', 'memory'] as const;

/**
 * Guaranteed if every container limits CPU and memory and requests as much; BestEffort if none
 * requests or limits either; Burstable otherwise. Pod-level resources, if set, decide alone.
 */
export function qosClassOf({ spec }: Pick<Pod, 'spec'>): QosClass {
  const containers = [...(spec.initContainers ?? []), ...(spec.containers ?? [])];
  const withResources = spec.resources === undefined ? containers : [spec];
  let anything = false;
  let guaranteed = true;
  for (const { resources: { limits, requests } = {} } of withResources) {
    for (const name of COUNTED) {
      const limit = quantityOf(limits?.[name]);
      // The API defaults requests to limits; manifests of static pods bypass it.
      const request = quantityOf(requests?.[name] ?? limits?.[name]);
      if (request.nanos > 0n || limit.nanos > 0n) anything = true;
      if (limit.nanos === 0n || compareQuantities(request, limit) !== 0) guaranteed = false;
    }
  }
  if (!anything) return 'BestEffort';
  return guaranteed ? 'Guaranteed' : 'Burstable';
}
