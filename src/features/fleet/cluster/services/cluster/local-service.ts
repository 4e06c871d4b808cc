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

/**
 * Returns the pod's IPs, or none if it has finished. The status of a finished pod keeps its IPs,
 * but another pod may have them by now.
 */
export function addressesOf(pod: Pod): string[] {
  return isPodFinished(pod) ? [] : (pod.status?.podIPs?.map(({ ip }) => ip) ?? []);
}

/** A short hash of the text, for use in names. */
export const shortHash = (text: string): string => hash('sha256', text).slice(0, 10);

/** A DNS label for the endpoint's pod, which is the same in its IPv4 and IPv6 slices. */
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

/**
 * Returns the port on which the slice's pods serve a port of the Service, or undefined if the
 * Service or the slice lacks that port.
 */
export function targetPortOf(
  { spec }: Service,
  slice: EndpointSlice,
  wanted: SharedPort,
): number | undefined {
  const own = spec.ports?.find((port) => portId(port) === portId(wanted));
  return own && slice.ports?.find(({ name = '' }) => name === (own.name ?? ''))?.port;
}
