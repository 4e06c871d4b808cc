/** The `skein` command; a failure is one line on standard error. */

import type { Command } from 'commander';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { mapCrashes, withSourcePositions } from '../lib/source-positions.ts';
import { emptyProgram } from './arguments.ts';

mapCrashes();
try {
  await (await programFor(process.argv[2])).parseAsync();
} catch (error) {
  // Log lines are written asynchronously, and this one must be the last.
  process.once('exit', () => process.stderr.write(`skein: ${describeError(error)}\n`));
  // A command may have set another exit code.
  process.exitCode ||= 1;
}

/**
 * Declaring all commands takes longer than the whole of `skein status`, which scripts poll. A node
 * would keep them in memory.
 */
async function programFor(command: string | undefined): Promise<Command> {
  if (command === 'status') {
    const program = emptyProgram();
    (await import('./status-command.ts')).addStatusCommand(program);
    return program;
  }
  const { FEATURES } = await import('../features/index.ts');
  if (command === 'up' || command === 'join') {
    const program = emptyProgram();
    (await import('./node-commands.ts')).addRunCommands(program, FEATURES);
    return program;
  }
  return (await import('./program.ts')).createProgram(FEATURES);
}

/** One line for an operational error, the stack for a bug. */
function describeError(error: unknown): string {
  if (error instanceof SkeinError) return messageOf(error);
  const { code = '', stack = '' } = error as NodeJS.ErrnoException;
  return ['EACCES', 'EPERM'].includes(code)
    ? `${messageOf(error)}; run it as root`
    : withSourcePositions(stack);
}
