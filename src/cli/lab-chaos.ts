/**
 * `skein lab chaos`: runs random faults in a lab, from a seed, and checks the cluster's guarantees.
 */

import { type Command, InvalidArgumentError } from 'commander';
import type { FaultKind } from '../lab/chaos/fault-kinds.ts';
import type { Step } from '../lab/chaos/schedule.ts';
import { SkeinError } from '../lib/errors.ts';
import { outputOption, wholeNumber } from './arguments.ts';
import { say, sayAside } from './output.ts';

type Options = {
  minutes: number;
  seed?: number;
  nodes?: string;
  witness?: boolean;
  hosts: string;
  only?: string[];
  keep: string;
  plan?: boolean;
  output: 'text' | 'json';
};

const SEEDS = 1_000_000;
/** Average duration of a step, recovery included: for --plan only. */
const STEP_SECONDS = 6;

const HELP = `
A run starts a lab of its own. Clients write, read and watch through every host and record each result, while
a Deployment is scaled, rolled out and loses pods. Faults hit hosts, processes, disks, clocks and links, one
after another. At the end all faults are undone, and the cluster is compared with the clients' records.

The run fails (exit code 1) if an acknowledged write is missing, a read was stale, the history is not
linearizable, a Raft term had two leaders, hosts differ, a container was recreated without need, writes paused
for over 15 s despite a healthy majority, the cluster did not recover from a fault, or the lab left anything
behind. Logs, data directories, the history of all operations and the journal are then kept. A run that saw no
fault, write, read, watch event, leader or container is inconclusive, also with exit code 1.

The same seed and number of hosts give the same faults in the same order; the timing of the workload varies.
Ctrl-C ends the faults early and runs the checks; a second Ctrl-C only takes the lab down.

With --plan the kinds of faults are shown in brackets, as --only takes them.`;

/** Adds `chaos` to the lab's commands. */
export function addChaosCommand(lab: Command): void {
  lab
    .command('chaos')
    .description(
      'inject random faults into a new lab, from a seed, and check that nothing was lost',
    )
    .option('--minutes <n>', 'how long to break things', minutes, 2)
    .option(
      '--seed <n>',
      'repeat the faults of an earlier run (default: random, and printed)',
      wholeNumber,
    )
    .option(
      '--nodes <n>',
      'number of nodes: 3 (the default) or 5; with --witness 2 (the default) or 4',
    )
    .option('--witness', 'add a host with a witness, which is hit like the others')
    .option('--hosts <prefix>', 'names the lab, and thereby its hosts', 'chaos')
    .option('--only <faults>', 'only these kinds of faults, separated by commas', (text) =>
      text.split(','),
    )
    .option(
      '--keep <directory>',
      'where to keep the logs and data of a failed run',
      '/var/tmp/skein-chaos',
    )
    .option('--plan', 'show the schedule and do nothing')
    .addOption(outputOption())
    .addHelpText('after', HELP)
    .action(run);
}

function minutes(text: string): number {
  const value = Number(text);
  if (text.trim() !== '' && value > 0 && value <= 10_000) return value;
  throw new InvalidArgumentError('Expected a number of minutes above 0.');
}

async function run(options: Options): Promise<void> {
  const { FAULTS } = await import('../lab/chaos/fault-kinds.ts');
  const kinds = options.only && checkKinds(options.only, Object.keys(FAULTS) as FaultKind[]);
  const seed = options.seed ?? Math.floor(Math.random() * SEEDS);
  const { witness = false } = options;
  const nodes = countNodes(options);
  if (options.plan) {
    await showPlan({ seed, hosts: nodes + Number(witness), ...(kinds ? { kinds } : {}) }, options);
    return;
  }
  const { runChaos } = await import('../lab/chaos/run.ts');
  const { describeVerdict, outcomeOf, passed } = await import('../lab/chaos/verdict.ts');
  const { labDown } = await import('../lab/index.ts');
  const tell = options.output === 'json' ? sayAside : say;
  const early = new AbortController();
  const giveUp = () => void labDown(options.hosts, () => {}).finally(() => process.exit(1));
  process.once('SIGTERM', giveUp);
  process.once('SIGINT', () => {
    tell('ending early; the audit comes next (again: only take the lab down)');
    early.abort();
    process.once('SIGINT', giveUp);
  });
  const { verdict, kept } = await runChaos({
    seed,
    nodes,
    witness,
    minutes: options.minutes,
    name: options.hosts,
    keepBelow: options.keep,
    report: tell,
    signal: early.signal,
    ...(kinds ? { kinds } : {}),
  });
  for (const line of describeVerdict(verdict)) tell(line);
  if (kept !== undefined) tell(`\nlogs, data, history and journal of this run are in ${kept}`);
  const only = options.only ? ` --only ${options.only.join(',')}` : '';
  const size = `--nodes ${nodes}${witness ? ' --witness' : ''}`;
  tell(
    `\n${outcomeOf(verdict)}; again with: skein lab chaos --seed ${seed} ${size} --minutes ${options.minutes}${only}`,
  );
  if (options.output === 'json') {
    say(JSON.stringify({ passed: passed(verdict), verdict, kept }, null, 2));
  }
  process.exitCode = passed(verdict) ? 0 : 1;
}

/**
 * Returns the number of nodes. Only sizes at which every host is a voter are allowed, since the
 * loss of a host without a vote would prove nothing.
 */
function countNodes({ witness, nodes = witness ? '2' : '3' }: Options): number {
  if ((witness ? ['2', '4'] : ['3', '5']).includes(nodes)) return Number(nodes);
  const text = `--nodes: expected 3 or 5, or with --witness 2 or 4, got ${nodes}`;
  throw new SkeinError('config-invalid', text);
}

function checkKinds(given: readonly string[], known: readonly FaultKind[]): FaultKind[] {
  return given.map((text) => {
    const kind = known.find((candidate) => candidate === text);
    if (kind !== undefined) return kind;
    throw new SkeinError(
      'config-invalid',
      `--only: there is no fault "${text}"; there are ${known.join(', ')}`,
    );
  });
}

async function showPlan(
  schedule: { seed: number; hosts: number; kinds?: readonly FaultKind[] },
  { minutes: length, witness, output }: Options,
): Promise<void> {
  const { planSteps } = await import('../lab/chaos/schedule.ts');
  const steps = [...planSteps(schedule).take(Math.ceil((length * 60) / STEP_SECONDS))];
  if (output === 'json') return say(JSON.stringify({ ...schedule, steps }, null, 2));
  say(
    `seed ${schedule.seed}, ${schedule.hosts} hosts; about this much happens in ${length} minutes`,
  );
  const nameOf = (at: number) =>
    witness && at === schedule.hosts - 1 ? 'witness' : `node${at + 1}`;
  for (const step of steps) say(await describeStep(step, nameOf));
}

async function describeStep(
  { number, faults, lastMs }: Step,
  nameOf: (at: number) => string,
): Promise<string> {
  const { faultOf } = await import('../lab/chaos/fault-kinds.ts');
  const parts = faults.map(({ kind, victim, other, amount }) => {
    const { victim: role, says } = faultOf(kind);
    const who = role === 'leader' ? 'the leader' : nameOf(victim);
    const whom = role === 'leader' ? 'another host' : nameOf(other);
    return `${who}: ${says({ other: whom, amount })} [${kind}]`;
  });
  return `${String(number).padStart(4)}. ${(lastMs / 1000).toFixed(1).padStart(4)} s  ${parts.join('; ')}`;
}
