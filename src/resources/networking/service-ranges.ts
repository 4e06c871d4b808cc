/**
 * Helpers for ServiceCIDRs and IPAddresses that the API, the controller and the nodes share. Pure.
 */

import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { canonicalIp, cidrContains, familyOf } from '../../lib/ip.ts';
import { findCondition, isConditionTrue } from '../common/conditions.ts';
import { isHeadless } from '../core/service/addresses-validation.ts';
import { needsClusterIp } from '../core/service/service-changes.ts';
import type { IPAddress, Service, ServiceCIDR } from '../generated/kinds.ts';

export const SERVICE_CIDRS = { group: 'networking.k8s.io', plural: 'servicecidrs' } as const;
export const IP_ADDRESSES = { group: 'networking.k8s.io', plural: 'ipaddresses' } as const;
export const SERVICE_CIDR_FINALIZER = 'networking.k8s.io/service-cidr-finalizer';
/** The reason in a ServiceCIDR's Ready condition if it overlaps addresses of pods or machines. */
export const OVERLAP = 'Overlap';

const MANAGED_BY = 'ipaddress.kubernetes.io/managed-by';
const ALLOCATOR = 'ipallocator.k8s.io';

/**
 * The CIDR blocks of `range` whose IP family also occurs in `fixed`, the cluster's own Service
 * ranges.
 */
export function blocksOf({ spec }: ServiceCIDR, fixed: readonly string[]): string[] {
  const families = fixed.map(familyOf);
  return (spec?.cidrs ?? []).filter((cidr) => families.includes(familyOf(cidr)));
}

/** True if new Services may get addresses of `range`. */
export function suppliesAddresses(range: ServiceCIDR): boolean {
  return range.metadata.deletionTimestamp === undefined && isConditionTrue(range, 'Ready');
}

/**
 * The Service ranges that nodes route: the cluster's own (`fixed`), then those of ServiceCIDRs that
 * are ready or may still have Services.
 */
export function serviceCidrsOf(fixed: readonly string[], all: readonly ServiceCIDR[]): string[] {
  const wasReady = (range: ServiceCIDR) =>
    range.metadata.finalizers?.includes(SERVICE_CIDR_FINALIZER) &&
    (findCondition(range, 'Ready')?.reason ?? OVERLAP) !== OVERLAP;
  const served = all.filter((range) => suppliesAddresses(range) || wasReady(range));
  return [...new Set([...fixed, ...served.flatMap((range) => blocksOf(range, fixed))])];
}

/** The cluster IPs that a Service holds, in canonical form. */
export function clusterIpsOf({ spec }: Service): string[] {
  if (!needsClusterIp(spec) || isHeadless(spec)) return [];
  return (spec.clusterIPs ?? [spec.clusterIP ?? '']).filter(Boolean).map(canonicalIp);
}

/** The addresses of `spec.externalIPs` and of the load balancer. */
export function externalIpsOf({ spec, status }: Service): string[] {
  const balanced = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);
  // Some controllers report the cluster IP as the external address.
  return [...(spec.externalIPs ?? []), ...balanced].filter((ip) => !spec.clusterIPs?.includes(ip));
}

/**
 * Looks for a stored Service with an external address in `cidr`, and describes the first one for a
 * message. Nodes would stop serving such an address.
 */
export function* findExternalIp(
  services: Iterable<{ readonly bytes: Buffer; glance(): unknown }>,
  cidr: string,
): Steps<string | undefined> {
  for (const stored of services) {
    yield;
    if (!['"externalIPs"', '"ingress"'].some((text) => stored.bytes.includes(text))) continue;
    const service = stored.glance() as Service;
    const { metadata } = service;
    const ip = externalIpsOf(service).find((one) => cidrContains(cidr, one));
    if (ip) return `the address ${ip} of Service ${metadata.namespace}/${metadata.name}`;
  }
  return undefined;
}

/** The IPAddress of a cluster IP. */
export function ipAddressFor({ metadata }: Pick<Service, 'metadata'>, address: string): IPAddress {
  const { namespace, name } = metadata;
  const labels = {
    'ipaddress.kubernetes.io/ip-family': familyOf(address),
    [MANAGED_BY]: ALLOCATOR,
  };
  return {
    metadata: { name: address, labels },
    spec: { parentRef: { resource: 'services', namespace, name } },
  };
}

/**
 * True for an IPAddress that the cluster's allocator created. It exists only as long as its Service
 * holds the address.
 */
export function isManaged({ metadata }: IPAddress): boolean {
  return metadata.labels?.[MANAGED_BY] === ALLOCATOR;
}

/** True if `service` is the parent of the IPAddress. */
export function belongsTo({ spec }: IPAddress, service: Pick<Service, 'metadata'>): boolean {
  const { group = '', resource, namespace, name } = spec?.parentRef ?? {};
  const { metadata } = service;
  const isService = group === '' && resource === 'services';
  return isService && namespace === metadata.namespace && name === metadata.name;
}
