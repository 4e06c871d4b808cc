/**
 * Runs a program with harmless arguments. Finding the file is not enough: the program may lack a
 * library, or be built for another kind of machine.
 */

import { type CommandOptions, runCommand } from '../../lib/linux/command.ts';
import { maybeFindProgram } from '../../lib/linux/find-program.ts';
import { complaintOf } from './finding.ts';

export type Trial =
  | { readonly kind: 'missing' }
  /** `said` is its standard output. */
  | { readonly kind: 'ran'; readonly said: string }
  /** `said` is the program's standard error, and `complaint` is the first line of that. */
  | { readonly kind: 'failed'; readonly complaint: string; readonly said: string };

/** `program` is a name or a path. Never rejects. */
export async function tryProgram(
  program: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<Trial> {
  const path = maybeFindProgram(program);
  if (path === undefined) return { kind: 'missing' };
  try {
    return { kind: 'ran', said: await runCommand(path, args, options) };
  } catch (error) {
    const said = complaintOf(error, args);
    return { kind: 'failed', complaint: said.split('\n')[0] ?? '', said };
  }
}
