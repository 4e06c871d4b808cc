import { createReadStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import t from 'tap';
import { PART_FILES, writeIndex } from '../../../../src/features/backups/restic/layout.ts';
import type { RestoredSite } from '../../../../src/features/backups/site/restore-site.ts';
import { readNamespace } from '../../../../src/features/backups/state/read-namespace.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { REPLICATED_DRIVER } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { RESTORING } from '../../../../src/resources/storage/restored-claims.ts';
import { SKEIN } from '../../../e2e/support/program.ts';
import {
  backup,
  PASSPHRASE,
  restoredState,
  SECRET,
  source,
} from '../../../support/backup-source.ts';
import { scratch } from '../../../support/data-dir.ts';
import { directoryRepository, resticOf } from '../../../support/repositories.ts';
import { putObject } from '../../../support/stored-definitions.ts';

t.setTimeout(0);

/** `key` is `<group>/<plural>/<namespace>/<name>`. */
function put(key: string, rest: object = {}) {
  const [group = '', plural = '', namespace, name = ''] = key.split('/');
  return putObject(
    { metadata: { name, uid: 'old', ...(namespace && { namespace }) }, ...rest },
    { group, plural },
  );
}

const bound = (name: string, spec: object) => [
  put(`/persistentvolumes//${name}`, { spec }),
  put(`/persistentvolumeclaims/shop/${name}`, {
    spec: { volumeName: name, storageClassName: 'replicated' },
  }),
];
const skein = (...args: string[]) =>
  runCommand(SKEIN, ['restore', ...args], { deadlineMs: 300_000 });

t.test(
  'restore: a site begins without volumes, backups and old orders',
  { timeout: 0 },
  async (t) => {
    const repository = await directoryRepository(t);
    const {
      url,
      credentials: { RESTIC_PASSWORD: passphrase = '' },
    } = repository;
    const from = source();
    const csi = { driver: REPLICATED_DRIVER };
    from.apply([
      ...['data', 'cache'].flatMap((name) => bound(name, { csi })),
      ...bound('host', { hostPath: { path: '/srv' } }),
      ...bound('share', { nfs: {} }),
      ...['local', 'replicated'].map((name) => put(`storage.k8s.io/storageclasses//${name}`)),
      ...['upgrades', 'backupruns', 'restores', 'replicatedvolumes', 'manifests'].map((kind) =>
        put(`skein.io/${kind}//site`),
      ),
      put('snapshot.storage.k8s.io/volumesnapshotcontents//c', {
        spec: { ...csi, volumeSnapshotRef: { namespace: 'shop', name: 'monday' } },
      }),
      put('skein.io/backupschedules//nightly', { spec: { repository: { url, node: 'node2' } } }),
      put('skein.io/backupschedules//paused', { spec: { repository: { url }, suspend: true } }),
    ]);
    const restic = await resticOf(t, repository);
    await restic.initIfAbsent();
    const file = createReadStream(await backup(t, from, { passphrase }));
    const part = await restic.backupStream(file, { tags: [], file: PART_FILES.state });
    const volumes = [{ ...part, namespace: 'shop', claim: 'data', format: 'tar' } as const];
    const index = { site: 's', schedule: 'nightly', state: part, volumes, images: [] };
    await writeIndex(restic, { ...index, run: 'good', failed: [] });
    await writeIndex(restic, {
      ...index,
      run: 'partial',
      failed: [{ part: 'image a', message: 'gone' }],
    });

    const [directory, root] = [await scratch(t), `${await scratch(t)}/data`];
    await writeFile(`${directory}/RESTIC_PASSWORD`, `${passphrase}\n`);
    const flags = [
      `--repository=${url}`,
      `--credentials=${directory}`,
      `--data-dir=${root}`,
      '--node-name=node1',
      '--advertise-address=127.0.0.1',
    ];
    await t.rejects(skein(...flags, '--as=x'), /--as does not go with --repository/);
    await t.rejects(skein(...flags, '--storage-class=replicated=lokal'), /no StorageClass lokal/);
    const site: RestoredSite = JSON.parse(
      await skein(...flags, '--storage-class=replicated=local', '-o', 'json'),
    );
    await t.rejects(skein(...flags), /is not empty/);
    t.match(site, {
      run: { run: 'good' },
      newerRuns: ['partial'],
      keysKept: true,
      volumesInDoubt: 0,
    });
    t.same(site.volumes, {
      restored: ['shop/data'],
      replicated: [],
      missing: ['shop/cache', 'shop/host'],
      external: ['shop/share'],
      lost: ['snapshot shop/monday'],
    });

    const state = await restoredState(root);
    const keys = (prefix: string) =>
      Array.from(state.view(prefix).values(), ({ key }) => key.slice(prefix.length));
    t.same(keys('/skein.io/'), [
      'backupschedules//nightly',
      'backupschedules//paused',
      'restores//site',
    ]);
    t.same(keys('/core/persistentvolumes//'), ['host', 'share']);
    t.same(keys('/core/pods/default/'), ['unbound'], 'not even a node of the same name keeps pods');
    t.match(state.get('/core/persistentvolumeclaims/shop/data')?.object, {
      metadata: {
        uid: /^[-\da-f]{36}$/,
        resourceVersion: /^\d+$/,
        annotations: { [RESTORING]: 'site' },
      },
      spec: { volumeName: undefined, storageClassName: 'local' },
    });
    t.match(state.get('/skein.io/backupschedules//nightly')?.object, {
      spec: { suspend: true, repository: { node: 'node1' } },
    });
    t.match(String(state.get('/skein.io/restores//site')?.bytes), '"resumeSchedules":["nightly"]');
  },
);

t.test(
  'restore: one namespace is read out of a backup, with its Secrets',
  { timeout: 0 },
  async (t) => {
    const from = source();
    from.apply([
      put('/namespaces//shop'),
      put('/secrets/shop/till', { data: SECRET }),
      put('apps/deployments/shop/web'),
    ]);
    const wanted = { passphrase: PASSPHRASE, passphrases: [PASSPHRASE], namespace: 'shop' };
    const found = await readNamespace(createReadStream(await backup(t, from, wanted)), wanted);
    t.same(
      found.map(({ resource }) => resource),
      ['deployments.apps', 'namespaces', 'secrets'],
    );
    t.match(found[2]?.object, { data: SECRET });
  },
);
