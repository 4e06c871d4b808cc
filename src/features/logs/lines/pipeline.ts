/** Passes a file or a text through real programs, with backpressure, and with limits on their memory and time. */

import type { FileHandle } from 'node:fs/promises';
import { abortError } from '../../../lib/async.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { faultOf } from '../../../lib/linux/command.ts';
import { startProgram } from '../../../lib/linux/program.ts';

export type Pipeline = {
  /** Bash commands. Pass any text from a user in `args`, and refer to it as `"$1"` and so on. */
  readonly stages: readonly string[];
  readonly args?: readonly string[];
  /** The CPU time of each program. */
  readonly cpuSeconds: number;
  /** Default C, in which a byte is a character. */
  readonly locale?: 'C.UTF-8';
};

const MEMORY_KIB_MAX = 128 * 1024;
const NICENESS = 10;
const ERROR_CHARACTERS_MAX = 300;

/** A stage that runs `grep` with these arguments. Finding no match counts as success. */
export const grepStage = (words: string): string => `{ grep -a ${words} || [ $? = 1 ]; }`;

/**
 * Yields the output of the last stage. Throws command-failed with what the programs said, or
 * aborted. They are killed when the reader returns or the signal fires.
 */
export async function* pipeThrough(
  input: FileHandle | string,
  { stages, args = [], cpuSeconds, locale }: Pipeline,
  signal: AbortSignal,
): AsyncGenerator<Buffer, void> {
  if (signal.aborted) throw abortError(signal);
  const isText = typeof input === 'string';
  const script = [
    `ulimit -c 0 -v ${MEMORY_KIB_MAX} -t ${cpuSeconds}`,
    // Reopen standard input, so that the file is read from its start whatever the handle's offset.
    ...(isText ? [] : ['exec </proc/self/fd/0']),
    stages.join(' | '),
  ].join(' && ');
  const program = startProgram(
    'nice',
    ['-n', `${NICENESS}`, 'bash', '--norc', '-o', 'pipefail', '-c', script, 'logs', ...args],
    {
      env: { PATH: process.env['PATH'], LC_ALL: locale ?? 'C' },
      ownGroup: true,
      ...(!isText && { inputFd: input.fd }),
    },
  );
  const { stdin, stdout, stderr, ended } = program;
  const kill = (): void => {
    program.kill();
    stdout.destroy();
  };
  signal.addEventListener('abort', kill);
  let said = '';
  stderr.on('data', (chunk) => {
    said = `${said}${chunk}`.slice(0, ERROR_CHARACTERS_MAX);
  });
  // Ignore pipe errors. If a program ends early, its exit status and stderr give the reason.
  for (const stream of [stdin, stderr]) stream.on('error', () => {});
  stdin.end(isText ? input : '');
  let isOver = false;
  try {
    yield* stdout;
    const fault = faultOf(await ended);
    isOver = true;
    if (fault !== undefined) throw new SkeinError('command-failed', said.trim() || fault);
  } catch (error) {
    throw signal.aborted ? abortError(signal) : error;
  } finally {
    signal.removeEventListener('abort', kill);
    if (!isOver) kill();
  }
}
