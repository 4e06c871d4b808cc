/** `local` PersistentVolumes on real loop devices, and behind symlinks. */

import { readFile, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { PersistentVolume, Pod } from '../../../../../agents/common/kinds.ts';
import { mountAt, systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { findProgram } from '../../../../../src/lib/linux/find-program.ts';
import { readMounts } from '../../../../../src/lib/linux/mounts.ts';
import { loopDevice } from '../support/loop-device.ts';
import { pod } from '../support/records.ts';
import { directory, fields, mounting, nodeVolumes, Objects, signal } from '../support/volumes.ts';

const MOUNTER = { ...systemMounter, mountTmpfs: async () => {} };

type Use = { readonly readOnly?: boolean; readonly fsGroup?: number };

/** A node with the claim `data`, which is bound to a volume with `spec`. */
async function nodeWith(t: Test, spec: PersistentVolume['spec'], before?: string) {
  const objects = new Objects();
  objects.bind('data', spec);
  const { volumes, home } = await nodeVolumes(objects, MOUNTER, before);
  t.teardown(() => systemMounter.unmountBelow(home));
  const setUp = (uid: string, { readOnly = false, fsGroup }: Use = {}) => {
    const more: Partial<Pod['spec']> = {
      volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'data', readOnly } }],
      securityContext: { fsGroup },
    };
    return volumes.setUp(fields(mounting(pod(more, { uid }))), signal);
  };
  return {
    volumes,
    home,
    /** Returns the volume's path for the pod. */
    async mount(uid: string, use?: Use): Promise<string> {
      t.same(await setUp(uid, use), { kind: 'ready' });
      return volumes.mountedVolume(uid, 'v')?.path ?? '';
    },
    async refusal(uid: string, use?: Use): Promise<string> {
      const result = await setUp(uid, use);
      return result.kind === 'failed' ? result.messages.join('\n') : 'mounted';
    },
  };
}

const mountsOf = async (device: string) =>
  (await readMounts()).filter(({ source }) => source === device);
const optionsAt = async (point: string) =>
  (await runCommand('findmnt', ['-no', 'OPTIONS', point])).trim().split(',');
const digestOf = (device: string) => runCommand('sha1sum', [device]);
/** Writes the signature of an empty DOS partition table to the device $0. */
const ADD_TABLE = String.raw`printf '\125\252' | dd of=$0 bs=1 seek=510 conv=fsync`;

/** Until the test ends, the shell command `first` runs before each call of `program`. */
async function intercept(t: Test, program: string, first: string): Promise<void> {
  const [folder, { PATH }] = [await directory(), process.env];
  const script = `#!/bin/sh\n${first}\nexec ${findProgram({ program })} "$@"\n`;
  await writeFile(join(folder, program), script, { mode: 0o755 });
  process.env['PATH'] = `${folder}:${PATH}`;
  t.teardown(() => {
    process.env['PATH'] = PATH;
  });
}

t.test(
  'a blank device is formatted once, shared by pods, and released with the last',
  async (t) => {
    const { device } = await loopDevice(t, 32);
    const link = join(await directory(), 'disk');
    await symlink(device, link);
    const spec = { local: { path: link }, mountOptions: ['noatime,noexec'] };
    const node = await nodeWith(t, spec);
    const [a, b] = await Promise.all([node.mount('a', { fsGroup: 1234 }), node.mount('b')]);
    await writeFile(join(a, 'file'), 'kept');
    t.equal(await readFile(join(b, 'file'), 'utf8'), 'kept');
    t.equal((await mountAt(a))?.type, 'ext4');
    t.equal((await stat(a)).gid, 1234, 'the first pod applies its fsGroup');
    t.match((await optionsAt(a)).join(), /noexec,noatime/);

    const restarted = await nodeWith(t, spec, node.home);
    t.equal(await restarted.mount('a'), a);
    t.equal((await mountsOf(device)).length, 2, 'a restart adds no mount');
    await restarted.volumes.tearDown('a');
    t.equal(await readFile(join(b, 'file'), 'utf8'), 'kept');
    await restarted.volumes.tearDown('b');
    t.same(await mountsOf(device), []);

    const c = await restarted.mount('c', { fsGroup: 4321 });
    t.equal(await readFile(join(c, 'file'), 'utf8'), 'kept');
    t.equal((await stat(join(c, 'file'))).gid, 4321);
  },
);

t.test('fsType chooses the format, and without it any file system is mounted', async (t) => {
  const { device } = await loopDevice(t, 320);
  const first = await nodeWith(t, { local: { path: device, fsType: 'xfs' } });
  await writeFile(join(await first.mount('a'), 'file'), 'kept');
  await first.volumes.tearDown('a');
  const point = await (await nodeWith(t, { local: { path: device } })).mount('b');
  t.equal((await mountAt(point))?.type, 'xfs');
  t.equal(await readFile(join(point, 'file'), 'utf8'), 'kept');
});

