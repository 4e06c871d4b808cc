/** Runs the tests that the command line asks for, fast tiers first (test/README.md). */

import { join } from 'node:path';
import { messageOf } from '../../src/lib/errors.ts';
import { bundle } from '../lib/package/bundle.ts';
import { HELP, parseRequest } from '../lib/test-runner/arguments.ts';
import { changesSince } from '../lib/test-runner/changes.ts';
import { runGate } from '../lib/test-runner/gate.ts';
import { install } from '../lib/test-runner/install.ts';
import { digestOfSources, type KeptResult, Results } from '../lib/test-runner/results.ts';
import { findTests } from '../lib/test-runner/run-tests.ts';
import { Budget, inTurnOrder } from '../lib/test-runner/schedule.ts';
import {
  describeNotRun,
  plainFiles,
  type Shard,
  shardFiles,
} from '../lib/test-runner/selection.ts';
import { forwardSigterm } from '../lib/test-runner/test-process.ts';
import { TestRun } from '../lib/test-runner/test-run.ts';
import {
  needsStockPrograms,
  presenceOf,
  runsAnywhere,
  TIERS,
  type Tier,
  tierOf,
} from '../lib/test-runner/tiers.ts';
import { TIMES_FILE, Times } from '../lib/test-runner/times.ts';
import { readImporters, touchedBy } from '../lib/test-runner/touched.ts';

const USAGE_EXIT_CODE = 2;

const root = join(import.meta.dirname, '../..');
/** The privilege that a lab needs and this process lacks, if any. scripts/test detects it. */
const missingRight = process.env['TEST_MISSING_LAB_RIGHT'] || undefined;
const files = await findTests(root);
const request = await orExit(() => parseRequest(process.argv.slice(2), files));
const times = await orExit(() => Times.read(root));
const sources = await orExit(() => digestOfSources(root));
const results = new Results(root);
const budget = new Budget(times, request.kind === 'budget' ? request.minutes * 60 : Infinity);
const run = new TestRun(root, {
  earlier: (file) => ('resume' in request && request.resume ? lastResult(file) : undefined),
  last: lastResult,
  onResult(file, result) {
    results.keep(file, { ...result, sources, endedAtMs: Date.now() });
    if (result.failed === 0) budget.observe(file, result.seconds);
  },
  // A run without options skips the build to save time. Its lab runs the checkout's sources, like
  // the lab of scripts/up.
  envOf: (file) =>
    tierOf(file) === 'e2e' && request.kind !== 'plain'
      ? { TEST_SKEIN_PROGRAM: `${root}/dist/scripts/skein` }
      : {},
});

forwardSigterm();
if (request.kind === 'help') console.log(HELP);
else if (request.kind === 'save-times') await saveTimes();
else {
  if (request.kind === 'plain') await runPlain();
  else if (request.kind === 'budget') await runWithinBudget(request.since);
  else if (request.kind === 'all') await runShard(request.shard);
  else await runNamed(request.files);
  process.exitCode = run.close();
}

async function orExit<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    console.error(`scripts/test: ${messageOf(error)}\nSee scripts/test --help.`);
    process.exit(USAGE_EXIT_CODE);
  }
}

function lastResult(file: string): KeptResult | undefined {
  const result = results.all.get(file);
  return result?.sources === sources ? result : undefined;
}

function ofTiers(among: readonly string[], ...tiers: Tier[]): string[] {
  return times.longestFirst(among.filter((file) => tiers.includes(tierOf(file))));
}

async function runPlain(): Promise<void> {
  const place = missingRight === undefined ? 'lab' : 'sandbox';
  const chosen = plainFiles(files, place);
  // The gate needs no package, so it does not wait for the downloads.
  const installation = place === 'sandbox' || installOrFail('install_packages');
  const [isInstalled] = await Promise.all([installation, runGate(run, ofTiers(chosen, 'unit'))]);
  const where = place === 'lab' ? 'in a lab' : 'on the sandbox, with simulated pods';
  if (isInstalled)
    await run.files(`the main job ${where}`, ofTiers(chosen, 'slow', 'e2e'), { jobs: 1 });
  reportNotRun(files);
}

async function runShard(shard: Shard): Promise<void> {
  const chosen = shardFiles(files, times, shard);
  if (shard.count > 1) {
    console.log(
      `== shard ${shard.index}/${shard.count}: ${chosen.length} of ${files.length} files`,
    );
  }
  await runWhole(chosen, { withChecks: shard.index === 1 });
}

