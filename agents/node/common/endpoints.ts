/**
 * Chooses the backends of a Service port. As in KEP-1669, ready endpoints get the traffic, or else
 * those that are terminating and serving. Endpoints on unreachable nodes are skipped while there are
 * others. Topology hints narrow the ready ones (KEP-2433, KEP-3015). Pure.
 */

import { isIPv4, isIPv6 } from 'node:net';
import { canonicalIp, type IpFamily } from '../../../src/lib/ip.ts';
import type { EndpointSlice } from '../../../src/resources/generated/kinds.ts';

export type Backend = {
  readonly ip: string;
  readonly port: number;
  /** False if the endpoint names another node. */
  readonly mayBeLocal: boolean;
};

/** The proxy's node, and the nodes it cannot reach. */
export type LocalNode = {
  readonly nodeName: string;
  /** The node's label topology.kubernetes.io/zone. Default: none. */
  readonly zone?: string | undefined;
  /** The node's own addresses. Default: none is known. */
  readonly addresses?: readonly string[];
  /** Names and addresses of nodes. Default: it reaches all. */
  readonly outOfReach?: ReadonlySet<string>;
};

/** The backends for each traffic policy; sorted. */
export type Backends = { readonly cluster: readonly Backend[]; readonly local: readonly Backend[] };

export type PortInFamily = { readonly family: IpFamily; readonly servicePort: NamedPort };

type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];
type NamedPort = { readonly name?: string | undefined; readonly protocol?: string | undefined };
type Candidate = { readonly endpoint: Endpoint; readonly backend: Backend };

const PORT_MAX = 65_535;

/** The backends of a Service's port in the slices of one family. */
export function chooseBackends(
  slices: readonly EndpointSlice[],
  wanted: PortInFamily,
  from: LocalNode,
): Backends {
  const usable: Candidate[] = [];
  for (const slice of slices) {
    const port = portIn(slice, wanted);
    if (port === undefined) continue;
    for (const endpoint of slice.endpoints ?? []) {
      const ip = addressOf(wanted.family, endpoint.addresses?.[0]);
      if (ip === undefined || !(isReady(endpoint) || isDraining(endpoint))) continue;
      const mayBeLocal = (endpoint.nodeName ?? from.nodeName) === from.nodeName;
      usable.push({ endpoint, backend: { ip, port, mayBeLocal } });
    }
  }
  // Unreachable nodes are the last resort: a node's process may be down while its pods run.
  const reachable = prefer(usable, (endpoint) => !from.outOfReach?.has(placeOf(endpoint)));
  const ready = reachable.filter(({ endpoint }) => isReady(endpoint));
  const local = usable.filter(({ endpoint }) => endpoint.nodeName === from.nodeName);
  return {
    cluster: sortedBackends(ready.length > 0 ? followHints(ready, from) : reachable),
    local: sortedBackends(prefer(local, isReady)),
  };
}

/** The number that a slice gives the port; undefined if it has none, or is of the other family. */
export function portIn(
  { addressType, ports }: EndpointSlice,
  { family, servicePort }: PortInFamily,
): number | undefined {
  const port = ports?.find((candidate) => isSamePort(candidate, servicePort))?.port;
  // The API accepts any number here, as upstream does; nft would refuse the whole transaction.
  return addressType === family && port && port > 0 && port <= PORT_MAX ? port : undefined;
}

/** The number of ready addresses on a node, which its health check node port reports. */
export function countLocalEndpoints(
  slices: readonly EndpointSlice[],
  family: IpFamily,
  nodeName: string,
): number {
  const local = slices
    .flatMap(({ addressType, endpoints }) => (addressType === family ? (endpoints ?? []) : []))
    .filter((endpoint) => endpoint.nodeName === nodeName && isReady(endpoint));
  return new Set(local.map(({ addresses }) => addresses?.[0])).size;
}

/** An endpoint's nodeName, or else its address, which may be a node's. */
export function placeOf({ nodeName, addresses }: Endpoint): string {
  return nodeName ?? addresses?.[0] ?? '';
}

/**
 * An address of `family` in canonical form; undefined for any other text, which would fail the whole
 * transaction.
 */
export function addressOf(family: IpFamily, text = ''): string | undefined {
  if (family === 'IPv4') return isIPv4(text) ? text : undefined;
  return isIPv6(text) ? canonicalIp(text) : undefined;
}

/**
 * Applies topology hints. `forNodes` or `forZones` is used only if every endpoint has such a hint,
 * and at least one hint names this node or its zone.
 */
function followHints(ready: readonly Candidate[], from: LocalNode): readonly Candidate[] {
  for (const kind of ['forNodes', 'forZones'] as const) {
    if (!ready.every(({ endpoint }) => endpoint.hints?.[kind]?.length)) continue;
    const here = kind === 'forNodes' ? from.nodeName : from.zone;
    const hinted = ready.filter(({ endpoint }) =>
      endpoint.hints?.[kind]?.some(({ name }) => name === here),
    );
    if (hinted.length > 0) return hinted;
  }
  return ready;
}

/** The candidates that pass the test, or all if none does. */
function prefer(
  candidates: readonly Candidate[],
  test: (endpoint: Endpoint) => boolean,
): readonly Candidate[] {
  const preferred = candidates.filter(({ endpoint }) => test(endpoint));
  return preferred.length > 0 ? preferred : candidates;
}

/** Sorts the backends and removes duplicates, since an endpoint may be in two slices. */
function sortedBackends(candidates: readonly Candidate[]): Backend[] {
  return candidates
    .map(({ backend }) => backend)
    .sort((a, b) => (a.ip === b.ip ? a.port - b.port : a.ip < b.ip ? -1 : 1))
    .filter(({ ip, port }, at, all) => ip !== all[at + 1]?.ip || port !== all[at + 1]?.port);
}

const isSamePort = (a: NamedPort, b: NamedPort): boolean =>
  (a.name ?? '') === (b.name ?? '') && (a.protocol ?? 'TCP') === (b.protocol ?? 'TCP');

const isReady = ({ conditions }: Endpoint): boolean => conditions?.ready ?? true;

const isDraining = ({ conditions }: Endpoint): boolean =>
  (conditions?.terminating ?? false) && (conditions?.serving ?? true);
