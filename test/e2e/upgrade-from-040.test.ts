/**
 * This version takes over all that release 0.4.0 stores. The feature level rises on the way, and
 * the old nodes can neither probe paths nor follow a rotation of the fleet's keys.
 */

import t, { type Test } from 'tap';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import { waitFor } from './support/cluster.ts';
import { idle } from './support/pods.ts';
import { SKEIN } from './support/program.ts';
import type { MixedCluster } from './upgrade/mixed-cluster.ts';
import { testTakeOver } from './upgrade/take-over.ts';

/** The replica that still runs the release during `checkMixedNodes`. */
const OLD_REPLICA = 'node1';

await testTakeOver(t, {
  release: '0.4.0',
  labName: 'upgrade-040',
  checkMixedFleet,
  checkMixedNodes,
});

async function checkMixedFleet(t: Test, upgraded: MixedCluster, old: MixedCluster): Promise<void> {
  t.not(await upgraded.noticeName(), await old.noticeName(), 'the new site hashes the value');
  await upgraded.reachesOurLevel();
  await t.rejects(upgraded.skein('fleet', 'rotate', 'hub'), /0.4.0 would lose the hub/);
  await t.rejects(upgraded.skein('fleet', 'rotate', 'site'), /hub would not know a new key/);
}

/**
 * The verdict on kube-dns needs a probe from each trusted node with pods. The scheduler may have
 * left the old replica without a pod, so this function binds one to that replica.
 */
async function checkMixedNodes(t: Test, lab: VolumeLab, host: string): Promise<void> {
  const spec = { nodeName: OLD_REPLICA, terminationGracePeriodSeconds: 1, containers: [idle()] };
  await lab.apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'client' }, spec });
  const command = [SKEIN, 'why', 'service/kube-dns', '-n', 'kube-system', '-o', 'json'];
  const { code } = await waitFor('the older release to be named', async () => {
    const output = await lab.cluster.tryOnHost(host, command);
    if (JSON.parse(output.stdout).cause.includes('runs an older release')) return output;
    throw new Error(output.stdout);
  });
  t.equal(code, 0, 'nodes that make no probes do not fail skein why');
  await lab.kubectl('delete', 'pod', 'client');
}
