/** Copies whose files, file systems or disks are damaged, missing or full. */

import t from 'tap';
import { MISSING } from '../../../../src/features/volumes/node/decide.ts';
import { copyOn } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import {
  FILE_SYSTEM_FAILED,
  volumeHealth,
} from '../../../../src/resources/storage/replicated/summary.ts';
import { MIB, setUp, sh } from './rig.ts';

t.setTimeout(600_000);
const timeout = 200_000;
const SMALL = { fsType: 'ext4', sizeBytes: 32 * MIB } as const;

const put = (path: string) => sh('echo sold > "$1/file"; sync -f "$1"', path);
const get = (path: string) => sh('cat "$1/file"', path);
const REPLACE = 'cp "$1" "$1.new"; mv "$1.new" "$1"';

for (const when of ['at rest', 'after a crash']) {
  t.test(
    `volumes: a copy that cannot be mounted ${when} gives way, and is repaired`,
    { timeout },
    async (t) => {
      const { a, b, volume } = await setUp(t);
      await put(await volume.create(when === 'at rest' ? SMALL : {}));
      if (when === 'at rest') await volume.close();
      await a.cutPower();
      await a.boot(() =>
        sh('dd if=/dev/zero of="$1" bs=4k count=1 conv=notrunc,fsync', volume.imageOn(a)),
      );
      await volume.until(() => volume.status.primary === undefined);
      await volume.apply({ kind: 'promote', node: 'a' });
      await volume.until(() => /cannot mount/.test(copyOn(volume.status, 'a')?.warning ?? ''));
      t.equal(volumeHealth(volume.status, volume.status), 'Degraded');
      const { since } = copyOn(volume.status, 'a') ?? {};
      await volume.apply({ kind: 'reject', node: 'a' });
      t.equal(await get(await volume.promote(b)), 'sold\n');
      await volume.until(() => copyOn(volume.status, 'a')?.since !== since);
      await volume.apply({ kind: 'retry', node: 'a' });
      await volume.inSync(a, b);
      await t.resolves(volume.closeAndCheck(a, b));
    },
  );
}

for (const [spec, fault] of [
  [SMALL, 'echo test > /sys/fs/ext4/$(basename $(findmnt -no SOURCE "$1"))/trigger_fs_error'],
  [{ fsType: 'xfs' }, 'mountpoint -q "$1"; xfs_io -x -c shutdown "$1"'],
] as const) {
  t.test(
    `volumes: an error of ${spec.fsType} fails the copy that it read`,
    { timeout },
    async (t) => {
      const { a, b, volume } = await setUp(t);
      const path = await volume.create(spec);
      await put(path);
      await sh(fault, path.replace(/\/data$/, ''));
      await volume.until(() => a.events.includes('lost'));
      t.equal(copyOn(volume.status, 'a')?.failure, FILE_SYSTEM_FAILED);
      const next = await volume.promote(b);
      t.equal(await get(next), 'sold\n');
      await t.resolves(put(next));
    },
  );
}

t.test('volumes: the files of a copy are watched, in use and at rest', { timeout }, async (t) => {
  const { a, b, volume } = await setUp(t);
  await put(await volume.create(SMALL));
  for (const fault of ['rm "$1"', 'truncate -s 1M "$1"', REPLACE]) {
    const { link } = copyOn(volume.status, 'b') ?? {};
    await sh(fault, volume.imageOn(b));
    await volume.until(() => copyOn(volume.status, 'b')?.link !== link);
    await t.resolves(volume.inSync(a, b), fault);
  }
  await sh(REPLACE, volume.imageOn(a));
  await volume.until(() => copyOn(volume.status, 'a')?.problem === MISSING);
  t.equal(await get(await volume.promote(b)), 'sold\n');
  await volume.inSync(a, b);
  await volume.closeAndCheck(a, b);

  await sh('mount -t tmpfs empty "$1/disk"', a.directory);
  await volume.until(() => copyOn(volume.status, 'a')?.problem === MISSING);
  await sh('umount "$1/disk"', a.directory);
  await volume.until(() => copyOn(volume.status, 'a')?.problem === undefined);
  t.equal(volumeHealth(volume.status, volume.status), 'Healthy', 'a disk that is mounted late');
});

t.test('volumes: a copy is mounted on a disk that is full', { timeout }, async (t) => {
  const { a, b, volume } = await setUp(t);
  await b.stop();
  await sh(
    'cd "$1"; mkfs.ext4 -q -b 4096 -m 0 small.img 64M; mount -o loop small.img disk',
    b.directory,
  );
  await b.start();
  await volume.create(SMALL);
  for (const time of ['first', 'second']) {
    await volume.close();
    const fill =
      'cd "$1/disk"; sync -f .; fallocate -l 64M $2 || true; while mktemp -dp .; do :; done';
    await sh(fill, b.directory, time);
    await t.resolves(put(await volume.promote(b)), `for the ${time} time`);
  }
  await t.resolves(volume.closeAndCheck(a, b));
});
