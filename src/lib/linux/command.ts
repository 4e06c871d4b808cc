/**
 * Runs other programs: arguments as a list (no shell), output captured and bounded, with a
 * deadline.
 */

import type { Readable } from 'node:stream';
import { abortError } from '../async.ts';
import { SkeinError } from '../errors.ts';
import { type ProgramEnd, type RunningProgram, startProgram } from './program.ts';

export type CommandOptions = {
  /** Written to standard input. If a stream fails, the command rejects with its error. */
  readonly input?: string | AsyncIterable<Uint8Array>;
  /** The program is killed when it runs longer. Default 30 s. */
  readonly deadlineMs?: number;
  readonly signal?: AbortSignal;
  readonly env?: NodeJS.ProcessEnv;
  /** Kill the program's children with it. Default false. */
  readonly ownGroup?: boolean;
  /** Takes standard output, which is then not kept. The program is killed if it returns false. */
  readonly onOutput?: (chunk: Buffer) => boolean;
};

export type CommandOutcome = {
  /** Why the command failed, if it did. */
  readonly error: string | undefined;
  /** The limit that the command was killed for exceeding, if any. */
  readonly limit: 'time' | 'output' | undefined;
  readonly stdout: string;
  readonly stderr: string;
};

const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Resolves with standard output. Rejects with code command-failed, naming the program and quoting its
 * standard error, when it cannot be run, exits with another code than 0, or exceeds the deadline; with aborted when the signal fires.
 */
export async function runCommand(
  program: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  const { error, stdout, stderr } = await attemptCommand(program, args, options);
  if (error === undefined) return stdout;
  throw new SkeinError('command-failed', `${program} ${args.join(' ')}: ${stderr.trim() || error}`);
}

/** As `runCommand`, but resolves also if the program fails or exceeds a limit. */
export async function attemptCommand(
  program: string,
  args: readonly string[],
  options: CommandOptions,
): Promise<CommandOutcome> {
  const { input = '', signal, env, ownGroup = false } = options;
  if (signal?.aborted) throw abortError(signal);
  const running = startProgram(program, args, env ? { env, ownGroup } : { ownGroup });
  running.stdin.on('error', () => {}); // A program that exits early reports the reason on standard error.
  // Not awaited: a stream that stalls must not outlast the deadline.
  let inputError: unknown;
  feed(running, input).catch((error: unknown) => {
    inputError = error;
  });
  const outcome = await supervise(running, options);
  if (inputError !== undefined) throw inputError;
  if (outcome.error !== undefined && signal?.aborted) throw abortError(signal);
  return outcome;
}

/** Rejects with the error of `input`. Stops reading when the program does. */
async function feed(
  { stdin }: RunningProgram,
  input: NonNullable<CommandOptions['input']>,
): Promise<void> {
  if (typeof input === 'string') return void stdin.end(input);
  try {
    for await (const chunk of input) {
      if (await new Promise((resolve) => stdin.write(chunk, resolve))) break;
    }
  } finally {
    stdin.end();
  }
}

async function supervise(
  running: RunningProgram,
  { deadlineMs = 30_000, signal, onOutput }: CommandOptions,
): Promise<CommandOutcome> {
  const { stdout, stderr, ended } = running;
  let killed: Pick<CommandOutcome, 'error' | 'limit'> | undefined;
  const kill = (error: string, limit?: CommandOutcome['limit']): void => {
    killed ??= { error, limit };
    running.kill();
    // Child processes that survive the program may hold its output open.
    stdout.destroy();
    stderr.destroy();
  };
  const onAbort = () => kill('it was given up');
  signal?.addEventListener('abort', onAbort, { once: true });
  const late = () => kill(`it did not end within ${deadlineMs / 1000} s`, 'time');
  const timer = setTimeout(late, deadlineMs);
  try {
    const full = (bytes: number) => kill(`it printed more than ${bytes} bytes`, 'output');
    const [output, errors, end] = await Promise.all([
      textOf(stdout, full, onOutput),
      textOf(stderr, full),
      ended,
    ]);
    const fault = killed ?? { error: faultOf(end), limit: undefined };
    return { ...fault, stdout: output, stderr: errors };
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', onAbort);
  }
}

/** Collects a stream as text until it closes, with or without an error. */
function textOf(
  stream: Readable,
  onFull: (bytes: number) => void,
  divert?: CommandOptions['onOutput'],
): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  return new Promise((resolve) => {
    stream.on('data', (chunk: Buffer) => {
      if (divert?.(chunk) === false) onFull(bytes);
      bytes += chunk.length;
      if (divert) return;
      if (bytes > OUTPUT_BYTES_MAX) onFull(OUTPUT_BYTES_MAX);
      else chunks.push(chunk);
    });
    stream.on('error', () => {});
    stream.once('close', () => resolve(Buffer.concat(chunks).toString('utf8')));
  });
}

/** Why a program counts as failed; undefined if it has succeeded. */
export function faultOf(end: ProgramEnd): string | undefined {
  if ('signal' in end) return `it was ended by ${end.signal}`;
  return end.code === 0 ? undefined : `it ended with code ${end.code}`;
}
