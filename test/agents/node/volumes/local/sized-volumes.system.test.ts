/** Local volumes with `enforceSize` on real loop devices. The test does the binder's part. */

import {
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rmdir,
  stat,
  statfs,
  writeFile,
} from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import t, { type Test } from 'tap';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { deviceAt } from '../../../../../agents/node/volumes/file-system.ts';
import { createVolumesAgent } from '../../../../../agents/node/volumes/local/local-provisioner.ts';
import { createVerbs } from '../../../../../src/api/verbs/index.ts';
import { createLocalClient } from '../../../../../src/client/local-client.ts';
import type { Client } from '../../../../../src/client/types.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { silentLogger as logger } from '../../../../../src/lib/logger.ts';
import { exists, ifMissing } from '../../../../../src/lib/missing-files.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import {
  LOCAL_PROVISIONER,
  SELECTED_NODE,
  STORAGE_PROVISIONER,
} from '../../../../../src/resources/core/volumes/storage.ts';
import { allKinds as kinds } from '../../../../../src/resources/registry.ts';
import { until } from '../../../../support/dockerd.ts';
import { interceptClient } from '../../../../support/intercept-client.ts';
import { createLocalStore } from '../../../../support/local-store.ts';
import { claim, storageClass } from '../../../cluster/persistent-volumes/objects.ts';
import { agentDeps } from '../../common/agent-deps.ts';
import { CutClient } from '../../pods/support/cut-client.ts';
import { directory } from '../../pods/support/volumes.ts';

t.setTimeout(240_000);

const MIB = 1 << 20;
const KEY = { namespace: 'default', name: 'data' };
const STATUS = { subresource: 'status' } as const;
const merge = (body: object) => ({ type: 'merge', body }) as const;
const soon = (what: string, holds: () => unknown) =>
  until(what, 60_000, async () => Boolean(await holds()));

/** An API with one claim that waits for the node n1, whose agent `boot` starts. */
async function start(t: Test, size: string, reclaimPolicy = 'Delete') {
  const root = await directory();
  let agent: ReturnType<typeof createVolumesAgent> | undefined;
  // An agent that still runs would mount its volume again.
  const powerOff = async () => {
    await agent?.stop();
    await systemMounter.unmountBelow(root);
  };
  t.teardown(powerOff);
  const common = {
    store: createLocalStore({ clock }),
    kinds,
    clock,
    logger,
    random: seededRandom(1),
  };
  const client = createLocalClient(
    { ...common, verbs: createVerbs(common) },
    { user: 'system:admin', groups: ['system:masters'] },
  );
  t.teardown(() => client.stop());
  const settings = {
    parameters: { enforceSize: 'true' },
    allowVolumeExpansion: true,
    reclaimPolicy,
  };
  await client.create('Namespace', { metadata: { name: 'default' } });
  await client.create('StorageClass', storageClass('sized', settings));
  const annotations = { [STORAGE_PROVISIONER]: LOCAL_PROVISIONER };
  const wanted = claim(KEY.name, { size, storageClassName: 'sized', node: 'n1', annotations });
  const name = `pvc-${(await client.create('PersistentVolumeClaim', wanted)).metadata.uid}`;
  const disk = { free: 1024 * MIB, freeBytes: async () => disk.free, changed() {} };
  const volume = () => client.informer('PersistentVolume').get({ name });
  const patchClaim = (body: object, options = {}) =>
    client.patch('PersistentVolumeClaim', KEY, merge(body), options);
  return {
    client,
    root,
    name,
    disk,
    volume,
    image: `${root}/sized/${name}/image`,
    path: `${root}/sized/${name}/mount/data`,
    problem: () => agent?.current?.report().problems[0],
    /** A change of the volume has it checked at once. */
    check: (at: string) =>
      client.patch('PersistentVolume', { name }, merge({ metadata: { labels: { at } } })),
    capacity: () => volume()?.spec.capacity?.['storage'],
    request: (storage: string) => patchClaim({ spec: { resources: { requests: { storage } } } }),
    release: () =>
      client.patch('PersistentVolume', { name }, merge({ status: { phase: 'Released' } }), STATUS),
    event: (text: RegExp) =>
      soon(`an event says ${text}`, () =>
        client
          .informer('Event')
          .list()
          .some(({ message = '' }) => text.test(message)),
      ),
    async boot(through: Client = client) {
      await powerOff();
      // This also unmounts it in the mount namespaces that other tests have made meanwhile.
      await rmdir(`${root}/sized/${name}/mount`).catch(ifMissing(undefined));
      agent = createVolumesAgent({ ...agentDeps(t, { client: through, clock }, 'n1'), disk }, root);
      await agent.start();
    },
    async bind() {
      await soon('the volume exists', volume);
      await patchClaim({ spec: { volumeName: name } });
      await patchClaim({ status: { phase: 'Bound', capacity: { storage: size } } }, STATUS);
    },
  };
}

