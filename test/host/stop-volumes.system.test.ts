/** `stopVolumes` on real loop devices and a real FUSE export, with mounts and a /run of its own. */

import { existsSync } from 'node:fs';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import t from 'tap';
import { Daemon, stopDaemons } from '../../agents/node/common/daemon.ts';
import {
  RUN_DIRECTORY,
  STORAGE_DAEMON,
} from '../../agents/node/common/replicated-prerequisites.ts';
import { findVolumes } from '../../agents/node/pods/usage/persistent-volumes.ts';
import {
  allocate,
  makeFileSystem,
  mountFileSystem,
} from '../../agents/node/volumes/file-system.ts';
import { emptyNode } from '../../src/features/volumes/node/block-graph.ts';
import { LoopDevice } from '../../src/features/volumes/node/loop-device.ts';
import { stopVolumes } from '../../src/host/stop-volumes.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { pointsWithin, readMounts } from '../../src/lib/linux/mounts.ts';
import { enterUnshared } from '../support/unshared.ts';
import { until } from '../support/until.ts';

enterUnshared(import.meta.filename, ['--mount']);
await runCommand('mount', ['-t', 'tmpfs', 'tmpfs', '/run']);
t.setTimeout(0);
t.teardown(() => stopDaemons());

const ROOT = '/run/volumes';
const mountsIn = async (path: string) => pointsWithin(await readMounts(), path);

async function makeVolume(path: string) {
  const image = `${ROOT}/${path}/image`;
  await mkdir(dirname(image), { recursive: true });
  await allocate(image, 16 * 2 ** 20);
  await makeFileSystem(image, 'ext4');
  return { image, mountPoint: `${ROOT}/${path}/mount`, fsType: 'ext4' } as const;
}

/** A mounted volume with a file that is not flushed yet. */
async function startSession(name: string) {
  const volume = await makeVolume(`replicated/${name}`);
  const device = `${RUN_DIRECTORY}/${name}/session/device-1`;
  await mkdir(dirname(device), { recursive: true });
  await writeFile(device, '');
  const daemon = new Daemon(`volume-${name}-session`);
  const copy = { ...emptyNode('copy', 0), image: { driver: 'file', filename: volume.image } };
  const args = [
    ...['--blockdev', JSON.stringify(copy)],
    ...['--export', `fuse,id=fuse,node-name=copy,mountpoint=${device},writable=on`],
  ];
  await daemon.ensure({ ...STORAGE_DAEMON, args, once: true });
  await until(async () => (await mountsIn(device)).length > 0);
  await new LoopDevice(device).prepare();
  await mountFileSystem({ ...volume, image: device });
  await writeFile(`${volume.mountPoint}/data/file`, 'written');
  return { volume, daemon };
}

t.test('stopVolumes: it flushes and unmounts volumes, and leaves other mounts', async (t) => {
  const { volume } = await startSession('sound');
  await mountFileSystem(await makeVolume('sized/local'));
  await mountFileSystem(await makeVolume('foreign'));
  await stopVolumes(ROOT);
  t.strictSame(await mountsIn(ROOT), [`${ROOT}/foreign/mount`]);
  await mountFileSystem(volume);
  t.equal(await readFile(`${volume.mountPoint}/data/file`, 'utf8'), 'written');
});

t.test('stopVolumes: stalled writes do not hold it up', async (t) => {
  const { daemon } = await startSession('stalled');
  process.kill(Number(daemon.pid()), 'SIGSTOP');
  await stopVolumes(ROOT, 200);
  t.strictSame(await mountsIn(`${ROOT}/replicated`), []);
  t.notOk(existsSync(RUN_DIRECTORY));
});

t.test('stopVolumes: volumes are found behind links to another disk', async (t) => {
  const root = '/run/linked';
  const { volume } = await startSession('moved');
  await mountFileSystem(await makeVolume('images/small'));
  await mkdir(root);
  await symlink(`${ROOT}/replicated`, `${root}/replicated`);
  await symlink(`${ROOT}/images`, `${root}/sized`);
  const measured = (await findVolumes(root)).mounted.map(({ name }) => name);
  t.strictSame(measured, ['small', 'moved'], 'their usage is measured');
  await stopVolumes(root);
  for (const name of ['replicated', 'images']) t.strictSame(await mountsIn(`${ROOT}/${name}`), []);
  await mountFileSystem(volume);
  t.equal(await readFile(`${volume.mountPoint}/data/file`, 'utf8'), 'written');
});
