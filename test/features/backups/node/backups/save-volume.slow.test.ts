import { appendFile, mkdir } from 'node:fs/promises';
import t from 'tap';
import { restoreVolume } from '../../../../../src/features/backups/node/common/fill-volume.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { unmountBelow } from '../../../../../src/lib/linux/remove-tree.ts';
import { shell, signal, Writer } from './writer.ts';

const SLOW = { timeout: 0 };
t.setTimeout(0);

t.test('backups: holes and hard links fit into the room that they had', SLOW, async (t) => {
  const writer = await Writer.start(t, 'seq 100000 > file');
  const small = `${writer.root}/small`;
  await mkdir(small);
  t.teardown(() => unmountBelow(writer.root));
  await runCommand('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'small', small]);
  await mkdir(`${small}/data`);
  for (const [run, script] of Object.entries({
    holes: 'truncate -s 20M more',
    links: 'ln -f file more',
  })) {
    await shell(writer.files, script);
    const part = await writer.saveRun(run);
    t.ok(part.bytes < 2 ** 20);
    await restoreVolume(`${small}/data`, part, { restic: writer.restic, signal });
    t.equal(await shell(`${small}/data`, 'md5sum *'), await shell(writer.files, 'md5sum *'));
  }
  const trial = (bytes: number) =>
    writer.perform('links', { action: 'Verify', claimBytes: { 'shop/data': bytes } });
  await t.rejects(trial(4096), /expand the claim/);
  t.notOk((await trial(2 ** 20)).message);
  writer.freeBytes = 0;
  t.match((await trial(2 ** 20)).message, 'not written, for lack of room: shop/data');
  // The trial asks if the volume fits, and then for the level against which it watches the disk.
  const answers = [2 ** 30, 2 ** 30];
  Object.defineProperty(writer, 'freeBytes', { get: () => answers.shift() ?? 0 });
  const throttled = await writer.perform('links', { action: 'Verify', limitKiBps: 32 });
  t.match(throttled.message, 'for lack of room', 'it gives way when the disk runs short');
});

t.test(
  'backups: a volume that changes is saved from a copy, or is called torn',
  SLOW,
  async (t) => {
    const writer = await Writer.start(t, 'echo data > file');
    writer.onArchive = () => appendFile(`${writer.files}/file`, 'more');
    const save = (more: object) => writer.saveVolume('first', { from: 'there', ...more });
    t.match(await save({ pods: [] }), {
      saved: { entries: 1, isTorn: undefined },
      message: undefined,
    });
    t.match(await save({}), { saved: { isTorn: true }, message: 'changed while they were read' });
    t.match(await save({ isPrepared: true }), {
      saved: { isTorn: undefined },
      message: 'pre hook',
    });
    writer.freeBytes = 0;
    t.match(await save({ pods: [] }), { saved: { isTorn: true }, message: 'no room for a copy' });
  },
);
