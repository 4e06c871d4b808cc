/**
 * The lab's network: a bridge in a namespace of its own (so that no firewall of the machine filters
 * it), one link per host, one to the machine. Cuts are nftables rules on the bridge: frames between
 * two ports are dropped, as when a remote cable breaks, while the hosts' interfaces stay up. A NAT
 * router stands between the switch and its hosts, which are ports of its own bridge.
 */

import { familyOf, hostCidr } from '../lib/ip.ts';
import { runCommand } from '../lib/linux/command.ts';
import { HOLLOW_CIDR } from './hollow-plan.ts';
import { attachmentOf, hostsBehind, LAN, natRuleset, routersOf } from './nat-plan.ts';
import { type HostPlan, hostOf, type LabPlan, type RouterPlan } from './plan.ts';

const BRIDGE = 'br0';
/**
 * The bridge's fixed MAC address. Without one, a bridge takes the address of one of its ports, and
 * changes it when that port's host loses power.
 */
const GATEWAY_MAC = '02:77:00:00:00:01';
const UPLINK_PORT = 'p-machine';

async function namespaces(): Promise<Set<string>> {
  const text = await runCommand('ip', ['netns', 'list']);
  return new Set(text.split('\n').map((line) => line.split(' ')[0] ?? ''));
}

/** Runs a batch of `ip` commands in namespace `netns` or in the machine's own. */
async function ipBatch(lines: readonly string[], netns?: string): Promise<void> {
  const args = [...(netns ? ['-netns', netns] : []), '-batch', '-'];
  await runCommand('ip', args, { input: `${lines.join('\n')}\n` });
}

/**
 * A new namespace copies the machine's IPv4 settings, such as the forwarding that a running Docker
 * has turned on. These are the kernel's defaults of the settings that decide where packets go.
 */
const IPV4_DEFAULTS = [
  'forwarding',
  'rp_filter',
  'route_localnet',
  'proxy_arp',
  'arp_filter',
  'arp_ignore',
  'arp_announce',
].flatMap((name) => ['all', 'default', 'lo'].map((link) => `ipv4.conf.${link}.${name}=0`));

async function ensureNamespace(netns: string): Promise<void> {
  if ((await namespaces()).has(netns)) return;
  await ipBatch([`netns add ${netns}`]);
  await setSysctls(netns, IPV4_DEFAULTS);
}

/** `settings` are assignments below `net.`. */
async function setSysctls(netns: string, settings: readonly string[]): Promise<void> {
  const sysctl = ['sysctl', '-qew', ...settings.map((setting) => `net.${setting}`)];
  await runCommand('nsenter', [`--net=/run/netns/${netns}`, ...sysctl]);
}

/** Without `nodad` an IPv6 address is unusable for its first second. */
function addAddress(address: string, device: string): string {
  return familyOf(address) === 'IPv4'
    ? `addr replace ${address}/24 dev ${device}`
    : `addr replace ${address}/64 dev ${device} nodad`;
}

function addressInterface(addresses: readonly string[], gateways: readonly string[]): string[] {
  return [
    ...addresses.map((address) => addAddress(address, 'eth0')),
    ...gateways.map((gateway) => `route replace default via ${gateway}`),
  ];
}

const gatewaysOf = ({ subnets }: LabPlan): string[] => subnets.map(({ gateway }) => gateway);

function addressHost(plan: LabPlan, { nat, addresses }: HostPlan): string[] {
  return nat
    ? addressInterface(nat.privateAddresses, nat.router.gateways)
    : addressInterface(addresses, gatewaysOf(plan));
}

/** The namespace and the bridge that have a host's port. */
function bridgeOf(plan: LabPlan, { nat }: HostPlan): { netns: string; bridge: string } {
  return nat
    ? { netns: nat.router.netns, bridge: LAN }
    : { netns: plan.switchNetns, bridge: BRIDGE };
}

/** Applies an nftables script in a namespace, as one transaction. */
export async function applyRules(netns: string, rules: string): Promise<void> {
  await runCommand('ip', ['netns', 'exec', netns, 'nft', '-f', '-'], { input: rules });
}

/** True if the interface exists in the namespace `netns`, or else in the machine's own. */
export async function linkExists(link: string, netns?: string): Promise<boolean> {
  const args = [...(netns ? ['-netns', netns] : []), 'link', 'show', 'dev', link];
  return runCommand('ip', args).then(
    () => true,
    () => false,
  );
}

