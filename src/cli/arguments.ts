/**
 * Arguments that commands share. A parser takes the text of a flag, and throws with the expected
 * format when it is invalid.
 */

import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { DEFAULT_DATA_DIR } from '../control/client.ts';
import { parseDurationNanos } from '../lib/duration.ts';
import { VERSION } from '../lib/version.ts';

/** Creates the program without its commands. */
export function emptyProgram(): Command {
  return new Command('skein')
    .description(
      'A container control plane without a dedicated master, compatible with Kubernetes.',
    )
    .version(VERSION)
    .showHelpAfterError('(run with --help for the options)')
    .enablePositionalOptions();
}

/** A whole number of at least 0, in digits. */
export function wholeNumber(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value)) {
    throw new InvalidArgumentError('Expected a whole number of at least 0.');
  }
  return value;
}

/** A percentage, fractions included. */
export function percent(text: string): number {
  const value = Number(text);
  if (text.trim() === '' || !(value >= 0 && value <= 100)) {
    throw new InvalidArgumentError('Expected a number from 0 to 100.');
  }
  return value;
}

const SECOND_NANOS = 1_000_000_000n;

/** Seconds of a duration such as 90s, 10m, 1h30m, 24h or 7d; digits alone are seconds. */
export function seconds(text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  const nanos = parseDurationNanos(text);
  if (typeof nanos === 'string' || nanos < 0n) {
    throw new InvalidArgumentError('Expected a duration such as 90s, 10m, 1h30m, 24h or 7d.');
  }
  if (nanos % SECOND_NANOS !== 0n) throw new InvalidArgumentError('Expected whole seconds.');
  return Number(nanos / SECOND_NANOS);
}

/** One of a few words. The shell completion offers the parser's `choices`. */
export function oneOf<T extends string>(...choices: readonly T[]): (text: string) => T {
  const parse = (text: string): T => {
    const choice = choices.find((candidate) => candidate === text);
    if (choice !== undefined) return choice;
    throw new InvalidArgumentError(`Expected ${choices.join(' or ')}.`);
  };
  return Object.assign(parse, { choices });
}

/** `--output`, for a command that prints text or JSON. */
export const outputOption = (): Option =>
  new Option('-o, --output <format>', 'text or json')
    .argParser(oneOf('text', 'json'))
    .default('text');

/** Adds a command for this machine's node, which it finds by its data directory. */
export function localCommand(program: Command, usage: string, about: string): Command {
  const dataDir = new Option('--data-dir <path>', "the node's data directory [SKEIN_DATA_DIR]");
  dataDir.default(process.env['SKEIN_DATA_DIR'] || DEFAULT_DATA_DIR, DEFAULT_DATA_DIR);
  return program.command(usage).description(about).addOption(dataDir);
}

/** Parses the path of a program, and makes it absolute. */
export function executable(text: string): string {
  const stats = statSync(text, { throwIfNoEntry: false });
  if (stats?.isFile() && (stats.mode & 0o111) !== 0) return resolve(text);
  throw new InvalidArgumentError('Expected the path of an executable file.');
}
