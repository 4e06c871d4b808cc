/** AddressPools: the custom resources that hold addresses for LoadBalancer Services. */

import type { Client } from '../../src/client/types.ts';
import { type AddressSpan, parseSpan, spanContains } from '../../src/lib/address-span.ts';
import { parseIp } from '../../src/lib/ip.ts';
import type { KubeObject } from '../../src/resources/types.ts';

export type AddressPool = KubeObject & {
  readonly spec?: {
    readonly addresses?: readonly string[];
    /** False: only for Services that ask for the pool or one of its addresses. Default true. */
    readonly autoAssign?: boolean;
    /** The namespaces that may use the pool. Default: all. */
    readonly namespaces?: readonly string[];
    /** The labels of the nodes that announce. Default: all nodes do. */
    readonly nodeSelector?: Readonly<Record<string, string>>;
  };
};

declare module '../../src/resources/declared/kind.ts' {
  interface DeclaredKinds {
    [POOL_KIND]: AddressPool;
  }
}

/** The name of the definition, by which the client knows the kind. */
export const POOL_KIND = 'addresspools.skein.io';
/** On a Service: the name of the pool that it asks for. */
export const POOL_ANNOTATION = 'skein.io/address-pool';
/** On a Service: the addresses that it asks for, one per family, separated by commas. */
export const ADDRESSES_ANNOTATION = 'skein.io/load-balancer-ips';
/** On a Service: Services with the same value share an address. */
export const SHARING_KEY_ANNOTATION = 'skein.io/sharing-key';

/** The number of virtual routers of a family: the largest prime below 64 groups of 255 ids. */
export const ROUTER_SLOTS = 16_319;

/** All pools, sorted by name; none while the kind is not defined. */
export function listPools(client: Client): readonly AddressPool[] {
  const pools = client.informer(POOL_KIND).list();
  return pools.toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
}

/** The well-formed entries of `spec.addresses`. */
export function spansOf({ spec }: AddressPool): readonly AddressSpan[] {
  return (spec?.addresses ?? []).flatMap((text) => parseSpan(text) ?? []);
}

/** True if the address is one of the pool's. */
export function poolContains(pool: AddressPool, address: string): boolean {
  return spansOf(pool).some((span) => spanContains(span, address));
}

/** True if the pool's `nodeSelector` matches the node. */
export function poolSelects(
  { spec }: AddressPool,
  { metadata }: Pick<KubeObject, 'metadata'>,
): boolean {
  return Object.entries(spec?.nodeSelector ?? {}).every(
    ([key, value]) => metadata.labels?.[key] === value,
  );
}

/**
 * The number of an address's virtual router. It depends on the address alone, so nodes with stale
 * configurations agree on it, and two clusters in one IPv4 subnet of up to /19 never share one.
 */
export function routerSlot(address: string): number {
  return Number((parseIp(address) ?? 0n) % BigInt(ROUTER_SLOTS));
}
