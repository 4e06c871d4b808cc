/**
 * System calls on which data depends, on file systems that may hang. Each call runs in a process of
 * its own, since a hung thread would be lost to the thread pool and would keep this process from
 * exiting.
 *
 * sync(1) and stat(1) are not suitable. The Rust coreutils turn `sync FILE` into sync(2), which
 * waits for every disk and reports no error, and they lack `stat --cached`. busybox drops the error
 * of syncfs(2).
 */

import { fileURLToPath } from 'node:url';
import { type CommandOptions, runCommand } from './command.ts';

/** `statx` makes the kernel ask the file system anew for the file's attributes. */
export type FileCall = 'fsync' | 'fdatasync' | 'syncfs' | 'statx';

const MAIN = fileURLToPath(new URL('./file-call-main.ts', import.meta.url));

/** The command without its arguments, which `file-call-main.ts` documents. */
export const FILE_CALL_COMMAND = [process.execPath, MAIN] as const;

/** For the start of a shell script: defines `file_call <call> <path>`. */
export const FILE_CALL_FUNCTION = `file_call() { ${FILE_CALL_COMMAND.map(quoted).join(' ')} "$@"; }`;

/** Rejects with command-failed and the call's error, or with aborted. */
export async function fileCall(
  call: FileCall,
  path: string,
  options: Pick<CommandOptions, 'deadlineMs' | 'signal'> = {},
): Promise<void> {
  // The environment is empty, since NODE_OPTIONS and the like are meant for the Skein node's
  // process.
  await runCommand(process.execPath, [MAIN, call, path], { ...options, env: {} });
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
