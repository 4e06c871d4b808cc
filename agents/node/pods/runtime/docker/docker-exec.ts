/** Exec and attach, over Docker's hijacked connections. */

import type { Duplex, Writable } from 'node:stream';
import type Docker from 'dockerode';
import type {
  ExecExit,
  ExecOptions,
  ExecOutput,
  ExecSession,
} from '../../../../../src/contracts/container-streams.ts';
import { sleep } from '../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../src/lib/backoff.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { messageOf } from '../../../../../src/lib/errors.ts';
import type { ExecResult, ExecSyncOptions } from '../../ports.ts';
import { HANG_UP_MS, OUTPUT_BYTES_MAX, PROBE_SCORE_DELAY_MS } from '../exec-limits.ts';
import { correctOomScores } from '../exec-oom-score.ts';
import { signalCommand } from '../exec-signal.ts';
import { confirmExit } from './confirm-exit.ts';
import { DETACH_KEYS, openTerminalInput, type ShimProcess } from './terminal-input.ts';

/** Docker may report a command as running for a moment after its streams ended. */
const EXIT_POLLS_MAX = 50;
const EXIT_POLL_MS = 20;

/** The names under which Docker knows its own runc. */
const RUNC = ['runc', 'io.containerd.runc.v2'];

const HEADER_BYTES = 8;
const STDERR = 2;

/** An exec that is starting has no pid yet. It is polled with exponential backoff, for a minute. */
const POLLS_MAX = 70;
const POLL_BACKOFF = { initialMs: 10, maxMs: 1_000 };

/** Runs a command; returns its exit code and truncated output. Kills it on abort. */
export async function execToEnd(
  docker: Docker,
  run: ExecSyncOptions & { readonly id: string; readonly command: readonly string[] },
  signal: AbortSignal,
): Promise<ExecResult> {
  const { id, command, outputBytesMax = OUTPUT_BYTES_MAX } = run;
  const options = { command, stdin: false, stdout: true, stderr: true, tty: false };
  const { exec, stream } = await startExec(docker, id, options, { signal, killSignal: 'SIGKILL' });
  const correct = () => void correctScores(docker.getContainer(id), exec);
  if (run.isProbe) {
    const timer = systemClock.after(PROBE_SCORE_DELAY_MS, correct);
    stream.once('close', () => timer.cancel());
  } else correct();
  const chunks: Uint8Array[] = [];
  let kept = 0;
  for await (const { data } of dockerFrames(stream)) {
    if (kept < outputBytesMax) chunks.push(data.subarray(0, outputBytesMax - kept));
    kept += data.length;
  }
  signal.throwIfAborted();
  const exitCode = await exitCodeOf(exec, signal);
  return { exitCode, output: Buffer.concat(chunks).toString('utf8') };
}

/**
 * Starts a command with live streams. When the client disconnects, the command's input ends and it
 * gets SIGHUP: at once with a terminal, else after HANG_UP_MS. A job under `nohup` continues.
 */
export async function execSession(
  docker: Docker,
  id: string,
  options: ExecOptions,
  signal: AbortSignal,
): Promise<ExecSession> {
  const how = { signal, killSignal: 'SIGHUP', graceMs: options.tty ? 0 : HANG_UP_MS } as const;
  const { exec, stream } = await startExec(docker, id, options, how);
  void correctScores(docker.getContainer(id), exec);
  return new DockerSession(stream, {
    tty: options.tty,
    input: options.tty && options.stdin ? terminalInputOf(exec) : undefined,
    resize: (columns, rows) => exec.resize({ w: columns, h: rows }),
    exitOf: async () => {
      const never = new AbortController().signal;
      return { kind: 'exited', code: await exitCodeOf(exec, never) };
    },
  });
}

