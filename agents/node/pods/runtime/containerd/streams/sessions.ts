/** Exec and attach sessions through containerd's streaming server. */

import type {
  ExecExit,
  ExecOptions,
  ExecOutput,
  ExecSession,
} from '../../../../../../src/contracts/container-streams.ts';
import { abortError, sleep } from '../../../../../../src/lib/async.ts';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { readProcessStat } from '../../../../../../src/lib/linux/process-stat.ts';
import type { ExecResult } from '../../../ports.ts';
import { HANG_UP_MS } from '../../exec-limits.ts';
import { signalCommand } from '../../exec-signal.ts';
import { call } from '../cri.ts';
import type { ExecRecord } from './exec-records.ts';
import { type ExecComponents, execTarget } from './exec-target.ts';
import { CANNOT_RUN, startFailureIn } from './exit-status.ts';
import { RemoteCommand, type StreamChoice } from './remote-command.ts';
import { deleteExec } from './task-calls.ts';

type Request<Options> = { readonly id: string; readonly options: Options };

/** What ends a command whose client has left. */
type Ending = { readonly signal: 'SIGKILL' | 'SIGHUP'; readonly graceMs: number };

/** A session is checked at this interval for a command that has exited. */
const CHECK_MS = 1_000;
const ABORTED: ExecExit = { kind: 'failed', message: 'the session was aborted' };

/**
 * Starts a command with live streams. When the client disconnects, the command's input ends and it
 * gets SIGHUP: at once with a terminal, else after HANG_UP_MS. A job under `nohup` continues.
 */
export function execSession(
  components: ExecComponents,
  request: Request<ExecOptions>,
  signal: AbortSignal,
): Promise<ExecSession> {
  const ending = { signal: 'SIGHUP', graceMs: request.options.tty ? 0 : HANG_UP_MS } as const;
  return startCommand(components, { ...request, ending }, signal);
}

/** Runs a command; returns its exit code and truncated output. Kills it on abort. */
export async function streamToEnd(
  components: ExecComponents,
  run: { id: string; command: readonly string[]; outputBytesMax: number },
  signal: AbortSignal,
): Promise<ExecResult> {
  const { id, command, outputBytesMax } = run;
  const options = { command, stdin: false, stdout: true, stderr: true, tty: false };
  const ending = { signal: 'SIGKILL', graceMs: 0 } as const;
  const session = await startCommand(components, { id, options, ending }, signal);
  let output = Buffer.alloc(0);
  for await (const { data } of session.output) {
    const room = outputBytesMax - output.length;
    if (room > 0) output = Buffer.concat([output, data.subarray(0, room)]);
  }
  const exit = await session.exit;
  if (signal.aborted) throw abortError(signal);
  if (exit.kind === 'exited') return { exitCode: exit.code, output: output.toString('utf8') };
  throw new SkeinError('runtime-failed', `running a command: ${exit.message}`, { retryable: true });
}

/** Attaches to a container's main process. */
export function attachSession(
  components: ExecComponents,
  { id, options }: Request<Omit<ExecOptions, 'command'>>,
  signal: AbortSignal,
): Promise<ExecSession> {
  return call('attaching', signal, async () => {
    const { hasStdin, hasTerminal } = await execTarget(components, id, signal);
    const requested = requestedStreams({ stdin: options.stdin && hasStdin, tty: hasTerminal });
    const { url } = await components.cri.runtime.attach(
      { containerId: id, ...requested },
      { signal },
    );
    const command = await RemoteCommand.open(url, { requested, wanted: options }, signal);
    return sessionOf(command, { leave: () => command.cut(), signal });
  });
}

