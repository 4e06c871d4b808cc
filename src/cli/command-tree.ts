/** Reads a command line against the declared commands, without running or refusing it. Pure. */

import type { Command, Option } from 'commander';

export type ScannedWords = {
  readonly operands: readonly string[];
  /**
   * The known flags in the order typed. `value` is undefined if the flag takes no value, or if its
   * value is missing.
   */
  readonly flags: readonly { readonly option: Option; readonly value: string | undefined }[];
};

/** Follows `words` down from `parent` as long as they name subcommands. */
export function findCommand(
  parent: Command,
  words: readonly string[],
): { readonly command: Command; readonly rest: readonly string[] } {
  const inner = parent.commands.find((command) => command.name() === words[0]);
  return inner ? findCommand(inner, words.slice(1)) : { command: parent, rest: words };
}

/** The words after `skein` that call `command`. */
export function pathOf(command: Command): string[] {
  return command.parent ? [...pathOf(command.parent), command.name()] : [];
}

/** Finds an option by its long or short flag. */
export function findOption(command: Command, flag: string): Option | undefined {
  return command.options.find(({ long, short }) => flag === long || flag === short);
}

/** Splits the words after a command's name into operands and flags. Unknown flags are left out. */
export function scanWords(command: Command, words: readonly string[]): ScannedWords {
  const operands: string[] = [];
  const flags: ScannedWords['flags'][number][] = [];
  const left = [...words];
  for (let word = left.shift(); word !== undefined && word !== '--'; word = left.shift()) {
    const [, flag, attached] = /^(--[^=]+|-[^-])=?(.+)?$/s.exec(word) ?? [];
    if (flag === undefined) {
      operands.push(word);
      continue;
    }
    const option = findOption(command, flag);
    if (option === undefined) continue;
    const takesNext = option.required || (option.optional && !left[0]?.startsWith('-'));
    flags.push({ option, value: attached ?? (takesNext ? left.shift() : undefined) });
  }
  return { operands: [...operands, ...left], flags };
}
