/**
 * The rules, as data. One table of our own; per service port a fragment: its chains, its sets and its
 * elements in the shared verdict maps. A packet costs two map look-ups however many services there
 * are. Pure.
 */

import { createHash } from 'node:crypto';
import { isIPv4 } from 'node:net';
import type { ClusterAddresses } from '../../../src/lib/cluster-addresses.ts';
import type { Backend, ServicePortModel, SourceRanges } from './service-model.ts';

export const TABLE = 'skein';
/** Marks packets to be masqueraded. */
const MASQUERADE_MARK = '0x00004000';
const NAME_CHARACTERS_MAX = 100;
/**
 * Up to this many backends are selected by rules, more by a map. libnftables lists all sets and
 * maps before it adds an element, so a map per Service would make each change cost O(Services).
 */
const RULES_MAX = 16;
/** The chain that exempts the nodes' own ports from NAT. */
export const NODES_CHAIN = 'nodes';

/** The shared maps that fragments put elements into. */
export type MapName = 'service_ips' | 'node_ports' | 'host_ports' | 'host_ports_any' | 'hairpin';

export type NftSet = { readonly name: string; readonly definition: string };
export type NftChain = { readonly name: string; readonly rules: readonly string[] };
export type NftElement = { readonly map: MapName; readonly key: string; readonly value?: string };

/** The sets, chains and elements of one owner: a Service port, or a pod's host ports. */
export type Fragment = {
  readonly sets: readonly NftSet[];
  readonly chains: readonly NftChain[];
  readonly elements: readonly NftElement[];
};

export type BaseOptions = {
  /** The pod CIDR: `10.244.0.0/16`. */
  readonly clusterCidr: string;
  /** The Service CIDR: `10.96.0.0/16`. */
  readonly serviceCidr: string;
};

/**
 * The script that fills an empty table with everything but Services. NAT runs at the standard
 * priorities, after the chain `nodes` (`nodesFragment`). A later filter chain rejects packets that
 * still have a cluster IP: they have no backend.
 *
 * Host ports also work at 127.0.0.1, which needs route_localnet. That would let neighbours and pods
 * reach programs that listen only on 127.0.0.1: `localhost_guard` drops such packets before NAT.
 */
export function baseScript({ clusterCidr, serviceCidr }: BaseOptions): string {
  return `
add map ip ${TABLE} service_ips { type ipv4_addr . inet_proto . inet_service : verdict; }
add map ip ${TABLE} node_ports { type inet_proto . inet_service : verdict; }
add map ip ${TABLE} host_ports { type ipv4_addr . inet_proto . inet_service : ipv4_addr . inet_service; }
add map ip ${TABLE} host_ports_any { type inet_proto . inet_service : ipv4_addr . inet_service; }
add set ip ${TABLE} hairpin { type ipv4_addr . ipv4_addr; }
add chain ip ${TABLE} local_host_ports
add rule ip ${TABLE} local_host_ports meta l4proto { tcp, udp } dnat ip to ip daddr . meta l4proto . th dport map @host_ports
add rule ip ${TABLE} local_host_ports meta l4proto { tcp, udp } dnat ip to meta l4proto . th dport map @host_ports_any
add chain ip ${TABLE} local_ports
add chain ip ${TABLE} services
add rule ip ${TABLE} services ip daddr . meta l4proto . th dport vmap @service_ips
add rule ip ${TABLE} services fib daddr type local ip daddr != 127.0.0.0/8 jump local_ports
add rule ip ${TABLE} local_ports jump local_host_ports
add rule ip ${TABLE} local_ports meta l4proto . th dport vmap @node_ports
add chain ip ${TABLE} ${NODES_CHAIN}
add chain ip ${TABLE} prerouting { type nat hook prerouting priority dstnat; policy accept; }
add rule ip ${TABLE} prerouting jump ${NODES_CHAIN}
add rule ip ${TABLE} prerouting jump services
add chain ip ${TABLE} output { type nat hook output priority -100; policy accept; }
add rule ip ${TABLE} output jump ${NODES_CHAIN}
add rule ip ${TABLE} output ip daddr 127.0.0.0/8 jump local_host_ports
add rule ip ${TABLE} output jump services
add chain ip ${TABLE} localhost_guard { type filter hook prerouting priority raw; policy accept; }
add rule ip ${TABLE} localhost_guard iifname != "lo" ip daddr 127.0.0.0/8 drop
add chain ip ${TABLE} masquerading
add rule ip ${TABLE} masquerading meta mark set meta mark xor ${MASQUERADE_MARK}
add rule ip ${TABLE} masquerading masquerade fully-random
add chain ip ${TABLE} postrouting { type nat hook postrouting priority srcnat; policy accept; }
add rule ip ${TABLE} postrouting meta mark and ${MASQUERADE_MARK} == ${MASQUERADE_MARK} goto masquerading
add rule ip ${TABLE} postrouting ct status dnat ip saddr . ip daddr @hairpin masquerade
add rule ip ${TABLE} postrouting ip saddr 127.0.0.0/8 oifname != "lo" ct status dnat masquerade
add rule ip ${TABLE} postrouting ip saddr ${clusterCidr} ip daddr != ${clusterCidr} fib daddr type != local masquerade fully-random
add chain ip ${TABLE} refuse
add rule ip ${TABLE} refuse ip daddr ${serviceCidr} meta l4proto tcp reject with tcp reset
add rule ip ${TABLE} refuse ip daddr ${serviceCidr} reject
add chain ip ${TABLE} refuse_forward { type filter hook forward priority filter; policy accept; }
add rule ip ${TABLE} refuse_forward ct state new jump refuse
add chain ip ${TABLE} refuse_output { type filter hook output priority filter; policy accept; }
add rule ip ${TABLE} refuse_output ct state new jump refuse
`.trim();
}

