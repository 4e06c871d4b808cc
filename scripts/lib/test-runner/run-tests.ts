/** Finds test files, runs them side by side and reads their TAP: failures are shown, successes counted. */

import { readdir, readFile } from 'node:fs/promises';
import { basename, join, relative } from 'node:path';
import { Parser } from 'tap-parser';
import { inStartOrder } from './schedule.ts';
import { TestProcess } from './test-process.ts';

export type TestRunOptions = {
  readonly root: string;
  /** Files run at once. Default 2. */
  readonly jobs?: number;
  /** A file that runs longer is killed and counts as failed. Default 5 minutes. */
  readonly deadlineMs?: number;
  /** Whether files share processes. Default: each has its own. */
  readonly warm?: boolean;
  /** Whether files run at the lowest CPU priority. Default false. */
  readonly background?: boolean;
  /** Prints a line of the report. Default: to standard output. */
  readonly print?: (line: string) => void;
};

export type TestTally = { passed: number; failed: number; skipped: number };

type FileOutcome = TestTally & { readonly report: string; readonly seconds: number };

/**
 * Source text by which a file gets a process of its own: it imports other test files, which a process evaluates only once,
 * or it measures the heap or the event loop, to which earlier files would contribute.
 */
const NEEDS_OWN_PROCESS = /import\W+[\w./-]+\.test\.ts'|memoryUsage|measureTurns/;

/** Test files (`*.test.ts`) below `folder`, sorted. */
export async function findTests(folder: string): Promise<string[]> {
  const entries = await readdir(folder, { withFileTypes: true, recursive: true }).catch(() => []);
  return entries
    .filter((entry) => entry.isFile() && entry.name.endsWith('.test.ts'))
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
}

/** Runs `files`, the longest first, and prints one line each, with its failures in full. */
export async function runTests(
  files: readonly string[],
  options: TestRunOptions,
): Promise<TestTally> {
  const { root, jobs = 2, deadlineMs = 300_000, warm = false, print = console.log } = options;
  const tally: TestTally = { passed: 0, failed: 0, skipped: 0 };
  const waiting = inStartOrder(files);
  const how = { root, deadlineMs, warm, background: options.background ?? false };
  const job = async (): Promise<void> => {
    const common = new TestProcess(how);
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
      const name = relative(root, file);
      const alone = NEEDS_OWN_PROCESS.test(await readFile(file, 'utf8'));
      const host = alone ? new TestProcess(how) : common;
      const shared = host.used;
      let outcome = await runFile(file, host);
      // An earlier file may be to blame, by a timer or a module's state that no check for leaks sees.
      if (outcome.failed > 0 && shared) {
        print(`  redo ${name} in a new process; after other files it gave:\n${outcome.report}`);
        outcome = await runFile(file, host);
      }
      if (alone) await host.stop();
      tally.passed += outcome.passed;
      tally.failed += outcome.failed;
      tally.skipped += outcome.skipped;
      const mark = outcome.failed === 0 ? 'ok  ' : 'FAIL';
      print(`  ${mark} ${name} (${outcome.passed} passed, ${outcome.seconds.toFixed(1)} s)`);
      if (outcome.failed > 0) print(outcome.report);
    }
    await common.stop();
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
    if (point.skip) tally.skipped++;
    else if (point.ok) tally.passed++;
    else tally.failed++;
  });
  const parsed = new Promise<boolean>((resolve) => parser.on('complete', ({ ok }) => resolve(ok)));
  parser.end(stdout);
  const whole = await parsed;
  const isUnreported = tally.failed === 0;
  // A file that dies, breaks off or claims nothing has failed whatever it printed before.
  if ((code !== 0 || !whole) && tally.failed === 0) tally.failed++;
  if (tally.passed + tally.failed + tally.skipped === 0) tally.failed++;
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
