/**
 * Runs a script of busybox in a volume. Scripts and paths are latin1 strings, a character for each
 * byte, since a file's name need not be UTF-8. They go through standard input, and so appear neither
 * in a URL nor in an audit log.
 */

import { pipeline } from 'node:stream/promises';
import { escapeControls } from '../../../../cli/output.ts';
import { abortError } from '../../../../lib/async.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { startProgram } from '../../../../lib/linux/program.ts';

export type Volume = {
  /** For messages: "the old cluster" or "Skein". */
  readonly title: string;
  /** The command prefix that runs a program where the volume is mounted: `kubectl exec … --`. */
  readonly command: readonly [string, ...string[]];
  readonly directory: string;
  /** A writable folder outside the volume. */
  readonly scratch: string;
  /** The command of the program for extended attributes, once `withXattrs` has seen it run. */
  readonly xattrs?: string;
};

export type ScriptOptions = {
  /** The script's standard input. Its error takes precedence over the script's. Default: none. */
  readonly input?: AsyncIterable<Buffer>;
  readonly signal: AbortSignal;
};

/**
 * A script is killed after this long without input or output. The limit is long because a sync, or
 * the removal of a large tree, prints nothing. kubectl notices a dead connection sooner.
 */
const SILENCE_MINUTES_MAX = 30;
const ERROR_CHARACTERS_MAX = 2000;
/** kubectl's log, and its line about the exit code. */
const NOISE = /^([EWI]\d{4} |command terminated with exit code 1$|$)/;

/**
 * Reads the script from standard input and runs it. Files often vanish or shrink while a workload
 * writes to the volume, and exit codes do not distinguish that from an unreadable file. So the
 * runner checks the error messages: a script fails if it prints any other error, or does not
 * finish.
 */
const RUNNER = `
cd "$1" && script=$(busybox dd iflag=fullblock bs="$2" count=1 status=none) || exit
exec 3>&1
said=$({ eval "$script"; echo finished >&2; } 2>&1 >&3 |
  busybox grep -v -e 'No such file or directory$' -e '^tar: short read$' -e '^tar: error exit delayed' |
  busybox tail -n 3)
[ "$said" = finished ] || { echo "\${said%finished}" >&2; exit 1; }`;

/** Yields the script's output. Throws command-failed with its last errors, or with kubectl's. */
export async function* runScript(
  { title, command: [file, ...args], directory }: Volume,
  script: string,
  { input, signal }: ScriptOptions,
): AsyncGenerator<Buffer> {
  if (signal.aborted) throw abortError(signal);
  // The shell parses the whole `{ }` block first, so no part of a truncated script runs.
  const text = Buffer.from(`{\n${script}\n}`, 'latin1');
  const shell = ['busybox', 'sh', '-c', RUNNER, 'sh', directory, String(text.length)];
  const program = startProgram(file, [...args, ...shell], { ownGroup: true });
  let said = '';
  let inputError: unknown;
  const silence = setTimeout(() => {
    said = `no answer for ${SILENCE_MINUTES_MAX} minutes`;
    program.kill();
  }, SILENCE_MINUTES_MAX * 60_000);
  signal.addEventListener('abort', program.kill);
  program.stderr.on('data', (chunk: Buffer) => {
    said = (said + chunk).slice(-ERROR_CHARACTERS_MAX);
  });
  const errorsEnded = new Promise((resolve) => program.stderr.once('close', resolve));
  async function* feed(): AsyncGenerator<Buffer> {
    yield text;
    try {
      for await (const chunk of input ?? []) {
        silence.refresh();
        yield chunk;
      }
    } catch (error) {
      inputError = error;
    }
  }
  pipeline(feed(), program.stdin).catch(() => {}); // An early exit is reported below.
  try {
    for await (const chunk of program.stdout as AsyncIterable<Buffer>) {
      silence.refresh();
      yield chunk;
    }
    const [end] = await Promise.all([program.ended, errorsEnded]);
    if (signal.aborted) throw abortError(signal);
    if (inputError !== undefined) throw inputError;
    if (!('code' in end) || end.code !== 0) throw failureIn(title, said);
  } finally {
    clearTimeout(silence);
    signal.removeEventListener('abort', program.kill);
    program.kill();
  }
}

/** As `runScript`, for a script that prints a line at most. */
export async function askScript(...call: Parameters<typeof runScript>): Promise<string> {
  let answer = '';
  for await (const chunk of runScript(...call))
    answer = (answer + chunk).slice(-ERROR_CHARACTERS_MAX);
  return answer;
}

/** The error of a script, or of its connection. */
export function failureIn(title: string, said: string): SkeinError {
  const lines = said.split('\n').filter((line) => !NOISE.test(line));
  const why = escapeControls(lines.join('; ')) || 'the connection broke';
  return new SkeinError('command-failed', `in ${title}: ${why}`, { retryable: true });
}