/**
 * Exempts the nodes' own ports from NAT: on all local addresses, and on the known addresses of
 * other nodes. No Service or host port can capture the traffic of mesh, API or VXLAN.
 */
export function nodesFragment({ nodes }: ClusterAddresses, nodeName: string): Fragment {
  const here = new Set<string>();
  const elsewhere = new Set<string>();
  for (const { name, addresses, ports } of nodes) {
    for (const { protocol, port } of ports) {
      const key = `${protocol.toLowerCase()} . ${port}`;
      if (name === nodeName) here.add(key);
      else for (const address of addresses) elsewhere.add(`${address} . ${key}`);
    }
  }
  const rule = (match: string, keys: ReadonlySet<string>, more = ''): string[] =>
    keys.size === 0 ? [] : [`${match} { ${[...keys].sort().join(', ')} } ${more}accept`];
  const rules = [
    ...rule('meta l4proto . th dport', here, 'fib daddr type local '),
    ...rule('ip daddr . meta l4proto . th dport', elsewhere),
  ];
  return { sets: [], chains: [{ name: NODES_CHAIN, rules }], elements: [] };
}

/** Adds that chain to the table of a previous process; `exists` if the table has it already. */
export function nodesScript(
  { chains }: Fragment,
  { exists }: { readonly exists: boolean },
): string {
  const hooks = exists ? [] : ['prerouting', 'output'];
  return [
    `add chain ip ${TABLE} ${NODES_CHAIN}`,
    `flush chain ip ${TABLE} ${NODES_CHAIN}`,
    ...chains.flatMap(({ name, rules }) =>
      rules.map((rule) => `add rule ip ${TABLE} ${name} ${rule}`),
    ),
    ...hooks.map((hook) => `insert rule ip ${TABLE} ${hook} jump ${NODES_CHAIN}`),
  ].join('\n');
}

/** The fragment of a Service port. Empty without backends: the base rules reject its traffic. */
export function serviceFragment(model: ServicePortModel): Fragment {
  const sets: NftSet[] = [];
  const chains: NftChain[] = [];
  const elements: NftElement[] = [];
  const name = chainName(model.id);
  const key = `${model.protocol} . ${model.port}`;
  if (model.backends.length > 0) {
    addBalancer(`svc-${name}`, model, model.backends, { sets, chains });
    for (const ip of model.clusterIps) {
      elements.push({ map: 'service_ips', key: `${ip} . ${key}`, value: `goto svc-${name}` });
    }
  }
  const outside = model.externalIps.length > 0 || model.nodePort !== undefined;
  if (outside && model.externalBackends.length > 0) {
    addExternal(name, model, { sets, chains });
    const guarded = new Set(model.guard?.ips);
    if (model.guard) chains.push(guardChain(name, model.guard));
    for (const ip of model.externalIps) {
      const chain = guarded.has(ip) ? `guard-${name}` : `ext-${name}`;
      elements.push({ map: 'service_ips', key: `${ip} . ${key}`, value: `goto ${chain}` });
    }
    if (model.nodePort !== undefined) {
      const port = `${model.protocol} . ${model.nodePort}`;
      elements.push({ map: 'node_ports', key: port, value: `goto ext-${name}` });
    }
  }
  // Hairpin: a pod that reaches itself through a Service must be masqueraded, or its reply would
  // bypass NAT.
  const ips = new Set([...model.backends, ...model.externalBackends].map(({ ip }) => ip));
  for (const ip of ips) elements.push({ map: 'hairpin', key: `${ip} . ${ip}` });
  return { sets, chains, elements };
}

/**
 * Enforces loadBalancerSourceRanges. One rule per range: ranges may overlap, which sets do not
 * allow.
 */
