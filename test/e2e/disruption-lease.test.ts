/** A RebootPolicy and NodeChaos that want different voters of three at the same time. */

import t from 'tap';
import { rebootNoteOf } from '../../agents/common/node-maintenance.ts';
import { rebootResultOf } from '../../src/features/maintenance/cluster/reboots/reboot-result.ts';
import type { Node } from '../../src/resources/generated/kinds.ts';
import { ChaosNamespace } from './support/chaos.ts';
import { TestCluster, waitFor } from './support/cluster.ts';

const KIND = 'NodeChaos';
const REBOOT_DEADLINE_MS = 180_000;

const cluster = await TestCluster.start(t, { name: 'e2e-lease', nodes: 3, images: false });
const chaos = await ChaosNamespace.start(t, cluster, 'lease');
const leader = await cluster.leader();
const [rebooted = '', paused = ''] = cluster.hosts.filter((host) => host !== leader);
await cluster.kubectl(['config', 'use-context', leader]);

const pause = { action: 'pause', target: { nodes: [paused] }, duration: '1h' };
const answers = async (host: string) => (await cluster.status(host)) !== undefined;
const nodeOf = async (name: string): Promise<Node> =>
  JSON.parse(await cluster.kubectl(['get', 'node', name, '-o=json']));

t.test('disruption lease: a reboot waits for the experiment on another voter', async (t) => {
  await cluster.apply(`
apiVersion: skein.io/v1
kind: RebootPolicy
metadata: {name: all}
spec: {periodSeconds: 2, pauseSeconds: 2}`);
  await chaos.create(KIND, 'first', pause);
  await waitFor('the pause', async () => !(await answers(paused)));
  await cluster.onHost(rebooted, ['touch', '/run/reboot-required']);
  await waitFor('the policy to name the holder', async () =>
    (await cluster.kubectl(['get', 'rebootpolicy', 'all', '-o=yaml'])).includes('NodeChaos first'),
  );
  t.equal(rebootNoteOf(await nodeOf(rebooted)), undefined);
});

t.test('disruption lease: allowQuorumLoss does not add to a reboot', async (t) => {
  await chaos.delete(KIND, 'first');
  const isRebooting = async () => rebootNoteOf(await nodeOf(rebooted))?.phase === 'Rebooting';
  await waitFor('the reboot', isRebooting, REBOOT_DEADLINE_MS);
  // The node stays away for as long as the test needs.
  await cluster.isolate(rebooted);
  await chaos.create(KIND, 'second', { ...pause, allowQuorumLoss: true });
  const { message } = await chaos.until(KIND, 'second', 'Waiting');
  t.match(message, `${rebooted} is rebooted by RebootPolicy all`);
  t.ok(await answers(paused));

  await cluster.heal();
  await waitFor('the pause', async () => !(await answers(paused)), REBOOT_DEADLINE_MS);
  await t.resolves(cluster.kubectl(['create', 'configmap', 'written']), 'the quorum stands');
  await chaos.delete(KIND, 'second');
  const result = async () => rebootResultOf(await nodeOf(rebooted));
  t.equal((await waitFor('the result', result, REBOOT_DEADLINE_MS)).reason, 'Rebooted');
});
