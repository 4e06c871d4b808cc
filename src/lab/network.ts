/**
 * The lab's network: a bridge in a namespace of its own (so that no firewall of the machine filters
 * it), one link per host, one to the machine. Cuts are nftables rules on the bridge: frames between
 * two ports are dropped, as when a remote cable breaks, while the hosts' interfaces stay up.
 */

import { familyOf } from '../lib/ip.ts';
import { runCommand } from '../lib/linux/command.ts';
import { HOLLOW_CIDR } from './hollow-plan.ts';
import type { HostPlan, LabPlan } from './plan.ts';

const BRIDGE = 'br0';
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

/** Without `nodad` an IPv6 address is unusable for its first second. */
function addAddress(address: string, device: string): string {
  return familyOf(address) === 'IPv4'
    ? `addr replace ${address}/24 dev ${device}`
    : `addr replace ${address}/64 dev ${device} nodad`;
}

function addressHost(plan: LabPlan, host: HostPlan): string[] {
  return [
    ...host.addresses.map((address) => addAddress(address, 'eth0')),
    ...plan.subnets.map(({ gateway }) => `route replace default via ${gateway}`),
  ];
}

async function linkExists(link: string, netns?: string): Promise<boolean> {
  const args = [...(netns ? ['-netns', netns] : []), 'link', 'show', 'dev', link];
  return runCommand('ip', args).then(
    () => true,
    () => false,
  );
}

/** Returns the switch's interfaces, including the ports of connected hosts. */
export async function portsOf(plan: LabPlan): Promise<ReadonlySet<string>> {
  const text = await runCommand('ip', ['-netns', plan.switchNetns, '-j', 'link', 'show']);
  const links = JSON.parse(text || '[]') as { ifname: string }[];
  return new Set(links.map(({ ifname }) => ifname));
}

/**
 * Creates the switch and the machine's link to it; completes the work of an interrupted command.
 */
export async function ensureSwitch(plan: LabPlan): Promise<void> {
  const { switchNetns: netns, subnets } = plan;
  if (!(await namespaces()).has(netns)) await ipBatch([`netns add ${netns}`]);
  if (!(await linkExists(BRIDGE, netns))) {
    await ipBatch([`link add ${BRIDGE} type bridge stp_state 0 forward_delay 0`], netns);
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
}

/** Creates the host's namespace and connects it; completes the work of an interrupted command. */
export async function ensureHostLink(plan: LabPlan, host: HostPlan): Promise<void> {
  const existing = await namespaces();
  if (!existing.has(host.netns)) await ipBatch([`netns add ${host.netns}`]);
  if (!(await linkExists('eth0', host.netns))) {
    const veth = `link add ${host.port} type veth peer name eth0 address ${host.mac}`;
    await ipBatch([`${veth} netns ${host.netns}`], plan.switchNetns);
  }
  await ipBatch(['link set lo up', 'link set eth0 up', ...addressHost(plan, host)], host.netns);
  await ipBatch(
    [`link set ${host.port} master ${BRIDGE}`, `link set ${host.port} up`],
    plan.switchNetns,
  );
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
  for (const { netns } of hosts) {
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
  // Delete the old one first: Linux deletes secondary addresses of a subnet with the first one. Its
  // routes are deleted as well.
  await ipBatch([`addr flush dev eth0 scope global`, ...addressHost(plan, host)], host.netns);
  await routeToHollow(plan, [host]);
}

/** Unplugs a host and removes its namespace: its peers get no more packets, not even a refusal. */
export async function removeHostLink(plan: LabPlan, host: HostPlan): Promise<void> {
  const existing = await namespaces();
  if (existing.has(plan.switchNetns) && (await linkExists(host.port, plan.switchNetns))) {
    await ipBatch([`link del ${host.port}`], plan.switchNetns);
  }
  if (existing.has(host.netns)) await ipBatch([`netns del ${host.netns}`]);
}

/** Unplugs a host without changing its namespace, like the first instant of a power cut. */
export async function unplug(plan: LabPlan, host: HostPlan): Promise<void> {
  if (await linkExists(host.port, plan.switchNetns)) {
    await ipBatch([`link set ${host.port} down`], plan.switchNetns);
  }
}

export async function removeSwitch(plan: LabPlan): Promise<void> {
  if (await linkExists(plan.uplink)) await ipBatch([`link del ${plan.uplink}`]);
  if ((await namespaces()).has(plan.switchNetns)) await ipBatch([`netns del ${plan.switchNetns}`]);
}

/**
 * Returns the bridge's nftables rules that drop frames from one port to another, for pairs of them.
 * Pure.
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

/** Replaces all cuts by exactly these directions (sender, receiver), in one transaction. */
export async function applyCuts(
  plan: LabPlan,
  directions: readonly (readonly [string, string])[],
): Promise<void> {
  const portOf = (name: string) => plan.hosts.find((host) => host.name === name)?.port ?? name;
  const pairs = directions.map(([from, to]) => [portOf(from), portOf(to)] as const);
  await runCommand('ip', ['netns', 'exec', plan.switchNetns, 'nft', '-f', '-'], {
    input: cutRuleset(pairs),
  });
}
