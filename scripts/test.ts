/** Runs the tests that the command line asks for, fast tiers first (test/README.md). */

import { spawnSync } from 'node:child_process';
import { dirname } from 'node:path';
import { messageOf } from '../src/lib/errors.ts';
import { bundle } from './lib/package/bundle.ts';
import { HELP, parseRequest } from './lib/test-runner/arguments.ts';
import { changesSince, digestOfSources } from './lib/test-runner/changes.ts';
import { runGate, UNIT_JOBS } from './lib/test-runner/gate.ts';
import { type KeptResult, Results } from './lib/test-runner/results.ts';
import { findTests } from './lib/test-runner/run-tests.ts';
import { Budget, inTurnOrder } from './lib/test-runner/schedule.ts';
import { TestRun } from './lib/test-runner/test-run.ts';
import { needsStockPrograms, presenceOf, type Tier, tierOf } from './lib/test-runner/tiers.ts';
import { TIMES_FILE, Times } from './lib/test-runner/times.ts';
import { readImporters, touchedBy } from './lib/test-runner/touched.ts';

/** System files wait much of the time. */
const SYSTEM_JOBS = 3;
/** Two labs, or two files that compute, fill two cores. */
const HEAVY_JOBS = 2;
const USAGE_EXIT_CODE = 2;

const root = dirname(import.meta.dirname);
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
  envOf: (file) =>
    tierOf(file) === 'e2e' ? { TEST_SKEIN_PROGRAM: `${root}/dist/scripts/skein` } : {},
});

if (request.kind === 'help') console.log(HELP);
else if (request.kind === 'save-times') await saveTimes();
else {
  if (request.kind === 'budget') await runWithinBudget(request.since);
  else await runWhole(request.kind === 'all' ? files : request.files);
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

async function runWhole(chosen: readonly string[]): Promise<void> {
  const stock = chosen.filter(needsStockPrograms);
  if (stock.length > 0) {
    console.log(`== these need conda-forge, and micromamba to reach it: ${stock.join(', ')}`);
    install('install_stock_programs');
  }
  if (ofTiers(chosen, 'machine').length > 0) install('install_packages machine');
  if (request.kind === 'all') await runGate(run, ofTiers(chosen, 'unit'));
  else await run.files('unit', ofTiers(chosen, 'unit'), { jobs: UNIT_JOBS });
  await run.files('system', ofTiers(chosen, 'system'), { jobs: SYSTEM_JOBS });
  const isBuilt = ofTiers(chosen, 'e2e').length > 0 && (await build());
  const heavy = isBuilt ? ofTiers(chosen, 'slow', 'e2e') : ofTiers(chosen, 'slow');
  await run.files('slow and end to end', heavy, { jobs: HEAVY_JOBS });
  await run.files('machine', ofTiers(chosen, 'machine'), { jobs: 1 });
}

async function runWithinBudget(since: string | undefined): Promise<void> {
  const { base, paths } = await orExit(() => changesSince(root, since));
  const always = files.filter((file) => presenceOf(file) === 'always');
  const others = files.filter((file) => presenceOf(file) !== 'always');
  const touched = touchedBy(paths, others, await readImporters(root));
  const from = base?.slice(0, 8) ?? 'the first commit';
  console.log(
    `== ${paths.length} paths changed since ${from}; ${touched.size} test files can tell`,
  );
  await runGate(run, ofTiers(always, 'unit'));
  await run.files('system', ofTiers(always, 'system'), { jobs: SYSTEM_JOBS });
  const isBuilt = await build();
  const inTurn = inTurnOrder(
    others.filter((file) => presenceOf(file) === 'in-turn'),
    { touched, results: results.all, sources },
  );
  const heavy = [...ofTiers(always, 'e2e'), ...inTurn];
  await run.files(
    'slow and end to end',
    heavy.filter((file) => isBuilt || tierOf(file) !== 'e2e'),
    {
      jobs: HEAVY_JOBS,
      mayStart: (file) => always.includes(file) || budget.fits(file, process.uptime()),
    },
  );
  reportLeftOut(touched);
}

/** False if the build fails. Then no lab may run: `dist/` holds the product of other sources. */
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

/** Runs a function of install.sh. If it fails, so do the files that need its programs. */
function install(call: string): void {
  spawnSync('bash', ['-c', `. scripts/lib/install.sh; ${call}`], { cwd: root, stdio: 'inherit' });
}

async function saveTimes(): Promise<void> {
  const passed = [...results.all].filter(([, { failed }]) => failed === 0);
  await times.save(root, files, new Map(passed.map(([file, { seconds }]) => [file, seconds])));
  console.log(`${TIMES_FILE} has the last times of this checkout (${passed.length} files)`);
}
