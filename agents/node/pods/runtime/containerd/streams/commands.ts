/** Probes, hooks and exec sessions. */

import type {
  ExecExit,
  ExecOptions,
  ExecSession,
} from '../../../../../../src/contracts/container-streams.ts';
import { abortableWait } from '../../../../../../src/lib/async.ts';
import { messageOf } from '../../../../../../src/lib/errors.ts';
import type { ExecResult, ExecSyncOptions } from '../../../ports.ts';
import { HANG_UP_MS, OUTPUT_BYTES_MAX, PROBE_SCORE_DELAY_MS } from '../../exec-limits.ts';
import { correctOomScores } from '../../exec-oom-score.ts';
import { call } from '../cri.ts';
import type { Receiver } from './exec-fifos.ts';
import type { ExecTarget } from './exec-target.ts';
import { ABORTED, CANNOT_RUN, startFailureIn } from './exit-status.ts';
import { OutputQueue } from './output-queue.ts';
import { type ExecComponents, TaskExec } from './task-exec.ts';

type Request<Options> = { readonly target: ExecTarget; readonly options: Options };

/** How long output that a child keeps open is read after the command's exit. */
const REST_MS = 2_000;
/** The same for a probe, whose default timeout is one second. */
const PROBE_REST_MS = 200;

/** Returns the exit code and the truncated output. On abort it kills the command's process group. */
export function execToEnd(
  components: ExecComponents,
  { target, options }: Request<ExecSyncOptions & { readonly command: readonly string[] }>,
  signal: AbortSignal,
): Promise<ExecResult> {
  const { command, isProbe = false, outputBytesMax = OUTPUT_BYTES_MAX } = options;
  const chunks: Uint8Array[] = [];
  let room = outputBytesMax;
  const receive: Receiver = ({ data }) => {
    if (room > 0) chunks.push(data.subarray(0, room));
    room -= data.length;
    return undefined;
  };
  const run = async (): Promise<ExecResult> => {
    const started = { command, stdin: false, tty: false, receive };
    const exec = await start(components, { target, options: started }, signal);
    if (typeof exec === 'string') return { exitCode: CANNOT_RUN, output: exec };
    const correct = () => correctScores(target);
    const timer = isProbe ? components.clock.after(PROBE_SCORE_DELAY_MS, correct) : void correct();
    try {
      const exitCode = await abortableWait(exec.wait(), signal);
      await exec.outputEnd(isProbe ? PROBE_REST_MS : REST_MS);
      return { exitCode, output: Buffer.concat(chunks).toString('utf8') };
    } catch (error) {
      await exec.signal('SIGKILL');
      throw error;
    } finally {
      room = 0;
      timer?.cancel();
      void exec.release();
    }
  };
  return call('running a command', signal, () => abortableWait(run(), signal));
}

/**
 * Starts a command with live streams. When the client disconnects, the command's input ends and it
 * gets SIGHUP: at once with a terminal, else after HANG_UP_MS. A job under `nohup` continues.
 */
export function execSession(
  components: ExecComponents,
  { target, options }: Request<ExecOptions>,
  signal: AbortSignal,
): Promise<ExecSession> {
  const queue = new OutputQueue();
  const receive: Receiver = (output) => (options[output.channel] ? queue.push(output) : undefined);
  const run = async (): Promise<ExecSession> => {
    const exec = await start(components, { target, options: { ...options, receive } }, signal);
    if (typeof exec === 'string') return refusedSession(exec);
    correctScores(target);
    return sessionOf(exec, { ...components, queue, options }, signal);
  };
  return call('running a command', signal, () => abortableWait(run(), signal));
}

/** Returns the OCI runtime's explanation if the command cannot run, as for a missing program. */
async function start(
  components: ExecComponents,
  { target, options }: Request<Parameters<TaskExec['start']>[1]>,
  signal: AbortSignal,
): Promise<TaskExec | string> {
  const exec = TaskExec.create(components, target.id, options);
  try {
    await exec.start(target, options, signal);
    return exec;
  } catch (error) {
    // The command may run although its start has failed.
    void exec.signal('SIGKILL').then(() => exec.release());
    const failure = startFailureIn(messageOf(error));
    if (failure === undefined) throw error;
    return failure;
  }
}

function correctScores(target: ExecTarget): void {
  if (!target.isRunc) void correctOomScores(target);
}

function sessionOf(
  exec: TaskExec,
  { clock, queue, options }: ExecComponents & { queue: OutputQueue; options: ExecOptions },
  signal: AbortSignal,
): ExecSession {
  const { stdin, tty } = options;
  const exit = Promise.withResolvers<ExecExit>();
  let isOver = false;
  const hangUpAfter = (delayMs: number) => clock.after(delayMs, () => void exec.signal('SIGHUP'));
  const finish = (result: ExecExit) => {
    if (isOver) return;
    isOver = true;
    signal.removeEventListener('abort', abort);
    queue.end();
    exit.resolve(result);
    if (result.kind === 'exited') return;
    if (stdin && !tty) exec.closeInput();
    hangUpAfter(tty ? 0 : HANG_UP_MS);
  };
  const abort = () => {
    queue.discard();
    finish(ABORTED);
  };
  const follow = async () => {
    try {
      const code = await exec.wait();
      queue.takeRest();
      await exec.outputEnd(REST_MS);
      finish({ kind: 'exited', code });
    } catch (error) {
      finish({ kind: 'failed', message: `waiting for the command: ${messageOf(error)}` });
    }
    await exec.release();
  };
  signal.addEventListener('abort', abort, { once: true });
  if (signal.aborted) abort();
  void follow();
  // containerd serves calls concurrently, so an earlier size could overtake the last.
  let resized = Promise.resolve();
  return {
    output: queue.read(),
    exit: exit.promise,
    writeStdin: (data) => exec.write(data),
    closeStdin: () => {
      if (!stdin) return;
      // A terminal has no end of input. The shim would close it, with its unread output.
      if (tty) hangUpAfter(HANG_UP_MS);
      // An empty write completes after all pending ones.
      else void exec.write(new Uint8Array()).then(() => exec.closeInput());
    },
    resize: (columns, rows) => {
      resized = resized.then(() => exec.resize(columns, rows));
    },
    abort,
  };
}

/** As under Docker, a program that cannot run has an exit code, and the reason is its output. */
function refusedSession(reason: string): ExecSession {
  const queue = new OutputQueue();
  void queue.push({ channel: 'stdout', data: Buffer.from(reason) });
  queue.end();
  return {
    output: queue.read(),
    exit: Promise.resolve({ kind: 'exited', code: CANNOT_RUN }),
    writeStdin: async () => {},
    closeStdin: () => {},
    resize: () => {},
    abort: () => queue.discard(),
  };
}
