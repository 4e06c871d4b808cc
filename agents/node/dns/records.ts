/** The records of Services and pods, by the Kubernetes DNS specification 1.1. Pure. */

import { isIP } from 'node:net';
import type { KindMap } from '../../../src/client/types.ts';
import { canonicalIp, familyOf, parseIp } from '../../../src/lib/ip.ts';
import {
  CLUSTERSET_DOMAIN,
  IMPORT_LABEL,
  IMPORTED_HOST_ANNOTATION,
} from '../../../src/resources/networking/multicluster.ts';

/** Names have no final dot, except in the `data` of SRV and PTR, which is as in a zone file. */
export type DnsRecord = {
  readonly name: string;
  readonly type: 'A' | 'AAAA' | 'SRV' | 'PTR' | 'CNAME';
  readonly data: string;
  /** Default: the TTL of the cluster's records. */
  readonly ttlSeconds?: number;
};

type Port = NonNullable<KindMap['EndpointSlice']['ports']>[number];
type NamedEndpoint = {
  readonly label: string;
  readonly address: string;
  readonly ports: readonly Port[];
};

const NAME = /^[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*$/;
/** 253, less the labels that aliases.ts and update-plan.ts add. */
const NAME_CHARACTERS_MAX = 249;
/**
 * The most endpoint addresses of one Service that get records. A Service's records are computed in
 * a single turn of the event loop.
 */
const ADDRESSES_MAX = 4096;
/**
 * The most records of one name and type (an RRset). Unbound's memory grows with the square of their
 * number, and is 12 MB at this limit.
 */
const RRSET_MAX = 1000;
/** The RRset size at which the quadratic part of the memory equals the linear part. */
const RRSET_DOUBLE = 50;

/** True for a lower-case name without a final dot. Only such names reach the resolver's files. */
export const isDnsName = (name: string): boolean =>
  name.length <= NAME_CHARACTERS_MAX && NAME.test(name);

/** True for an IP address without a zone. */
export const isAddress = (text: string): boolean => isIP(text) !== 0 && !text.includes('%');

/** Lower case, without the final dot. */
export const normalizeName = (name: string): string => name.toLowerCase().replace(/(?<=.)\.$/, '');

/** True if `name` is `domain` or below it. */
export const isInDomain = (name: string, domain: string): boolean =>
  name === domain || name.endsWith(`.${domain}`);

/** As `isInDomain`, for a zone that may be `.`. */
export const isInZone = (name: string, zone: string): boolean =>
  zone === '.' || isInDomain(name, zone);

/** `name` and the domains above it, the longest first. */
export function suffixesOf(name: string): string[] {
  const labels = name.split('.');
  return labels.map((_, index) => labels.slice(index).join('.'));
}

/** The longest of `zones` that has `name`; `.` if there is none. */
export function zoneOf(name: string, zones: ReadonlySet<string>): string {
  return suffixesOf(name).find((suffix) => zones.has(suffix)) ?? '.';
}

/** The records of a Service with its EndpointSlices. May contain duplicates. */
export function serviceRecords(
  { metadata, spec = {} }: KindMap['Service'],
  slices: readonly KindMap['EndpointSlice'][],
  domain: string,
): DnsRecord[] {
  const name = `${metadata.name}.${metadata.namespace}.svc.${domain}`;
  if (!isDnsName(name)) return [];
  if (spec.type === 'ExternalName') {
    const target = normalizeName(spec.externalName ?? '');
    return isDnsName(target) && !isAddress(target) ? [{ name, type: 'CNAME', data: target }] : [];
  }
  const isHeadless = spec.clusterIP === 'None';
  const clusterIps = (spec.clusterIPs ?? [spec.clusterIP ?? '']).filter(isAddress);
  return [
    ...clusterIps.flatMap((address) => hostRecords(name, address)),
    ...(clusterIps.length > 0 ? portRecords(name, spec.ports ?? [], name) : []),
    ...importRecords(metadata, clusterIps, spec.ports ?? []),
    ...endpointRecords(name, namedEndpoints(slices, isHeadless), isHeadless),
  ];
}

/** The records, at most eight, that a Service keeps when its namespace exceeds its limit. */
export function essentialRecords(service: KindMap['Service'], domain: string): DnsRecord[] {
  return serviceRecords({ ...service, spec: { ...service.spec, ports: [] } }, [], domain);
}

/**
 * Estimates the memory that the records take in this process and in Unbound. A single record has
 * the weight 1.
 */
export function weightOf(records: readonly DnsRecord[]): number {
  const rrsets = Map.groupBy(records, ({ name, type }) => `${type} ${name}`).values();
  return rrsets.reduce(
    (sum, { length }) => sum + length + Math.floor(length ** 2 / RRSET_DOUBLE),
    0,
  );
}

/** `10-244-1-5.<namespace>.pod.<domain>` for each address of a pod that has not ended. */
export function podRecords({ metadata, status }: KindMap['Pod'], domain: string): DnsRecord[] {
  if (status?.phase === 'Succeeded' || status?.phase === 'Failed') return [];
  return (status?.podIPs ?? []).flatMap(({ ip }) => podRecord(ip, metadata.namespace, domain));
}

/** Like `podRecords`, for the pods, ready or not, that a slice lists in its own namespace. */
export function endpointPodRecords(
  { metadata: { namespace }, endpoints }: KindMap['EndpointSlice'],
  domain: string,
): DnsRecord[] {
  return (endpoints ?? [])
    .filter(({ targetRef }) => targetRef?.kind === 'Pod' && targetRef.namespace === namespace)
    .flatMap(({ addresses }) => podRecord(addresses[0] ?? '', namespace, domain));
}

function podRecord(ip: string, namespace: string | undefined, domain: string): DnsRecord[] {
  if (!isAddress(ip)) return [];
  const name = `${dashed(ip)}.${namespace}.pod.${domain}`;
  return isDnsName(name) ? [addressRecord(name, ip)] : [];
}

/** The A or AAAA record and the PTR record of a valid name and address. */
export function hostRecords(name: string, address: string): DnsRecord[] {
  return [
    addressRecord(name, address),
    { name: reverseName(address), type: 'PTR', data: `${name}.` },
  ];
}

/** The records of KEP-1645 for a Service that stands for an import, or for a pod of a headless one. */
function importRecords(
  { namespace, labels, annotations }: KindMap['Service']['metadata'],
  addresses: readonly string[],
  ports: readonly Port[],
): DnsRecord[] {
  if (labels?.[IMPORT_LABEL] === undefined || addresses.length === 0) return [];
  const service = `${labels[IMPORT_LABEL]}.${namespace}.svc.${CLUSTERSET_DOMAIN}`;
  const host = annotations?.[IMPORTED_HOST_ANNOTATION];
  const target = host === undefined ? service : `${host}.${service}`;
  if (!isDnsName(target)) return [];
  const names = [...new Set([service, target])];
  return [
    ...names.flatMap((name) => addresses.map((address) => addressRecord(name, address))),
    ...portRecords(service, ports, target),
  ];
}

/**
 * The ready endpoints that get a DNS name. publishNotReadyAddresses needs no special case: the
 * EndpointSlice controller marks those endpoints ready. If the Service has a cluster IP, only
 * endpoints with a hostname get a name, so that an ordinary rollout changes no record.
 */
function namedEndpoints(
  slices: readonly KindMap['EndpointSlice'][],
  isHeadless: boolean,
): NamedEndpoint[] {
  const named: NamedEndpoint[] = [];
  // Sorted, so that every node leaves out the same addresses.
  for (const slice of slices.toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))) {
    for (const { addresses, hostname, conditions } of slice.endpoints ?? []) {
      if (conditions?.ready === false || !(isHeadless || hostname)) continue;
      for (const address of addresses.filter(isAddress)) {
        named.push({ label: hostname || dashed(address), address, ports: slice.ports ?? [] });
        if (named.length === ADDRESSES_MAX) return named;
      }
    }
  }
  return named;
}

