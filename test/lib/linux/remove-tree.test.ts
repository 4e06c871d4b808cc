import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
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
