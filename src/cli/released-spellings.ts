/**
 * Translates the commands of releases up to 0.5.0, such as `skein images`, into today's
 * noun-and-verb form, such as `skein image list`. These "released spellings" are not declared as
 * commands, so neither the help nor the completion shows them.
 */

import type { Command } from 'commander';
import { shellQuote } from '../lib/shell-quote.ts';
import { findCommand, findOption, scanWords } from './command-tree.ts';
import { askToChoose } from './confirm.ts';

/** The meaning of a command line, as the words after `skein` in today's spelling. */
export type Reading = {
  readonly words: readonly string[];
  /**
   * Set if the argument of a released spelling is also a subcommand. For example,
   * `skein images load` may mean `skein image list load` or `skein image load`.
   */
  readonly ambiguity?: { readonly releasedMeaning: string; readonly asVerb: readonly string[] };
};

type Spelling = { readonly noun: string; readonly verb: string; readonly meaning: string };

/** The commands that had no verb. `meaning` says what they do with their argument. */
const WITHOUT_VERB: ReadonlyMap<string, Spelling> = new Map([
  ['images', { noun: 'image', verb: 'list', meaning: 'list the images whose name contains' }],
  ['snapshots', { noun: 'snapshot', verb: 'list', meaning: 'list the snapshots in the folder' }],
  ['backup', { noun: 'backup', verb: 'create', meaning: 'write a backup to the file' }],
]);
/** `skein backup <file>` has always failed without one of these flags. */
const KEY_FLAGS = ['passphraseFile', 'withoutKeys'];

/**
 * Returns the words to parse. If they have two meanings, a user at a terminal is asked to choose,
 * and a script gets the meaning of the older releases.
 */
export async function respell(
  program: Command,
  typed: readonly string[],
): Promise<readonly string[]> {
  const { words, ambiguity } = readSpelling(program, typed);
  if (!ambiguity || !(process.stdin.isTTY && process.stdout.isTTY && process.stderr.isTTY)) {
    return words;
  }
  const { releasedMeaning, asVerb } = ambiguity;
  const choice = (meaning: string, value: readonly string[]) => ({
    text: `${meaning}: skein ${value.map(shellQuote).join(' ')}`,
    value,
  });
  return askToChoose('This command has two meanings:', [
    choice(findCommand(program, asVerb).command.summary(), asVerb),
    choice(releasedMeaning, words),
  ]);
}

/** Pure. Words in today's spelling are returned as they are. */
export function readSpelling(program: Command, words: readonly string[]): Reading {
  const [first = '', ...rest] = words;
  if (first === 'backups') return { words: ['backup', ...rest] };
  // Commander's own `help` reads only one word, and knows no released spelling.
  if (first === 'help' && rest.length > 0) {
    const topic = readSpelling(program, rest).words;
    return { words: findCommand(program, topic).rest.length > 0 ? words : [...topic, '--help'] };
  }
  const spelling = WITHOUT_VERB.get(first);
  if (spelling === undefined) return { words };

  const { noun, verb, meaning } = spelling;
  const { operands, flags } = scanWords(findCommand(program, [noun, verb]).command, rest);
  const [operand = ''] = operands;
  const named = findCommand(program, [noun, operand]);
  const isVerb = named.rest.length === 0;
  // No released spelling took two arguments, so the first operand must be the verb.
  if (isVerb && operands.length > 1) return { words: [noun, ...rest] };
  const hasKeyFlag = flags.some(({ option }) => KEY_FLAGS.includes(option.attributeName()));
  // Without a key flag, `skein backup <word>` was never valid, so a lower-case word is taken as a
  // verb, perhaps mistyped. Anything else is taken as a path, and `backup create` then reports the
  // missing flag.
  if (first === noun && !hasKeyFlag && /^[a-z]*$/.test(operand)) return { words };

  const released = [noun, verb, ...rest];
  if (!isVerb) return { words: released };
  const kept = flags.flatMap(({ option: { long = '' }, value }) => {
    if (!findOption(named.command, long)) return [];
    return value === undefined ? [long] : [long, value];
  });
  const releasedMeaning = `${meaning} "${operand}"`;
  return { words: released, ambiguity: { releasedMeaning, asVerb: [noun, operand, ...kept] } };
}
