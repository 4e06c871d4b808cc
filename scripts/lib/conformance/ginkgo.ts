/** Runs Kubernetes' suite with Ginkgo, its test runner. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../src/lib/errors.ts';
import { ifMissing } from '../../../src/lib/missing-files.ts';
import type { Programs } from './arguments.ts';
import { parseReport, type SuiteReport } from './report.ts';
import type { Round } from './selection.ts';

type GinkgoRun = {
  readonly programs: Programs;
  /** Gets the files `<name>.log` and `<name>.json`. */
  readonly directory: string;
  readonly name: string;
  readonly kubeconfig: string;
  readonly ginkgoFlags: readonly string[];
  readonly suiteFlags: readonly string[];
  /** On abort, Ginkgo interrupts the running specs, and still writes its report. */
  readonly signal: AbortSignal;
};

/** The settings that all rounds of a run share. */
export type SuiteRun = Omit<GinkgoRun, 'name' | 'ginkgoFlags'>;

/** Only meant to end a run that hangs. Ginkgo's default of one hour is too short on two cores. */
const SUITE_DEADLINE = '8h';

export const logOf = (directory: string, name: string): string => join(directory, `${name}.log`);

/**
 * Runs the rounds in order, and joins their reports. Rejects if the first round writes no report.
 * If a later round writes none, that is listed as a problem, so that the earlier results are kept.
 */
export async function runRounds(
  run: SuiteRun,
  rounds: readonly Round[],
  print: (line: string) => void,
): Promise<SuiteReport> {
  const reports: SuiteReport[] = [];
  for (const [index, round] of rounds.entries()) {
    const log = logOf(run.directory, round.name);
    print(`the suite runs (round ${index + 1} of ${rounds.length}); its log is ${log}`);
    const suiteFlags = [...run.suiteFlags, ...round.suiteFlags];
    const report = await runGinkgo({ ...run, ...round, suiteFlags }).catch((error: unknown) => {
      if (index === 0) throw error;
      return { results: [], problems: [messageOf(error)] };
    });
    reports.push(report);
    if (run.signal.aborted) break;
  }
  return {
    results: reports.flatMap(({ results }) => results),
    problems: reports.flatMap(({ problems }) => problems),
  };
}

/** Rejects if Ginkgo writes no report, as after a flag that it does not know. */
export async function runGinkgo(run: GinkgoRun): Promise<SuiteReport> {
  const { programs, directory, name, kubeconfig, signal } = run;
  signal.throwIfAborted();
  // Specs and kubectl write caches and temporary files, and must not read the user's kuberc.
  const home = join(directory, 'home');
  await mkdir(home, { recursive: true });
  const args = [
    '--no-color',
    '--silence-skips',
    `--timeout=${SUITE_DEADLINE}`,
    `--output-dir=${directory}`,
    `--json-report=${name}.json`,
    ...run.ginkgoFlags,
    programs.suite,
    '--',
    '--provider=skeleton',
    `--kubeconfig=${kubeconfig}`,
    `--kubectl-path=${programs.kubectl}`,
    ...run.suiteFlags,
  ];
  await using log = await open(logOf(directory, name), 'w');
  const child = spawn(programs.ginkgo, args, {
    env: { PATH: process.env['PATH'], HOME: home, TMPDIR: home, KUBECONFIG: kubeconfig },
    stdio: ['ignore', log.fd, log.fd],
    // In a process group of its own, Ginkgo gets a Ctrl-C only once. A second signal would make it
    // skip the cleanup of the running specs.
    detached: true,
  });
  const interrupt = (): void => void (child.pid && process.kill(-child.pid, 'SIGINT'));
  signal.addEventListener('abort', interrupt);
  await once(child, 'exit').finally(() => signal.removeEventListener('abort', interrupt));
  const report = await readFile(join(directory, `${name}.json`), 'utf8').catch(
    ifMissing(undefined),
  );
  if (report === undefined)
    throw new Error(`ginkgo wrote no report; see ${logOf(directory, name)}`);
  return parseReport(report);
}
