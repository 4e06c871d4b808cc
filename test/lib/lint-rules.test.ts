import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';

const ROOT = join(import.meta.dirname, '../..');

t.test('empty patterns: lint refuses them at any depth, and names the remedy', async (t) => {
  const lines = [
    't.match(found, []);',
    "t.match(found, { errors: [] }, 'no errors');",
    't.match(found, [{ spec: { selector: {} } }]);',
    "t.match(found, valid ? [] : ['invalid']);",
    't.matchStrict(found, { errors: [] as string[] });',
    't.has(found, { peers: new Set() });',
    'child.hasStrict(found, { peers: new Map() });',
    't.resolveMatch(promise, { errors: [] });',
    't.throws(() => parse(), {});',
    't.rejects(promise, { causes: [] });',
  ];
  const { status, refused, stdout } = await lint(t, lines);
  t.equal(status, 1);
  t.strictSame(refused, lines);
  t.match(stdout, /\{ length: 0 \}.*t\.strictSame/);
});

t.test('empty patterns: lint accepts empty values that are exact or no pattern', async (t) => {
  const { status, refused } = await lint(t, [
    "t.match(found, { errors: { length: 0 }, spec: Object, stderr: '' });",
    't.strictSame(found, { errors: [] });',
    't.matchOnly(found, { errors: [] });',
    "t.match(found ?? [], ['a'], 'message', {});",
    't.match(found, { pod: podOf({}) });',
    't.match(found, { code: 200, ...(body ? { body } : {}) });',
    "t.has(found, new Set(['a']));",
  ]);
  t.strictSame(refused, []);
  t.equal(status, 0);
});

t.test('empty patterns: tap fails a length of 0 and an empty string on content', async (t) => {
  t.notMatch({ errors: ['boom'] }, { errors: { length: 0 } });
  t.notMatch({}, { errors: { length: 0 } });
  t.notMatch({ stderr: 'boom' }, { stderr: '' });
});

t.test('bare testdir: lint refuses the method of tap, and accepts the helper', async (t) => {
  const bare = ['t.testdir();', "child.testdir({ rows: '' });"];
  const { refused } = await lint(t, [...bare, 'testdir(t);']);
  t.strictSame(refused, bare);
});

/** Lints `lines` as a test file, with the configuration of the repository. */
async function lint(t: Test, lines: readonly string[]) {
  const cwd = await mkdtemp(join(tmpdir(), 'skein-lint-'));
  t.teardown(() => rm(cwd, { recursive: true }));
  const rules = globSync('scripts/lib/*.grit', { cwd: ROOT });
  for (const file of ['biome.json', '.gitignore', ...rules]) {
    await cp(join(ROOT, file), join(cwd, file));
  }
  await mkdir(join(cwd, 'test'));
  await writeFile(join(cwd, 'test/sample.test.ts'), lines.join('\n'));
  const { status, stdout } = spawnSync(
    join(ROOT, 'node_modules/.bin/biome'),
    ['lint', '--reporter=github', 'test'],
    { cwd, encoding: 'utf8' },
  );
  const refused = [...stdout.matchAll(/,line=(\d+)/g)].map(([, line]) => lines[Number(line) - 1]);
  return { status, refused, stdout };
}
