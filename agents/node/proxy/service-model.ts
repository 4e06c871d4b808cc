/**
 * Turns Services and EndpointSlices into one model per Service port. As in KEP-1669, ready
 * endpoints get the traffic, or else those that are terminating and serving. Endpoints on
 * unreachable nodes are skipped while there are others. Pure.
 */

import { isIPv4 } from 'node:net';
import { containsIpv4, formatIpv4, parseIpv4Range } from '../../../src/lib/ip.ts';
import { SOURCE_RANGES_ANNOTATION } from '../../../src/resources/core/service/service-validation.ts';
import type { EndpointSlice, Service } from '../../../src/resources/generated/kinds.ts';

export type Protocol = 'tcp' | 'udp';
export type Backend = { readonly ip: string; readonly port: number; readonly local: boolean };

export type ServicePortModel = {
  /** `<namespace>/<name>/<protocol>/<port name or number>`. */
  readonly id: string;
  readonly protocol: Protocol;
  /** The IPv4 addresses of spec.clusterIPs. */
  readonly clusterIps: readonly string[];
  /** spec.externalIPs and the load balancer's ingress IPs. */
  readonly externalIps: readonly string[];
  readonly port: number;
  readonly nodePort: number | undefined;
  /** Seconds a client sticks to its backend; undefined without affinity. */
  readonly affinitySeconds: number | undefined;
  /** Backends for internal traffic; sorted. */
  readonly backends: readonly Backend[];
  /** Backends for external traffic; sorted. */
  readonly externalBackends: readonly Backend[];
  /** externalTrafficPolicy is Local. */
  readonly externalLocal: boolean;
  /** Absent without loadBalancerSourceRanges. */
  readonly guard?: SourceRanges;
};

/** `loadBalancerSourceRanges`: applies to these IPs only, not to node ports or `externalIPs`. */
export type SourceRanges = {
  readonly ips: readonly string[];
  /** IPv4 CIDRs; includes the load balancer's IPs if this node is allowed. */
  readonly sources: readonly string[];
};

/** The proxy's node, and the nodes it cannot reach. */
export type Viewpoint = {
  readonly nodeName: string;
  /** The node's own addresses. Default: none is known. */
  readonly addresses?: readonly string[];
  /** Names and addresses of nodes. Default: it reaches all. */
  readonly outOfReach?: ReadonlySet<string>;
};

type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];
type SlicePort = NonNullable<EndpointSlice['ports']>[number];

const DEFAULT_AFFINITY_SECONDS = 10_800;
const NONE: ReadonlySet<string> = new Set();
/** The endpoints of the first non-empty rank get the traffic. */
const RANKS = ['ready', 'serving', 'ready, out of reach', 'serving, out of reach'] as const;
type Rank = (typeof RANKS)[number];

/** The routed ports of one Service; none for headless and ExternalName Services. */
export function modelService(
  service: Service,
  slices: readonly EndpointSlice[],
  from: Viewpoint,
): readonly ServicePortModel[] {
  const { spec, status, metadata } = service;
  if (!spec || spec.type === 'ExternalName') return [];
  const clusterIps = (spec.clusterIPs ?? [spec.clusterIP ?? '']).filter((ip) => isIPv4(ip));
  if (clusterIps.length === 0) return [];
  // With ipMode Proxy, internal traffic has to pass through the load balancer too.
  const ingress = (status?.loadBalancer?.ingress ?? []).filter(({ ipMode }) => ipMode !== 'Proxy');
  const balancerIps = ingress.map(({ ip = '' }) => ip).filter((ip) => isIPv4(ip));
  const externalIps = [...(spec.externalIPs ?? []).filter((ip) => isIPv4(ip)), ...balancerIps];
  const guard = guardOf(sourceRangesOf(service), balancerIps, from);
  const affinity = spec.sessionAffinity === 'ClientIP';
  const models: ServicePortModel[] = [];
  for (const port of spec.ports ?? []) {
    const protocol = protocolOf(port.protocol);
    if (protocol === undefined) continue; // SCTP needs a kernel module; the API still stores it.
    const all = backendsOf(slices, port.name ?? '', port.protocol ?? 'TCP', from);
    const local = all.filter((backend) => backend.local);
    const externalLocal = spec.externalTrafficPolicy === 'Local';
    models.push({
      id: `${metadata.namespace}/${metadata.name}/${protocol}/${port.name || port.port}`,
      protocol,
      clusterIps,
      externalIps,
      port: port.port,
      nodePort: port.nodePort || undefined,
      affinitySeconds: affinity
        ? (spec.sessionAffinityConfig?.clientIP?.timeoutSeconds ?? DEFAULT_AFFINITY_SECONDS)
        : undefined,
      backends: spec.internalTrafficPolicy === 'Local' ? local : all,
      externalBackends: externalLocal ? local : all,
      externalLocal,
      ...(guard && { guard }),
    });
  }
  return models;
}

