/**
 * Where UDP packets are to go by the rules in place, to tell which tracked flows are stale. Rules see the first packet of a flow only:
 * whoever goes on sending from one port keeps the way of that packet, to a pod that is gone or to nobody at all. Pure.
 */

import { containsIpv4 } from '../../../src/lib/ip.ts';
import type { Flow, FlowEnd } from './ports.ts';
import type { BaseOptions, HostPortRule } from './ruleset.ts';
import type { ServicePortModel } from './service-model.ts';

type Route = {
  readonly owner: string;
  readonly targets: ReadonlySet<string>;
  /** Who may send; undefined if all may. */
  readonly sources?: readonly string[] | undefined;
};

export type UdpRoutesOptions = BaseOptions & {
  /** This machine's addresses. */
  readonly localAddresses: ReadonlySet<string>;
  /** Targets that lately were wanted by somebody: flows to them were ours to begin with. */
  readonly former: ReadonlySet<string>;
};

export const endText = ({ ip, port }: FlowEnd): string => `${ip} . ${port}`;

/** The ways of the UDP packets of a node. Fill it, then ask. */
export class UdpRoutes {
  readonly #options: UdpRoutesOptions;
  /** By address and port; by port where any address of the node will do. The order of look-up is that of the rules. */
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
    const outside = { owner, targets: new Set(model.externalBackends.map(endText)) };
    for (const ip of clusterIps) put(this.#services, endText({ ip, port }), inside);
    for (const ip of externalIps) {
      const sources = guard?.ips.includes(ip) ? guard.sources : undefined;
      put(this.#services, endText({ ip, port }), { ...outside, sources });
    }
    if (nodePort !== undefined) put(this.#nodePorts, String(nodePort), outside);
  }

  /** Adds what a pod publishes. */
  addHostPorts(owner: string, podIp: string, ports: readonly HostPortRule[]): void {
    for (const { protocol, hostPort: port, containerPort, hostIP = '' } of ports) {
      if (protocol !== 'UDP') continue;
      const targets = new Set([endText({ ip: podIp, port: containerPort })]);
      const isAny = hostIP === '' || hostIP === '0.0.0.0';
      if (isAny) put(this.#hostPortsAny, String(port), { owner, targets });
      else put(this.#hostPorts, endText({ ip: hostIP, port }), { owner, targets });
    }
  }

  /** True if the next packet of `flow` would go elsewhere, were it the first. */
  isStale({ from, to, answeredBy }: Flow): boolean {
    const route = this.#routeOf(to);
    if (route !== undefined) {
      const isAllowed = route.sources?.some((cidr) => containsIpv4(cidr, from.ip)) ?? true;
      return !isAllowed || !route.targets.has(endText(answeredBy));
    }
    if (to.ip === answeredBy.ip && to.port === answeredBy.port) return false;
    // Translated, and nobody wants that: others translate as well, so it must have been us.
    const { clusterCidr, serviceCidr, former } = this.#options;
    return (
      former.has(endText(answeredBy)) ||
      contains(clusterCidr, answeredBy.ip) ||
      contains(serviceCidr, to.ip)
    );
  }

  #routeOf(to: FlowEnd): Route | undefined {
    const end = endText(to);
    const service = this.#services.get(end);
    if (service !== undefined) return service;
    const isLoopback = to.ip.startsWith('127.');
    if (!isLoopback && !this.#options.localAddresses.has(to.ip)) return undefined;
    const port = String(to.port);
    const published = this.#hostPorts.get(end) ?? this.#hostPortsAny.get(port);
    return published ?? (isLoopback ? undefined : this.#nodePorts.get(port));
  }
}

/** Without targets there are no rules. Where two want the same, the first in the order of names has it, as in the table. */
function put(routes: Map<string, Route>, key: string, route: Route): void {
  if (route.targets.size === 0) return;
  const rival = routes.get(key);
  if (rival === undefined || route.owner < rival.owner) routes.set(key, route);
}

const contains = (cidr: string, ip: string): boolean => !ip.includes(':') && containsIpv4(cidr, ip);
