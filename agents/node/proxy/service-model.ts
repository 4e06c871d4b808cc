/** Turns a Service and its EndpointSlices into one model per port and IP family. Pure. */

import {
  cidrContains,
  formatRange,
  hostCidr,
  type IpFamily,
  parseRange,
} from '../../../src/lib/ip.ts';
import { hasCondition } from '../../../src/resources/common/conditions.ts';
import { SOURCE_RANGES_ANNOTATION } from '../../../src/resources/core/service/service-validation.ts';
import type { EndpointSlice, Service } from '../../../src/resources/generated/kinds.ts';
import { BALANCER_CONDITION } from '../../common/load-balancers.ts';
import {
  addressOf,
  type Backend,
  chooseBackends,
  type LocalNode,
  type PortInFamily,
} from '../common/endpoints.ts';
import { slotsOf, weighBackends } from './weighted-backends.ts';

export type Protocol = 'tcp' | 'udp' | 'sctp';

export type ServicePortModel = {
  /** `<namespace>/<name>/<protocol>/<port name or number>`; unique within a family. */
  readonly id: string;
  /** The family of all addresses in the model. */
  readonly family: IpFamily;
  readonly protocol: Protocol;
  readonly clusterIps: readonly string[];
  /** spec.externalIPs and the load balancer's ingress IPs. */
  readonly externalIps: readonly string[];
  /** The ingress IPs from Skein's own load balancer; exposure.ts removes those of nodes. */
  readonly poolIps: readonly string[];
  readonly port: number;
  readonly nodePort: number | undefined;
  /** Seconds a client sticks to its backend; undefined without affinity. */
  readonly affinitySeconds: number | undefined;
  /** True if the Service has affinity and further ports. Default false. */
  readonly sharesAffinity?: boolean;
  /** Backends of the cluster IP. */
  readonly backends: readonly Backend[];
  /** Backends of external IPs and the node port, for clients outside the cluster. */
  readonly externalBackends: readonly Backend[];
  /**
   * Like `externalBackends`, but for pods and the node itself, which no traffic policy restricts.
   */
  readonly clusterBackends: readonly Backend[];
  /**
   * A backend is chosen by picking a slot at random. This many extra slots have no backend, and
   * packets that get such a slot are dropped; see weighted-backends.ts. Default 0.
   */
  readonly droppedSlots?: number;
  /** externalTrafficPolicy is Local, and the backends have no weights. */
  readonly externalLocal: boolean;
  /** Absent without loadBalancerSourceRanges. */
  readonly guard?: SourceRanges;
};

/** `loadBalancerSourceRanges`: applies to these IPs only, not to node ports or `externalIPs`. */
export type SourceRanges = {
  readonly ips: readonly string[];
  /** CIDRs; includes the load balancer's IPs if this node is allowed. */
  readonly sources: readonly string[];
};

const DEFAULT_AFFINITY_SECONDS = 10_800;
/** A Service with this label belongs to another proxy. */
const PROXY_NAME_LABEL = 'service.kubernetes.io/service-proxy-name';
const FAMILIES = ['IPv4', 'IPv6'] as const;
const PROTOCOLS: Readonly<Record<string, Protocol>> = { TCP: 'tcp', UDP: 'udp', SCTP: 'sctp' };

/** Limits of one Service. Its rules take about 0.4 KiB each, on every node. */
const ENDPOINTS_MAX = 20_000;
const ADDRESSES_MAX = 2000;
const FRONTENDS_MAX = 20_000;
const RULES_MAX = 500_000;
/**
 * With session affinity a backend counts as this many rules, since it needs a chain and a set
 * instead of one element.
 */
const AFFINITY_WEIGHT = 10;

/** The number of a Service's ports that fit within the limits. Later ones are not routed. */
function portsMax({ spec, status }: Service, slices: readonly EndpointSlice[]): number {
  const addresses =
    1 + (spec.externalIPs?.length ?? 0) + (status?.loadBalancer?.ingress?.length ?? 0);
  if (addresses > ADDRESSES_MAX) return 0;
  const weight = spec.sessionAffinity === 'ClientIP' ? AFFINITY_WEIGHT : 1;
  const slotsOfPort = slotsByPortName(slices);
  const ports = spec.ports?.slice(0, Math.floor(FRONTENDS_MAX / addresses)) ?? [];
  let rules = 0;
  for (const [index, { name = '' }] of ports.entries()) {
    const slots = slotsOfPort.get(name) ?? 0;
    rules += weight * addresses * slots;
    if (slots > ENDPOINTS_MAX || rules > RULES_MAX) return index;
  }
  return ports.length;
}

/**
 * Sums the slices' slots for each port name. Usually all slices have all ports, but the slices of
 * an Ingress's or Gateway's Service have one port each.
 */
function slotsByPortName(slices: readonly EndpointSlice[]): ReadonlyMap<string, number> {
  const sums = new Map<string, number>();
  for (const slice of slices) {
    const slots = slotsOf(slice);
    for (const { name = '' } of slice.ports ?? []) sums.set(name, (sums.get(name) ?? 0) + slots);
  }
  return sums;
}

