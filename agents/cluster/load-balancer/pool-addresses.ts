/** Allocates addresses of pools. The Services' statuses are the only record of allocations. Pure. */

import { crc32 } from 'node:zlib';
import { keyOf } from '../../../src/client/keys.ts';
import {
  type ClusterAddresses,
  isOfTrustedNode,
  whyNoServiceAddress,
} from '../../../src/contracts/cluster-addresses.ts';
import {
  type AddressSpan,
  parseSpan,
  SPAN_FORMS,
  spanContains,
} from '../../../src/lib/address-span.ts';
import { cidrAddress, familyOf, formatIp, type IpFamily, ofFamily } from '../../../src/lib/ip.ts';
import {
  type AddressPool,
  POOL_ANNOTATION,
  poolContains,
  ROUTER_SLOTS,
  spansOf,
} from '../../common/address-pools.ts';
import type { Service } from '../../common/kinds.ts';
import { poolAddressesOf } from '../../common/load-balancers.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { isUntrusted } from '../../common/node-role.ts';
import { sharingKeyOf } from './aliases.ts';
import { type Assignment, CLAIM, familiesOf, type View } from './assignment.ts';
import { join, type Refusal, type Share, stay } from './sharing.ts';

/** Undefined if no pool applies to the family. */
type Outcome = Share | Refusal | undefined;
type Request = {
  readonly service: Service;
  readonly wanted: readonly string[];
  /** The pools that the Service may use. */
  readonly allowed: readonly AddressPool[];
  /** The allowed pools from which the Service gets an address without asking for a specific one. */
  readonly offered: readonly AddressPool[];
};

/** Assigns one address per family; undefined if no pool applies to the Service. */
export function assignPoolAddresses(
  service: Service,
  wanted: readonly string[],
  view: View,
): Assignment | undefined {
  const { namespace = '', annotations } = service.metadata;
  const named = annotations?.[POOL_ANNOTATION];
  const allowed = view.pools.filter(
    ({ metadata, spec }) =>
      (named === undefined || metadata.name === named) &&
      (spec?.namespaces?.includes(namespace) ?? true),
  );
  const offered = allowed.filter(({ spec }) => named !== undefined || spec?.autoAssign !== false);
  const outcomes = familiesOf(service).map((family) =>
    allocate(family, { service, wanted, allowed, offered }, view),
  );
  const shares = outcomes.filter((outcome) => outcome?.ip !== undefined);
  const ingress = shares.map(({ ip, ports }) => ({
    ip,
    ipMode: 'VIP',
    ...(ports && { ports: [...ports] }),
  }));
  const problems = outcomes.flatMap((outcome) => outcome?.problem ?? []);
  if (ingress.length === 0 && problems.length === 0) {
    if (named === undefined) return undefined;
    problems.push(
      `The annotation ${POOL_ANNOTATION} names no AddressPool for this namespace and IP family. Create the pool, or remove the annotation.`,
    );
  } else if (
    outcomes.filter(Boolean).length === 1 &&
    service.spec.ipFamilyPolicy === 'RequireDualStack'
  ) {
    problems.push('The pools have addresses of one IP family only. Add some of the other.');
  }
  const granted = shares.some(({ isGuest }) => isGuest) ? 'SharedAddresses' : 'PoolAddresses';
  const reason = ingress.length > 0 ? granted : 'AllocationFailed';
  return { reason, ingress, problem: problems.join(' ') || undefined };
}

/** Describes the entries of a pool from which no address is allocated. */
export function poolProblems({ spec }: AddressPool, cluster: ClusterAddresses): string[] {
  return (spec?.addresses ?? []).flatMap((text, index) => {
    const span = parseSpan(text);
    const why = span === undefined ? `is not ${SPAN_FORMS}` : whyUnusable(span, cluster);
    return why === undefined ? [] : [`spec.addresses[${index}] is ignored: ${text} ${why}.`];
  });
}

