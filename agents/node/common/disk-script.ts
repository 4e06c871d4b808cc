/** Runs shell scripts that work on disks, so that a failing disk blocks only a subprocess. */

import { runCommand } from '../../../src/lib/linux/command.ts';
import { FILE_CALL_FUNCTION } from '../../../src/lib/linux/file-call.ts';
import { searchPath } from '../../../src/lib/linux/find-program.ts';

export const DISK_DEADLINE_MS = 600_000;

/**
 * Runs a shell script, which may use `file_call`. The script is passed on standard input, so that
 * an error message quotes only the failed program, not the whole script.
 */
export async function runScript(
  what: string,
  input: string,
  args: readonly string[],
): Promise<void> {
  await scriptOutput(what, input, args);
}

/** As `runScript`, and resolves with what the script prints. */
export function scriptOutput(
  what: string,
  script: string,
  args: readonly string[],
  deadlineMs = DISK_DEADLINE_MS,
): Promise<string> {
  const input = `${FILE_CALL_FUNCTION}\n${script}`;
  const options = { input, deadlineMs, env: { PATH: searchPath() }, ownGroup: true };
  return runCommand('sh', ['-s', ...args], options).catch((cause: Error) => {
    const output = cause.message.slice(`sh -s ${args.join(' ')}: `.length);
    throw new Error(`cannot ${what}: ${output}`, { cause });
  });
}
