/** `skein rotate` in a cluster with workers: one that is online, one that is off, and promotions. */

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import t from 'tap';
import { TokenManager } from '../../agents/node/pods/volumes/tokens.ts';
import { dataPaths, readClusterFile } from '../../src/data-directory/data-dir.ts';
import { stageOf, trustBundle } from '../../src/encryption/key-set.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { nodeRoles } from '../../src/membership/node-roles.ts';
import type { ConfigMap, Pod } from '../../src/resources/generated/kinds.ts';
import { readRotation } from '../../src/rotation/record.ts';
import { keyOf } from '../../src/workers/followed.ts';
import { savedTokens } from '../../src/workers/worker/saved-tokens.ts';
import { scratch } from '../support/data-dir.ts';
import { until } from '../support/until.ts';
import { post, type RealWorker, realNodes } from '../workers/real-nodes.ts';
import type { ApiNodeSettings } from './api-node.ts';

type Credentials = { readonly ca: string; readonly token: string };

const ROOT_CA = keyOf('ConfigMap', 'kube-root-ca.crt', 'default');

t.setTimeout(0);
const nodes = await realNodes(t, 1);
const root = await scratch(t);
const [one, online, off, late] = [
  await nodes.settingsOf('one'),
  await nodes.settingsOf('online'),
  await nodes.settingsOf('off'),
  await nodes.settingsOf('late'),
];
const replica = await nodes.startReplica(one);
const { store, keyring } = replica.core;
await until(() =>
  [ROOT_CA, '/core/serviceaccounts/default/default'].every((key) => store.get(key)),
);
const tokenFor = async (path: string) =>
  (await post<{ token: string }>(one, path, { role: 'worker' })).token;
const untrustedToken = await tokenFor('/worker-tokens');
let untrusted = await nodes.startWorker(online, untrustedToken);
let trusted = await nodes.startWorker(off, await tokenFor('/tokens'));
for (const { nodeName: name } of [online, off]) {
  // Without its Node a pod is deleted after a while.
  await replica.client.create('Node', { metadata: { name }, spec: {} });
  const tolerations = [{ operator: 'Exists' }];
  const spec = { nodeName: name, tolerations, containers: [{ name: 'app', image: 'app' }] };
  await replica.client.create('Pod', { metadata: { name, namespace: 'default' }, spec });
}

const rotate = (action: string) => post(one, '/rotation', { action, graceSeconds: 3600 });
const reach = (phase: string, pending = '') =>
  until(
    () => readRotation(store)?.phase === phase && `${readRotation(store)?.pending}` === pending,
  );

/** Returns what the pod agent would write into the pod's volume, once the copy has the present CAs. */
function volumeOf({ core, client }: RealWorker): () => Promise<Credentials> {
  const { store: copy, vault, cluster } = core;
  const tokens = savedTokens({ client, copy, vault, log, directoryOf: (uid) => `${root}/${uid}` });
  const manager = new TokenManager(tokens, systemClock);
  const caOf = () => (copy.get(ROOT_CA)?.object as ConfigMap | undefined)?.data?.['ca.crt'] ?? '';
  return async () => {
    await until(() => caOf() === trustBundle(keyring.keys));
    const pod = copy.get(keyOf('Pod', cluster.node, 'default'))?.object as Pod;
    const { token } = await manager.tokenFor(pod, { key: 'token' }, new AbortController().signal);
    return { ca: caOf(), token };
  };
}

async function statusOf({ ca, token }: Credentials, { apiPort: port }: ApiNodeSettings = one) {
  const headers = { authorization: `Bearer ${token}` };
  const request = get({ host: '127.0.0.1', port, path: '/api', headers, ca, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return response.resume().statusCode;
}

const volume = volumeOf(untrusted);
const [first, firstOfOff] = [await volume(), await volumeOf(trusted)()];

t.test("rotate: a worker's pods get the new CA and tokens, and their old ones end", async (t) => {
  await trusted.stop();
  await rotate('start');
  await reach('reissue');
  const second = await volume();
  t.not(second.token, first.token);
  t.strictSame([await statusOf(first), await statusOf(second)], [200, 200], 'in the grace');
  await rotate('finish');
  await reach('drop');
  t.strictSame([await statusOf(first), await statusOf(await volume())], [401, 200]);
});

t.test('rotate: a worker that was off all the time returns, and its pods too', async (t) => {
  trusted = await nodes.startWorker(off);
  const { token, ca } = await volumeOf(trusted)();
  t.equal(await statusOf({ ...firstOfOff, ca }), 401);
  t.equal(await statusOf({ token, ca }), 200);
  t.equal(await statusOf({ token, ca: firstOfOff.ca }), 200, 'with a CA that was read only once');
});

t.test('rotate: it revokes the tokens for workers, and a new one admits', async (t) => {
  await t.rejects(nodes.startWorker(late, untrustedToken), { code: 'not-admitted' });
  t.equal(nodeRoles(store).roleOf('late'), undefined);
  const { core } = await nodes.startWorker(late, await tokenFor('/worker-tokens'));
  await until(() => core.uplink.home !== undefined);
});

t.test('rotate: a worker is promoted amid one rotation, and sleeps through the next', async (t) => {
  await rotate('start');
  t.ok(await nodeRoles(store).promote('off'));
  t.match(await trusted.ended, { code: 'role-changed' });
  await trusted.stop();
  const granted = await readClusterFile(dataPaths(off.dataDir).cluster);
  t.equal(granted && stageOf(granted).generation, 2);
  await rotate('revoke');
  await reach('drop', 'off');
  const promoted = await nodes.startReplica(off);
  await reach('drop');
  t.strictSame(promoted.core.keyring.keys, keyring.keys);
  await untrusted.stop();
  untrusted = await nodes.startWorker(online);
  t.equal(await statusOf(await volumeOf(untrusted)(), off), 200);
});
