/** The `skein` command; a failure is one line on standard error. */

import { FEATURES } from '../features/index.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { mapCrashes, withSourcePositions } from '../lib/source-positions.ts';
import { createProgram } from './program.ts';

mapCrashes();
try {
  await createProgram(FEATURES).parseAsync();
} catch (error) {
  // Log lines are written asynchronously, and this one must be the last.
  process.once('exit', () => process.stderr.write(`skein: ${describeError(error)}\n`));
  // A command may have set another exit code.
  process.exitCode ||= 1;
}

/** One line for an operational error, the stack for a bug. */
function describeError(error: unknown): string {
  if (error instanceof SkeinError) return messageOf(error);
  const { code = '', stack = '' } = error as NodeJS.ErrnoException;
  return ['EACCES', 'EPERM'].includes(code)
    ? `${messageOf(error)}; run it as root`
    : withSourcePositions(stack);
}
