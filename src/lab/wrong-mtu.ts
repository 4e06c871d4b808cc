/**
 * A switch port whose MTU is smaller than its host's. Small packets pass, so pings and heartbeats
 * work. Larger packets vanish in both directions, and no ICMP message tells the sender.
 */

import { runCommand } from '../lib/linux/command.ts';
import { routersOf } from './nat-plan.ts';
import { applyRules, linkExists } from './network.ts';
import { hostOf, type LabPlan } from './plan.ts';

/** By host, the size in bytes of the largest IP packet that its port forwards. */
export type PortMtus = Readonly<Record<string, number>>;

/** The kernel's default, `GSO_MAX_SEGS`. */
const SEGMENTS_DEFAULT = 65_535;

/**
 * Replaces all wrong MTUs by `mtus`. Every bridge of the lab gets the same rules, and a rule
 * matches only on the bridge that has its port.
 */
export async function applyMtus(plan: LabPlan, mtus: PortMtus): Promise<void> {
  await setSegmentsMax(plan, Object.keys(mtus).length > 0 ? 1 : SEGMENTS_DEFAULT);
  const drops = (side: string) =>
    Object.entries(mtus)
      .map(([host, bytes]) => `${side} "${hostOf(plan, host).port}" meta length > ${bytes} drop`)
      .join('\n    ');
  const rules = `table bridge skein_mtu
delete table bridge skein_mtu
table bridge skein_mtu {
  chain from_host {
    type filter hook prerouting priority 0;
    ${drops('iifname')}
  }
  chain to_host {
    type filter hook postrouting priority 0;
    ${drops('oifname')}
  }
}
`;
  for (const netns of [plan.switchNetns, ...routersOf(plan).map((router) => router.netns)]) {
    await applyRules(netns, rules);
  }
}

/**
 * A veth pair passes many TCP segments as one large packet (GSO), which the rules would drop even
 * if each segment fits the MTU. With a limit of one segment, senders split such packets first.
 */
async function setSegmentsMax(plan: LabPlan, segments: number): Promise<void> {
  const set = (link: string) => ['link', 'set', 'dev', link, 'gso_max_segs', String(segments)];
  await runCommand('ip', set(plan.uplink));
  for (const { netns } of plan.hosts) {
    if (await linkExists('eth0', netns)) await runCommand('ip', ['-netns', netns, ...set('eth0')]);
  }
}