/** Attaches to a container's main process. */
export async function attachSession(
  docker: Docker,
  id: string,
  options: Omit<ExecOptions, 'command'>,
  signal: AbortSignal,
): Promise<ExecSession> {
  const container = docker.getContainer(id);
  const info = await container.inspect({ abortSignal: signal });
  const { stdin, stdout, stderr } = options;
  const stream = await container.attach({
    stream: true,
    hijack: true,
    stdin,
    stdout,
    stderr,
    detachKeys: DETACH_KEYS,
    abortSignal: signal,
  });
  endWith(stream as unknown as Duplex, signal);
  // If the container exited before the attach, Docker waits for a restart that never comes.
  if (!(await container.inspect({ abortSignal: signal })).State.Running) {
    (stream as unknown as Duplex).destroy();
    throw new Error('the container is not running');
  }
  const main = { pid: info.State.Pid, containerId: info.Id };
  return new DockerSession(stream as unknown as Duplex, {
    tty: info.Config.Tty,
    input: info.Config.Tty && info.Config.OpenStdin && stdin ? openTerminalInput(main) : undefined,
    resize: (columns, rows) => container.resize({ w: columns, h: rows }),
    exitOf: async (isInputClosed) => {
      signal.throwIfAborted();
      // Docker detaches at the end of the input, unless it passes that end on to the container.
      const detaches = info.Config.Tty || !info.Config.StdinOnce;
      if (!(stdin && isInputClosed && detaches)) await confirmExit(container);
      return { kind: 'exited', code: 0 };
    },
  });
}

class DockerSession implements ExecSession {
  readonly output: AsyncIterable<ExecOutput>;
  readonly exit: Promise<ExecExit>;
  readonly #stream: Duplex;
  readonly #input: Promise<Writable>;
  readonly #resize: (columns: number, rows: number) => Promise<unknown>;
  #isInputClosed = false;

  constructor(
    stream: Duplex,
    how: {
      readonly tty: boolean;
      /** If present, stdin is written here instead of to `stream`. It is closed with `stream`. */
      readonly input: Promise<Writable | undefined> | undefined;
      readonly resize: (columns: number, rows: number) => Promise<unknown>;
      readonly exitOf: (isInputClosed: boolean) => Promise<ExecExit>;
    },
  ) {
    this.#stream = stream;
    this.#input = Promise.resolve(how.input).then((input) => input ?? stream);
    this.#resize = how.resize;
    this.output = how.tty ? rawFrames(stream) : dockerFrames(stream);
    this.exit = new Promise((resolve) => {
      stream.once('close', () => {
        void this.#input.then((input) => input.destroy());
        how.exitOf(this.#isInputClosed).then(resolve, (error: unknown) => {
          resolve({ kind: 'failed', message: messageOf(error) });
        });
      });
    });
  }

  async writeStdin(data: Uint8Array): Promise<void> {
    const input = await this.#input;
    return new Promise((resolve, reject) => {
      input.write(data, (error) => (error ? reject(error) : resolve()));
    });
  }

  closeStdin(): void {
    this.#isInputClosed = true;
    // End the stream only after an empty write, which completes after all pending writes.
    const end = () => void this.#stream.end();
    this.writeStdin(new Uint8Array()).then(end, end);
  }

  resize(columns: number, rows: number): void {
    // Best effort: a terminal that is gone needs no size.
    this.#resize(columns, rows).catch(() => {});
  }

  abort(): void {
    this.#stream.destroy();
  }
}

async function startExec(
  docker: Docker,
  id: string,
  options: ExecOptions,
  how: {
    readonly signal: AbortSignal;
    /** Sent to a running command on abort, or when its stream breaks. */
    readonly killSignal: 'SIGKILL' | 'SIGHUP';
    /** Delay of that signal. Default 0. */
    readonly graceMs?: number;
  },
): Promise<{ exec: Docker.Exec; stream: Duplex }> {
  const { signal, killSignal, graceMs = 0 } = how;
  const exec = await docker.getContainer(id).exec({
    Cmd: [...options.command],
    AttachStdin: options.stdin,
    AttachStdout: options.stdout,
    AttachStderr: options.stderr && !options.tty,
    Tty: options.tty,
    DetachKeys: DETACH_KEYS,
    abortSignal: signal,
  });
  const kill = () => {
    systemClock.after(graceMs, () => void signalExec(exec, killSignal));
  };
  try {
    const start = { hijack: true, stdin: true, Tty: options.tty, abortSignal: signal };
    const stream = await exec.start(start);
    stream.once('close', () => {
      if (!stream.readableEnded) kill();
    });
    endWith(stream, signal);
    return { exec, stream };
  } catch (error) {
    if (signal.aborted) kill();
    throw error;
  }
}