t.test('sized volumes: the size holds, and the data returns without a quorum', async (t) => {
  const { boot, bind, volume, path, image, client, release, root } = await start(t, '20Mi');
  await boot();
  await bind();
  t.same(volume()?.spec.local, { path, fsType: 'ext4' });
  t.ok((await stat(image)).blocks * 512 >= 20 * MIB, 'its space is reserved');
  await writeFile(`${path}/kept`, 'data');
  await t.rejects(writeFile(`${path}/large`, Buffer.alloc(20 * MIB)), { code: 'ENOSPC' });
  const cut = new CutClient(client);
  cut.cut();
  await boot(cut.client);
  await soon('it is mounted', () => exists(path));
  t.equal(await readFile(`${path}/kept`, 'utf8'), 'data');
  cut.join();
  await release();
  await soon('the volume is deleted', () => volume()?.metadata.deletionTimestamp ?? !volume());
  t.same(await readdir(`${root}/sized`), ['deleted']);
  await soon(
    'its loop device is free',
    async () => !(await runCommand('losetup', ['-a'])).includes(root),
  );
});

t.test('sized volumes: the capacity rises only when the file system has grown', async (t) => {
  const { boot, bind, capacity, path, disk, request, event } = await start(t, '300Mi');
  await boot();
  await bind();
  const before = await statfs(path);
  disk.free = 99 * MIB;
  await request('400Mi');
  await event(/failed to expand.*100Mi is needed, and 99Mi is free/);
  t.equal(capacity(), '300Mi');
  disk.free = 100 * MIB;
  await soon('it has grown', () => capacity() === '400Mi');
  t.equal(((await statfs(path)).blocks - before.blocks) * before.bsize, 100 * MIB);
});

t.test('sized volumes: an expansion that a crash interrupted is finished', async (t) => {
  const { boot, bind, capacity, path, image, request } = await start(t, '20Mi');
  await boot();
  await bind();
  await runCommand('fallocate', ['-l', '40MiB', image]);
  await boot();
  await request('40Mi');
  await soon('it has grown', () => capacity() === '40Mi');
  await t.resolves(writeFile(`${path}/large`, Buffer.alloc(25 * MIB)));
});

t.test('sized volumes: an image that is still in use is not mounted twice', async (t) => {
  const { boot, bind, path, event } = await start(t, '20Mi');
  await boot();
  await bind();
  const holder = await open(path);
  await boot();
  await event(/still in use/).finally(() => holder.close());
  await t.resolves(soon('it is mounted', () => exists(path)));
});

t.test('sized volumes: no data is deleted while a process of the host uses it', async (t) => {
  const { boot, bind, path, event, release } = await start(t, '20Mi');
  await boot();
  await bind();
  const holder = await open(`${path}/kept`, 'w');
  t.teardown(() => holder.close());
  await release();
  await event(/busy/);
  t.ok(await exists(`${path}/kept`));
});

t.test('sized volumes: a node without room hands the claim back', async (t) => {
  const { boot, client, event, volume, root } = await start(t, '2Gi');
  await boot();
  await event(/n1 has no room: 2Gi is needed, and 1Gi is free/);
  const claims = client.informer('PersistentVolumeClaim');
  await soon('no node is selected', () => !claims.get(KEY)?.metadata.annotations?.[SELECTED_NODE]);
  t.same([volume(), await readdir(root)], [undefined, []]);
});