/** Why some ports of a Service are not routed, if that is so. */
export function whyTooLarge(
  service: Service,
  slices: readonly EndpointSlice[],
): string | undefined {
  const { ports = [], clusterIP = 'None' } = service.spec ?? {};
  if (clusterIP === 'None') return undefined;
  const routed = portsMax(service, slices);
  if (ports.length <= routed) return undefined;
  return `only the first ${routed} of ${ports.length} spec.ports are routed: a Service may have ${ENDPOINTS_MAX} endpoints, ${ADDRESSES_MAX} addresses, ${FRONTENDS_MAX} ports x addresses, and ${RULES_MAX} ports x addresses x endpoints (${RULES_MAX / AFFINITY_WEIGHT} with sessionAffinity); split it`;
}

/** The routed ports of one Service, one by one; none for headless and ExternalName Services. */
export function* modelService(
  service: Service,
  slices: readonly EndpointSlice[],
  from: LocalNode,
): Generator<ServicePortModel, void> {
  const { spec, status, metadata } = service;
  if (!spec || spec.type === 'ExternalName') return;
  if (metadata.labels?.[PROXY_NAME_LABEL] !== undefined) return;
  // With ipMode Proxy, internal traffic has to pass through the load balancer too.
  const ingress = (status?.loadBalancer?.ingress ?? []).filter(({ ipMode }) => ipMode !== 'Proxy');
  const isOwnBalancer = hasCondition({ status }, BALANCER_CONDITION);
  const affinitySeconds =
    spec.sessionAffinity === 'ClientIP'
      ? (spec.sessionAffinityConfig?.clientIP?.timeoutSeconds ?? DEFAULT_AFFINITY_SECONDS)
      : undefined;
  const routed = spec.ports?.slice(0, portsMax(service, slices)) ?? [];
  for (const family of FAMILIES) {
    const clusterIps = addressesOf(family, spec.clusterIPs ?? [spec.clusterIP]);
    if (clusterIps.length === 0) continue;
    for (const servicePort of routed) {
      const { name, port, nodePort } = servicePort;
      const protocol = PROTOCOLS[servicePort.protocol ?? 'TCP'];
      if (protocol === undefined) continue;
      const serving = ingress.filter(
        ({ ports }) => !isOwnBalancer || listsPort(ports, servicePort),
      );
      const balancerIps = addressesOf(
        family,
        serving.map(({ ip }) => ip),
      );
      const externalIps = addressesOf(family, [...(spec.externalIPs ?? []), ...balancerIps]);
      const guard = guardOf(sourceRangesOf(service, family), balancerIps, from);
      yield {
        id: `${metadata.namespace}/${metadata.name}/${protocol}/${name || port}`,
        family,
        protocol,
        clusterIps,
        externalIps,
        poolIps: isOwnBalancer ? balancerIps : [],
        port,
        nodePort: nodePort || undefined,
        affinitySeconds,
        ...(affinitySeconds !== undefined && routed.length > 1 && { sharesAffinity: true }),
        ...backendsOf({ service, slices }, { family, servicePort }, from),
        ...(guard && { guard }),
      };
    }
  }
}

function backendsOf(
  { service: { spec }, slices }: { service: Service; slices: readonly EndpointSlice[] },
  port: PortInFamily,
  from: LocalNode,
) {
  const weighted = weighBackends(slices, port, from);
  if (weighted !== undefined) {
    const { backends } = weighted;
    return {
      ...weighted,
      externalBackends: backends,
      clusterBackends: backends,
      externalLocal: false,
    };
  }
  const { cluster, local } = chooseBackends(slices, port, from);
  const externalLocal = spec.externalTrafficPolicy === 'Local';
  return {
    backends: spec.internalTrafficPolicy === 'Local' ? local : cluster,
    externalBackends: externalLocal ? local : cluster,
    clusterBackends: cluster,
    externalLocal,
  };
}

type Port = { readonly port: number; readonly protocol?: string | undefined };

/**
 * True if Skein's load balancer has granted the port, or lists no ports. A port that is added to
 * the Service later must wait for its grant.
 */
function listsPort(
  granted: readonly Port[] | undefined,
  { port, protocol = 'TCP' }: Port,
): boolean {
  return granted?.some((one) => one.port === port && one.protocol === protocol) ?? true;
}

function addressesOf(family: IpFamily, texts: readonly (string | undefined)[]): string[] {
  return [...new Set(texts.flatMap((text) => addressOf(family, text) ?? []))];
}

function guardOf(
  sources: readonly string[],
  ips: readonly string[],
  { addresses = [] }: LocalNode,
): SourceRanges | undefined {
  if (sources.length === 0 || ips.length === 0) return undefined;
  // If the load balancer's IP is local, the node's requests to it have that source address.
  const isNodeAllowed = sources.some((cidr) => addresses.some((ip) => cidrContains(cidr, ip)));
  return { ips, sources: [...sources, ...(isNodeAllowed ? ips.map(hostCidr) : [])] };
}

/** As in kube-proxy, only ranges of the same family count; without any, all sources are allowed. */
export function sourceRangesOf({ metadata, spec }: Service, family: IpFamily): readonly string[] {
  const field = spec.loadBalancerSourceRanges ?? [];
  const annotation = metadata.annotations?.[SOURCE_RANGES_ANNOTATION]?.trim();
  return (field.length === 0 && annotation ? annotation.split(',') : field).flatMap((text) => {
    const range = parseRange(text.trim());
    return range?.family === family ? [formatRange(range)] : [];
  });
}
