import { spawnSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { parseRequest } from '../../scripts/lib/test-runner/arguments.ts';
import { FOLDERS } from '../../scripts/lib/test-runner/folders.ts';
import {
  digestOfSources,
  type KeptResult,
  Results,
} from '../../scripts/lib/test-runner/results.ts';
import { findTests } from '../../scripts/lib/test-runner/run-tests.ts';
import { Budget, inTurnOrder } from '../../scripts/lib/test-runner/schedule.ts';
import { FIXED_LABS, FIXED_SLOW_FILES, tierOf } from '../../scripts/lib/test-runner/tiers.ts';
import { Times } from '../../scripts/lib/test-runner/times.ts';
import { readImporters, touchedBy } from '../../scripts/lib/test-runner/touched.ts';
import { testdir } from '../support/testdir.ts';

const ROOT = join(import.meta.dirname, '../..');

const result = (sources: string, endedAtMs: number, failed = 0): KeptResult => ({
  passed: 1,
  failed,
  skipped: 0,
  seconds: 1,
  sources,
  endedAtMs,
});

t.test('scripts/test: an argument that would have no effect is refused', async (t) => {
  const files = ['test/store/a.test.ts', 'test/e2e/b.test.ts'];
  const refusals = {
    'store no-such-word': /no test file has "no-such-word"/,
    '--e2e store': /no test file has "store"/,
    '--al': /Unknown option '--al'/,
    '--all store': /store does not go with --all/,
    '--all --minutes 5': /--minutes does not go with --all/,
    '--resume': /--resume does not go with/,
    '--shard 1/2': /add --all/,
    '--all --shard 0/2': /--shard takes I\/N/,
    '--all --shard 3/2': /--shard takes I\/N/,
    '--all --shard 2': /--shard takes I\/N/,
    '--all --shard 1/3': /at most 2 parts/,
    '--minutes soon': /--minutes takes a whole number/,
  };
  for (const [line, message] of Object.entries(refusals)) {
    t.throws(() => parseRequest(line.split(' '), files), message, line);
  }
  t.has(parseRequest(['--e2e'], files), { kind: 'some', files: [files[1]] });
  t.has(parseRequest(['--minutes', '5'], files), { kind: 'budget', minutes: 5 });
  t.strictSame(parseRequest([], files), { kind: 'plain' });
  t.has(parseRequest(['--all', '--shard=1/2'], files), { shard: { index: 1, count: 2 } });
  const ended = spawnSync(process.execPath, [`${ROOT}/scripts/main/test.ts`, 'no-such-word']);
  t.equal(ended.status, 2);
});

t.test(
  'schedule: failures come first, then the most specific changes, then the oldest',
  async (t) => {
    const results = new Map([
      ['failed', result('new', 9, 1)],
      ['touched, has run', result('new', 8)],
      ['touched', result('old', 7)],
      ['old', result('old', 1)],
    ]);
    const touched = new Map([
      ['touched', 20],
      ['touched closely', 2],
      ['touched, has run', 1],
    ]);
    const order = ['failed', 'touched closely', 'touched', 'never run', 'old', 'touched, has run'];
    t.strictSame(inTurnOrder(order.toSorted(), { touched, results, sources: 'new' }), order);
  },
);

t.test('schedule: in new checkouts each file is first for some sources', async (t) => {
  const files = ['a', 'b', 'c', 'd', 'e'];
  const firsts = Array.from({ length: 50 }, (_, n) => {
    return inTurnOrder(files, { touched: new Map(), results: new Map(), sources: `${n}` })[0];
  });
  t.strictSame([...new Set(firsts)].sort(), files);
});

t.test('schedule: a file starts if it will end in time at the pace of the machine', async (t) => {
  const budget = new Budget(new Times(new Map([['a', 100]])), 1000);
  t.strictSame([budget.fits('a', 880), budget.fits('a', 881)], [true, false]);
  t.notOk(budget.fits('test/e2e/new.test.ts', 880), 'a lab without a time is not taken as free');
  budget.observe('a', 200);
  t.strictSame([budget.fits('a', 760), budget.fits('a', 761)], [true, false]);
});

t.test('schedule: times and results are read as they were written', async (t) => {
  const root = testdir(t, { test: { 'times.tsv': 'test/e2e/a\t7\ntest/e2e/gone\t9\n' } });
  const measured = new Map([
    ['test/e2e/b', 1.2],
    ['test/unit', 0.4],
  ]);
  await (await Times.read(root)).save(root, ['test/e2e/a', ...measured.keys()], measured);
  t.strictSame(Object.fromEntries((await Times.read(root)).recorded), {
    'test/e2e/a': 7,
    'test/e2e/b': 2,
  });
  writeFileSync(`${root}/test/times.tsv`, 'test/e2e/a\t7\n<<<<<<< HEAD\n');
  await t.rejects(Times.read(root), /times.tsv:2: expected/);
  new Results(root).keep('a', result('x', 1));
  t.strictSame([...new Results(root).all], [['a', result('x', 1)]]);
});

t.test("results: two runs in one checkout keep each other's results", async (t) => {
  const root = testdir(t);
  new Results(root).keep('a', result('x', 1));
  const long = new Results(root);
  new Results(root).keep('a', result('x', 2, 1));
  long.keep('b', result('x', 3));
  t.strictSame(Object.fromEntries(new Results(root).all), {
    a: result('x', 2, 1),
    b: result('x', 3),
  });
});

t.test('results: the digest follows the sources, and not what a run writes', async (t) => {
  const root = testdir(t, { src: { packages: {} }, node_modules: {}, dist: {}, '.tap': {} });
  const changesDigest = (path: string, at: number): boolean => {
    const before = digestOfSources(root);
    writeFileSync(`${root}/${path}`, `${at}`);
    return digestOfSources(root) !== before;
  };
  const sources = ['src/a.ts', 'src/a.ts', 'src/packages/b.ts'];
  const written = ['node_modules/a', 'dist/a', '.tap/a', 'run.log'];
  t.strictSame([...sources, ...written].filter(changesDigest), sources);
});

t.test('touched: a change reaches tests through imports and through the table', async (t) => {
  const importing = (path: string) => `import '${path}';`;
  const root = testdir(t, {
    src: { store: { 'state.ts': '' } },
    test: {
      'a.slow.test.ts': importing('./helpers/one.ts'),
      'b.slow.test.ts': importing('../src/store/state.ts'),
      helpers: { 'one.ts': importing('../../src/store/state.ts'), 'pods.yaml': '' },
    },
  });
  const [a, b] = await findTests(root);
  const files = [a ?? '', b ?? '', 'test/e2e/network.test.ts', 'test/e2e/console.test.ts'];
  const importers = await readImporters(root);
  const touched = (...paths: string[]) => Object.fromEntries(touchedBy(paths, files, importers));
  t.strictSame(touched('src/store/state.ts'), { [`${a}`]: 2, [`${b}`]: 2 });
  t.strictSame(touched('src/store/state.ts', 'test/helpers/pods.yaml'), {
    [`${a}`]: 1,
    [`${b}`]: 2,
  });
  t.strictSame(touched('agents/node/dns/records.ts'), { 'test/e2e/network.test.ts': 1 });
  t.strictSame(touched('agents/node/dns/README.md'), {});
});

t.test('schedule: the tables fit the repository', async (t) => {
  const files = await findTests(ROOT);
  const words = Object.values(FOLDERS).flat();
  const isIn = (word: string) => files.some((file) => file.includes(word));
  t.strictSame(
    words.filter((word) => !isIn(word)),
    [],
    'each word of FOLDERS is in a test file',
  );
  const folders = ['src', 'agents', 'agents/node'].flatMap((parent) =>
    readdirSync(join(ROOT, parent), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => `${parent}/${name}/`),
  );
  t.strictSame(
    folders.filter((folder) => !(folder in FOLDERS)),
    [],
    'each folder has a row',
  );
  const labs = files.filter((file) => tierOf(file) === 'e2e' && !FIXED_LABS.includes(file));
  const isNamed = (file: string) => words.some((word) => /\w$/.test(word) && file.includes(word));
  t.strictSame(
    labs.filter((file) => !isNamed(file)),
    [],
    'a row names each end-to-end file',
  );
  const timed = [...(await Times.read(ROOT)).recorded.keys(), ...FIXED_LABS, ...FIXED_SLOW_FILES];
  t.strictSame(
    timed.filter((file) => !files.includes(file)),
    [],
    'each timed file exists',
  );
});