function startCommand(
  components: ExecComponents,
  { id, options, ending }: Request<ExecOptions> & { readonly ending: Ending },
  signal: AbortSignal,
): Promise<ExecSession> {
  const { cri, clock, execs } = components;
  const requested = requestedStreams(options);
  const start = async () => {
    const request = { containerId: id, cmd: [...options.command], ...requested };
    const { url } = await cri.runtime.exec(request, { signal });
    return RemoteCommand.open(url, { requested, wanted: options }, signal);
  };
  return call('running a command', signal, async () => {
    const target = await execTarget(components, id, signal);
    const { command, record } = await execs.startSession(target, start, signal);
    void record.then(async (found) => {
      await target.correctOomScores();
      if (found) await closeAfterExit(components, command, { id, ...found });
      else command.readRest();
    });
    const end = async ({ signal, graceMs }: Ending) => {
      const [found] = await Promise.all([record, sleep(graceMs, clock)]);
      if (found) await signalCommand(found.pid, id, signal);
      else command.cut();
    };
    // The connection stays open until the command ends. If it closed, containerd 2 would kill the
    // command at once, and under containerd 1.7 the command would block on its output.
    const leave = () => {
      command.discardOutput();
      if (!options.tty) command.closeStdin();
      if (!command.hasEnded) void end(ending);
    };
    // containerd does not end a command when it loses the command's streams.
    void command.exit.then(async ({ kind }) => {
      if (kind === 'failed' && (await record)) await end(ending);
    });
    const session = sessionOf(command, { leave, signal });
    // A terminal has no end of input. containerd would only drop its output, and wait.
    const hangUp = () => void end({ signal: 'SIGHUP', graceMs: HANG_UP_MS });
    return options.tty && options.stdin ? { ...session, closeStdin: hangUp } : session;
  });
}

/** containerd refuses stderr with a terminal, and a session without any stream. */
function requestedStreams({ stdin, tty }: Pick<StreamChoice, 'stdin' | 'tty'>): StreamChoice {
  return { stdin, stdout: true, stderr: !tty, tty };
}

/** Ends the streams of a command that has exited, if they do not end by themselves. */
async function closeAfterExit(
  { cri, clock }: ExecComponents,
  command: RemoteCommand,
  { id, execId, pid }: ExecRecord & { readonly id: string },
): Promise<void> {
  const check = async () => {
    const isRunning = (await readProcessStat(pid)) !== undefined;
    if (command.hasEnded) return;
    if (!isRunning) {
      command.readRest();
      await deleteExec(cri, id, execId);
    }
    if (!command.hasEnded) timer = clock.after(CHECK_MS, () => void check());
  };
  let timer = clock.after(CHECK_MS, () => void check());
  await command.exit;
  timer.cancel();
}

/** `leave` is called once, if the session is aborted or `signal` fires. */
function sessionOf(
  command: RemoteCommand,
  { leave, signal }: { readonly leave: () => void; readonly signal: AbortSignal },
): ExecSession {
  const exit = Promise.withResolvers<ExecExit>();
  let isAborted = false;
  const abort = () => {
    if (isAborted) return;
    isAborted = true;
    exit.resolve(ABORTED);
    leave();
  };
  if (signal.aborted) abort();
  signal.addEventListener('abort', abort, { once: true });
  // As under Docker, a program that cannot run has an exit code, and the reason is its output.
  const startFailure = command.exit.then((result) => {
    signal.removeEventListener('abort', abort);
    const failure = result.kind === 'failed' ? startFailureIn(result.message) : undefined;
    exit.resolve(failure === undefined ? result : { kind: 'exited', code: CANNOT_RUN });
    return failure;
  });
  async function* output(): AsyncGenerator<ExecOutput, void, undefined> {
    yield* command.output();
    const failure = isAborted ? undefined : await startFailure;
    if (failure !== undefined) yield { channel: 'stdout', data: Buffer.from(failure) };
  }
  return {
    output: output(),
    exit: exit.promise,
    writeStdin: (data) => command.writeStdin(data),
    closeStdin: () => command.closeStdin(),
    resize: (columns, rows) => command.resize(columns, rows),
    abort,
  };
}
