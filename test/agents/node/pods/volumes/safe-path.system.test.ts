/** Symlink races in volumes. */

import {
  chmod,
  lchown,
  lstat,
  mkdir,
  readdir,
  readlink,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { setVolumeOwnership } from '../../../../../agents/node/pods/volumes/ownership.ts';
import {
  makeInside,
  OutsideVolume,
  openInside,
} from '../../../../../agents/node/pods/volumes/safe-path.ts';
import { pathOfOpened } from '../../../../../src/lib/linux/open-entry.ts';
import { startSwapper } from '../support/swapper.ts';
import { directory, signal } from '../support/volumes.ts';

/** A volume with `x` in it, and a directory outside that a link beside `x` leads to. */
async function volume(): Promise<{ root: string; outside: string }> {
  const [root, outside] = [await directory(), await directory()];
  await mkdir(join(root, 'x/deep'), { recursive: true });
  await mkdir(join(outside, 'deep'));
  await writeFile(join(outside, 'deep/secret'), '');
  await symlink(outside, join(root, '.link'));
  return { root, outside };
}

async function attempts(t: Test, count: number, work: () => Promise<void>): Promise<void> {
  let done = 0;
  for (let attempt = 0; attempt < count; attempt++) {
    await work().then(
      () => done++,
      (error: NodeJS.ErrnoException) => {
        const lost = ['ENOENT', 'ENOTDIR', 'ELOOP'].includes(error.code ?? '');
        if (!lost && !(error instanceof OutsideVolume)) throw error;
      },
    );
  }
  t.comment(`${done} of ${count} attempts found the directory in place`);
  t.ok(done > 0 && done < count, 'the race was on');
}

t.test('safe path: a symlink swap cannot escape the volume', async (t) => {
  const { root } = await volume();
  await startSwapper(t, root, 'x');
  await attempts(t, 1_000, async () => {
    const opened = await openInside(root, 'x/deep');
    const path = await readlink(pathOfOpened(opened));
    await opened.close();
    if (!path.startsWith(`${root}/`)) t.fail(`led to ${path}`);
  });
});

t.test('safe path: directories are created only inside the volume', async (t) => {
  const { root, outside } = await volume();
  await startSwapper(t, root, 'x');
  let made = 0;
  await attempts(t, 500, () => makeInside(root, `x/new${made++}/more`));
  t.strictSame(await readdir(outside), ['deep']);
});

t.test('ownership: fsGroup does not follow symlinks', async (t) => {
  const { root, outside } = await volume();
  await startSwapper(t, root, 'x');
  for (let gid = 2_000; gid < 2_060; gid++) {
    await setVolumeOwnership(root, { gid, policy: 'Always', readOnly: false, signal });
  }
  for (const path of [outside, join(outside, 'deep'), join(outside, 'deep/secret')]) {
    t.equal((await lstat(path)).gid, 0);
  }
});

t.test('ownership: group permissions are added and symlinks are unchanged', async (t) => {
  const root = await directory();
  await mkdir(join(root, 'd'));
  await chmod(join(root, 'd'), 0o700);
  await writeFile(join(root, 'd/f'), '');
  await symlink('/etc/passwd', join(root, 'l'));
  await lchown(join(root, 'd/f'), 7, 7);
  await chmod(join(root, 'd/f'), 0o4700);
  const modes = async () => {
    const all = await Promise.all(['.', 'd', 'd/f', 'l'].map((name) => lstat(join(root, name))));
    return all.map(({ mode, uid, gid }) => [(mode & 0o7777).toString(8), uid, gid]);
  };
  await setVolumeOwnership(root, { gid: 1001, policy: 'Always', readOnly: false, signal });
  t.strictSame(await modes(), [
    ['2775', 0, 1001],
    ['2770', 0, 1001],
    ['4760', 7, 1001],
    ['777', 0, 1001],
  ]);
  t.equal((await lstat('/etc/passwd')).gid, 0);
});
