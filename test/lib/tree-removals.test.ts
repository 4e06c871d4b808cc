import t from 'tap';
import { ownRemovalIn } from '../../scripts/lib/tree-removals.ts';

const FILE = 'src/host/a.ts';

t.test('tree removals: a second way to remove a tree is reported', async (t) => {
  for (const code of [
    'await rm(join(a, b), { recursive: true, force: true });',
    'fs.rmSync(path, {\n  force: true,\n  recursive: true,\n});',
    'const all = { recursive: true, force: true };',
    "runCommand('rm', ['-rf', path]);",
    "runCommand('rm', [\n  '-f',\n  '-R',\n  path,\n]);",
    'runScript(`busybox rm -fr "$1"`);',
    "run(['find', path, '-mindepth', '1', '-delete']);",
  ]) {
    t.match(ownRemovalIn(FILE, code)?.why, /^use removeTree/, code);
  }
});

t.test('tree removals: files may be removed and directories created', async (t) => {
  const code = `await rm(path, { force: true });
    await mkdir(path, { recursive: true });
    await runScript('rm -f --one-file-system "$1"');`;
  t.equal(ownRemovalIn(FILE, code), undefined);
  t.match(ownRemovalIn('src/sandbox/directory.ts', code)?.why, /^unused/);
});