function endpointRecords(
  service: string,
  endpoints: readonly NamedEndpoint[],
  isHeadless: boolean,
): DnsRecord[] {
  const portCount = endpoints.reduce((sum, { ports }) => sum + ports.length, 0);
  const hasSrv = isHeadless && portCount <= RRSET_MAX;
  const counts = { IPv4: 0, IPv6: 0 };
  return endpoints.flatMap(({ label, address, ports }) => {
    const name = `${label}.${service}`;
    const isShared = isHeadless && ++counts[familyOf(address)] <= RRSET_MAX;
    const shared = isShared ? [addressRecord(service, address)] : [];
    if (!isDnsName(name)) return shared;
    const srv = hasSrv ? portRecords(service, ports, name) : [];
    return [...shared, ...srv, ...hostRecords(name, address)];
  });
}

/**
 * SRV records for each named port, and for all ports at the Service's own name, which is where peer
 * discovery tools query.
 */
function portRecords(service: string, ports: readonly Port[], target: string): DnsRecord[] {
  return ports.flatMap(({ name, protocol = 'TCP', port = 0 }) => {
    if (port < 1 || port > 65_535) return [];
    const names = name ? [service, `_${name}._${protocol.toLowerCase()}.${service}`] : [service];
    const data = `0 100 ${port} ${target}.`;
    return names.filter(isDnsName).map((name): DnsRecord => ({ name, type: 'SRV', data }));
  });
}

function addressRecord(name: string, address: string): DnsRecord {
  return { name, type: familyOf(address) === 'IPv4' ? 'A' : 'AAAA', data: canonicalIp(address) };
}

const dashed = (address: string): string => canonicalIp(address).replace(/[.:]/g, '-');

function reverseName(address: string): string {
  if (familyOf(address) === 'IPv4') return `${address.split('.').reverse().join('.')}.in-addr.arpa`;
  const nibbles = (parseIp(address) ?? 0n).toString(16).padStart(32, '0');
  return `${[...nibbles].reverse().join('.')}.ip6.arpa`;
}
