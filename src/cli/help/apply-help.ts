/** Gives the declared commands their summaries, groups and examples. */

import { type Command, Help } from 'commander';
import { type CommandHelp, GROUPS, type HelpTable } from '../../extension/command-help.ts';
import { invariant } from '../../lib/invariant.ts';
import { findCommand } from '../command-tree.ts';
import { programName } from '../output.ts';

export type Example = readonly [purpose: string, line: string];

const BORROWED_EXAMPLES_MAX = 3;
const helpByCommand = new WeakMap<Command, CommandHelp>();

/** Attaches the help in `table` to the commands. Call it after all commands are declared. */
export function applyHelp(program: Command, table: HelpTable): void {
  const commands = Object.entries(table).map(([path, help]) => {
    const { command, rest } = findCommand(program, path.split(' '));
    invariant(rest.length === 0, 'each help belongs to a declared command', { path });
    helpByCommand.set(command, help);
    if (help.group) command.helpGroup(`${help.group}:`);
    return command.summary(help.summary).addHelpText('after', () => describeExamples(command));
  });
  const groups: readonly string[] = Object.values(GROUPS);
  const rankOf = (command: Command): number => groups.indexOf(helpOf(command)?.group ?? '');
  for (const parent of [program, ...commands]) {
    // Commander prints groups and commands in the order of this array.
    (parent.commands as Command[]).sort(
      (a, b) => rankOf(a) - rankOf(b) || commands.indexOf(a) - commands.indexOf(b),
    );
    parent.configureHelp({ subcommandTerm: (command) => command.name(), visibleCommands });
  }
  program.addHelpText(
    'after',
    () => `\nFor a command's flags and examples: ${programName()} <command> --help`,
  );
}

/** Undefined for the program itself and for hidden commands. */
export function helpOf(command: Command): CommandHelp | undefined {
  return helpByCommand.get(command);
}

/** A command without examples of its own borrows from its subcommands. */
export function examplesOf(command: Command): Example[] {
  const own = helpOf(command)?.examples;
  if (own) return Object.entries(own);
  const borrowed = command.commands.flatMap((inner) => examplesOf(inner).slice(0, 1));
  return borrowed.slice(0, BORROWED_EXAMPLES_MAX);
}

function describeExamples(command: Command): string {
  const blocks = examplesOf(command).map(
    ([purpose, line]) => `  # ${purpose}\n  ${line.replace(/\bskein(?= )/, programName)}`,
  );
  return `\nExamples:\n${blocks.join('\n\n')}`;
}

/** Leaves out Commander's built-in `help` command, which would be listed under its own heading. */
function visibleCommands(parent: Command): Command[] {
  return new Help().visibleCommands(parent).filter((one) => parent.commands.includes(one));
}
