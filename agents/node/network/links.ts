/**
 * Applies a NetworkPlan to the kernel's links, routes, neighbours and FDB with `ip -batch` and
 * `bridge -batch`. Only the difference is written. Our routes have their own protocol number;
 * others are never deleted.
 */

import { familyOf, hostCidr } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import type { HostLinks } from './attachment-repair.ts';
import { FALLBACK_METRIC } from './foreign-routes.ts';
import { addressesOn, addressLine, type LinkState } from './host-side.ts';
import { type NetworkPlan, type RoutePlan, VXLAN_DEVICE, type VxlanPlan } from './plan.ts';

export type Interface = LinkState & {
  readonly mtu: number;
  readonly address?: string;
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: { readonly local?: string; readonly local6?: string };
  };
};

/** Where tunnels leave the host. `name` is absent while no link leads out. */
export type Uplink = { readonly name?: string; readonly local: string; readonly mtu: number };

/** UDP port of the tunnel (RFC 7348). */
export const VXLAN_PORT = 4789;
/** Marks our routes; unassigned in iproute2's rt_protos. */
export const ROUTE_PROTOCOL = '119';
/** The names of our tunnel devices start with it. */
export const DEVICE_PREFIX = 'skein.';
const VNI = 119;
const ETHERNET_MTU = 1500;

/** The interfaces of this node, with their addresses. */
export function readInterfaces(): Promise<readonly Interface[]> {
  return show('ip', ['-d', 'addr', 'show']);
}

/** The links and routes of this process's network namespace. */
export const hostLinks: HostLinks = {
  async read() {
    const [links, routes] = await Promise.all([readInterfaces(), readRoutes([])]);
    return { links, routes };
  },
  change: (lines) => batch('ip', lines),
};

/**
 * Finds the link and the source address for the tunnels of a node that advertises `address`. Behind
 * 1:1 NAT no interface has that address. The link and source of the route to the address are then
 * used, since that route leads to the router.
 */
export async function findUplink(
  interfaces: readonly Interface[],
  address: string,
): Promise<Uplink> {
  const link = uplinkOf(interfaces, address);
  if (link) return { name: link.ifname, local: address, mtu: link.mtu };
  type Route = { readonly dev?: string; readonly prefsrc?: string };
  const [route] = await show<Route>('ip', ['route', 'get', address]).catch(() => []);
  const outer = interfaces.find(({ ifname }) => ifname === route?.dev);
  if (!outer || outer.ifname.startsWith(DEVICE_PREFIX))
    return { local: address, mtu: ETHERNET_MTU };
  // Behind NAT, limit the MTU to 1500: a cloud's jumbo frames do not pass its router.
  const mtu = Math.min(outer.mtu, ETHERNET_MTU);
  return { name: outer.ifname, local: route?.prefsrc ?? address, mtu };
}

/** The interface that has `address`; none behind 1:1 NAT. */
export function uplinkOf(interfaces: readonly Interface[], address: string): Interface | undefined {
  return interfaces.find((link) => link.addr_info?.some(({ local }) => local === address));
}

/** The subnets that the interfaces are on. */
export function linkCidrsOf(interfaces: readonly Interface[]): readonly string[] {
  return interfaces
    .flatMap(({ addr_info = [] }) => addr_info)
    .flatMap(({ local = '', prefixlen }) => {
      const cidr = `${local}/${prefixlen}`;
      return cidr === hostCidr(local) ? [] : [cidr];
    });
}

/** The lines for `ip -batch` that bring a device, `present` or new, up with an MTU and addresses. */
export function deviceLines(
  name: string,
  { mtu, addresses }: { readonly mtu: number; readonly addresses: readonly string[] },
  present: Interface | undefined,
): readonly string[] {
  const has = present ? addressesOn(present) : [];
  const isUp = present?.mtu === mtu && present.flags?.includes('UP');
  return [
    ...(isUp ? [] : [`link set ${name} mtu ${mtu} up`]),
    ...addresses.filter((one) => !has.includes(one)).map((one) => addressLine(one, name)),
  ];
}

/** Removes the tunnel and every route of ours; pods and addresses are the CNI plugins'. */
export async function removeNetwork(): Promise<void> {
  await applyNetwork({ routes: [] }, await readInterfaces());
}

/**
 * Applies the plan. With `keepUnknown` (default false) routes that are not in the plan stay: it may
 * lack nodes. Idempotent. Rejects with command-failed.
 */
export async function applyNetwork(
  { vxlan, routes }: NetworkPlan,
  interfaces: readonly Interface[],
  { keepUnknown = false }: { readonly keepUnknown?: boolean } = {},
): Promise<void> {
  const device = interfaces.find(({ ifname }) => ifname === VXLAN_DEVICE);
  // Neighbour and FDB entries before routes, so that the first packet is delivered.
  if (vxlan) {
    await ensureVxlan(vxlan, device);
    await applyFdb(vxlan, keepUnknown);
  }
  const neighbours = await neighbourLines(vxlan?.peers ?? []);
  const ours = await readRoutes(['proto', ROUTE_PROTOCOL]);
  const present = new Map(ours.map((route) => [route.dst, route]));
  const wanted = new Map(routes.map((route) => [route.dst, route]));
  // A route with another metric is a second route, which `route replace` does not replace.
  const isStale = (route: RoutePlan): boolean => {
    const planned = wanted.get(route.dst);
    return planned ? isFallback(planned) !== isFallback(route) : !keepUnknown;
  };
  await batch('ip', [
    ...neighbours,
    ...routes.filter((route) => !isInPlace(route, present.get(route.dst))).map(routeLine),
    ...ours
      .filter(isStale)
      .map(({ dst, metric = 0 }) => `route del ${dst} proto ${ROUTE_PROTOCOL} metric ${metric}`),
    ...(device && !vxlan ? [`link del ${VXLAN_DEVICE}`] : []),
  ]);
}

