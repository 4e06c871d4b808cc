/**
 * Shared by the simulations of `scripts/sim`: the options for seeds, running them, and the
 * final report.
 */

import type { parseArgs } from 'node:util';
import { runSeeds } from './parallel.ts';
import { Sum } from './report.ts';
import type { Outcome } from './simulation.ts';

/** Defaults that differ between them. */
export type SeedDefaults = {
  readonly seeds: number;
  readonly seconds: number;
  readonly events: number;
};

/** The parsed common options. */
export type Asked = {
  readonly seeds: number;
  readonly from: number;
  readonly step: number;
  readonly seconds: number;
  readonly jobs: number;
  readonly events: number;
  readonly trace: boolean;
  readonly keepGoing: boolean;
  readonly quiet: boolean;
};

export type HowToRun = {
  /** The kind of simulation in other threads. Default: a group. */
  readonly world?: 'cluster' | 'volume';
  /** Runs a seed in this thread. Undefined: other threads run all seeds, in parallel. */
  readonly here: ((seed: number) => Promise<Outcome>) | undefined;
  /** Returns the full report of a failed run. */
  readonly tell: (failed: Outcome) => Promise<string>;
};

/** Returns the common options for parseArgs. */
export function seedSettings({ seeds, seconds, events }: SeedDefaults) {
  return {
    seeds: { type: 'string', default: String(seeds) },
    from: { type: 'string', default: '1' },
    step: { type: 'string', default: '1' },
    seconds: { type: 'string', default: String(seconds) },
    jobs: { type: 'string', default: '2' },
    events: { type: 'string', default: String(events) },
    trace: { type: 'boolean', default: false },
    'keep-going': { type: 'boolean', default: false },
    quiet: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  } as const;
}

type Values = ReturnType<typeof parseArgs<{ options: ReturnType<typeof seedSettings> }>>['values'];

/** Returns the help text of the common options. */
export function seedHelp({ seeds, seconds, events }: SeedDefaults): string {
  return `  --seeds n      how many seeds to run; default ${seeds}
  --from seed    the first one; default 1
  --step n       from one seed to the next; default 1
  --seconds n    longest faulty phase of a run, in simulated seconds; default ${seconds}
  --jobs n       threads; default 2
  --keep-going   go on after a failing seed
  --events n     events to print of a failing seed; default ${events}
  --trace        one after another in this thread, every event printed; for one seed, mostly
  --quiet        no tally of what occurred`;
}

/**
 * Parses `values`. Undefined if there is nothing to run: then `help` is printed, and the exit code
 * set.
 */
export function readAsked(values: Values, help: string): Asked | undefined {
  const { seeds, from, step, seconds, jobs, events, trace, quiet } = values;
  const numbers = { seeds, from, step, seconds, jobs, events };
  if (values.help || !Object.values(numbers).every((text) => Number(text) > 0)) {
    console.log(help);
    process.exitCode = values.help ? 0 : 2;
    return undefined;
  }
  return {
    seeds: Number(seeds),
    from: Number(from),
    step: Number(step),
    seconds: Number(seconds),
    jobs: Number(jobs),
    events: Number(events),
    trace,
    quiet,
    keepGoing: values['keep-going'],
  };
}

/** Runs the seeds, and prints the results. Sets exit code 1 if a law was violated. */
export async function runAsked(asked: Asked, { world, here, tell }: HowToRun): Promise<void> {
  const { from, seeds, step, seconds, jobs } = asked;
  const sum = new Sum();
  const failed: Outcome[] = [];
  const onOutcome = (outcome: Outcome): boolean => {
    sum.add(outcome);
    if (outcome.failure === undefined) return true;
    failed.push(outcome);
    console.log(`seed ${outcome.seed} BREAKS ${outcome.failure.checker}: ${outcome.failure.law}`);
    return asked.keepGoing;
  };
  if (here === undefined) {
    const where = world === undefined ? {} : { world };
    await runSeeds({ from, seeds, step }, { seconds, jobs, onOutcome, ...where });
  } else {
    for (let at = 0; at < seeds; at++) if (!onOutcome(await here(from + step * at))) break;
  }
  for (const outcome of failed) console.log(await tell(outcome));
  if (!asked.quiet) console.log(sum.tally());
  console.log(sum.line());
  process.exitCode = failed.length === 0 ? 0 : 1;
}