t.test('sized volumes: what never became a volume is removed', async (t) => {
  const { boot, client, path, root } = await start(t, '20Mi');
  const refuse = () => Promise.reject(new Error('no quorum'));
  await boot(interceptClient(client, (method) => (method === 'create' ? refuse : undefined)));
  await soon('the image is made', () => exists(path));
  await mkdir(`${root}/sized/pvc-1.partial`);
  await client.delete('PersistentVolumeClaim', KEY);
  await boot();
  await t.resolves(
    soon('nothing is left', async () => (await readdir(`${root}/sized`)).length === 0),
  );
});

t.test('sized volumes: retained data outlives its objects and a reboot', async (t) => {
  const { boot, bind, client, name, path, volume, release } = await start(t, '20Mi', 'Retain');
  await boot();
  await bind();
  await writeFile(`${path}/kept`, 'data');
  await client.delete('PersistentVolumeClaim', KEY);
  await release();
  await client.delete('PersistentVolume', { name });
  await soon(
    'the node has let it go',
    () => !volume()?.metadata.finalizers?.join().includes('provisioner'),
  );
  await boot();
  await soon('it is mounted', () => exists(path));
  t.equal(await readFile(`${path}/kept`, 'utf8'), 'data');
  t.notMatch(await readFile(`${path}/../../volume.json`, 'utf8'), 'pendingFor');
});

t.test('sized volumes: a disk that comes late is waited for, and then mounted', async (t) => {
  const { boot, bind, path, root, problem, check } = await start(t, '20Mi');
  await boot();
  await bind();
  await writeFile(`${path}/kept`, 'data');
  await rename(`${root}/sized`, `${root}/away`);
  await boot();
  await soon('it is reported', () => problem()?.reason === 'VolumeDataMissing');
  t.same(
    (await readdir(root)).filter((name) => name !== 'records'),
    ['away'],
    'nothing is made in its place',
  );
  await rename(`${root}/away`, `${root}/sized`);
  await check('back');
  await soon('it is sound', () => !problem());
  t.equal(await readFile(`${path}/kept`, 'utf8'), 'data');
});

for (const [fsType, size] of [
  ['ext4', '20Mi'],
  ['xfs', '300Mi'],
] as const) {
  t.test(
    `sized volumes: ${fsType} is mounted anew after an error, once its pod lets go`,
    async (t) => {
      const { boot, bind, path, root, problem, check } = await start(t, size);
      await boot();
      await bind();
      await writeFile(`${path}/kept`, 'data', { flush: true });
      await runCommand('mount', ['--mkdir', '--bind', path, `${root}/pod`]);
      const device = basename((await deviceAt(dirname(path))) ?? '');
      if (fsType === 'xfs') await runCommand('/usr/sbin/xfs_io', ['-xc', 'shutdown', path]);
      else await writeFile(`/sys/fs/ext4/${device}/trigger_fs_error`, 'test');
      await check('failed');
      await soon('it is reported', problem);
      t.match(problem(), {
        reason: 'VolumeNotMounted',
        message: /read-only or shut down.*still in use/,
      });
      await runCommand('umount', [`${root}/pod`]);
      // As in `boot`.
      for (const point of [`${root}/pod`, dirname(path)]) await rmdir(point);
      await check('free');
      await soon('it is sound', () => !problem());
      await writeFile(`${path}/kept`, ' and more', { flag: 'a', flush: true });
      t.equal(await readFile(`${path}/kept`, 'utf8'), 'data and more');
    },
  );
}

t.test('sized volumes: a read-only disk is reported for as long as it lasts', async (t) => {
  const { boot, bind, root, problem, check } = await start(t, '20Mi');
  await boot();
  await bind();
  await runCommand('mount', ['--bind', '--read-only', `${root}/sized`, `${root}/sized`]);
  await check('failed');
  await soon('it is reported', problem);
  t.equal(problem()?.reason, 'VolumeDiskFailed');
  await runCommand('umount', ['--lazy', `${root}/sized`]);
  await check('back');
  await soon('it is sound', () => !problem());
});