async function ensureVxlan(plan: VxlanPlan, device: Interface | undefined): Promise<void> {
  const { local, local6 } = device?.linkinfo?.info_data ?? {};
  const isSame = device?.address === plan.mac && (local ?? local6) === plan.local;
  const type = `type vxlan id ${VNI} local ${plan.local} dstport ${VXLAN_PORT} nolearning`;
  await batch('ip', [
    ...(device && !isSame ? [`link del ${VXLAN_DEVICE}`] : []),
    ...(isSame ? [] : [`link add ${VXLAN_DEVICE} address ${plan.mac} ${type}`]),
    ...deviceLines(VXLAN_DEVICE, plan, isSame ? device : undefined),
  ]);
}

/** The lines for `ip -batch` that add the missing neighbour entries. */
async function neighbourLines(peers: VxlanPlan['peers']): Promise<string[]> {
  if (peers.length === 0) return [];
  type Entry = { readonly dst: string; readonly lladdr?: string };
  const entries = await show<Entry>('ip', [
    'neigh',
    'show',
    'dev',
    VXLAN_DEVICE,
    'nud',
    'permanent',
  ]);
  const present = new Map(entries.map(({ dst, lladdr }) => [dst, lladdr]));
  return peers.flatMap(({ mac, gateways }) =>
    gateways
      .filter((one) => present.get(one) !== mac)
      .map((one) => `neigh replace ${one} lladdr ${mac} dev ${VXLAN_DEVICE} nud permanent`),
  );
}

async function applyFdb({ peers }: VxlanPlan, keepUnknown: boolean): Promise<void> {
  type Entry = { readonly mac: string; readonly dst?: string };
  const entries = await show<Entry>('bridge', ['fdb', 'show', 'dev', VXLAN_DEVICE]);
  const wanted = new Map(peers.map(({ mac, address }) => [mac, address]));
  // An entry that leads a known node's MAC address to another IP is always stale. The entry of an
  // unknown node is kept with `keepUnknown`, since the informer may not have that Node yet.
  const stale = entries.filter(
    ({ mac, dst }) => dst && wanted.get(mac) !== dst && (wanted.has(mac) || !keepUnknown),
  );
  const present = new Set(entries.map(({ mac, dst }) => `${mac} ${dst}`));
  const missing = peers.filter(({ mac, address }) => !present.has(`${mac} ${address}`));
  await batch('bridge', [
    ...stale.map(({ mac, dst }) => `fdb del ${mac} dev ${VXLAN_DEVICE} dst ${dst}`),
    ...missing.map(({ mac, address }) => `fdb append ${mac} dev ${VXLAN_DEVICE} dst ${address}`),
  ]);
}

/** The line for `ip -batch` that adds a route of ours. */
export function routeLine({ dst, gateway, dev, type, prefsrc, mtu, metric }: RoutePlan): string {
  const onlink = gateway && dev && familyOf(dst) === 'IPv4';
  const words = [type, dst, gateway && `via ${gateway}`, dev && `dev ${dev}`, onlink && 'onlink'];
  const options = [prefsrc && `src ${prefsrc}`, mtu && `mtu ${mtu}`, metric && `metric ${metric}`];
  return `route replace ${[...words, ...options].filter(Boolean).join(' ')} proto ${ROUTE_PROTOCOL}`;
}

const isFallback = ({ metric }: RoutePlan): boolean => metric === FALLBACK_METRIC;

const isInPlace = (wanted: RoutePlan, route: RoutePlan | undefined): boolean =>
  route !== undefined &&
  route.type === wanted.type &&
  route.gateway === wanted.gateway &&
  route.prefsrc === wanted.prefsrc &&
  route.mtu === wanted.mtu &&
  isFallback(route) === isFallback(wanted) &&
  (wanted.dev ? route.dev === wanted.dev : !route.dev?.startsWith(DEVICE_PREFIX));

/**
 * Reads the routes of the main table. It lists `table all` and filters, because only that lists
 * both IP families at once.
 */
async function readRoutes(filter: readonly string[]): Promise<readonly RoutePlan[]> {
  type Route = RoutePlan & {
    readonly table?: string;
    readonly metrics?: readonly { readonly mtu?: number }[];
  };
  const routes = await show<Route>('ip', ['route', 'show', 'table', 'all', ...filter]);
  return routes
    .filter(({ table = 'main' }) => table === 'main')
    .map((route) => ({ ...route, ...route.metrics?.[0] }));
}

/** The destinations of the main table's unicast routes that are not ours. */
export async function readForeignRoutes(): Promise<readonly string[]> {
  type Route = RoutePlan & { readonly table?: string; readonly protocol?: string };
  // With -N the protocol is a number, whatever names the host has for protocols.
  const routes = await show<Route>('ip', ['-N', 'route', 'show', 'table', 'all']);
  return routes
    .filter(({ table, type, protocol }) => !table && !type && protocol !== ROUTE_PROTOCOL)
    .map(({ dst }) => dst);
}

/** Runs a listing command, and returns its JSON. Rejects with command-failed. */
export async function show<T>(
  program: 'ip' | 'bridge',
  args: readonly string[],
): Promise<readonly T[]> {
  return JSON.parse((await runCommand(program, ['-j', ...args])) || '[]') as T[];
}

/** Runs every line, so that one bad route does not hold up the others; rejects if any failed. */
export async function batch(program: 'ip' | 'bridge', lines: readonly string[]): Promise<void> {
  if (lines.length === 0) return;
  await runCommand(program, ['-force', '-batch', '-'], { input: `${lines.join('\n')}\n` });
}
