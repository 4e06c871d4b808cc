/**
 * The current UDP routes, for finding stale conntrack entries. NAT rules see only a flow's first
 * packet: a client that keeps its source port would go on sending to a deleted pod, or to none.
 * Pure.
 */

import { cidrContains, familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import type { Flow, FlowEnd } from '../common/conntrack.ts';
import { RESOLVER_ADDRESSES } from '../common/resolver-address.ts';
import { type HostPortRule, hostPortsFor } from './host-ports.ts';
import type { ClusterRanges } from './ruleset.ts';
import type { ServicePortModel } from './service-model.ts';

type Route = {
  readonly owner: string;
  readonly targets: ReadonlySet<string>;
  /** The targets for clients outside the cluster, if they differ. */
  readonly outsideTargets?: ReadonlySet<string>;
  /** Allowed source CIDRs; undefined allows all. */
  readonly sources?: readonly string[] | undefined;
};

export type UdpRoutesOptions = ClusterRanges & {
  /** This machine's addresses. */
  readonly localAddresses: ReadonlySet<string>;
  /** Targets of recently changed rules: flows to them were translated by this proxy. */
  readonly former: ReadonlySet<string>;
};

export const endText = ({ ip, port }: FlowEnd): string => `${ip} . ${port}`;

/** The UDP routes of one node. Add all routes before calling `isStale`. */
export class UdpRoutes {
  readonly #options: UdpRoutesOptions;
  /** By address and port, or by port for any local address. Looked up in the order of the rules. */
  readonly #services = new Map<string, Route>();
  readonly #hostPorts = new Map<string, Route>();
  readonly #hostPortsAny = new Map<string, Route>();
  readonly #nodePorts = new Map<string, Route>();

  constructor(options: UdpRoutesOptions) {
    this.#options = options;
  }

  /** Adds a port of a Service. */
  addService(model: ServicePortModel): void {
    if (model.protocol !== 'udp') return;
    const { id: owner, port, nodePort, clusterIps, externalIps, guard } = model;
    const inside = { owner, targets: new Set(model.backends.map(endText)) };
    const outside = {
      owner,
      targets: new Set(model.clusterBackends.map(endText)),
      ...(model.externalLocal && { outsideTargets: new Set(model.externalBackends.map(endText)) }),
    };
    for (const ip of clusterIps) put(this.#services, endText({ ip, port }), inside);
    for (const ip of externalIps) {
      const sources = guard?.ips.includes(ip) ? guard.sources : undefined;
      put(this.#services, endText({ ip, port }), { ...outside, sources });
    }
    if (nodePort !== undefined) put(this.#nodePorts, portText(model.family, nodePort), outside);
  }

  /** Adds a pod's host ports. */
  addHostPorts(owner: string, podIp: string, ports: readonly HostPortRule[]): void {
    for (const { protocol, hostPort: port, containerPort, hostIP } of hostPortsFor(podIp, ports)) {
      if (protocol !== 'UDP') continue;
      const targets = new Set([endText({ ip: podIp, port: containerPort })]);
      if (hostIP === undefined)
        put(this.#hostPortsAny, portText(familyOf(podIp), port), { owner, targets });
      else put(this.#hostPorts, endText({ ip: hostIP, port }), { owner, targets });
    }
  }

  /** True if the current rules would route `flow` differently. */
  isStale({ from, to, replyFrom }: Flow): boolean {
    const route = this.#routeOf(to);
    if (route !== undefined) {
      const isAllowed = route.sources === undefined || contains(route.sources, from.ip);
      const targets =
        route.outsideTargets && this.#isOutside(from.ip) ? route.outsideTargets : route.targets;
      return !isAllowed || !targets.has(endText(replyFrom));
    }
    if (to.ip === replyFrom.ip && to.port === replyFrom.port) return false;
    // The DNS agent translates the cluster IP of kube-dns.
    if (isResolver(replyFrom)) return false;
    // The flow was translated, but no current rule matches. Other programs use NAT too, so it is
    // stale only if this proxy translated it.
    const { clusterCidrs, serviceCidrs, former } = this.#options;
    return (
      former.has(endText(replyFrom)) ||
      contains(clusterCidrs, replyFrom.ip) ||
      contains(serviceCidrs, to.ip)
    );
  }

  /** True if a current rule matches `flow`, or a recently changed rule had its target. */
  concerns({ to, replyFrom }: Flow): boolean {
    return this.#routeOf(to) !== undefined || this.#options.former.has(endText(replyFrom));
  }

  #isOutside(ip: string): boolean {
    return !this.#options.localAddresses.has(ip) && !contains(this.#options.clusterCidrs, ip);
  }

  #routeOf(to: FlowEnd): Route | undefined {
    const end = endText(to);
    const service = this.#services.get(end);
    if (service !== undefined) return service;
    if (to.ip === '::1' || isResolver(to)) return undefined;
    const isLoopback = to.ip.startsWith('127.');
    if (!isLoopback && !this.#options.localAddresses.has(to.ip)) return undefined;
    const port = portText(familyOf(to.ip), to.port);
    const published = this.#hostPorts.get(end) ?? this.#hostPortsAny.get(port);
    return published ?? (isLoopback ? undefined : this.#nodePorts.get(port));
  }
}

/**
 * A route without targets translates nothing. In a conflict the first owner by name wins, as in the
 * table.
 */
function put(routes: Map<string, Route>, key: string, route: Route): void {
  if (route.targets.size === 0) return;
  const holder = routes.get(key);
  if (holder === undefined || route.owner < holder.owner) routes.set(key, route);
}

const isResolver = ({ ip }: FlowEnd): boolean => ip === RESOLVER_ADDRESSES[familyOf(ip)];

const portText = (family: IpFamily, port: number): string => `${family} ${port}`;

const contains = (cidrs: readonly string[], ip: string): boolean =>
  cidrs.some((cidr) => cidrContains(cidr, ip));
