/** `skein completion`, and the hidden command that its scripts call. */

import { Argument, type Command } from 'commander';
import { sayVerbatim } from '../output.ts';
import { COMPLETE_COMMAND, COMPLETION_SCRIPTS } from './scripts.ts';

export function addCompletionCommands(program: Command): void {
  program
    .command('completion')
    .description(
      'print a script with which a shell completes commands, flags, and the names of nodes and objects; the Debian package and the rpm install it',
    )
    .addArgument(new Argument('<shell>', 'your shell').choices(Object.keys(COMPLETION_SCRIPTS)))
    .action((shell: keyof typeof COMPLETION_SCRIPTS) =>
      sayVerbatim(COMPLETION_SCRIPTS[shell].trimEnd()),
    );
  program
    .command(`${COMPLETE_COMMAND} <line> [replaced]`, { hidden: true })
    .description('print the candidates for the last word of a line; only shells call this')
    .action(async (line: string, replaced: string | undefined) => {
      const { complete } = await import('./complete.ts');
      for (const answer of await complete(program, line, replaced)) sayVerbatim(answer);
    });
}