function whyUnusable(span: AddressSpan, cluster: ClusterAddresses): string | undefined {
  const ends = [span.first, span.last].map((value) => formatIp(span.family, value));
  const inside = cluster.ranges
    .map(({ cidr }) => cidrAddress(cidr))
    .filter((ip) => spanContains(span, ip));
  return [...ends, ...inside].flatMap((ip) => whyNoServiceAddress(cluster, ip) ?? [])[0];
}

function allocate(family: IpFamily, request: Request, view: View): Outcome {
  const { service, allowed, offered } = request;
  const ofNodes = new Set([
    ...view.nodes.flatMap(addressesOfNode),
    ...view.cluster.nodes.flatMap(({ addresses }) => addresses),
  ]);
  // An untrusted worker must not take an address from a Service by naming it as its own.
  const isOfTrusted = (ip: string) =>
    isOfTrustedNode(view.cluster, ip) ||
    view.nodes.some((node) => !isUntrusted(node) && addressesOfNode(node).includes(ip));
  const isAllowed = (ip: string) =>
    !(ofNodes.has(ip) && isOfTrusted(ip)) && allowed.some((pool) => poolContains(pool, ip));
  const isFree = (ip: string) =>
    !ofNodes.has(ip) &&
    !view.isClaimed(CLAIM.address(ip)) &&
    !view.isClaimed(CLAIM.router(ip)) &&
    whyNoServiceAddress(view.cluster, ip) === undefined;
  const wanted = ofFamily(request.wanted, family);
  const held = ofFamily(poolAddressesOf(service), family);
  if (held !== undefined && (wanted ?? held) === held && isAllowed(held)) {
    const kept = stay(service, held, view);
    if (kept.ip !== undefined || wanted !== undefined) return kept;
  }
  if (wanted !== undefined) {
    if (!isAllowed(wanted)) {
      return {
        problem: `Address ${wanted} is in no AddressPool that this Service may use. Add it to one, or choose another.`,
      };
    }
    return isFree(wanted) ? { ip: wanted } : join(service, wanted, view);
  }
  const pools = offered.filter((pool) => spansOf(pool).some((span) => span.family === family));
  if (pools.length === 0) return undefined;
  for (const ip of addressesWithKeyOf(service, view)) {
    if (familyOf(ip) !== family || !pools.some((pool) => poolContains(pool, ip))) continue;
    const share = join(service, ip, view);
    if (share.ip !== undefined) return share;
  }
  for (const span of pools.flatMap(spansOf)) {
    if (span.family !== family || whyUnusable(span, view.cluster) !== undefined) continue;
    for (const ip of addressesOf(span, keyOf(service))) if (isFree(ip)) return { ip };
  }
  const names = pools.map(({ metadata }) => metadata.name).join(', ');
  const ignored = pools.flatMap((pool) => poolProblems(pool, view.cluster)).slice(0, 1);
  const exhausted = `No ${family} address is free in AddressPool ${names}. Add addresses, or delete a Service.`;
  return { problem: [exhausted, ...ignored].join(' ') };
}

/** The addresses of the other Services that have this one's sharing key. */
function addressesWithKeyOf(service: Service, view: View): string[] {
  const key = sharingKeyOf(service);
  const others = key === undefined ? [] : view.claimantsOf(CLAIM.sharingKey(key));
  return [...new Set(others.flatMap(poolAddressesOf))].sort();
}

/**
 * The search starts at a hash of the Service's name. A Service that is created again tends to get
 * its former address, and an address that clients still remember is not the next to be handed out.
 */
function* addressesOf({ family, first, last }: AddressSpan, key: string): Generator<string> {
  const count = Math.min(Number(last - first) + 1, ROUTER_SLOTS);
  const start = crc32(key);
  for (let step = 0; step < count; step++) {
    const ip = formatIp(family, first + BigInt((start + step) % count));
    // These are usually the subnet's network, broadcast or anycast address.
    if (count === 1 || !/(\.0|\.255|::)$/.test(ip)) yield ip;
  }
}