/** Returns the IPv4 networks to which the machine has a route, in any routing table. */
export async function machineNetworks(): Promise<string[]> {
  const text = await runCommand('ip', ['-4', '-json', 'route', 'show', 'table', 'all']);
  return (JSON.parse(text || '[]') as { dst: string }[])
    .filter(({ dst }) => dst !== 'default')
    .map(({ dst }) => (dst.includes('/') ? dst : hostCidr(dst)));
}

/** Returns the switch's interfaces, including the ports of connected hosts. */
export async function portsOf(plan: LabPlan): Promise<ReadonlySet<string>> {
  const text = await runCommand('ip', ['-netns', plan.switchNetns, '-j', 'link', 'show']);
  const links = JSON.parse(text || '[]') as { ifname: string }[];
  return new Set(links.map(({ ifname }) => ifname));
}

/**
 * Creates the switch, the machine's link to it and the NAT routers; completes the work of an
 * interrupted command.
 */
export async function ensureSwitch(plan: LabPlan): Promise<void> {
  const { switchNetns: netns, subnets } = plan;
  await ensureNamespace(netns);
  if (!(await linkExists(BRIDGE, netns))) {
    await ipBatch(
      [`link add ${BRIDGE} address ${GATEWAY_MAC} type bridge stp_state 0 forward_delay 0`],
      netns,
    );
  }
  await ipBatch(
    [
      'link set lo up',
      ...subnets.map(({ gateway }) => addAddress(gateway, BRIDGE)),
      `link set ${BRIDGE} up`,
    ],
    netns,
  );
  if (!(await linkExists(plan.uplink))) {
    const veth = `link add ${plan.uplink} type veth peer name ${UPLINK_PORT}`;
    await ipBatch([`${veth} netns ${netns}`]);
  }
  await ipBatch([
    ...subnets.map(({ uplinkAddress }) => addAddress(uplinkAddress, plan.uplink)),
    `link set ${plan.uplink} up`,
  ]);
  await ipBatch([`link set ${UPLINK_PORT} master ${BRIDGE}`, `link set ${UPLINK_PORT} up`], netns);
  for (const router of routersOf(plan)) await ensureRouter(plan, router);
}

async function ensureRouter(plan: LabPlan, router: RouterPlan): Promise<void> {
  const { netns, port, mac } = router;
  await ensureNamespace(netns);
  await setSysctls(netns, [
    'ipv4.ip_forward=1',
    'ipv6.conf.all.forwarding=1',
    'ipv6.conf.default.accept_dad=0',
  ]);
  await applyRules(netns, natRuleset(plan, router));
  if (!(await linkExists('eth0', netns))) {
    const veth = `link add ${port} type veth peer name eth0 address ${mac}`;
    await ipBatch([`${veth} netns ${netns}`], plan.switchNetns);
  }
  if (!(await linkExists(LAN, netns))) {
    // A bridge without an address of its own takes that of a port, and changes it with its ports.
    await ipBatch(
      [`link add ${LAN} address ${mac} type bridge stp_state 0 forward_delay 0`],
      netns,
    );
  }
  // The router also holds its hosts' addresses on the lab's link. `preferred_lft 0` marks them as
  // deprecated, so that the router never chooses them as a source address.
  const ofHosts = hostsBehind(plan, router)
    .flatMap(({ addresses }) => addresses)
    .map((address) => `addr replace ${hostCidr(address)} dev eth0 preferred_lft 0`);
  await ipBatch(
    [
      ...['lo', 'eth0', LAN].map((link) => `link set ${link} up`),
      ...router.gateways.map((gateway) => addAddress(gateway, LAN)),
      ...addressInterface(router.outerAddresses, gatewaysOf(plan)),
      ...ofHosts,
    ],
    netns,
  );
  await ipBatch([`link set ${port} master ${BRIDGE}`, `link set ${port} up`], plan.switchNetns);
}

/** Gives a router the address and kind of its plan. It forgets its mappings with the old address. */
export async function changeRouter(plan: LabPlan, router: RouterPlan): Promise<void> {
  await applyRules(router.netns, natRuleset(plan, router));
  await ipBatch(['addr flush dev eth0 scope global'], router.netns);
  await ensureRouter(plan, router);
  await routeToHollow(plan, hostsBehind(plan, router));
}

/** Creates the host's namespace and connects it; completes the work of an interrupted command. */
export async function ensureHostLink(plan: LabPlan, host: HostPlan): Promise<void> {
  const { netns, bridge } = bridgeOf(plan, host);
  await ensureNamespace(host.netns);
  if (!(await linkExists('eth0', host.netns))) {
    const veth = `link add ${host.port} type veth peer name eth0 address ${host.mac}`;
    await ipBatch([`${veth} netns ${host.netns}`], netns);
  }
  await ipBatch(['link set lo up', 'link set eth0 up', ...addressHost(plan, host)], host.netns);
  await ipBatch([`link set ${host.port} master ${bridge}`, `link set ${host.port} up`], netns);
  await routeToHollow(plan, [host]);
}

