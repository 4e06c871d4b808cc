import { mkdir, readdir, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { fillVolume } from '../../../../../src/features/backups/node/common/fill-volume.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { unmountBelow } from '../../../../../src/lib/linux/remove-tree.ts';
import { scratch } from '../../../../support/data-dir.ts';

const { signal } = new AbortController();

t.test('restore: a volume is not filled unless its archive has arrived and fits', async (t) => {
  const [source, target] = [await scratch(t), await scratch(t)];
  await writeFile(`${source}/new`, 'x'.repeat(200_000));
  await writeFile(`${target}/old`, '');
  const whole = Buffer.from(await runCommand('tar', ['-C', source, '-c', '.']));
  async function* archive(chunks: readonly Buffer[], failure?: string) {
    yield* chunks;
    if (failure) throw new Error(failure);
  }
  await t.rejects(fillVolume(target, { archive: archive([], 'refused') }, signal), /refused/);
  t.same(await readdir(target), ['old'], 'a refusal changes nothing');
  await t.rejects(fillVolume(target, { archive: archive([whole], 'damaged') }, signal), /damaged/);

  await runCommand('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'small', target]);
  await t.rejects(fillVolume(target, { archive: archive([whole]) }, signal), {
    message: /^tar: .*new/,
  });
  await runCommand('umount', [target]);
});

/** A directory with the file `covered`, hidden by a mount with the file `mounted`. */
async function mountedBelow(t: Test) {
  const root = await scratch(t);
  const point = `${root}/disk`;
  t.teardown(() => unmountBelow(root));
  await mkdir(point);
  await writeFile(`${point}/covered`, '');
  await runCommand('mount', ['-t', 'tmpfs', 'none', point]);
  await writeFile(`${point}/mounted`, '');
  return { root, point };
}

t.test('restore: another file system below the volume keeps its files', async (t) => {
  const { root, point } = await mountedBelow(t);
  await t.rejects(fillVolume(root, { write: async () => {} }, signal), /busy/);
  t.strictSame(await readdir(point), ['mounted']);
});

t.test('restore: a volume that is unmounted meanwhile does not count as filled', async (t) => {
  const { point } = await mountedBelow(t);
  async function* emptyArchive() {
    await runCommand('umount', ['--lazy', point]);
    yield Buffer.alloc(10_240);
  }
  await t.rejects(fillVolume(point, { archive: emptyArchive() }, signal), /mounted anew/);
  t.strictSame(await readdir(point), ['covered'], 'nothing is deleted in its place');
});
