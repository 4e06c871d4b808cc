/** Decides what may stand at the end of a partly typed command line. Pure. */

import type { Command, Option } from 'commander';
import type { NameSource } from '../../extension/command-help.ts';
import { findCommand, findOption, type ScannedWords, scanWords } from '../command-tree.ts';
import { helpOf } from '../help/apply-help.ts';

export type Candidate = { readonly word: string; readonly about?: string };

type Offer = {
  /** The candidates that are known without a cluster. */
  readonly known?: readonly Candidate[];
  /** Where further candidates come from. `:context` stands for the contexts of the kubeconfig. */
  readonly source?: NameSource | undefined;
  /** The start of the word that precedes each candidate, such as `--context=` or `pod/`. */
  readonly prefix?: string;
  /** True if the shell should complete a file name when no candidate fits. */
  readonly mayBeFile?: boolean;
};

export type Completion = Offer & Pick<ScannedWords, 'flags'> & { readonly command: Command };

/** Flags that mean the same in every command. */
const FLAG_NAMES: Readonly<Record<string, NameSource>> = {
  '--context': ':context',
  '--namespace': 'namespaces',
  '--site': 'sites.skein.io',
};

/**
 * Matches the declaration of a flag, or the name of an argument, that may stand for a file. Every
 * setting of a node takes a `<value>`, and some settings are paths.
 */
const OF_A_FILE =
  /\b(archive|command|data-dir|directory|file|folder|package|path|repository)\b|<value>/;

/** `before` has the whole words after `skein`, and `current` the word at the cursor. */
export function decideCompletion(
  program: Command,
  before: readonly string[],
  current: string,
): Completion {
  const { command, rest } = findCommand(program, before[0] === 'help' ? before.slice(1) : before);
  const scanned = scanWords(command, rest);
  return { command, flags: scanned.flags, ...offerFor(command, scanned, current) };
}

function offerFor(command: Command, { operands, flags }: ScannedWords, current: string): Offer {
  const last = flags.at(-1);
  const isFlag = current.startsWith('-');
  if (last && last.value === undefined) {
    if (last.option.required || (last.option.optional && !isFlag)) {
      return offerValues(command, last.option);
    }
  }
  if (!isFlag) return offerArguments(command, operands, current);
  const [prefix = '', flag = ''] = /^(--[^=]+)=/.exec(current) ?? [];
  const option = findOption(command, flag);
  if (option) return { ...offerValues(command, option), prefix };
  const options = command.createHelp().visibleOptions(command);
  return {
    known: options.map(({ long = '', description }) => ({
      word: long,
      about: description.split(/[;.] | [[(]/)[0] ?? '',
    })),
  };
}

function offerValues(command: Command, { long = '', flags, parseArg }: Option): Offer {
  // A parser made by `oneOf` carries its valid values in the property `choices`.
  const { choices } = (parseArg ?? {}) as { readonly choices?: readonly string[] };
  if (choices) return { known: choices.map((word) => ({ word })) };
  const source = helpOf(command)?.flagNames?.[long] ?? FLAG_NAMES[long];
  return { source, mayBeFile: OF_A_FILE.test(flags) };
}

function offerArguments(command: Command, operands: readonly string[], current: string): Offer {
  const declared = command.registeredArguments;
  const at = Math.min(operands.length, declared.length - (declared.at(-1)?.variadic ? 1 : 0));
  const choices = declared[at]?.argChoices;
  if (choices) return { known: choices.map((word) => ({ word })) };
  const sources = helpOf(command)?.argumentNames ?? [];
  if (sources[at] === ':name') {
    const kind = operands.at(-1);
    return kind?.includes('/') ? {} : { source: kind };
  }
  const [prefix, kind] = /^([^/]+)\//.exec(current) ?? [];
  if (prefix && sources[at + 1] === ':name') return { source: kind, prefix };
  const inner = operands.length === 0 ? command.createHelp().visibleCommands(command) : [];
  return {
    known: inner.map((one) => ({ word: one.name(), about: one.summary() })),
    source: sources[at],
    mayBeFile: OF_A_FILE.test(declared[at]?.name() ?? ''),
  };
}