/**
 * As in kube-proxy, only ranges of the same IP family count; without any, all sources are allowed.
 */
function guardOf(
  ranges: readonly string[],
  ips: readonly string[],
  { addresses = [] }: Viewpoint,
): SourceRanges | undefined {
  const sources = new Set<string>();
  for (const text of ranges) {
    const range = parseIpv4Range(text.trim());
    if (range !== undefined) sources.add(`${formatIpv4(range.first)}/${range.bits}`);
  }
  if (sources.size === 0 || ips.length === 0) return undefined;
  // If the load balancer's IP is local, the node's requests to it have that source address.
  const isNodeAllowed = [...sources].some((cidr) => addresses.some((ip) => containsIpv4(cidr, ip)));
  return { ips, sources: [...sources, ...(isNodeAllowed ? ips.map((ip) => `${ip}/32`) : [])] };
}

function protocolOf(protocol: string | undefined): Protocol | undefined {
  if (protocol === undefined || protocol === 'TCP') return 'tcp';
  return protocol === 'UDP' ? 'udp' : undefined;
}

function backendsOf(
  slices: readonly EndpointSlice[],
  portName: string,
  protocol: string,
  { nodeName, outOfReach = NONE }: Viewpoint,
): Backend[] {
  const found = new Map<Rank, Map<string, Backend>>(RANKS.map((rank) => [rank, new Map()]));
  for (const slice of slices) {
    if (slice.addressType !== 'IPv4') continue;
    const port = (slice.ports ?? []).find((candidate) => matches(candidate, portName, protocol));
    if (!port?.port) continue;
    for (const endpoint of slice.endpoints ?? []) {
      const ip = endpoint.addresses?.[0] ?? '';
      const rank = rankOf(endpoint, outOfReach);
      // One malformed address must not cost the whole transaction.
      if (rank === undefined || !isIPv4(ip)) continue;
      const backend = { ip, port: port.port, local: endpoint.nodeName === nodeName };
      found.get(rank)?.set(`${ip}:${port.port}`, backend);
    }
  }
  const chosen = [...found.values()].find(({ size }) => size > 0) ?? new Map<string, Backend>();
  return [...chosen.entries()].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, backend]) => backend);
}

function rankOf(endpoint: Endpoint, outOfReach: ReadonlySet<string>): Rank | undefined {
  const usable = isReady(endpoint) ? 'ready' : isServing(endpoint) ? 'serving' : undefined;
  if (usable === undefined || !outOfReach.has(placeOf(endpoint))) return usable;
  // Last resort: a node's process may be down while its pods run.
  return `${usable}, out of reach`;
}

/** An endpoint's nodeName, or else its address, which may be a node's. */
export function placeOf({ nodeName, addresses }: Endpoint): string {
  return nodeName ?? addresses?.[0] ?? '';
}

const matches = (port: SlicePort, name: string, protocol: string): boolean =>
  (port.name ?? '') === name && (port.protocol ?? 'TCP') === protocol;

const isReady = ({ conditions }: Endpoint): boolean => conditions?.ready ?? true;

const isServing = ({ conditions }: Endpoint): boolean =>
  (conditions?.terminating ?? false) && (conditions?.serving ?? false);

function sourceRangesOf({ metadata, spec }: Service): readonly string[] {
  const ranges = spec.loadBalancerSourceRanges ?? [];
  const annotation = metadata.annotations?.[SOURCE_RANGES_ANNOTATION]?.trim();
  return ranges.length === 0 && annotation ? annotation.split(',') : ranges;
}
