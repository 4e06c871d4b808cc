import { spawnSync } from 'node:child_process';
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { buildChunks } from '../../scripts/lib/package/chunks.ts';
import { lookUp, TABLE_SUFFIX } from '../../src/lib/position-table.ts';
import { testdir } from '../support/testdir.ts';

/** `shared.ts` becomes a chunk that both others import. */
const PROGRAM = {
  'main.ts': `import { basename } from 'node:path';
    import { seen } from './shared.ts';
    const lazy = import('./lazy.ts');
    seen.push('main');
    const { default: report, fail } = await lazy;
    if (process.argv[2] === 'fail') fail();
    if (process.argv[2] === 'hang') await new Promise(() => {});
    if (process.argv[2] === 'refuse') process.exitCode = 1;
    if (process.argv[2] === 'quit') process.exit();
    console.log(report(), basename(new URL('.', import.meta.url).pathname));`,
  'lazy.ts': `import os from 'node:os';
    import { seen as order } from './shared.ts';
    order.push('lazy');
    export default () => order.join(os.EOL.replace('\\n', ' '));
    export function fail(): never {
      throw new Error('on purpose');
    }`,
  'shared.ts': `export const seen = ['shared'];`,
};
const OUTPUT = 'shared main lazy lib\n';

async function built(t: Test, sources: Readonly<Record<string, string>> = {}) {
  const root = testdir(t, { 'package.json': '{"type":"commonjs"}', ...PROGRAM, ...sources });
  await buildChunks(root, `${root}/lib`, { entries: new Map([['main.ts', 'main']]) });
  const run = (command: string, cache = `${root}/cache`) =>
    spawnSync(process.execPath, [`${root}/lib/main.js`, command], {
      env: { NODE_COMPILE_CACHE: cache },
      encoding: 'utf8',
    });
  const saved = (command: string) => globSync(`${root}/cache/*/main-*/${command}/*`).sort();
  return { root, run, saved };
}

t.test('chunks: each runs once, in the order of ES modules, and ends as they do', async (t) => {
  const { root, run } = await built(t);
  t.match(run('go', ''), { status: 0, stdout: OUTPUT }, 'without a cache');
  t.match(run('go', `${root}/main.ts/cache`), { status: 0, stdout: OUTPUT }, 'with a bad one');
  t.equal(run('quit').status, 0);
  t.equal(run('hang').status, 13);
});

t.test('chunks: the position in a stack is that of the source', async (t) => {
  const { root, run } = await built(t);
  const { status, stderr } = run('fail');
  t.equal(status, 1);
  const frames = stderr.matchAll(/at .*file:\S+\/(lib\/[\w-]+\.js):(\d+):(\d+)/g);
  const sources = [...frames].map(([, file, line, column]) =>
    lookUp(readFileSync(`${root}/${file}${TABLE_SUFFIX}`), Number(line), Number(column)),
  );
  t.strictSame(sources, ['lazy.ts:6', 'main.ts:6']);
});

t.test("chunks: a loaded chunk leaves nothing in Node's pool of buffers", async (t) => {
  const { run } = await built(t, {
    'main.ts': `const before = Buffer.from('8 bytes.');
      await import('./lazy.ts');
      console.log(String(Buffer.from('a').byteOffset - before.byteOffset));`,
  });
  t.equal(run('go').stdout, '8\n');
  t.equal(run('go').stdout, '8\n', 'nor does its saved code');
});

t.test('chunks: no line ends in the spaces that replace imports and exports', async (t) => {
  const { root } = await built(t);
  const padded = (file: string) => / $/m.test(readFileSync(file, 'utf8'));
  t.strictSame(globSync(`${root}/lib/*.js`).filter(padded), []);
});

t.test('chunks: code is saved once by a command that succeeds, and then used', async (t) => {
  const { run, saved } = await built(t);
  run('refuse');
  t.strictSame(saved('refuse'), []);
  run('go');
  t.equal(saved('go').length, 3);
  const times = () => saved('go').map((file) => statSync(file).mtimeMs);
  const before = times();
  t.equal(run('go').stdout, OUTPUT);
  t.strictSame(times(), before);
});

t.test('chunks: saved code that is damaged, or of another source, is not run', async (t) => {
  const { root, run, saved } = await built(t);
  // Neither change alters a length, which is all that V8 compares.
  const replaceIn = (files: readonly string[], from: string, to: string) => {
    for (const file of files)
      writeFileSync(file, readFileSync(file, 'latin1').replace(from, to), 'latin1');
  };
  run('go');
  replaceIn(saved('go'), 'shared', 'broken');
  t.equal(run('go').stdout, OUTPUT);
  for (const file of saved('go')) writeFileSync(file, '');
  t.equal(run('go').stdout, OUTPUT, 'after a power cut');
  replaceIn(globSync(`${root}/lib/chunk-*.js`), '"shared"', '"edited"');
  t.equal(run('go').stdout, OUTPUT.replace('shared', 'edited'));
});

t.test(
  'chunks: the ES modules of 0.4.0 run among the files of a broken installation',
  async (t) => {
    const { root, run } = await built(t);
    // After a power cut dpkg does not know the new files, so a rollback only overwrites some.
    writeFileSync(`${root}/package.json`, '{"type":"module"}');
    writeFileSync(`${root}/lib/main.js`, `import { EOL } from 'node:os'; console.log('old');`);
    t.match(run('go'), { status: 0, stdout: 'old\n' });
  },
);

for (const [what, shared, error] of [
  ['an export that changes', 'export let seen = []; setTimeout(() => ([seen] = [[]]));', /seen/],
  ['an await in a shared module', 'export const seen = await [];', SyntaxError],
] as const) {
  t.test(`chunks: the build refuses ${what}`, (t) =>
    t.rejects(built(t, { 'shared.ts': shared }), error),
  );
}
