/** Changes of the site's network of which no object tells Skein. */

import { labKubeconfig } from '../../src/lab/index.ts';
import { loadLab } from '../../src/lab/state.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import type { Sequel } from './events.ts';
import { HUB, NODES, REPLICAS, WORKER } from './machines.ts';
import type { Scene } from './scene.ts';
import type { Site } from './site.ts';

/** What an incomplete firewall drops. Each admits the mesh and the API, so all nodes stay Ready. */
export const FIREWALLS = {
  web: { hook: 'input', match: 'iifname eth0 tcp dport { 80, 443, 28000-29999 }' },
  udp: { hook: 'input', match: 'iifname eth0 meta l4proto udp' },
  forwarding: { hook: 'forward', match: '' },
};

/** The lower half of the lab's network has all machines, and the upper half the shop's address. */
const HALF_PREFIX = 25;
const LAB_PREFIX = 24;
const FREE_LOWER_BYTE = '126';

/** Somebody switches a firewall on at both replicas. A power cut ends it there. */
export async function raiseFirewall({ site }: Scene, kind: string): Promise<Sequel> {
  const { hook, match } = FIREWALLS[kind as keyof typeof FIREWALLS];
  const hosts = await site.running(REPLICAS);
  const table = `table inet firewall-${kind}`;
  const nft = (script: string) =>
    Promise.all(hosts.map((host) => site.cluster.onHost(host, ['nft', script])));
  await nft(`${table} { chain closed { type filter hook ${hook} priority 0; ${match} drop; }; }`);
  return { end: () => nft(`add ${table}; delete ${table}`) };
}

/** For the worker, its router gets the address. The lab gives a replica's by a flag, so that restarts. */
export async function readdress({ site: { cluster } }: Scene, node: string): Promise<void> {
  const [address = ''] = cluster.outerAddresses(node);
  // No other machine of the site has the last byte with this bit flipped.
  const moved = address.replace(/\d+$/, (byte) => String(Number(byte) ^ 32));
  await cluster.readdress(node, moved);
  if (node === WORKER) return;
  await cluster.stopHost(node);
  await cluster.startHost(node);
  await labKubeconfig(cluster.name);
}

/**
 * Every node gets a new address, and the network no longer holds the pool, which the operator then
 * moves. Afterwards the network and the pool return, since the lab and other events rely on them.
 */
export async function renumber(scene: Scene): Promise<void> {
  const { site, shop, observer } = scene;
  const movePool = async (address: string) => {
    shop.moveTo(address);
    await site.skein(HUB, ...site.rollOutArguments('--set', `address=${address}`, '--wait'));
    await observer.answers();
  };
  for (const node of NODES) {
    await readdress(scene, node);
    await observer.answers();
  }
  await observer.silent();
  await changePrefix(site, LAB_PREFIX, HALF_PREFIX);
  const reconnect = await cutCustomersOff(site);
  await observer.toldOf(site.shopAddress);
  await movePool(site.shopAddress.replace(/\d+$/, FREE_LOWER_BYTE));
  await observer.silent();
  await reconnect();
  await changePrefix(site, HALF_PREFIX, LAB_PREFIX);
  await movePool(site.shopAddress);
}

/** The switch drops what customers send to the shop's usual address. Resolves with the undoing. */
export async function cutCustomersOff(site: Site): Promise<() => Promise<unknown>> {
  const { switchNetns } = (await loadLab(site.cluster.name)).plan;
  const nft = (input: string) =>
    runCommand('ip', ['netns', 'exec', switchNetns, 'nft', '-f', '-'], { input });
  await nft(`table bridge customers {
    chain closed {
      type filter hook forward priority 0
      ip saddr ${site.localAddress} ip daddr ${site.shopAddress} drop
    }
  }`);
  return () => nft('delete table bridge customers');
}

/** The observer's address is in the upper half, so the replicas get a route to it. */
async function changePrefix({ cluster, localAddress }: Site, from: number, to: number) {
  for (const replica of REPLICAS) {
    const [address] = cluster.outerAddresses(replica);
    const script = `ip route replace ${localAddress} dev eth0
      ip address add ${address}/${to} dev eth0
      ip address delete ${address}/${from} dev eth0`;
    await cluster.onHost(replica, ['sh', '-ec', script]);
  }
}
