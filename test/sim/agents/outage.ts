/**
 * An outage of a machine that runs a pod with a fencing lease. The nemesis' faults are mostly
 * shorter than a lease; this one lasts until the pod can have been replaced.
 */

import type { NodeId } from '../../../raft/types.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import type { Random } from '../../../src/lib/random.ts';
import { leaseOf } from '../../../src/resources/core/pod/fencing-lease.ts';
import type { Host } from '../machine/host.ts';
import type { SimNetwork } from '../machine/network.ts';
import type { Turns } from '../world/turns.ts';
import type { World } from '../world/world.ts';
import type { Machine } from './machine.ts';
import type { SimNode } from './node.ts';
import type { Outage } from './swarm.ts';
import { LEASED } from './users.ts';
import { type ClusterView, isLive, isReady } from './view.ts';

export type OutageComponents = {
  readonly world: World;
  readonly turns: Turns;
  readonly random: Random;
  readonly view: ClusterView;
  readonly network: SimNetwork;
  readonly hosts: ReadonlyMap<NodeId, Host>;
  readonly nodes: ReadonlyMap<NodeId, SimNode>;
  readonly machines: ReadonlyMap<NodeId, Machine>;
};

/** About the time from the start of an outage until the leader deletes the pod. */
const DELETION_MS = 10_500;
const WAIT_MS_MAX = 20_000;

/** Runs the outage; the end of all faults ends it. */
export async function runOutage(components: OutageComponents, outage: Outage): Promise<void> {
  const { world, turns, random, view, hosts } = components;
  const ready = () =>
    view
      .list('pods')
      .filter((pod) => pod.metadata.labels?.['app'] === LEASED && isLive(pod) && isReady(pod));
  // Some outages begin before the node has confirmed the lease.
  if (outage.olds === 0 && (!outage.amidFaults || random.chance(0.7))) {
    await turns.until(() => ready().length > 0 && ready().every(leaseOf), WAIT_MS_MAX);
  }
  if (!(await turns.until(() => ready().length > 0, WAIT_MS_MAX))) return;
  const { metadata, spec } = random.pick(ready());
  const victim = hosts.get(spec.nodeName ?? '');
  if (victim === undefined) return;
  world.count(`outage ${outage.kind}`);
  world.trace(victim.id, 'outage', `${outage.kind} pod=${metadata.uid}`);
  if (outage.election) world.after(random.int(0, DELETION_MS), () => restartLeader(components));
  await strike(components, victim, outage.kind);
  const isReplaced = () =>
    ready().some(({ metadata: { name, uid } }) => name === metadata.name && uid !== metadata.uid);
  if (await turns.until(isReplaced, WAIT_MS_MAX)) world.count('leased pod replaced');
}

async function strike(
  { turns, random, network, nodes, hosts, machines }: OutageComponents,
  victim: Host,
  kind: Outage['kind'],
): Promise<void> {
  const pass = (fromMs: number, toMs: number) => turns.until(() => false, random.int(fromMs, toMs));
  switch (kind) {
    case 'partition':
      network.isolated.add(victim.id);
      return;
    case 'kill':
      return victim.crash();
    case 'pause':
      return victim.pause();
    case 'restart':
    case 'reboot':
      network.isolated.add(victim.id);
      await pass(0, DELETION_MS - 3_000);
      victim.crash({ power: kind === 'reboot' });
      return victim.start();
    case 'short return':
      network.isolated.add(victim.id);
      await pass(DELETION_MS - 4_000, DELETION_MS);
      network.rejoin(victim.id);
      await pass(200, 3_000);
      network.isolated.add(victim.id);
      return;
    case 'no heartbeats':
      // The node still reads and writes, while the leader takes it for unreachable.
      nodes.get(victim.id)?.stopHeartbeats();
      await pass(DELETION_MS - 2_500, DELETION_MS - 1_000);
      return victim.crash();
    case 'most silent': {
      // Consensus goes on, while the leader takes all other machines for lost.
      const others = [...hosts.values()].filter((host) => !isLeader(host));
      for (const { id } of others) {
        nodes.get(id)?.stopHeartbeats();
        const machine = machines.get(id);
        if (machine) machine.answersProbes = false;
        // One after the other, so that the last ones are lost long after half of them were.
        await pass(3_000, 4_000);
      }
      await pass(DELETION_MS, WAIT_MS_MAX);
      for (const host of others) {
        host.crash();
        host.start();
      }
      return;
    }
    default:
      unreachable(kind);
  }
}

function isLeader(host: Host): boolean {
  return host.up && host.services?.consensus.status().leader === host.id;
}

function restartLeader({ world, hosts }: OutageComponents): void {
  if (world.calm) return;
  for (const host of hosts.values()) {
    if (!isLeader(host)) continue;
    host.crash();
    host.start();
  }
}
