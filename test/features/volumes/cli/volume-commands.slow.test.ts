/** `skein volume`, and the refusal of `skein remove`, against a node's routes and the real API. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import t from 'tap';
import { PROGRAM } from '../../../../src/cli/service-unit.ts';
import { callControl, controlSocketPath } from '../../../../src/control/client.ts';
import { serveControl } from '../../../../src/control/server.ts';
import { volumeRoutes } from '../../../../src/features/volumes/api/control-routes.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { controlRoutes } from '../../../../src/node/control/control-routes.ts';
import {
  DELETED_ANNOTATION,
  type Deletion,
} from '../../../../src/resources/storage/deleted-volumes.ts';
import { REPLICATED_VOLUMES } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { FakeNodes, node, TestCluster } from '../../../agents/cluster/support.ts';
import { MemoryNetwork } from '../../../support/memory-mesh.ts';
import {
  behind,
  catchingUp,
  createVolume,
  found,
  inSync,
  readVolume,
  SINCE,
  setCopies,
  VOLUME,
} from '../../../support/stored-volumes.ts';
import { until } from '../../../support/until.ts';

t.setTimeout(0);
const cluster = await TestCluster.start();
const { client, store } = cluster;
await new FakeNodes(cluster).register(node('a'), node('b'));
const dataDir = await mkdtemp(`${tmpdir()}/volume-`);
const socket = controlSocketPath(dataDir);
const core = { store, cluster: { clusterId: 'test' }, mesh: new MemoryNetwork().start('a') };
const parts = { core, client, config: { nodeName: 'a' }, clock: systemClock, log: silentLogger };
const status = { node: 'a', quorum: true };
const routes = {
  ...controlRoutes(parts as never),
  ...volumeRoutes({ ...core, client, clock: systemClock }),
  'GET /status': () => status,
};
const server = await serveControl(socket, routes, silentLogger);
t.teardown(async () => {
  await server.close();
  await cluster.stop();
  await rm(dataDir, { recursive: true });
});

const skein = (words: string) => runCommand(PROGRAM, [...words.split(' '), '--data-dir', dataDir]);
const states = async () => (await readVolume(client)).status?.copies.map(({ state }) => state);

t.test('skein volume: it lists each copy, and leaves a usable volume alone', async (t) => {
  t.match(await skein('volume list'), 'no replicated volumes');
  await createVolume(client);
  await setCopies(client, [inSync('a'), inSync('b')], { primary: { node: 'a' } });
  t.match(await skein('volume list'), /1Gi +Healthy/);
  status.quorum = false;
  t.match(await skein('volume list'), /1Gi +Unknown/);
  t.match(JSON.parse(await skein('volume list -o json')), { volumes: [{ health: 'Unknown' }] });
  status.quorum = true;
  await setCopies(client, [inSync('a'), catchingUp('b', 40)], { primary: { node: 'a' } });
  t.match(
    await skein('volume list'),
    /data +1Gi +Degraded +a +Primary +- +never\n.* b +CatchingUp +40%/,
  );
  await t.rejects(skein('volume choose default/data b --yes --force'), /needs no choice/);
  await t.rejects(skein('volume choose other/data'), /no claim "other\/data"/);
  t.match(await callControl(socket, { method: 'GET', path: '/leave' }), { risk: VOLUME });
});

t.test(
  'skein volume scrub: it waits for the result, and fails unless the copies are equal',
  async (t) => {
    const copies = [inSync('a'), inSync('b')];
    const generations = { fromEpoch: 0, branches: [] };
    const scrubFinding = async (differingBytes: number, flags = '') => {
      const command = skein(`volume scrub default/data${flags}`);
      await until(
        async () => !!(await readVolume(client)).status?.scrub?.requestedAt,
        'the request',
      );
      const last = { at: SINCE, nodes: ['a', 'b'], differingBytes };
      await setCopies(client, copies, { generations, scrub: { last } });
      return command;
    };
    await t.rejects(skein('volume scrub default/data'), /needs two copies in sync/);
    await setCopies(client, copies);
    await t.rejects(skein('volume scrub default/data'), /needs feature level 5/);
    await setCopies(client, copies, { generations });
    t.match(await scrubFinding(0), 'found the copies equal');
    t.match(JSON.parse(await scrubFinding(0, ' -o json')), { name: VOLUME, scrub: Object });
    await t.rejects(scrubFinding(2 ** 18), /differ within 256 KiB; see: \S*skein volume choose/);
    t.match(await skein('volume list'), /Degraded .* 2026-01-01T00:00:00Z \(copies differ\)/);
    t.match(JSON.parse(await skein('volume choose default/data b --yes -o json')), {
      name: VOLUME,
    });
    t.strictSame(await states(), ['OutOfDate', 'InSync']);
  },
);

t.test('skein volume choose: a confirmed choice ends the doubt', async (t) => {
  await setCopies(client, [inSync('a', found(5)), inSync('b', found(8))], { cluster: 'old' });
  const shown = await skein('volume choose default/data');
  t.match(shown, /a: InDoubt.*loses whatever was written after epoch 5 on b.*b: InDoubt.*epoch 8/s);
  await t.rejects(skein(`volume choose ${VOLUME} b`), /nothing was changed; add --yes/);
  await t.rejects(skein(`volume choose ${VOLUME} x --yes`), /its copies are on a, b/);
  const body = { name: VOLUME, node: 'b', resourceVersion: '1' };
  const stale = callControl(socket, { method: 'POST', path: '/volumes/choose', body });
  await t.rejects(stale, /has changed since it was shown/);
  t.strictSame(await states(), ['InSync', 'InSync']);
  await skein(`volume choose ${VOLUME} b --yes`);
  t.strictSame(await states(), ['OutOfDate', 'InSync']);
  t.equal((await readVolume(client)).status?.cluster, 'test');
});

t.test('skein remove: the node of the only copy in sync needs --force', async (t) => {
  await t.rejects(skein('remove b'), /no node but b .*default\/data.*--force/);
  t.match(await skein('remove b --force'), 'no member any more');
});

t.test('skein volume choose: a copy that is half caught up needs --force', async (t) => {
  await setCopies(client, [behind('a', { progress: 3 }), inSync('b')]);
  await t.rejects(skein('volume choose default/data a --yes'), /only partly caught up.*--force/);
  await skein('volume choose default/data a --yes --force');
  t.strictSame(await states(), ['InSync', 'OutOfDate']);
});

t.test('skein volume scrub: it refuses a deleted volume, which nothing would open', async (t) => {
  const deletion: Deletion = {
    claim: 'default/data',
    deletedAt: SINCE,
    keptUntil: SINCE,
    remainingMs: 1000,
    storageClass: 'replicated',
    storage: '1Gi',
    accessModes: [],
  };
  const metadata = { annotations: { [DELETED_ANNOTATION]: JSON.stringify(deletion) } };
  await client.patch(REPLICATED_VOLUMES, { name: VOLUME }, { type: 'merge', body: { metadata } });
  await t.rejects(
    skein(`volume scrub ${VOLUME}`),
    /is deleted; .*skein volume undelete --data-dir \S+ pvc-/,
  );
});
