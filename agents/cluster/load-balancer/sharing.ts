/** Decides which Services may share a pool address, and which ports each has there. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { SHARE_ANNOTATION, sharesWith } from '../../../src/resources/networking/share-with.ts';
import { SHARING_KEY_ANNOTATION } from '../../common/address-pools.ts';
import type { Service } from '../../common/kinds.ts';
import { balancerCondition, poolAddressesOf, portKey } from '../../common/load-balancers.ts';
import { sharingKeyOf, withAliasesResolved } from './aliases.ts';
import { CLAIM, type Port, portsOf, type View, wantedAddresses } from './assignment.ts';

/** A Service's part of an address. */
export type Share = {
  readonly ip: string;
  /** Absent if no other Service has the address. */
  readonly ports?: readonly Port[];
  /** Whether another Service owns the address. */
  readonly isGuest?: boolean;
  /** Why the Service did not get some of its ports. */
  readonly problem?: string | undefined;
};

export type Refusal = { readonly ip?: undefined; readonly problem: string };

/** The facts about this Service on which the decisions for other Services at its address depend. */
export function sharingFacts(service: Service): unknown[] {
  if (poolAddressesOf(service).length === 0) return [];
  const { metadata, spec, status } = service;
  return [
    [status?.loadBalancer, isOwner(service)],
    [sharingKeyOf(service), metadata.annotations?.[SHARE_ANNOTATION], asksFor(service)],
    [portsOf(service), spec.externalTrafficPolicy, spec.selector],
  ];
}

/** Lets a Service share an address that other Services have, with all its ports or not at all. */
export function join(service: Service, ip: string, view: View): Share | Refusal {
  const others = sharersOf(ip, view);
  if (others.length === 0) return { problem: `Address ${ip} is not available. Choose another.` };
  const { ports, taken } = dividePorts(service, ip, others);
  const why =
    firstReason(others, (other) => whyNoConsent(service, other, { ip, view })) ??
    firstReason(others, (other) => whyApart(service, other)) ??
    (taken && `${taken}. Choose another port or address.`);
  return why === undefined ? { ip, ports, isGuest: true } : refusal(ip, why);
}

/**
 * Decides whether a Service keeps its current address. The owner stays whatever the others do. A
 * guest stays while it and the owner consent to sharing and its traffic policy is compatible with
 * the others'. When the owner is gone, the first guest to be reconciled becomes the owner.
 */
export function stay(service: Service, ip: string, view: View): Share | Refusal {
  const others = sharersOf(ip, view);
  if (others.length === 0) return { ip };
  const owners = others.filter(isOwner);
  const isGuest = owners.length > 0 && !isOwner(service);
  const why = isGuest
    ? (firstReason(owners, (owner) => whyNoConsent(service, owner, { ip, view })) ??
      firstReason(others, (other) => whyApart(service, other)))
    : undefined;
  if (why !== undefined) return refusal(ip, why);
  const { ports, taken } = dividePorts(service, ip, others);
  if (ports.length === 0) return refusal(ip, `${taken}. Choose another port or address.`);
  return { ip, ports, isGuest, problem: taken && `At ${ip} ${taken}. Choose another port.` };
}

/** The other Services that have this pool address. */
function sharersOf(ip: string, view: View): readonly Service[] {
  return view.claimantsOf(CLAIM.address(ip)).filter((one) => poolAddressesOf(one).includes(ip));
}

function refusal(ip: string, why: string): Refusal {
  return { problem: `Address ${ip} is not available: ${why}` };
}

function isOwner(service: Service): boolean {
  return balancerCondition(service)?.reason === 'PoolAddresses';
}

function asksFor(service: Service): readonly string[] {
  return wantedAddresses(withAliasesResolved(service)) ?? [];
}

function firstReason(
  others: readonly Service[],
  reasonOf: (other: Service) => string | undefined,
): string | undefined {
  return others.values().map(reasonOf).find(Boolean);
}

/** The message does not name the other Service or its namespace: it may be another tenant's. */
function whyNoConsent(
  service: Service,
  other: Service,
  { ip, view }: { readonly ip: string; readonly view: View },
): string | undefined {
  if (!admits(service, other, view) || !admits(other, service, view))
    return `a Service of another namespace has it. Choose another, or let both name each other's namespace in the annotation ${SHARE_ANNOTATION}.`;
  const key = sharingKeyOf(service);
  if (key !== undefined && key === sharingKeyOf(other)) return undefined;
  if (asksFor(service).includes(ip) && asksFor(other).includes(ip)) return undefined;
  return `another Service has it. Choose another, or give both the same annotation ${SHARING_KEY_ANNOTATION}.`;
}

function admits(service: Service, other: Service, view: View): boolean {
  const [own = '', theirs = ''] = [service.metadata.namespace, other.metadata.namespace];
  return own === theirs || sharesWith(service, theirs) || sharesWith(view.namespace(own), theirs);
}

/**
 * Why two Services cannot share an address, if they cannot. A pool address is on a single node,
 * which needs an endpoint of each Service with externalTrafficPolicy Local. So two such Services
 * must select the same pods.
 */
function whyApart(one: Service, other: Service): string | undefined {
  if ([one, other].some(({ spec }) => spec.externalTrafficPolicy !== 'Local')) return undefined;
  const haveSamePods =
    one.metadata.namespace === other.metadata.namespace &&
    Object.keys(one.spec.selector ?? {}).length > 0 &&
    isDeepStrictEqual({ ...one.spec.selector }, { ...other.spec.selector });
  return haveSamePods
    ? undefined
    : 'another Service with externalTrafficPolicy Local has it. Select the same pods, or use the policy Cluster.';
}

/**
 * Separates the ports that the Service can have at `ip` from those that others have. A port stays
 * with the Service whose status lists it. A Service that had the address to itself lists no ports,
 * and counts as holding all ports of its spec.
 */
function dividePorts(service: Service, ip: string, others: readonly Service[]) {
  const listed = ({ status }: Service) =>
    status?.loadBalancer?.ingress?.find((entry) => entry.ip === ip)?.ports;
  const own = new Set(listed(service)?.map(portKey));
  const theirs = new Set(others.flatMap((one) => (listed(one) ?? portsOf(one)).map(portKey)));
  const isTaken = (port: Port) => theirs.has(portKey(port)) && !own.has(portKey(port));
  const all = portsOf(service);
  const first = all.find(isTaken);
  return {
    ports: all.filter((port) => !isTaken(port)),
    taken: first && `another Service has port ${portKey(first)}`,
  };
}
