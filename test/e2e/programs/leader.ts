/** Kills a lab's leader while a program is at work. */

import { type TestCluster, waitFor } from '../support/cluster.ts';

/** Returns a host that does not lead, and makes it the current context of the lab's kubeconfig. */
export async function useFollower(cluster: TestCluster): Promise<string> {
  const leader = await cluster.leader();
  const follower = cluster.hosts.find((host) => host !== leader) ?? '';
  await cluster.kubectl(['config', 'use-context', follower]);
  return follower;
}

/**
 * Kills the leader's Skein process, waits until pods no longer reach it as their API server, and
 * returns the dead host. The program under test needs the host `spared`. So if that host has become
 * the leader meanwhile, an orderly restart first makes it hand over the leadership.
 */
export async function killLeader(cluster: TestCluster, spared: string): Promise<string> {
  let leader = await cluster.leader();
  while (leader === spared) {
    await cluster.stopHost(spared);
    await cluster.startHost(spared);
    await cluster.settled();
    leader = await cluster.leader();
  }
  await cluster.kill(leader);
  await cluster.leader();
  await waitFor(`the Service kubernetes to drop ${leader}`, async () => {
    const args = ['get', 'endpointslice/kubernetes', '-o', 'jsonpath={.endpoints[*].addresses[*]}'];
    return !(await cluster.kubectl(args)).split(' ').includes(cluster.address(leader));
  });
  return leader;
}
