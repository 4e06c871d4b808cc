import { join } from 'node:path';
import t from 'tap';
import { findTests } from '../../scripts/lib/test-runner/run-tests.ts';
import { describeNotRun, plainFiles, shardFiles } from '../../scripts/lib/test-runner/selection.ts';
import { MAIN_JOB, runsAlone, TIERS, tierOf } from '../../scripts/lib/test-runner/tiers.ts';
import { Times } from '../../scripts/lib/test-runner/times.ts';

const ROOT = join(import.meta.dirname, '../..');
const OTHERS = ['test/a.system.test.ts', 'test/a.slow.test.ts', 'test/a.stock.test.ts'];

const files = await findTests(ROOT);
const times = await Times.read(ROOT);
const shardsOf = (among: readonly string[], count: number): string[][] =>
  Array.from({ length: count }, (_, at) => shardFiles(among, times, { index: at + 1, count }));

t.test('plain run: it has the unit files and one main job', async (t) => {
  const all = ['test/a.test.ts', ...OTHERS, ...Object.values(MAIN_JOB)];
  for (const place of ['lab', 'sandbox'] as const) {
    t.strictSame(plainFiles(all, place), ['test/a.test.ts', MAIN_JOB[place]]);
    t.ok(files.includes(MAIN_JOB[place]));
  }
});

t.test('plain run: one line names the tiers that did not run, and the remedy', async (t) => {
  t.equal(
    describeNotRun(OTHERS, 'root'),
    '== not run: slow (2 files), system (1 file); they need root',
  );
  t.match(describeNotRun(OTHERS, undefined), /; scripts\/test --all runs them$/);
});

t.test('shards: each file is in exactly one, in whatever order the files are found', async (t) => {
  for (const count of [1, 2, 7]) {
    const shards = shardsOf(files, count);
    t.strictSame(shards.flat().sort(), files);
    t.strictSame(shardsOf(files.toReversed(), count), shards);
  }
});

t.test('shards: their expected times differ by less than a twentieth', async (t) => {
  const seconds = shardsOf(files, 4).map((shard) =>
    shard.reduce(
      (sum, file) => sum + times.of(file) / (runsAlone(file) ? 1 : TIERS[tierOf(file)].jobs),
      0,
    ),
  );
  t.ok(Math.max(...seconds) < 1.05 * Math.min(...seconds), `${seconds}`);
});
