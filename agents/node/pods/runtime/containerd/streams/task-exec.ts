/** One exec of containerd's Tasks service, from its FIFOs to its deletion. */

import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';
import { constants } from 'node:os';
import type { ExecOptions } from '../../../../../../src/contracts/container-streams.ts';
import { sleep } from '../../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../../src/lib/backoff.ts';
import type { Clock } from '../../../../../../src/lib/clock.ts';
import type { GrpcClient } from '../../../plugins/grpc.ts';
import { Code, hasStatus } from '../../../plugins/grpc-error.ts';
import { signalCommand } from '../../exec-signal.ts';
import { CRI_NAMESPACE } from '../cri.ts';
import type { Tasks } from '../generated/tasks.generated.ts';
import { ExecFifos, type ExecRef, execsNamed, type Receiver, type Stream } from './exec-fifos.ts';
import type { ExecTarget } from './exec-target.ts';
import { commandSpec } from './process-spec.ts';

export type ExecComponents = {
  readonly tasks: GrpcClient<typeof Tasks>;
  readonly clock: Clock;
  /** The directory of the FIFOs. */
  readonly execRoot: string;
};

type Command = Pick<ExecOptions, 'command' | 'stdin' | 'tty'>;

const PROCESS_TYPE = 'types.containerd.io/opencontainers/runtime-spec/1/Process';
/** No caller's signal cancels a call: a start that is cancelled can leave the command running. */
const BOUNDED = { headers: CRI_NAMESPACE, timeoutMs: 120_000 };
/** The wait for output is counted in steps, so that a stall of this process does not use it up. */
const OUTPUT_STEP_MS = 100;
/** The shim's end of the input is polled with exponential backoff, for about ten seconds. */
const INPUT_POLLS_MAX = 50;
const INPUT_BACKOFF = { initialMs: 1, maxMs: 250 };

/** The ids of the execs that this process looks after, through whichever adapter. */
const held = new Set<string>();

/** Every exec must be released, also one whose start has failed. */
export class TaskExec {
  readonly #components: ExecComponents;
  readonly #ref: ExecRef;
  readonly #fifos: ExecFifos;
  #pid: number | undefined;
  #outputEnd: Promise<unknown> = Promise.resolve();
  #input: Socket | undefined;

  static create(components: ExecComponents, containerId: string, command: Command): TaskExec {
    const streams: Stream[] = command.tty ? ['stdout'] : ['stdout', 'stderr'];
    if (command.stdin) streams.push('stdin');
    return new TaskExec(components, { containerId, execId: `skein-${randomUUID()}` }, streams);
  }

  /**
   * Releases the execs that an earlier process has left, or that could not be deleted. `names` are
   * the files in `execRoot`. A command that still runs loses its input, and its output is dropped.
   */
  static releaseAbandoned(components: ExecComponents, names: readonly string[]): void {
    for (const { streams, ...ref } of execsNamed(names)) {
      if (held.has(ref.execId)) continue;
      const exec = new TaskExec(components, ref, streams);
      try {
        void exec.#fifos.read(() => undefined);
      } catch {
        // The exec was released since the directory was read.
      }
      if (streams.includes('stdin')) exec.closeInput();
      void exec.release();
    }
  }

  private constructor(components: ExecComponents, ref: ExecRef, streams: readonly Stream[]) {
    this.#components = components;
    this.#ref = ref;
    this.#fifos = new ExecFifos(components.execRoot, ref, streams);
    held.add(ref.execId);
  }

  /** `signal` only keeps the command from starting if it fires early enough. */
  async start(
    target: ExecTarget,
    { receive, ...command }: Command & { readonly receive: Receiver },
    signal: AbortSignal,
  ): Promise<void> {
    const { tasks } = this.#components;
    const fifos = this.#fifos;
    fifos.make();
    this.#outputEnd = fifos.read(receive);
    const request = {
      ...this.#ref,
      stdin: fifos.pathOf('stdin'),
      stdout: fifos.pathOf('stdout'),
      stderr: fifos.pathOf('stderr'),
      terminal: command.tty,
      spec: { typeUrl: PROCESS_TYPE, value: Buffer.from(commandSpec(target.process, command)) },
    };
    await tasks.exec(request, BOUNDED);
    signal.throwIfAborted();
    this.#pid = (await tasks.start(this.#ref, BOUNDED)).pid;
    if (command.stdin) this.#input = await this.#openInput();
  }

  /** Resolves with the exit code. Rejects if containerd is lost. */
  async wait(): Promise<number> {
    return (await this.#components.tasks.wait(this.#ref, { headers: CRI_NAMESPACE })).exitStatus;
  }

  /** Resolves at the end of the output, or after `waitMs`: a child may keep the output open. */
  async outputEnd(waitMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const step = (leftMs: number) => {
      if (leftMs <= 0) resolve(undefined);
      else
        timer = this.#components.clock.after(OUTPUT_STEP_MS, () => step(leftMs - OUTPUT_STEP_MS));
    };
    let timer: ReturnType<Clock['after']> | undefined;
    step(waitMs);
    void this.#outputEnd.then(resolve);
    await promise;
    timer?.cancel();
  }

  /** Resolves when the FIFO has taken the bytes. Input that the command cannot get is dropped. */
  write(data: Uint8Array): Promise<void> {
    return new Promise((resolve) => {
      if (this.#input) this.#input.write(data, () => resolve());
      else resolve();
    });
  }

  /** Drops pending writes. The shim has the FIFO open for writing too, and must close it as well. */
  closeInput(): void {
    this.#input?.destroy();
    this.#components.tasks.closeIO({ ...this.#ref, stdin: true }, BOUNDED).catch(() => {});
  }

  /** Never rejects: a terminal that is gone needs no size. */
  async resize(width: number, height: number): Promise<void> {
    const request = { ...this.#ref, width, height };
    await this.#components.tasks.resizePty(request, BOUNDED).catch(() => {});
  }

  /** Signals the command's process group, or the command alone if its pid is not the host's. */
  async signal(name: 'SIGKILL' | 'SIGHUP'): Promise<void> {
    if (this.#pid && (await signalCommand(this.#pid, this.#ref.containerId, name))) return;
    const request = { ...this.#ref, signal: constants.signals[name] };
    // containerd refuses if the command has exited.
    await this.#components.tasks.kill(request, BOUNDED).catch(() => {});
  }

  /**
   * Deletes the exec once its command has exited, and then its FIFOs. If containerd fails, they stay
   * for `releaseAbandoned`. Never rejects.
   */
  async release(): Promise<void> {
    this.#fifos.unref();
    try {
      // The shim refuses while the command runs, and a wait for one that never started never ends.
      await this.#delete().catch(() => this.wait().then(() => this.#delete()));
      this.#fifos.remove();
    } catch (error) {
      if (hasStatus(error, Code.NotFound)) this.#fifos.remove();
      // The output of a command that has started here is sure to end, so it is read until then.
      else if (this.#pid === undefined) this.#fifos.stopReading();
    }
    this.#input?.destroy();
    held.delete(this.#ref.execId);
  }

  #delete(): Promise<unknown> {
    return this.#components.tasks.deleteProcess(this.#ref, BOUNDED);
  }

  async #openInput(): Promise<Socket> {
    for (let poll = 0; poll < INPUT_POLLS_MAX; poll++) {
      const input = this.#fifos.openInput();
      if (input !== undefined) return input;
      await sleep(backoffMs(poll, INPUT_BACKOFF), this.#components.clock);
    }
    throw new Error("containerd's shim has not opened the input");
  }
}
