/**
 * `scripts/chaos site`: plays a seeded random sequence of events on the reference site, while the
 * site's observer checks it.
 */

import { Command, InvalidArgumentError, Option } from 'commander';
import { wholeNumber } from '../../src/cli/arguments.ts';
import { labDown, readState } from '../../src/lab/index.ts';
import { checkLabName } from '../../src/lab/plan.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { endOnSignal } from '../../test/e2e/support/interruption.ts';
import { installRelease, LAST_RELEASE } from '../../test/e2e/support/releases.ts';
import {
  EVENTS,
  type EventKind,
  eventOf,
  type SiteEvent,
} from '../../test/reference-site/events.ts';
import { MACHINES, NODES } from '../../test/reference-site/machines.ts';
import { keepEvidence, play } from '../../test/reference-site/play.ts';
import { formatReactions } from '../../test/reference-site/reaction-table.ts';
import { observe, type Scene } from '../../test/reference-site/scene.ts';
import { Site } from '../../test/reference-site/site.ts';
import {
  drawSteps,
  formatStep,
  KINDS,
  parseKinds,
  parseStep,
  type Step,
} from '../../test/reference-site/steps.ts';
import { upgrade, upgradeSome } from '../../test/reference-site/upgrade.ts';

type Flags = {
  name: string;
  minutes: number;
  seed?: number;
  only?: EventKind[];
  steps?: Step[];
  upgrade?: boolean;
  mixed?: string[];
  plan?: boolean;
  keep?: boolean;
};

const USAGE_EXIT_CODE = 2;
const SEEDS = 1_000_000;

const HELP = `
Events, their roles and their targets:
${Object.entries<SiteEvent>(EVENTS)
  .map(([kind, { role, targets = [] }]) =>
    `  ${kind.padEnd(16)}${role.padEnd(11)}${targets.join(' ')}`.trimEnd(),
  )
  .join('\n')}

A step is <event>[:<target>][+<fault>...][@<seconds>]. Without seconds its faults end at once.
A lasting event stays at least for its seconds, and until the site has reacted. The run ends with
a table of the reactions' times. Half an hour of load is --steps cpu-load@1800.
The exit code is 0 if every check has passed, 1 if one has failed, and 2 if no run could begin.
See docs/start/reference-site.md.`;

const listOf =
  <T>(parse: (text: string) => T) =>
  (text: string): T[] => {
    try {
      return text.split(',').map(parse);
    } catch (error) {
      throw new InvalidArgumentError(messageOf(error));
    }
  };

function parseMachine(text: string): string {
  if (MACHINES.some((machine) => machine === text)) return text;
  throw new Error(`"${text}" is no machine of the site; choose from ${MACHINES.join(', ')}`);
}

const flags = new Command('scripts/chaos site')
  .description('start the reference site, let things happen to it, and check it after each step')
  .option('--seed <n>', 'draw the steps of an earlier run (default: random)', wholeNumber)
  .option('--minutes <n>', 'no step begins later than this after the first', wholeNumber, 10)
  .option('--only <events>', 'draw only these events or roles, separated by commas', (text) => [
    ...new Set(listOf(parseKinds)(text).flat()),
  ])
  .addOption(
    new Option('--steps <steps>', 'play these instead, as in rotate,drain:node2+crash:node1@25')
      .argParser(listOf(parseStep))
      .conflicts(['seed', 'minutes', 'only']),
  )
  .option('--upgrade', 'found the site with the last release, and upgrade it before the first step')
  .addOption(
    new Option(
      '--mixed <machines>',
      'found the site with the last release, upgrade only these machines, and draw only faults',
    )
      .argParser(listOf(parseMachine))
      .conflicts('upgrade'),
  )
  .option('--plan', 'print the first steps, one for each minute, and do nothing')
  .option('--name <name>', 'the lab; one that exists is refused without --keep', 'site-chaos')
  .option('--keep', 'use the lab if it exists, and leave it running')
  .addHelpText('after', HELP)
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : USAGE_EXIT_CODE))
  .parse()
  .opts<Flags>();