/** Connects the namespace of the hollow workers, in which all their addresses are local. */
export async function ensureHollowLink(plan: LabPlan): Promise<void> {
  await ensureHostLink(plan, plan.hollowHost);
  await ipBatch([`route replace local ${HOLLOW_CIDR} dev lo`], plan.hollowHost.netns);
  await routeToHollow(plan, plan.hosts);
}

/** Does nothing in a lab without hollow workers, or for a host that is unplugged. */
async function routeToHollow({ hollowHost }: LabPlan, hosts: readonly HostPlan[]): Promise<void> {
  const existing = await namespaces();
  if (!existing.has(hollowHost.netns)) return;
  for (const host of hosts) {
    const { netns } = host.nat?.router ?? host;
    if (netns === hollowHost.netns || !existing.has(netns)) continue;
    await ipBatch([`route replace ${HOLLOW_CIDR} via ${hollowHost.address}`], netns);
  }
}

/**
 * Replaces the host's addresses by those of its plan. Does nothing for an unplugged host: it gets
 * them when it returns.
 */
export async function changeAddress(plan: LabPlan, host: HostPlan): Promise<void> {
  if (!(await namespaces()).has(host.netns)) return;
  // Delete the old address before adding the new one. A second address in the same subnet would be
  // a secondary, which Linux deletes together with the first. The flush also deletes the routes, so
  // they are added again.
  await ipBatch([`addr flush dev eth0 scope global`, ...addressHost(plan, host)], host.netns);
  await routeToHollow(plan, [host]);
}

/** Unplugs a host and removes its namespace: its peers get no more packets, not even a refusal. */
export async function removeHostLink(plan: LabPlan, host: HostPlan): Promise<void> {
  const existing = await namespaces();
  const { netns } = bridgeOf(plan, host);
  if (existing.has(netns) && (await linkExists(host.port, netns))) {
    await ipBatch([`link del ${host.port}`], netns);
  }
  if (existing.has(host.netns)) await ipBatch([`netns del ${host.netns}`]);
}

/** Unplugs a host without changing its namespace, like the first instant of a power cut. */
export async function unplug(plan: LabPlan, host: HostPlan): Promise<void> {
  const { netns } = bridgeOf(plan, host);
  if (await linkExists(host.port, netns)) await ipBatch([`link set ${host.port} down`], netns);
}

/** Removes the switch, the machine's link to it and the NAT routers. */
export async function removeSwitch(plan: LabPlan): Promise<void> {
  if (await linkExists(plan.uplink)) await ipBatch([`link del ${plan.uplink}`]);
  const existing = await namespaces();
  for (const netns of [...routersOf(plan).map((router) => router.netns), plan.switchNetns]) {
    if (existing.has(netns)) await ipBatch([`netns del ${netns}`]);
  }
}

/**
 * Returns the bridge's nftables rules that drop frames in the given directions, each a pair of
 * sending and receiving port. Pure.
 */
export function cutRuleset(directions: readonly (readonly [string, string])[]): string {
  const elements = directions.map(([from, to]) => `"${from}" . "${to}"`);
  const listed = elements.length === 0 ? '' : `elements = { ${elements.join(', ')} }`;
  return `table bridge skein_lab
delete table bridge skein_lab
table bridge skein_lab {
  set cut { type ifname . ifname; ${listed} }
  chain forward {
    type filter hook forward priority 0; policy accept;
    iifname . oifname @cut drop
  }
}
`;
}

/**
 * Replaces all cuts by exactly these directions (sender, receiver), in one transaction for each
 * bridge. A cut between a host behind a NAT router and a host elsewhere affects all hosts behind
 * that router.
 */
export async function applyCuts(
  plan: LabPlan,
  directions: readonly (readonly [string, string])[],
): Promise<void> {
  const cut = (netns: string, portOf: (host: HostPlan) => string): Promise<void> => {
    const named = (name: string) => portOf(hostOf(plan, name));
    return applyRules(netns, cutRuleset(directions.map(([from, to]) => [named(from), named(to)])));
  };
  await cut(plan.switchNetns, (host) => attachmentOf(host).port);
  for (const { netns } of routersOf(plan)) await cut(netns, (host) => host.port);
}
