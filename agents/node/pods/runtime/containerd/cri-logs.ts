/** The log files that containerd writes. CRI leaves their rotation and removal to the node. */

import { join } from 'node:path';
import type { LogOptions } from '../../../../../src/contracts/container-streams.ts';
import { sleep } from '../../../../../src/lib/async.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';
import { ContainerState } from '../../plugins/generated/cri.generated.ts';
import type { ContainerEvent } from '../../ports.ts';
import { readLog, readOptionsOf } from '../logs/log-reader.ts';
import type { LogRotation } from '../options.ts';
import { type Cri, call, callUnlessAbsent } from './cri.ts';
import { type CriEvents, splitLabel } from './cri-events.ts';
import { createLog, deleteLog, finishRotation, isAbandoned, markedLogs } from './cri-log-files.ts';
import { rotateWhileRunning } from './cri-log-rotation.ts';

type Deps = { readonly cri: Cri; readonly clock: Clock; readonly events: CriEvents };
type Options = { readonly logRoot: string; readonly logRotation: LogRotation };

/** A follower asks this often whether the container runs, since no event tells of containerd's loss. */
const FOLLOW_POLL_MS = 1_000;
const RESYNC_RETRY_MS = 5_000;

export class CriLogs {
  readonly #deps: Deps;
  readonly #options: Options;
  readonly #locks = new KeyedMutex();
  /** The log of each container, for a removal that Skein has not asked for. */
  readonly #paths = new Map<string, string>();
  /** Ends the rotation of each running container. */
  readonly #rotations = new Map<string, AbortController>();
  /** Each follower's container, by the function that makes the follower check it at once. */
  readonly #followers = new Map<() => void, string>();
  #callers = 0;
  #maintenance: AbortController | undefined;

  constructor(deps: Deps, options: Options) {
    this.#deps = deps;
    this.#options = options;
  }