function endWith(stream: Duplex, signal: AbortSignal): void {
  const onAbort = () => stream.destroy();
  if (signal.aborted) onAbort();
  signal.addEventListener('abort', onAbort, { once: true });
  stream.once('close', () => signal.removeEventListener('abort', onAbort));
  // A broken connection shows as the end of the output; without a listener it would end the process.
  stream.on('error', () => {});
}

async function exitCodeOf(exec: Docker.Exec, signal: AbortSignal): Promise<number> {
  for (let poll = 0; poll < EXIT_POLLS_MAX; poll++) {
    const info = await exec.inspect({ abortSignal: signal });
    if (!info.Running && info.ExitCode !== null) return info.ExitCode;
    await new Promise((resolve) => setTimeout(resolve, EXIT_POLL_MS));
  }
  throw new Error('the command is still running although its streams ended');
}

async function* rawFrames(stream: Duplex): AsyncIterable<ExecOutput> {
  for await (const data of stream) yield { channel: 'stdout', data: data as Uint8Array };
}

/**
 * Demultiplexes Docker's stream: an 8-byte header (channel, length), then the bytes. A long frame
 * may be yielded in pieces.
 */
async function* dockerFrames(
  stream: AsyncIterable<unknown>,
): AsyncGenerator<ExecOutput, void, undefined> {
  let header = Buffer.alloc(0);
  let left = 0;
  let channel: ExecOutput['channel'] = 'stdout';
  for await (const chunk of stream) {
    let data = Buffer.from(chunk as Uint8Array);
    while (data.length > 0) {
      if (left === 0) {
        const wanted = HEADER_BYTES - header.length;
        header = Buffer.concat([header, data.subarray(0, wanted)]);
        data = data.subarray(wanted);
        if (header.length < HEADER_BYTES) break;
        channel = header[0] === STDERR ? 'stderr' : 'stdout';
        left = header.readUInt32BE(4);
        header = Buffer.alloc(0);
        continue;
      }
      const piece = data.subarray(0, left);
      left -= piece.length;
      data = data.subarray(piece.length);
      yield { channel, data: piece };
    }
  }
}

/** The exec's process once it has started; undefined if it has ended. Never rejects. */
async function processOf(exec: Docker.Exec): Promise<ShimProcess | undefined> {
  try {
    for (let poll = 0; poll < POLLS_MAX; poll++) {
      const { Running, ExitCode, Pid, ContainerID } = await exec.inspect();
      if (Pid > 0 && Running) return { pid: Pid, containerId: ContainerID, execId: exec.id };
      if (Pid > 0 || ExitCode !== null) break;
      await sleep(backoffMs(poll, POLL_BACKOFF), systemClock);
    }
  } catch {
    // Container, command or daemon are gone.
  }
  return undefined;
}

async function terminalInputOf(exec: Docker.Exec): Promise<Writable | undefined> {
  const started = await processOf(exec);
  return started && openTerminalInput(started);
}

/** Docker leaves a command running when its client disconnects. Never rejects. */
async function signalExec(exec: Docker.Exec, signal: 'SIGKILL' | 'SIGHUP'): Promise<void> {
  const started = await processOf(exec);
  if (started) await signalCommand(started.pid, started.containerId, signal);
}

/** Corrects the OOM scores once the command has started, except under runc. Never rejects. */
async function correctScores(container: Docker.Container, exec: Docker.Exec): Promise<void> {
  try {
    const { Id, State, HostConfig } = await container.inspect();
    if (RUNC.includes(HostConfig.Runtime ?? '')) return;
    await processOf(exec);
    await correctOomScores({ id: Id, pid: State.Pid, score: HostConfig.OomScoreAdj ?? 0 });
  } catch {
    // The container has ended, or Docker has.
  }
}