function guardChain(name: string, { sources }: SourceRanges): NftChain {
  const rules = sources.map((cidr) => `ip saddr ${cidr} goto ext-${name}`);
  return { name: `guard-${name}`, rules: [...rules, 'drop'] };
}

type Parts = { readonly sets: NftSet[]; readonly chains: NftChain[] };

function addExternal(name: string, model: ServicePortModel, parts: Parts): void {
  if (model.externalLocal) {
    addBalancer(`ext-${name}`, model, model.externalBackends, parts);
    return;
  }
  // Masquerade, so that replies return through this node. With internalTrafficPolicy Local the
  // internal chain has fewer backends, or none.
  const inside = model.backends.length;
  const isOther = inside > 0 && inside < model.externalBackends.length;
  const balancer = isOther ? `all-${name}` : `svc-${name}`;
  const rules = [`meta mark set meta mark or ${MASQUERADE_MARK}`, `goto ${balancer}`];
  if (isOther || inside === 0) addBalancer(balancer, model, model.externalBackends, parts);
  parts.chains.push({ name: `ext-${name}`, rules });
}

/** Adds a chain that picks a backend at random, or by session affinity. */
function addBalancer(
  chain: string,
  model: ServicePortModel,
  backends: readonly Backend[],
  parts: Parts,
): void {
  const protocol = `meta l4proto ${model.protocol}`;
  const count = backends.length;
  if (model.affinitySeconds === undefined) {
    const targets = backends.map(({ ip, port }) => `dnat to ${ip}:${port}`);
    const slots = backends.map(({ ip, port }, slot) => `${slot} : ${ip} . ${port}`);
    const rules =
      count <= RULES_MAX
        ? pickOne(targets, `${protocol} `)
        : [`${protocol} dnat ip to numgen random mod ${count} map { ${slots.join(', ')} }`];
    parts.chains.push({ name: chain, rules });
    return;
  }
  const sticky: string[] = [];
  const targets: string[] = [];
  for (const { ip, port } of backends) {
    const target = `${chain}/${ip}/${port}`;
    // The timeout is part of the name, so that changing it creates a new set.
    const clients = `${target}/${model.affinitySeconds}s`;
    parts.sets.push({
      name: clients,
      definition: `{ type ipv4_addr; flags dynamic,timeout; timeout ${model.affinitySeconds}s; size 65535; }`,
    });
    parts.chains.push({
      name: target,
      rules: [`update @${clients} { ip saddr }`, `${protocol} dnat to ${ip}:${port}`],
    });
    sticky.push(`ip saddr @${clients} goto ${target}`);
    targets.push(`goto ${target}`);
  }
  const slots = targets.map((target, slot) => `${slot} : ${target}`);
  const choice =
    count <= RULES_MAX
      ? pickOne(targets)
      : [`numgen random mod ${count} vmap { ${slots.join(', ')} }`];
  parts.chains.push({ name: chain, rules: [...sticky, ...choice] });
}

/** Rules that take one of the verdicts at random, each as likely as the others. */
function pickOne(verdicts: readonly string[], match = ''): string[] {
  return verdicts.map((verdict, index) => {
    const left = verdicts.length - index;
    return left === 1 ? `${match}${verdict}` : `${match}numgen random mod ${left} == 0 ${verdict}`;
  });
}

export type HostPortRule = {
  readonly protocol: 'TCP' | 'UDP' | 'SCTP';
  readonly hostPort: number;
  readonly containerPort: number;
  readonly hostIP?: string | undefined;
};

/** The fragment of a pod's host ports. */
export function hostPortFragment(podIp: string, ports: readonly HostPortRule[]): Fragment {
  const elements: NftElement[] = [];
  for (const { protocol, hostPort, containerPort, hostIP } of ports) {
    if (protocol === 'SCTP') continue; // Needs a kernel module; the API still stores it.
    const port = `${protocol.toLowerCase()} . ${hostPort}`;
    const value = `${podIp} . ${containerPort}`;
    // Two maps instead of one with ranges: an address and "any" for the same port would overlap there.
    const any = hostIP === undefined || hostIP === '' || hostIP === '0.0.0.0';
    if (any) elements.push({ map: 'host_ports_any', key: port, value });
    else if (isIPv4(hostIP))
      elements.push({ map: 'host_ports', key: `${hostIP} . ${port}`, value });
  }
  if (elements.length > 0) elements.push({ map: 'hairpin', key: `${podIp} . ${podIp}` });
  return { sets: [], chains: [], elements };
}

/** A chain name for an id: readable, and unique even where it must be cut short. */
function chainName(id: string): string {
  if (id.length <= NAME_CHARACTERS_MAX) return id;
  const digest = createHash('sha256').update(id).digest('hex').slice(0, 12);
  return `${id.slice(0, NAME_CHARACTERS_MAX - 13)}-${digest}`;
}
