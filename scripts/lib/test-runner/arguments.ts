/** The command line of `scripts/test`. Pure. */

import { parseArgs } from 'node:util';
import type { Shard } from './selection.ts';
import { tierOf } from './tiers.ts';
import { TIMES_FILE } from './times.ts';

/**
 * The time budget if `--since` is given without `--minutes`. Including the installation on a clean
 * machine, such a run stays below 30 minutes.
 */
const MINUTES_DEFAULT = 26;

export const HELP = `scripts/test
  the gate (types, lint, import rules and unit tests) and the product's main job in a lab; without
  the rights for a lab, the main job runs on the sandbox. npm test is the same run
scripts/test --minutes N [--since COMMIT]
  the gate, the system tests, the tour of the reference site, the upgrade from the last release and
  the core lab; then the slow and end-to-end files that the changes can touch, and others in turn,
  while they fit into N minutes (${MINUTES_DEFAULT} if only --since is given); needs the rights for a lab
  --since  the commit from which changes count (default: the last landing, see test/README.md)
scripts/test --all [--resume] [--shard I/N]
  every test, also those in virtual machines and with programs from conda-forge
  --resume keeps the results that files have for these same sources, and runs the others
  --shard  runs part I of N parts of similar length, so that N machines can share the run
scripts/test [--e2e] [--resume] [word...]
  the files whose path contains one of the words; with --e2e only end-to-end files
scripts/test --save-times
  writes the times of this checkout's last results to ${TIMES_FILE}`;

export type Request =
  | { readonly kind: 'help' }
  | { readonly kind: 'save-times' }
  | { readonly kind: 'plain' }
  | { readonly kind: 'budget'; readonly minutes: number; readonly since: string | undefined }
  | { readonly kind: 'all'; readonly resume: boolean; readonly shard: Shard }
  | { readonly kind: 'some'; readonly resume: boolean; readonly files: readonly string[] };

/** Parses `args`; `files` are all test files. Throws if an argument would have no effect. */
export function parseRequest(args: readonly string[], files: readonly string[]): Request {
  const { values, positionals: words } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      all: { type: 'boolean' },
      e2e: { type: 'boolean' },
      help: { type: 'boolean' },
      minutes: { type: 'string' },
      resume: { type: 'boolean' },
      'save-times': { type: 'boolean' },
      shard: { type: 'string' },
      since: { type: 'string' },
    },
  });
  const given = [...Object.keys(values).map((name) => `--${name}`), ...words];
  const allowOnly = (...allowed: string[]): void => {
    const other = given.find((arg) => !allowed.includes(arg));
    const chosen = given.find((arg) => allowed.includes(arg)) ?? 'the plain run';
    if (other !== undefined) throw new Error(`${other} does not go with ${chosen}`);
  };
  const resume = values.resume === true;
  if (given.length === 0) return { kind: 'plain' };
  if (values.help) return { kind: 'help' };
  if (values['save-times']) {
    allowOnly('--save-times');
    return { kind: 'save-times' };
  }
  if (values.all) {
    allowOnly('--all', '--resume', '--shard');
    return { kind: 'all', resume, shard: parseShard(values.shard ?? '1/1', files.length) };
  }
  if (values.shard !== undefined) throw new Error('--shard divides a run of every test: add --all');
  if (values.e2e || words.length > 0) {
    allowOnly('--e2e', '--resume', ...words);
    const among = files.filter((file) => !values.e2e || tierOf(file) === 'e2e');
    return { kind: 'some', resume, files: words.length === 0 ? among : matching(among, words) };
  }
  allowOnly('--minutes', '--since');
  if (!/^\d+$/.test(values.minutes ?? '0')) {
    throw new Error(`--minutes takes a whole number, not "${values.minutes}"`);
  }
  const minutes = Number(values.minutes ?? MINUTES_DEFAULT);
  return { kind: 'budget', minutes, since: values.since };
}

function parseShard(text: string, countMax: number): Shard {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.map(Number) ?? [];
  if (index < 1 || index > count) {
    throw new Error(`--shard takes I/N with I from 1 to N, such as 2/4, not "${text}"`);
  }
  if (count > countMax)
    throw new Error(`--shard takes at most ${countMax} parts, one for each file`);
  return { index, count };
}

function matching(files: readonly string[], words: readonly string[]): string[] {
  const idle = words.find((word) => !files.some((file) => file.includes(word)));
  if (idle !== undefined) throw new Error(`no test file has "${idle}" in its path`);
  return files.filter((file) => words.some((word) => file.includes(word)));
}