async function runNamed(named: readonly string[]): Promise<void> {
  await runWhole(missingRight === undefined ? named : named.filter(runsAnywhere));
  reportNotRun(named);
}

/** Installs what the `chosen` files need and runs them; `withChecks` adds types, lint and layering. */
async function runWhole(chosen: readonly string[], { withChecks = false } = {}): Promise<void> {
  if (!chosen.every(runsAnywhere) && !(await installOrFail('install_test_programs'))) return;
  const stock = chosen.filter(needsStockPrograms);
  if (stock.length > 0) {
    console.log(`== these need conda-forge, and micromamba to reach it: ${stock.join(', ')}`);
    await installOrFail('install_stock_programs');
  }
  if (ofTiers(chosen, 'machine').length > 0) await installOrFail('install_packages machine');
  if (withChecks) await runGate(run, ofTiers(chosen, 'unit'));
  else await run.files('unit', ofTiers(chosen, 'unit'), { jobs: TIERS.unit.jobs });
  await run.files('system', ofTiers(chosen, 'system'), { jobs: TIERS.system.jobs });
  const isBuilt = ofTiers(chosen, 'e2e').length > 0 && (await build());
  const heavy = isBuilt ? ofTiers(chosen, 'slow', 'e2e') : ofTiers(chosen, 'slow');
  await run.files('slow and end to end', heavy, { jobs: TIERS.e2e.jobs });
  await run.files('machine', ofTiers(chosen, 'machine'), { jobs: TIERS.machine.jobs });
}

async function runWithinBudget(since: string | undefined): Promise<void> {
  const { base, paths } = await orExit(() => changesSince(root, since));
  if (!(await installOrFail('install_test_programs'))) return;
  // The installation does not count toward the budget.
  const startSeconds = process.uptime();
  const always = files.filter((file) => presenceOf(file) === 'always');
  const others = files.filter((file) => presenceOf(file) !== 'always');
  const touched = touchedBy(paths, others, await readImporters(root));
  const from = base?.slice(0, 8) ?? 'the first commit';
  console.log(
    `== ${paths.length} paths changed since ${from}; ${touched.size} test files can tell`,
  );
  await runGate(run, ofTiers(always, 'unit'));
  await run.files('system', ofTiers(always, 'system'), { jobs: TIERS.system.jobs });
  const isBuilt = await build();
  const inTurn = inTurnOrder(
    others.filter((file) => presenceOf(file) === 'in-turn'),
    { touched, results: results.all, sources },
  );
  const heavy = [...ofTiers(always, 'slow', 'e2e'), ...inTurn];
  await run.files(
    'slow and end to end',
    heavy.filter((file) => isBuilt || tierOf(file) !== 'e2e'),
    {
      jobs: TIERS.e2e.jobs,
      mayStart: (file) =>
        always.includes(file) || budget.fits(file, process.uptime() - startSeconds),
    },
  );
  reportLeftOut(touched);
}

/** Returns false if the build fails. No lab may run then, because `dist/` is out of date. */
function build(): Promise<boolean> {
  return run.check('build', () => bundle(root, `${root}/dist`).then(() => true));
}

function reportLeftOut(touched: ReadonlyMap<string, number>): void {
  const left = files.filter((file) => !run.has(file));
  if (left.length === 0) return;
  console.log(`== left out: ${left.length} files; scripts/test --all --resume runs them`);
  for (const file of left) {
    const notes = [
      `${times.of(file)} s`,
      ...(presenceOf(file) === 'only-all' ? ['only with --all'] : []),
      ...(results.all.get(file)?.failed ? ['it failed last time'] : []),
      ...(touched.has(file) ? ['the changes can touch it'] : []),
    ];
    console.log(`  ${file} (${notes.join(', ')})`);
  }
}

function reportNotRun(among: readonly string[]): void {
  const left = among.filter((file) => !run.has(file));
  if (left.length > 0) console.log(describeNotRun(left, missingRight));
}

/** A failed installation counts as a failed test. A successful one does not count as a test. */
async function installOrFail(call: string): Promise<boolean> {
  return (await install(root, call)) || run.check(`installation (${call})`, async () => false);
}

async function saveTimes(): Promise<void> {
  const passed = [...results.all].filter(([, { failed }]) => failed === 0);
  await times.save(root, files, new Map(passed.map(([file, { seconds }]) => [file, seconds])));
  console.log(`${TIMES_FILE} has the last times of this checkout (${passed.length} files)`);
}