t.test('a device with other content is refused, and stays as it is', async (t) => {
  const cases: [prepare: string, fsType: string | undefined, message: RegExp][] = [
    ['mkfs.ext4 -q $0', 'xfs', /holds ext4, but spec.local.fsType is xfs/],
    ['mkswap -q $0', 'ext4', /holds swap, which is not a file system/],
    ['mkswap -q $0', undefined, /holds swap, which is not a file system/],
    [ADD_TABLE, undefined, /has a partition table/],
    [`mkfs.ext4 -q $0 && ${ADD_TABLE}`, undefined, /has a partition table/],
    ['true', '../x', /spec.local.fsType "..\/x" is not a file system/],
    ['true', 'nofs', /the program "mkfs.nofs" is missing/],
  ];
  for (const [prepare, fsType, message] of cases) {
    const { device } = await loopDevice(t, 8);
    await runCommand('sh', ['-c', prepare, device]);
    const before = await digestOf(device);
    const node = await nodeWith(t, { local: { path: device, fsType } });
    t.match(await node.refusal('a'), message);
    t.equal(await digestOf(device), before);
  }
});

t.test('a device that cannot be read does not count as blank', async (t) => {
  const disk = { local: { path: (await loopDevice(t, 320)).device, fsType: 'xfs' } };
  const folder = await (await nodeWith(t, disk)).mount('holder');
  const { device } = await loopDevice(t, 8, folder);
  await runCommand('mkfs.ext4', ['-q', device]);
  // From now on, every read of the device's image fails.
  await runCommand('xfs_io', ['-x', '-c', 'shutdown', folder]);
  const node = await nodeWith(t, { local: { path: device } });
  t.match(await node.refusal('a'), new RegExp(`cannot read ${device}`));
});

t.test('a read error that blkid reports as a blank device formats nothing', async (t) => {
  const { device } = await loopDevice(t, 32);
  const node = await nodeWith(t, { local: { path: device } });
  await writeFile(join(await node.mount('a'), 'file'), 'kept');
  await node.volumes.tearDown('a');

  await t.test('a bad sector near the end', async (t) => {
    await intercept(t, 'blkid', 'exit 2');
    await intercept(t, 'dd', 'case "$*" in *skip=30*) exit 1; esac');
    t.match(await node.refusal('b'), `cannot read ${device}`);
  });
  await t.test('an error that passes', async (t) => {
    await intercept(t, 'blkid', 'mkdir "$0.failed" && exit 2');
    t.equal(await readFile(join(await node.mount('c'), 'file'), 'utf8'), 'kept');
  });
});

t.test('a device with two signatures is not formatted', async (t) => {
  const { device } = await loopDevice(t, 8);
  await intercept(t, 'blkid', 'exit 8');
  const node = await nodeWith(t, { local: { path: device } });
  t.match(await node.refusal('a'), /blkid cannot tell what/);
});

t.test('the cleanup of orphans finds a pod that has only a device mounted', async (t) => {
  const spec = { local: { path: (await loopDevice(t, 8)).device } };
  const node = await nodeWith(t, spec);
  await node.mount('a');
  const { volumes } = await nodeWith(t, spec, node.home);
  t.same(await volumes.uids(), ['a']);
  await volumes.tearDown('a');
  t.same(await volumes.uids(), []);
});

t.test('readers never format or write, and a writer waits for them', async (t) => {
  const { device } = await loopDevice(t, 32);
  const node = await nodeWith(t, { local: { path: device } });
  t.match(await node.refusal('reader', { readOnly: true }), /none is made because .* read-only/);
  await runCommand('mkfs.ext4', ['-q', device]);
  const before = await digestOf(device);
  t.ok((await optionsAt(await node.mount('reader', { readOnly: true }))).includes('ro'));
  t.match(await node.refusal('writer'), /is mounted read-only, so a pod that writes waits/);
  await node.volumes.tearDown('reader');
  t.equal(await digestOf(device), before);
  await writeFile(join(await node.mount('writer'), 'file'), 'new');
  const point = await node.mount('reader', { readOnly: true });
  t.equal(await readFile(join(point, 'file'), 'utf8'), 'new');
  t.equal(node.volumes.mountedVolume('reader', 'v')?.readOnly, true);
});

t.test('a file system with errors that fsck cannot repair is not mounted', async (t) => {
  const { device } = await loopDevice(t, 32);
  await runCommand('mkfs.ext4', ['-q', device]);
  await runCommand('debugfs', ['-w', '-f', '-', device], { input: 'clri <2>\nssv state 2\n' });
  const node = await nodeWith(t, { local: { path: device } });
  t.match(await node.refusal('a'), /cannot repair .*RUN fsck MANUALLY/s);
  t.same(await mountsOf(device), []);
});

t.test('of two pods that start together, the first applies its fsGroup', async (t) => {
  const path = await directory();
  const node = await nodeWith(t, { local: { path } });
  await Promise.all([node.mount('a', { fsGroup: 1234 }), node.mount('b', { fsGroup: 4321 })]);
  t.equal((await stat(path)).gid, 1234);
});

t.test('fsGroup applies to a directory behind a symlink', async (t) => {
  const [target, link] = [await directory(), join(await directory(), 'link')];
  await symlink(target, link);
  await writeFile(join(target, 'file'), '');
  await (await nodeWith(t, { local: { path: link } })).mount('a', { fsGroup: 1234 });
  t.same([(await stat(target)).gid, (await stat(join(target, 'file'))).gid], [1234, 1234]);
});