  /** See `ContainerRuntime.logs`. A follower fails if containerd is lost before the exit. */
  read(
    id: string,
    options: Omit<LogOptions, 'previous'>,
    signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array>> {
    return call('reading logs', signal, async (inner) => {
      const { status } = await this.#deps.cri.runtime.containerStatus({ containerId: id }, inner);
      if (!status?.logPath) throw new Error('the container has no log file');
      const done = new AbortController();
      const reading = readOptionsOf(options, () =>
        this.#endOf(id, AbortSignal.any([signal, done.signal])),
      );
      const log = await readLog(status.logPath, reading, signal).catch((error: unknown) => {
        done.abort();
        throw error;
      });
      return abortingAfter(log, done);
    });
  }

  /** Call between the creation of a container and its start. */
  prepare(id: string, logPath: string): Promise<void> {
    this.#paths.set(id, logPath);
    return this.#locked(logPath, () => createLog({ id, logPath }));
  }

  /** Deletes the log files of a removed container. */
  async remove(id: string, logPath: string): Promise<void> {
    this.#stopRotation(id);
    if (logPath) await this.#locked(logPath, () => deleteLog({ id, logPath }));
    this.#paths.delete(id);
  }

  /**
   * Until the signal fires, rotates the logs of the containers with the label, and deletes the logs
   * of containers that were removed without Skein. Calls that overlap share the first one's label.
   */
  maintain(label: string, signal: AbortSignal): void {
    if (signal.aborted) return;
    signal.addEventListener('abort', () => this.#leave(), { once: true });
    if (this.#callers++ > 0) return;
    this.#maintenance = new AbortController();
    const { signal: active } = this.#maintenance;
    let resync: AbortController | undefined;
    const listener = {
      onConnected: () => {
        resync?.abort();
        resync = new AbortController();
        void this.#resync(label, AbortSignal.any([active, resync.signal]));
      },
      onEvent: (event: ContainerEvent) => this.#onEvent(event),
    };
    void this.#deps.events.watch(label, listener, active);
  }

  #leave(): void {
    if (--this.#callers > 0) return;
    this.#maintenance?.abort();
    for (const id of this.#rotations.keys()) this.#stopRotation(id);
  }

  #onEvent({ kind, id }: ContainerEvent): void {
    const logPath = this.#paths.get(id);
    // A sandbox has no log.
    if (logPath === undefined) return;
    if (kind === 'started') this.#startRotation(id);
    else this.#stopRotation(id);
    for (const [wake, followed] of this.#followers) if (followed === id) wake();
    // After a failure the mark stays, and the next resync finds it.
    if (kind === 'exited') this.#finishRotation(logPath).catch(() => {});
    if (kind === 'removed') this.remove(id, logPath).catch(() => {});
  }

  /** Catches up on missed events. Deletes nothing unless containerd has listed its containers. */
  async #resync(label: string, signal: AbortSignal): Promise<void> {
    const { cri, clock } = this.#deps;
    const [key, value] = splitLabel(label);
    while (!signal.aborted) {
      try {
        // A mark is made after its container, so the marks are read before the list.
        const marked = await markedLogs(join(this.#options.logRoot, 'pods'));
        for (const { id, logPath } of marked) this.#paths.set(id, logPath);
        const { containers } = await cri.runtime.listContainers({}, { signal });
        signal.throwIfAborted();
        for (const { id, labels, state } of containers) {
          if (labels[key] === value && state === ContainerState.CONTAINER_RUNNING)
            this.#startRotation(id);
        }
        const states = new Map(containers.map(({ id, state }) => [id, state]));
        for (const { id, logPath } of marked) {
          if (states.get(id) === ContainerState.CONTAINER_EXITED)
            await this.#finishRotation(logPath);
          if (!states.has(id) && (await isAbandoned(logPath, clock)))
            await this.remove(id, logPath);
        }
        return;
      } catch {
        await sleep(RESYNC_RETRY_MS, clock, signal).catch(() => {});
      }
    }
  }

  #startRotation(id: string): void {
    if (this.#rotations.has(id)) return;
    const own = new AbortController();
    this.#rotations.set(id, own);
    const deps = { ...this.#deps, locked: this.#locked };
    const rotation = this.#options.logRotation;
    void rotateWhileRunning(deps, { id, rotation }, own.signal).then(() => {
      if (this.#rotations.get(id) === own) this.#rotations.delete(id);
    });
  }

  #finishRotation(logPath: string): Promise<void> {
    return this.#locked(logPath, () => finishRotation(logPath));
  }

  #stopRotation(id: string): void {
    this.#rotations.get(id)?.abort();
    this.#rotations.delete(id);
  }

  /** Resolves when the container does not run, or the signal fires. */
  async #endOf(id: string, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const woken = new AbortController();
      const wake = () => woken.abort();
      this.#followers.set(wake, id);
      signal.addEventListener('abort', wake);
      try {
        if (!(await this.#isRunning(id, signal))) return;
        await sleep(FOLLOW_POLL_MS, this.#deps.clock, woken.signal).catch(() => {});
      } finally {
        this.#followers.delete(wake);
        signal.removeEventListener('abort', wake);
      }
    }
  }

  async #isRunning(id: string, signal: AbortSignal): Promise<boolean> {
    const answer = await callUnlessAbsent('containerd was lost', signal, (options) =>
      this.#deps.cri.runtime.containerStatus({ containerId: id }, options),
    );
    const state = answer?.status?.state;
    if (state !== ContainerState.CONTAINER_UNKNOWN)
      return state === ContainerState.CONTAINER_RUNNING;
    throw new SkeinError('runtime-failed', 'containerd has lost contact with the container');
  }

  readonly #locked = async (logPath: string, work: () => Promise<void>): Promise<void> => {
    const release = await this.#locks.take(logPath);
    await work().finally(release);
  };
}

/** Ends the wait for the container's exit when the reader stops first, as it does at its limit. */
async function* abortingAfter(
  log: AsyncIterable<Uint8Array>,
  done: AbortController,
): AsyncGenerator<Uint8Array> {
  try {
    yield* log;
  } finally {
    done.abort();
  }
}
