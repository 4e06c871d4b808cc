/** An exported Service of this cluster with its endpoints. Pure. */

import { hash } from 'node:crypto';
import * as v from 'valibot';
import { isPodFinished } from '../../../../../../agents/cluster/common/pods.ts';
import type {
  Endpoint,
  EndpointSlice,
  Pod,
  Service,
} from '../../../../../../agents/common/kinds.ts';
import { DNS_LABEL, portId, type SharedPort } from '../../../kinds/services.ts';

export type LocalService = { readonly service: Service; readonly slices: readonly EndpointSlice[] };

export const SERVICE_LABEL = 'kubernetes.io/service-name';
export const MANAGED_BY_LABEL = 'endpointslice.kubernetes.io/managed-by';

/** The key of the Service whose selector made the slice; none for a slice that a user made. */
export function selectingService({ metadata: { namespace, labels } }: EndpointSlice): string[] {
  const isSelected = labels?.[MANAGED_BY_LABEL] === 'endpointslice-controller.k8s.io';
  return isSelected ? [`${namespace}/${labels[SERVICE_LABEL]}`] : [];
}

/** None once the pod has ended: its status keeps them, but another pod may have them. */
export function addressesOf(pod: Pod): string[] {
  return isPodFinished(pod) ? [] : (pod.status?.podIPs?.map(({ ip }) => ip) ?? []);
}

/** A part of a name that stands for the text. */
export const shortHash = (text: string): string => hash('sha256', text).slice(0, 10);

/** A DNS label for the pod, which is the same in both families. */
export function hostnameOf({ hostname, targetRef }: Endpoint): string {
  const name = hostname ?? targetRef?.name ?? '';
  return v.is(DNS_LABEL, name) ? name : shortHash(name);
}

/** The ready endpoints of a slice: all, or those with this hostname. */
export function readyEndpoints({ endpoints }: EndpointSlice, hostname?: string): Endpoint[] {
  return (endpoints ?? []).filter(
    (one) =>
      one.conditions?.ready !== false && (hostname === undefined || hostnameOf(one) === hostname),
  );
}

/** Where the slice's pods serve a port of the Service; undefined if either lacks it. */
export function targetPortOf(
  { spec }: Service,
  slice: EndpointSlice,
  wanted: SharedPort,
): number | undefined {
  const own = spec.ports?.find((port) => portId(port) === portId(wanted));
  return own && slice.ports?.find(({ name = '' }) => name === (own.name ?? ''))?.port;
}
