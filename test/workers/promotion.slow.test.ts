/** The life of a trusted worker among real replicas: join, recovery, promotion, removal, new addresses. */

import t from 'tap';
import { callControl } from '../../src/control/client.ts';
import { dataPaths, readClusterFile } from '../../src/data-directory/data-dir.ts';
import { nodeRoles } from '../../src/membership/node-roles.ts';
import { withFormerFamily } from '../../src/node/node.ts';
import { recoverNode } from '../../src/recovery/recover.ts';
import { keyOf } from '../../src/workers/followed.ts';
import { GRANT_KEYS } from '../../src/workers/protocol.ts';
import { type ApiNode, configOf } from '../rotation/api-node.ts';
import { until } from '../support/until.ts';
import { post, type RealWorker, realNodes } from './real-nodes.ts';

t.setTimeout(0);
const nodes = await realNodes(t, 1);
const [one, two, three] = [
  await nodes.settingsOf('one'),
  await nodes.settingsOf('two'),
  await nodes.settingsOf('three'),
];
let replica: ApiNode = await nodes.startReplica(one);
await until(() => replica.core.store.get(keyOf('Namespace', 'default')) !== undefined);
const { token } = await post<{ token: string }>(one, '/tokens');
const [follower, removed] = [
  await nodes.startWorker(two, token),
  await nodes.startWorker(three, token),
];

const conditionOf = (name: string) =>
  replica.client
    .informer('Node')
    .get({ name })
    ?.status?.conditions?.find(({ type }) => type === 'Ready');

async function register({ core, client }: RealWorker): Promise<void> {
  await until(() => core.uplink.home !== undefined);
  const status = { conditions: [{ type: 'Ready', status: 'True', reason: 'KubeletReady' }] };
  await client.create('Node', { metadata: { name: core.cluster.node }, spec: {}, status });
}

t.test('workers: a removed worker is told, and its Node is deleted', async (t) => {
  await register(removed);
  await callControl(dataPaths(one.dataDir).socket, { method: 'DELETE', path: '/nodes/three' });
  t.match(await removed.ended, { code: 'not-admitted', message: /was removed/ });
  await removed.stop();
  t.equal(replica.core.store.get(keyOf('Node', 'three')), undefined);
});

t.test('workers: one that has used IPv4 waits for it, if IPv6 is up first', async (t) => {
  const config = { ...configOf(three).config, advertiseAddress: ['2001:db8::5'] as const };
  t.strictSame((await withFormerFamily(config)).advertiseAddress, ['127.0.0.1']);
});

t.test('workers: a worker follows the survivor of a recovery, and is promoted there', async (t) => {
  await register(follower);
  await replica.stop();
  const { clusterId } = await recoverNode(one.dataDir, { nowMs: Date.now() });
  replica = await nodes.startReplica(one);
  t.match(await follower.ended, { code: 'role-changed', message: /was recovered/ });
  t.equal(follower.core.uplink.home, undefined, 'it has no session under the old id');
  await follower.stop();
  const promoted = await nodes.startWorker(two);
  t.equal(promoted.core.cluster.clusterId, clusterId);
  await until(() => promoted.core.uplink.home !== undefined);

  await replica.stop();
  replica = await nodes.startReplica({ ...one, replicasMax: 2 });
  t.match(await promoted.ended, { code: 'role-changed' });
  await promoted.stop();
  const { caKeyPem } = replica.core.keyring.keys;
  t.match(await readClusterFile(dataPaths(two.dataDir).cluster), { clusterId, caKeyPem });

  const { core } = await nodes.startReplica({ ...two, replicasMax: 2 });
  await until(() => nodeRoles(core.store).roleOf('two') === 'replica');
  await until(() => conditionOf('two')?.status === 'True');
  const asked = () =>
    core.mesh.request(replica.core.mesh.self, GRANT_KEYS.method, null, { deadlineMs: 20_000 });
  await until(() =>
    asked().then(
      () => false,
      ({ message }) => /granted once/.test(message),
    ),
  );
});

t.test('workers: a worker finds its replica when both have new addresses', async (t) => {
  const site = await realNodes(t, 1);
  const withNewPorts = async (name: string) =>
    ({ ...(await site.settingsOf(name)), localDiscovery: 'fallback' }) as const;
  const settings = await withNewPorts('office');
  const office = await site.startReplica(settings);
  await until(() => nodeRoles(office.core.store).roleOf('office') === 'replica');
  const { token } = await post<{ token: string }>(settings, '/tokens');
  await (await site.startWorker(await withNewPorts('till'), token)).stop();
  await office.stop();
  const { mesh } = (await site.startReplica(await withNewPorts('office'))).core;
  const { uplink } = (await site.startWorker(await withNewPorts('till'))).core;
  await until(() => uplink.home !== undefined);
  t.equal(uplink.home, mesh.self);
});
