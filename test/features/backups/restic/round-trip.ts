/** What every backend and version of restic must do. */

import { readdir, symlink } from 'node:fs/promises';
import type { Test } from 'tap';
import { fillVolume } from '../../../../src/features/backups/node/common/fill-volume.ts';
import {
  listRuns,
  readIndex,
  tagsOf,
  writeIndex,
} from '../../../../src/features/backups/restic/layout.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { scratch } from '../../../support/data-dir.ts';
import { DESCRIBE_TREE, MAKE_TREE } from '../../../support/file-tree.ts';
import { resticOf, type TestRepository } from '../../../support/repositories.ts';

const RUN = { site: 's', schedule: 'nightly', run: 'nightly-1' };

const shell = (directory: string, script: string) =>
  runCommand('env', [`--chdir=${directory}`, 'sh', '-ec', script]);

/** The reason with which `work` fails, or else its error. */
export const reasonOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'no failure',
    (error) => error.reason ?? error,
  );

export async function roundTrip(t: Test, repository: TestRepository): Promise<void> {
  const restic = await resticOf(t, repository);
  t.equal(await reasonOf(listRuns(restic)), 'NoRepository');
  t.ok(await restic.initIfAbsent());
  const stranger = await resticOf(t, repository, { RESTIC_PASSWORD: 'another password' });
  t.equal(await reasonOf(stranger.initIfAbsent()), 'WrongPassword');

  const source = await scratch(t);
  await shell(source, MAKE_TREE);
  const saved = await restic.backupDirectory(source, { tags: tagsOf(RUN, 'volume', 'a/b') });
  const { snapshot, root } = saved;
  const write = (directory: string) => restic.restore(snapshot, directory);
  for (const content of [{ write }, { archive: restic.dump(snapshot) }]) {
    const target = await scratch(t);
    await shell(target, 'echo left by an earlier attempt > private');
    await fillVolume(target, { root, ...content }, new AbortController().signal);
    t.equal(await shell(target, DESCRIBE_TREE), await shell(source, DESCRIBE_TREE));
  }

  const [linked, outside] = [await scratch(t), await scratch(t)];
  await symlink(outside, `${linked}/private`);
  // One version of restic fails here, and another replaces the link.
  await reasonOf(write(linked));
  t.same(await readdir(outside), [], 'a link that a pod makes during a fill leads nowhere');

  async function* broken() {
    yield Buffer.alloc(1 << 20);
    throw new Error('cut off');
  }
  await t.rejects(restic.backupStream(broken(), { tags: ['broken'], file: 'x' }), /cut off/);
  t.same(await restic.snapshots(['broken']), [], 'a stream that fails leaves no snapshot');

  const index = { ...RUN, state: saved, volumes: [], images: [], failed: [] };
  t.same(await readIndex(restic, await writeIndex(restic, index)), index);
  t.match(await listRuns(restic), [{ ...RUN, isComplete: true }]);
  t.equal(await reasonOf(restic.forget([snapshot])), 'RepositoryLocked');
  await restic.unlock();
  await restic.forget([snapshot]);
  await restic.prune();
  await restic.check(100);
  t.match(await listRuns(restic), [{ ...RUN, isComplete: false }], 'it has lost its part');
  t.equal(await reasonOf(restic.read(snapshot, 'setuid')), 'BackupDamaged');
}
