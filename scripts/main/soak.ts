/** Creates and deletes many pods in a lab, and compares the host's resources before and after. */

import { parseArgs } from 'node:util';
import { messageOf } from '../../src/lib/errors.ts';
import { runSoak } from '../benchmarks/soak/soak.ts';
import { tableOf } from '../lib/markdown-table.ts';

const HELP = `scripts/soak [--pods N] [--minutes M] [--seed S]
  --pods     how many pods are created and deleted (default 2000)
  --minutes  no new ones after this many minutes (default: no limit)
  --seed     repeats the pods of a run (default: drawn)`;

/** Parses an option's value. Exits the program if the value is not a positive number. */
function numberOf(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  console.error(`--${option}: must be a number above 0, got "${text}"\n${HELP}`);
  process.exit(1);
}

function optionsOf(args: readonly string[]) {
  const string = { type: 'string' } as const;
  const options = {
    pods: string,
    minutes: string,
    seed: string,
    help: { type: 'boolean' },
  } as const;
  try {
    return parseArgs({ args: [...args], options }).values;
  } catch (error) {
    console.error(`${messageOf(error)}\n${HELP}`);
    process.exit(1);
  }
}

const { help, pods, minutes, seed } = optionsOf(process.argv.slice(2));
if (help) {
  console.log(HELP);
  process.exit(0);
}
const outcome = await runSoak({
  name: 'soak',
  pods: numberOf('pods', pods) ?? (minutes === undefined ? 2000 : Number.POSITIVE_INFINITY),
  minutes: numberOf('minutes', minutes) ?? Number.POSITIVE_INFINITY,
  seed: numberOf('seed', seed) ?? Date.now() % 1_000_000,
  report: (line) => console.log(line),
});
const rows = outcome.figures.map(({ what, before, after, allowed, leaked }) => [
  what,
  String(before),
  String(after),
  String(allowed),
  leaked ? 'LEFT BEHIND' : 'ok',
]);
console.log(`\n${tableOf(['what', 'before', 'after', 'may grow by', ''], rows)}`);
for (const line of outcome.stuck) console.log(`stuck: ${line}`);
const failed = outcome.stuck.length > 0 || outcome.figures.some(({ leaked }) => leaked);
console.log(
  `${outcome.pods} pods: ${failed ? 'something is left behind or hung' : 'nothing is left behind'}`,
);
process.exitCode = failed ? 1 : 0;
