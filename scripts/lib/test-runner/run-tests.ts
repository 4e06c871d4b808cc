/** Finds test files, runs them side by side and reads their TAP: failures are shown, successes counted. */

import { readdir, readFile } from 'node:fs/promises';
import { basename, join, relative } from 'node:path';
import { Parser } from 'tap-parser';
import { type ProcessMode, TestProcess } from './test-process.ts';

export type TestTally = { passed: number; failed: number; skipped: number };

export type FileResult = Readonly<TestTally> & { readonly seconds: number };

export type TestRunOptions = {
  readonly root: string;
  /** How many files run at once. */
  readonly jobs: number;
  /** True for a file beside which no other may run. Default: false. */
  readonly isAlone?: (file: string) => boolean;
  /** How a file is run. Warm files share a process, so they must have the same mode. */
  readonly modeOf: (file: string) => ProcessMode;
  /** Asked when it is a file's turn; if false, the file is left out. Default: true. */
  readonly mayStart?: (file: string) => boolean;
  readonly onResult?: (file: string, result: FileResult) => void;
  /** Prints a line of the report. */
  readonly print: (line: string) => void;
};

type FileOutcome = FileResult & { readonly report: string };

/**
 * A test file whose source matches this pattern gets its own process. There are three reasons:
 * - It imports other test files, and a process evaluates each module only once.
 * - It measures the heap or the event loop, which earlier files would affect.
 * - It sets the trusted CAs, which Node reads only once.
 */
const NEEDS_OWN_PROCESS =
  /import\W+[\w./-]+\.test\.ts'|memoryUsage|measureTurns|askWithoutStall|SSL_CERT_FILE/;
/**
 * Matches a test file that re-runs itself in new namespaces and then exits. In a warm process that
 * exit would count as a failure.
 */
const RUNS_ITSELF = /^enter(?:Unshared|Namespaces|OwnNetwork|OwnMachine)\(/m;

/** The test files (`*.test.ts`) of the repository at `root`, by their paths from there, sorted. */
export async function findTests(root: string): Promise<string[]> {
  const entries = await readdir(join(root, 'test'), { withFileTypes: true, recursive: true });
  return entries
    .filter((entry) => entry.isFile() && entry.name.endsWith('.test.ts'))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)))
    .sort();
}

/** Runs each of `files` (paths from the root) once, and prints a line each, with its failures in full. */
export async function runTests(
  files: readonly string[],
  options: TestRunOptions,
): Promise<TestTally> {
  const { root, jobs, modeOf, mayStart, onResult, print, isAlone = () => false } = options;
  const tally: TestTally = { passed: 0, failed: 0, skipped: 0 };
  const waiting = [...files];
  /** The files that run or wait for others to end, each with its own end. */
  const ends = new Map<string, Promise<void>>();
  const takeTurn = async (file: string): Promise<Disposable> => {
    const rivals = [...ends].filter(([other]) => isAlone(file) || isAlone(other));
    const { promise, resolve } = Promise.withResolvers<void>();
    ends.set(file, promise);
    await Promise.all(rivals.map(([, end]) => end));
    return { [Symbol.dispose]: () => void (ends.delete(file) && resolve()) };
  };
  const job = async (): Promise<void> => {
    let common: TestProcess | undefined;
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
      if (mayStart?.(file) === false) continue;
      using _turn = await takeTurn(file);
      // The wait may have used up the time.
      if (mayStart?.(file) === false) continue;
      const path = join(root, file);
      // A file that cannot be read fails in its process, which says why.
      const source = await readFile(path, 'utf8').catch(() => '');
      const mode = { ...modeOf(file), ...(RUNS_ITSELF.test(source) && { warm: false }) };
      const isShared = mode.warm && !NEEDS_OWN_PROCESS.test(source);
      const host = (isShared && common) || new TestProcess(root, mode);
      if (isShared) common = host;
      const before = host.files.map((earlier) => relative(root, earlier));
      const { report, ...result } = await runFile(path, host);
      if (!isShared) await host.stop();
      tally.passed += result.passed;
      tally.failed += result.failed;
      tally.skipped += result.skipped;
      onResult?.(file, result);
      const mark = result.failed === 0 ? 'ok  ' : 'FAIL';
      print(`  ${mark} ${file} (${result.passed} passed, ${result.seconds.toFixed(1)} s)`);
      if (result.failed === 0) continue;
      print(report);
      // An earlier file may be the cause, through a timer or module state that the leak check
      // cannot see.
      if (before.length > 0) print(`    (earlier in its process: ${before.join(' ')})`);
    }
    await common?.stop();
  };
  await Promise.all(Array.from({ length: jobs }, job));
  return tally;
}

async function runFile(file: string, host: TestProcess): Promise<FileOutcome> {
  const started = performance.now();
  const { code, stdout, stderr } = await host.run(file);
  const seconds = (performance.now() - started) / 1000;
  const tally: TestTally = { passed: 0, failed: 0, skipped: 0 };
  const parser = new Parser();
  parser.on('assert', (point) => {
    if (point.skip || (point.todo && point.ok)) tally.skipped++;
    else if (point.ok) tally.passed++;
    else tally.failed++;
  });
  const parsed = new Promise<boolean>((resolve) => parser.on('complete', ({ ok }) => resolve(ok)));
  parser.end(stdout);
  const whole = await parsed;
  const isUnreported = tally.failed === 0;
  // A file that crashes, stops early or passes no test has failed, whatever it printed before.
  if ((code !== 0 || !whole) && tally.failed === 0) tally.failed++;
  if (tally.passed + tally.failed === 0) tally.failed++;
  if (tally.failed === 0) return { ...tally, seconds, report: '' };
  await host.stop();
  const parts = [failuresOf(stdout), failuresOf(stderr), `    (exit: ${code})`];
  if (isUnreported) {
    const [why = `exit code ${code}`] = /^\w*Error.*/m.exec(stderr) ?? [];
    parts.unshift(`    not ok - ${basename(file)} failed outside its tests: ${why}`);
  }
  return { ...tally, seconds, report: parts.filter((part) => part !== '').join('\n') };
}

/** The part of a TAP text worth showing: failing points with their diagnostics, and what was no TAP. */
function failuresOf(output: string): string {
  const lines = output.split('\n');
  const shown: string[] = [];
  let inFailure = false;
  for (const line of lines) {
    const text = line.trimStart();
    if (text.startsWith('not ok')) inFailure = true;
    else if (/^(ok |# Subtest|1\.\.|TAP version)/.test(text)) inFailure = false;
    const noise = /^(ok |# Subtest|1\.\.|TAP version|# \{|# time=)/.test(text) || text === '';
    if (inFailure || !noise) shown.push(`    ${line}`);
  }
  return shown.slice(0, 200).join('\n');
}
