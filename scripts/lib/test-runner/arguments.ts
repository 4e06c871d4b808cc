/** The command line of `scripts/test`. Pure. */

import { parseArgs } from 'node:util';
import { tierOf } from './tiers.ts';
import { TIMES_FILE } from './times.ts';

/** With the installation on a clean machine, a run stays below 30 minutes. */
const MINUTES_DEFAULT = 26;

export const HELP = `scripts/test [--minutes N] [--since COMMIT]
  the gate, the system tests, the tour of the reference site, the upgrade from the last release and
  the core lab; then the slow and end-to-end files that the changes can touch, and others in turn,
  while they fit into N minutes (default ${MINUTES_DEFAULT})
  --since  the commit from which changes count (default: the last landing, see test/README.md)
scripts/test --all [--resume]
  every test, also those in virtual machines and with programs from conda-forge
  --resume keeps the results that files have for these same sources, and runs the others
scripts/test [--e2e] [--resume] [word...]
  the files whose path contains one of the words; with --e2e only end-to-end files
scripts/test --save-times
  writes the times of this checkout's last results to ${TIMES_FILE}`;

export type Request =
  | { readonly kind: 'help' }
  | { readonly kind: 'save-times' }
  | { readonly kind: 'budget'; readonly minutes: number; readonly since: string | undefined }
  | { readonly kind: 'all'; readonly resume: boolean }
  | { readonly kind: 'some'; readonly resume: boolean; readonly files: readonly string[] };

/** What `args` ask of the test `files`. Throws if an argument would have no effect. */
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
      since: { type: 'string' },
    },
  });
  const given = [...Object.keys(values).map((name) => `--${name}`), ...words];
  const allowOnly = (...allowed: string[]): void => {
    const other = given.find((arg) => !allowed.includes(arg));
    const chosen = given.find((arg) => allowed.includes(arg)) ?? 'a run within a budget';
    if (other !== undefined) throw new Error(`${other} does not go with ${chosen}`);
  };
  const resume = values.resume === true;
  if (values.help) return { kind: 'help' };
  if (values['save-times']) {
    allowOnly('--save-times');
    return { kind: 'save-times' };
  }
  if (values.all) {
    allowOnly('--all', '--resume');
    return { kind: 'all', resume };
  }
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

function matching(files: readonly string[], words: readonly string[]): string[] {
  const idle = words.find((word) => !files.some((file) => file.includes(word)));
  if (idle !== undefined) throw new Error(`no test file has "${idle}" in its path`);
  return files.filter((file) => words.some((word) => file.includes(word)));
}
