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
  const { input = '', deadlineMs = 30_000, signal, env, ownGroup = false } = options;
  if (signal?.aborted) throw abortError(signal);
  const running = startProgram(program, args, env ? { env, ownGroup } : { ownGroup });
  running.stdin.on('error', () => {}); // A program that exits early reports the reason on standard error.
  // Not awaited: a stream that stalls must not outlast the deadline.
  let inputError: unknown;
  feed(running, input).catch((error: unknown) => {
    inputError = error;
  });
  const { error, stdout, stderr } = await supervise(running, { deadlineMs, signal });
  if (inputError !== undefined) throw inputError;
  if (error === undefined) return stdout;
  if (signal?.aborted) throw abortError(signal);
  throw new SkeinError('command-failed', `${program} ${args.join(' ')}: ${stderr.trim() || error}`);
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

type Outcome = {
  /** Why the command failed, if it did. */
  readonly error: string | undefined;
  readonly stdout: string;
  readonly stderr: string;
};

async function supervise(
  running: RunningProgram,
  { deadlineMs, signal }: { readonly deadlineMs: number; readonly signal: AbortSignal | undefined },
): Promise<Outcome> {
  const { stdout, stderr, ended } = running;
  let killedFor: string | undefined;
  const kill = (why: string): void => {
    killedFor ??= why;
    running.kill();
    // Child processes that survive the program may hold its output open.
    stdout.destroy();
    stderr.destroy();
  };
  const onAbort = () => kill('it was given up');
  signal?.addEventListener('abort', onAbort, { once: true });
  const timer = setTimeout(() => kill(`it did not end within ${deadlineMs / 1000} s`), deadlineMs);
  try {
    const full = () => kill(`it printed more than ${OUTPUT_BYTES_MAX} bytes`);
    const [output, errors, end] = await Promise.all([
      textOf(stdout, full),
      textOf(stderr, full),
      ended,
    ]);
    return { error: killedFor ?? faultOf(end), stdout: output, stderr: errors };
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', onAbort);
  }
}

/** Collects a stream as text until it closes, with or without an error. */
function textOf(stream: Readable, onFull: () => void): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  return new Promise((resolve) => {
    stream.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > OUTPUT_BYTES_MAX) onFull();
      else chunks.push(chunk);
    });
    stream.on('error', () => {});
    stream.once('close', () => resolve(Buffer.concat(chunks).toString('utf8')));
  });
}

function faultOf(end: ProgramEnd): string | undefined {
  if ('signal' in end) return `it was ended by ${end.signal}`;
  return end.code === 0 ? undefined : `it ended with code ${end.code}`;
}
