/** Runs find, tar and cp on files that a pod may be changing. */

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { SkeinError } from '../../../../lib/errors.ts';
import { searchPath } from '../../../../lib/linux/find-program.ts';
import { startProgram } from '../../../../lib/linux/program.ts';

export type LiveOptions = {
  /** Default: none. */
  readonly input?: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /**
   * Called with each line of stderr that reports a changed file, decoded as latin1 (one character
   * for each byte). Default: such lines are ignored.
   */
  readonly onChange?: (line: string) => void;
  readonly signal: AbortSignal;
};

/**
 * The messages that these programs print when a file changes while they read it. They are not
 * failures here: callers detect such changes with `surveyFiles`.
 */
const CHANGED =
  /^(find|tar|cp|rm): .*(No such file or directory|Not a directory|levels of symbolic links|we read it|padding with zeros|while being copied|socket ignored|previous errors)$/;
const QUOTE_CHARACTERS_MAX = 500;

/** Yields the command's output. Throws command-failed if it fails for another cause than a change. */
export async function* readLiveFiles(
  command: readonly string[],
  { input = [], onChange = () => {}, signal }: LiveOptions,
): AsyncGenerator<Buffer> {
  signal.throwIfAborted();
  const options = { env: { PATH: searchPath() }, ownGroup: true, endsWithOutput: true };
  const running = startProgram('setpriv', ['--pdeathsig', 'KILL', ...command], options);
  const source = Readable.from(input);
  const stop = (): void => {
    running.kill();
    running.stdout.destroy();
    source.destroy();
  };
  source.on('error', stop).pipe(running.stdin.on('error', () => {}));
  const complaint = complaintIn(running.stderr, onChange);
  signal.addEventListener('abort', stop);
  try {
    yield* running.stdout;
    const [end, said] = await Promise.all([running.ended, complaint]);
    if ('signal' in end) throw new SkeinError('command-failed', `it was ended by ${end.signal}`);
    if (source.errored) throw source.errored;
    if (end.code !== 0 && said !== undefined) throw new SkeinError('command-failed', said);
  } catch (error) {
    signal.throwIfAborted();
    throw source.errored ?? error;
  } finally {
    signal.removeEventListener('abort', stop);
    stop();
  }
}

/**
 * Returns the first line of stderr that is not about a changed file, or a generic message if stderr
 * is empty. Returns undefined if stderr only reports changed files.
 */
async function complaintIn(
  stderr: Readable,
  onChange: (line: string) => void,
): Promise<string | undefined> {
  let [complaint, isExplained] = ['', false];
  for await (const line of createInterface(stderr.setEncoding('latin1'))) {
    if (CHANGED.test(line)) {
      isExplained = true;
      onChange(line);
    } else complaint ||= Buffer.from(line, 'latin1').toString().slice(-QUOTE_CHARACTERS_MAX);
  }
  return complaint || (isExplained ? undefined : 'a program has failed without a message');
}
