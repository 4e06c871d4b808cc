import { mkdir, readdir, statfs, symlink, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { messageOf } from '../../../src/lib/errors.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { removeTree } from '../../../src/lib/linux/remove-tree.ts';
import { testdir } from '../../support/testdir.ts';

/** Creates the directories `tree` and `outside`, each with a file. */
async function setUp(t: Test) {
  const root = testdir(t);
  const [tree, outside] = [`${root}/tree`, `${root}/outside`];
  for (const directory of [tree, outside]) {
    await mkdir(directory);
    await writeFile(`${directory}/file`, '');
  }
  return { root, tree, outside };
}

t.test('remove tree: a link is removed, and its target stays', async (t) => {
  const { root, tree, outside } = await setUp(t);
  for (const link of [`${tree}/link`, `${root}/a`, `${root}/b`]) await symlink(outside, link);
  await symlink('nowhere', `${root}/c`);
  for (const name of ['tree', 'a', 'b/', 'c']) await removeTree(`${root}/${name}`);
  t.strictSame(await readdir(root, { recursive: true }), ['outside', 'outside/file']);
});

t.test('remove tree: a file, an empty directory and a missing path are fine', async (t) => {
  const { root, tree } = await setUp(t);
  for (const path of [`${tree}/file`, tree, tree, `${tree}/below`]) await removeTree(path);
  t.strictSame(await readdir(root), ['outside']);
});

t.test('remove tree: any depth and any name are removed', async (t) => {
  const { root, tree } = await setUp(t);
  // The deepest path has 8,000 bytes, twice PATH_MAX.
  const script = `process.chdir(process.argv[1]);
    fs.writeFileSync(Buffer.from([0x2d, 0x0a, 0xff]), '');
    for (let depth = 0; depth < 2000; depth++) { fs.mkdirSync('dir'); process.chdir('dir'); }`;
  await runCommand(process.execPath, ['-e', script, tree]);
  await removeTree(tree);
  t.strictSame(await readdir(root), ['outside']);
});

t.test('remove tree: an aborted removal rejects', async (t) => {
  const { tree } = await setUp(t);
  await t.rejects(removeTree(tree, { signal: AbortSignal.abort() }), { code: 'aborted' });
  t.strictSame(await readdir(tree), ['file']);
});

t.test('remove tree: rm is found although PATH lacks it', async (t) => {
  const { root, tree, outside } = await setUp(t);
  setPath(t, outside);
  await removeTree(tree);
  t.strictSame(await readdir(root), ['outside']);
});

t.test("remove tree: an rm without GNU's flags, such as that of BusyBox, will do", async (t) => {
  const { root, tree, outside } = await setUp(t);
  const script = '#!/bin/sh\ncase "$*" in *--one-file-system*) exit 1;; esac\nexec /bin/rm "$@"\n';
  await writeFile(`${outside}/rm`, script, { mode: 0o755 });
  setPath(t, outside);
  await removeTree(tree);
  t.strictSame(await readdir(root), ['outside']);
});

t.test('remove tree: an rm that knows --one-file-system is not run again without it', async (t) => {
  const { tree, outside } = await setUp(t);
  const script = `#!/bin/sh
    case "$*" in *'--one-file-system -- '*) echo skipping >&2; exit 1;; esac
    exec /bin/rm "$@"\n`;
  await writeFile(`${outside}/rm`, script, { mode: 0o755 });
  setPath(t, outside);
  // On btrfs, the second run is intended.
  const isBtrfs = (await statfs(tree)).type === 0x9123683e;
  const error = await removeTree(tree).catch(messageOf);
  t.equal(error, isBtrfs ? undefined : `cannot remove ${tree}: skipping`);
});

function setPath(t: Test, directory: string): void {
  const { PATH } = process.env;
  process.env['PATH'] = directory;
  t.teardown(() => void Object.assign(process.env, { PATH }));
}