const { name, minutes, seed = Math.floor(Math.random() * SEEDS) } = flags;
/** The command-line flag, if any, that makes the site start on the last release. */
const releaseFlag = flags.mixed ? `--mixed ${flags.mixed.join(',')}` : flags.upgrade && '--upgrade';
// With `--mixed`, draw only faults by default. The checks of the other events expect behavior that
// the last release does not have.
const only = flags.only ?? (flags.mixed && parseKinds('fault'));
const origin = flags.steps ? 'the given steps' : `seed ${seed}`;
const say = (line: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);
const played: string[] = [];
let scene: Scene | undefined;
let ending: Promise<void> | undefined;

try {
  checkLabName(name);
  if (minutes === 0) throw new Error('--minutes: give 1 or more');
  if (flags.plan) {
    const steps = flags.steps ?? drawSteps(seed, only).take(minutes).toArray();
    console.log([origin, ...steps.map(formatStep)].join('\n'));
  } else await run();
} catch (error) {
  console.error(`scripts/chaos site: ${messageOf(error)}`);
  process.exitCode ??= USAGE_EXIT_CODE;
}

async function run(): Promise<void> {
  if ((releaseFlag || !flags.keep) && (await readState(name))) {
    const lead = releaseFlag ? `${releaseFlag} needs a new one, so` : 'add --keep to use it, or';
    const remedy = `${lead} remove it: scripts/skein lab down --name ${name}`;
    throw new Error(`the lab "${name}" exists; ${remedy}`);
  }
  // A terminal that has hung up must not keep the lab from being removed.
  process.stdout.on('error', () => {});
  endOnSignal(() => {
    console.log(`INTERRUPTED with ${origin}`);
    if (flags.keep)
      console.log(`The step's faults last until: scripts/skein lab heal --name ${name}`);
    ending ??= end();
    return ending;
  });
  try {
    await playAll();
    console.log(`PASSED with ${origin}: ${played.join(',')}`);
  } catch (error) {
    // After an interruption the lab is being removed, so the running step is expected to fail.
    if (ending) return;
    process.exitCode = scene ? 1 : USAGE_EXIT_CODE;
    const where = played.length > 0 ? `in step ${played.length}` : 'before the first step';
    console.log(`FAILED with ${origin}, ${where}: ${messageOf(error)}`);
    const command = `scripts/chaos site${releaseFlag ? ` ${releaseFlag}` : ''}`;
    if (played.length > 0) console.log(`Replay: ${command} --steps ${played.join(',')}`);
    console.log(`The logs are in ${await keepEvidence(name)}.`);
  } finally {
    ending ??= end();
    await ending;
  }
}

async function playAll(): Promise<void> {
  say(origin);
  const release = releaseFlag ? await installRelease(LAST_RELEASE) : undefined;
  scene = await observe(
    await Site.up(name, say, { program: release?.program, keepsPrograms: true, faults: true }),
    (line) => say(`    ${line}`),
  );
  await scene.observer.calibrate();
  if (flags.mixed) {
    say(`upgrading only ${flags.mixed.join(', ')}`);
    await upgradeSome(scene, flags.mixed);
  } else if (release) {
    say('upgrading machine by machine');
    await upgrade(scene);
  }
  const endMs = flags.steps ? Infinity : performance.now() + minutes * 60_000;
  for (const step of flags.steps ?? drawSteps(seed, only ?? (await possibleKinds()))) {
    if (performance.now() > endMs) break;
    say(`${played.push(formatStep(step))}. ${formatStep(step)}`);
    await play(scene, step);
  }
  await scene.observer.reports();
  const { cluster } = scene.site;
  const versionOf = async (node: string) => `${node} ${(await cluster.report(node)).version}`;
  say(`versions at the end: ${(await Promise.all(NODES.map(versionOf))).join(', ')}`);
}

/**
 * Returns the kinds of events that this lab supports. A lab started by `scripts/up --site` lacks
 * the shim that injects disk and clock faults.
 */
async function possibleKinds(): Promise<EventKind[]> {
  if ((await readState(name))?.faults) return KINDS;
  say('this lab has no faults of disks and clocks, so those are not drawn');
  return KINDS.filter((kind) => !eventOf(kind).needsShim);
}

async function end(): Promise<void> {
  scene?.observer.stop();
  if (scene?.reactions.length) console.log(formatReactions(scene.reactions));
  if (flags.keep) console.log(`Remove the lab with: scripts/skein lab down --name ${name}`);
  else await labDown(name, () => {});
}
