/** The pods' volumes in the kubelet directory, with real mounts. */

import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { Pod, Volume } from '../../../../../agents/common/kinds.ts';
import { placeOf } from '../../../../../agents/node/pods/volumes/kubelet-view/layout.ts';
import { ViewFiles } from '../../../../../agents/node/pods/volumes/kubelet-view/view-files.ts';
import { type Mounter, systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { pointsWithin, readMounts } from '../../../../../src/lib/linux/mounts.ts';
import { unmountBelow } from '../../../../../src/lib/linux/remove-tree.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { REPLICATED_DRIVER } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { pod } from '../support/records.ts';
import { directory, fields, mounting, nodeVolumes, Objects, signal } from '../support/volumes.ts';

const CLAIM = { name: 'claim', persistentVolumeClaim: { claimName: 'data' } };
const podWith = (uid: string, volumes: Volume[]): Pod => mounting(pod({ volumes }, { uid }));
const APP = podWith('app', [
  CLAIM,
  { name: 'scratch', emptyDir: {} },
  { name: 'memory', emptyDir: { medium: 'Memory' } },
]);

/** A node on which `APP` runs, with a file in each of its volumes. */
async function start(t: Test, mounter: Mounter = systemMounter) {
  const base = await directory();
  // Shared, as all mounts are under systemd.
  await systemMounter.mountTmpfs(base, { mode: 0o755 });
  await runCommand('mount', ['--make-shared', base]);
  t.teardown(() => unmountBelow(base).then(() => systemMounter.unmountBelow(base)));
  const [root, kubeletDir, data] = [`${base}/agent`, `${base}/kubelet`, `${base}/data`];
  for (const path of [root, kubeletDir, data]) await mkdir(path);
  const objects = new Objects();
  objects.bind('data', { local: { path: data } });
  const restart = async () => (await nodeVolumes(objects, mounter, root, kubeletDir)).volumes;
  const volumes = await restart();
  await volumes.setUp(fields(APP), signal);
  for (const name of ['claim', 'scratch', 'memory']) {
    await writeFile(`${volumes.mountedVolume('app', name)?.path}/mark`, name);
  }
  const pods = join(kubeletDir, 'pods');
  return {
    volumes,
    restart,
    root,
    kubeletDir,
    data,
    pods,
    claim: `${pods}/app/volumes/kubernetes.io~local-volume/pv-data`,
    reader: (uid = 'reader') => fields(podWith(uid, [{ name: 'p', hostPath: { path: pods } }])),
    mounts: async () => pointsWithin(await readMounts(), pods),
  };
}

const markIn = (path: string) => readFile(`${path}/mark`, 'utf8');

t.test('kubelet view: it exists from the first reader to the last', async (t) => {
  const { volumes, pods, claim, data, reader, mounts } = await start(t);
  await volumes.setUp(fields(podWith('host', [{ name: 'h', hostPath: { path: '/' } }])), signal);
  t.notOk(existsSync(pods), 'nothing without a reader');
  await volumes.setUp(reader(), signal);
  await volumes.setUp(reader('second'), signal);
  await volumes.setUp(fields(podWith('bare', [])), signal);
  t.strictSame((await readdir(pods)).sort(), ['app', 'bare', 'host', 'reader', 'second']);
  t.equal((await stat(`${pods}/app`)).mode & 0o007, 0, 'closed to users of the machine');
  t.equal(await markIn(claim), 'claim');
  for (const name of ['scratch', 'memory']) {
    t.equal(await markIn(`${pods}/app/volumes/kubernetes.io~empty-dir/${name}`), name);
  }
  await volumes.tearDown('second');
  t.equal((await mounts()).length, 3);
  await volumes.tearDown('reader');
  t.strictSame(await readdir(pods), []);
  t.equal(await markIn(data), 'claim');
  t.equal(await markIn(volumes.mountedVolume('app', 'memory')?.path ?? ''), 'memory');
});

t.test('kubelet view: a pod’s end leaves its claim’s files and inner mounts', async (t) => {
  const { volumes, pods, data, reader } = await start(t);
  await volumes.setUp(reader(), signal);
  await mkdir(`${data}/inner`);
  await systemMounter.mountTmpfs(`${data}/inner`, { mode: 0o755 });
  await writeFile(`${data}/inner/mark`, 'inner');
  await volumes.tearDown('app');
  t.strictSame(await readdir(pods), ['reader']);
  t.strictSame([await markIn(data), await markIn(`${data}/inner`)], ['claim', 'inner']);
});

t.test('kubelet view: a mount that stays fails the teardown, and keeps its files', async (t) => {
  const { volumes, data, reader } = await start(t, { ...systemMounter, async unmountBelow() {} });
  await volumes.setUp(reader(), signal);
  await t.rejects(volumes.tearDown('app'), /mounted/);
  t.equal(await markIn(data), 'claim');
});

t.test('kubelet view: a failed mount leaves no empty directory, and is retried', async (t) => {
  let isBroken = true;
  const bind: Mounter['bind'] = (...args) =>
    isBroken ? Promise.reject(new Error('no mount')) : systemMounter.bind(...args);
  const { volumes, claim, reader } = await start(t, { ...systemMounter, bind });
  t.same(await volumes.setUp(reader(), signal), { kind: 'ready' });
  t.notOk(existsSync(claim));
  isBroken = false;
  await volumes.refresh(fields(APP), signal);
  t.equal(await markIn(claim), 'claim');
});

t.test('kubelet view: a lost volume is released, and shown again when it is back', async (t) => {
  const { volumes, claim, reader, mounts } = await start(t);
  await volumes.setUp(reader(), signal);
  await volumes.forget(APP, 'claim');
  t.strictSame([existsSync(claim), (await mounts()).length], [false, 2]);
  await volumes.setUp(fields(APP), signal);
  t.equal(await markIn(claim), 'claim');
});

t.test('kubelet view: a restart keeps the mounts, and finds deleted readers', async (t) => {
  const { volumes, restart, pods, claim, reader, mounts } = await start(t);
  await volumes.setUp(reader(), signal);
  const next = await restart();
  t.equal(await markIn(claim), 'claim');
  await next.setUp(fields(APP), signal);
  t.equal((await mounts()).length, 3, 'none is mounted twice');
  t.ok((await next.uids()).includes('reader'));
  await next.tearDown('reader');
  t.strictSame(await readdir(pods), []);
});

t.test('kubelet view: after a reboot no volume looks empty', async (t) => {
  const { volumes, restart, pods, claim, reader } = await start(t);
  await volumes.setUp(reader(), signal);
  await systemMounter.unmountBelow(pods);
  const next = await restart();
  t.notOk(existsSync(claim));
  await next.setUp(fields(APP), signal);
  t.equal(await markIn(claim), 'claim');
});

t.test('kubelet view: uninstalling removes only what the node has made', async (t) => {
  const { volumes, root, kubeletDir, pods, data, reader, mounts } = await start(t);
  await volumes.setUp(reader(), signal);
  await mkdir(`${pods}/foreign`);
  await new ViewFiles({ root, kubeletDir, mounter: systemMounter, log: silentLogger }).hideAll();
  t.strictSame([await readdir(pods), await mounts()], [['foreign'], []]);
  t.equal(await markIn(data), 'claim');
});

t.test('kubelet view: each kind of PersistentVolume has the kubelet’s place', async (t) => {
  const csi = (driver: string) => ({ csi: { driver, volumeHandle: 'h' } });
  const cases: [spec: Parameters<Objects['bind']>[1], place: string | undefined][] = [
    [{ nfs: { server: 's', path: '/' } }, 'volumes/kubernetes.io~nfs/pv-data'],
    [csi(REPLICATED_DRIVER), 'volumes/kubernetes.io~csi/pv-data/mount'],
    [csi('other'), undefined],
    [{ ...csi('other'), volumeMode: 'Block' }, 'volumeDevices/kubernetes.io~csi/pv-data'],
    [{ hostPath: { path: '/data' } }, undefined],
  ];
  for (const [spec, place] of cases) {
    const objects = new Objects();
    objects.bind('data', spec);
    const volumeDevices = [{ name: 'claim', devicePath: '/dev/claim' }];
    const mapping = pod({ volumes: [CLAIM], containers: [{ name: 'main', volumeDevices }] });
    t.equal(placeOf(spec.volumeMode ? mapping : APP, CLAIM, objects)?.place, place);
  }
});
