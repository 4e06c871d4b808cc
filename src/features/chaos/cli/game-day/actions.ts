/** What `skein chaos run` and `skein chaos try` do. Each resolves with its exit code. */

import { setTimeout as sleep } from 'node:timers/promises';
import { stringify } from 'yaml';
import type { ApiClient } from '../../../../cli/api/client.ts';
import {
  escapeControls,
  pasteableKubectl,
  sayAside,
  sayVerbatim,
  toJson,
} from '../../../../cli/output.ts';
import { KUBERNETES_YAML } from '../../../../lib/kubernetes-yaml.ts';
import type { GameDay } from '../../kinds/game-day.ts';
import { admitPlan } from './admit-plan.ts';
import { adviseOn } from './application/advice.ts';
import {
  type Application,
  parseWorkload,
  readApplicationIn,
  readApplicationOf,
} from './application/application.ts';
import { planGameDay } from './application/plan.ts';
import { connectWithFailover } from './failover.ts';
import { EXIT_CODES, type RunFlags, type TryFlags } from './flags.ts';
import { fetchLastLines } from './last-lines.ts';
import { readGameDay } from './read-game-day.ts';
import { prepareReport, writeReport } from './report/files.ts';
import { type LeftOut, reportOf } from './report/report.ts';
import { describeReport } from './report/text.ts';
import { dryRun, removeGameDay, runGameDay } from './run.ts';

type Run = {
  readonly gameDay: GameDay;
  readonly application: Application;
  readonly leftOut?: readonly LeftOut[];
};

/** CI cancels a job with SIGTERM, and a closed terminal sends SIGHUP. */
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

const progress = (line: string): void => sayAside(escapeControls(line));
const onSwitch = (origin: string): void => progress(`The node does not answer; asking ${origin}.`);

/** Runs the GameDay of a file. */
export async function runFile(file: string, flags: RunFlags): Promise<number> {
  const read = await readGameDay(file, flags);
  await prepareReport(flags.reportDir, read.metadata.name);
  const { api, namespace } = await connectWithFailover(flags, onSwitch);
  const gameDay = { ...read, metadata: { namespace, ...read.metadata } };
  await dryRun(api, gameDay);
  return runAndReport(api, { gameDay, application: await readApplicationIn(api, gameDay) }, flags);
}

/** Builds a GameDay for the workload that `words` name, and runs or prints it. */
export async function tryWorkload(words: readonly string[], flags: TryFlags): Promise<number> {
  const { kind, name } = parseWorkload(...words);
  const { api, namespace: ofContext } = await connectWithFailover(flags, onSwitch);
  const { namespace = ofContext, dependency = [], skip = [], path, seed } = flags;
  const application = await readApplicationOf(api, { kind, namespace, name }, dependency);
  const limits = { durationSeconds: flags.duration, maxErrorPercent: flags.maxErrors };
  const plan = planGameDay(application.subject, application.dependencies, {
    ...limits,
    skip,
    path,
    seed,
  });
  if (!flags.print) await prepareReport(flags.reportDir, plan.gameDay.metadata.name);
  const { gameDay, leftOut } = await admitPlan(api, plan);
  for (const { fault, reason } of leftOut) progress(`Leaving out ${fault}: ${reason}`);
  if (flags.print) {
    process.stdout.write(
      flags.output === 'json'
        ? `${toJson(gameDay)}\n`
        : stringify(gameDay, { schema: KUBERNETES_YAML, aliasDuplicateObjects: false }),
    );
    return EXIT_CODES.passed;
  }
  progress(`Faults: ${gameDay.spec.faults.map((fault) => fault.name).join(', ')}.`);
  return runAndReport(api, { gameDay, application, leftOut }, flags);
}

async function runAndReport(api: ApiClient, run: Run, flags: RunFlags): Promise<number> {
  const interruption = watchSignals();
  const components = { api, interruption, progress, sleep, monotonicMs: () => performance.now() };
  const { gameDay, problem } = await runGameDay(components, run.gameDay);
  const advice = adviseOn(gameDay, run.application);
  const { name } = run.gameDay.metadata;
  // Without a verdict a fault may still be running, so delete the GameDay at once. Otherwise delete
  // it only after the report is written, so that the result stays in the cluster if that fails.
  if (problem !== undefined) await removeGameDay(components, gameDay);
  const lastLines = await fetchLastLines(api, gameDay, flags);
  const report = reportOf({ name, gameDay, problem, advice, leftOut: run.leftOut, lastLines });
  sayVerbatim(flags.output === 'json' ? toJson(report) : `\n${describeReport(report)}`);
  const files = await writeReport(flags.reportDir, report);
  progress(`Report: ${files.join(', ')}`);
  if (problem === undefined && !flags.keep) await removeGameDay(components, gameDay);
  if (interruption.aborted) return EXIT_CODES.interrupted;
  if (problem !== undefined) return EXIT_CODES.noVerdict;
  return report.outcome === 'Passed' ? EXIT_CODES.passed : EXIT_CODES.notPassed;
}

/** The first signal ends the run gracefully, and a second Ctrl-C exits at once. */
function watchSignals(): AbortSignal {
  const interruption = new AbortController();
  // Ignore write errors. Ctrl-C also ends a `tee` that reads these streams, and the command must
  // survive that to end the faults.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  for (const signal of SIGNALS) {
    process.on(signal, () => {
      if (!interruption.signal.aborted) {
        progress('Ending the GameDay and its fault. Ctrl-C again quits without waiting.');
        interruption.abort();
      } else if (signal === 'SIGINT') {
        progress(
          pasteableKubectl('The GameDay may go on. To end it: kubectl delete gameday <name>'),
        );
        process.exit(EXIT_CODES.interrupted);
      }
    });
  }
  return interruption.signal;
}
