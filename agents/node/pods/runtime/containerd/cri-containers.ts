/**
 * Finds, stops and removes containers and sandboxes by their ids. CRI removes a sandbox only
 * together with its containers, but the pod agent keeps exited containers for their logs. So a
 * sandbox is only stopped while it has containers, and is removed with the last of them.
 */

import { readFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { sleep } from '../../../../../src/lib/async.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { INT32_MAX } from '../../../../../src/resources/common/values-validation.ts';
import {
  ContainerState,
  type ContainerStatus,
  PodSandboxState,
  type PodSandboxStatus,
} from '../../plugins/generated/cri.generated.ts';
import type { ContainerRequest, SandboxRequest } from '../../ports.ts';
import { type Cri, call, callUnlessAbsent } from './cri.ts';
import { STOP_SIGNAL } from './cri-config.ts';
import type { CriLogs } from './cri-logs.ts';
import { removeDamagedResults } from './cri-network.ts';
import { containerSummary, type VerboseInfo, verboseInfoOf } from './cri-status.ts';
import type { PodTurns } from './pod-turns.ts';

type Found<Kind, Status> = {
  readonly kind: Kind;
  readonly status: Status;
  readonly info: VerboseInfo;
};
type FoundContainer = Found<'container', ContainerStatus>;
type FoundSandbox = Found<'sandbox', PodSandboxStatus>;

type Deps = {
  readonly cri: Cri;
  readonly clock: Clock;
  readonly logs: Pick<CriLogs, 'remove'>;
  readonly turns: PodTurns;
};

const EXIT_POLL_MS = 100;
const EXIT_RECORD_MS = 5_000;
/** The real-time signals as programs that use glibc number them. */
const REAL_TIME = { MIN: 34, MAX: 64 } as const;

export class CriContainers {
  readonly #deps: Deps;
  readonly #cri: Cri['runtime'];
  /**
   * Stopped sandboxes that still have containers. Each relist asks for their removal, and containerd
   * would run the CNI plugins again at each stop.
   */
  readonly #stopped = new Set<string>();

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#cri = deps.cri.runtime;
  }

  async container(id: string, signal: AbortSignal): Promise<FoundContainer | undefined> {
    const { status, info } =
      (await callUnlessAbsent('inspecting the container', signal, (options) =>
        this.#cri.containerStatus({ containerId: id, verbose: true }, options),
      )) ?? {};
    return status && info && { kind: 'container', status, info: verboseInfoOf(info) };
  }

  async sandbox(id: string, signal: AbortSignal): Promise<FoundSandbox | undefined> {
    const { status, info } =
      (await callUnlessAbsent('inspecting the sandbox', signal, (options) =>
        this.#cri.podSandboxStatus({ podSandboxId: id, verbose: true }, options),
      )) ?? {};
    return status && info && { kind: 'sandbox', status, info: verboseInfoOf(info) };
  }

  async find(id: string, signal: AbortSignal): Promise<FoundContainer | FoundSandbox | undefined> {
    return (await this.container(id, signal)) ?? this.sandbox(id, signal);
  }

  /** See `ContainerRuntime.stop`. */
  async stop(id: string, graceSeconds: number, signal: AbortSignal): Promise<void> {
    const found = await this.container(id, signal);
    if (found === undefined) return;
    const own = found.status.annotations[STOP_SIGNAL];
    // A process that Skein cannot signal, as in a virtual machine, gets the signal of its image.
    const isSent = own !== undefined && graceSeconds > 0 && (await signalContainer(found, own));
    if (isSent) await this.#hasExited(id, graceSeconds * 1000, signal);
    await this.#stopWithin(id, isSent ? 0 : graceSeconds, signal);
  }

  kill(id: string, signal: AbortSignal): Promise<void> {
    return this.#stopWithin(id, 0, signal);
  }

  /** See `ContainerRuntime.remove`. */
  async remove(id: string, signal: AbortSignal): Promise<void> {
    const container = await this.container(id, signal);
    const sandboxId = container?.info.sandboxID || id;
    const podUid = (await this.sandbox(sandboxId, signal))?.status.metadata?.uid ?? sandboxId;
    await this.#deps.turns.run(podUid, signal, (own) =>
      container ? this.#removeContainer(id, own) : this.#removeSandbox(id, own),
    );
  }

  /** Removes the container that has the pod, name and attempt of the request. False if there is none. */
  async removeTwin(
    { sandbox, name, attempt }: ContainerRequest,
    signal: AbortSignal,
  ): Promise<boolean> {
    for (const { id } of await this.#sandboxesOf(sandbox.pod, signal)) {
      const twin = (await this.#containersIn(id, signal)).find(
        ({ metadata }) => metadata?.name === name && metadata.attempt === attempt,
      );
      if (twin === undefined) continue;
      await this.remove(twin.id, signal);
      return true;
    }
    return false;
  }

  /**
   * Removes the sandbox that has the pod and attempt of the request, and returns an attempt that no
   * sandbox has: the removed one stays while it has containers. Undefined if there was no such
   * sandbox.
   */
  async freeAttempt(
    { pod, attempt }: SandboxRequest,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const sandboxes = await this.#sandboxesOf(pod, signal);
    const twin = sandboxes.find(({ metadata }) => metadata?.attempt === attempt);
    if (twin === undefined) return undefined;
    await this.remove(twin.id, signal);
    if ((await this.sandbox(twin.id, signal)) === undefined) return attempt;
    return 1 + Math.max(...sandboxes.map(({ metadata }) => metadata?.attempt ?? 0));
  }

  async #stopWithin(id: string, graceSeconds: number, signal: AbortSignal): Promise<void> {
    // Capped, so that containerd's 64-bit nanoseconds do not overflow.
    const timeout = BigInt(Math.min(Math.ceil(graceSeconds), INT32_MAX));
    const failure = await callUnlessAbsent('stopping the container', signal, (options) =>
      this.#cri.stopContainer({ containerId: id, timeout }, options),
    ).then(
      () =>
        new SkeinError('runtime-failed', 'the container still runs after its stop', {
          retryable: true,
        }),
      (error: unknown) => error,
    );
    // Only the container's state tells the outcome. If the process exits at the same moment, the
    // call may fail or succeed, and containerd records the exit only afterwards.
    if (!(await this.#hasExited(id, EXIT_RECORD_MS, signal).catch(() => false))) throw failure;
  }

  /** Waits up to `waitMs` until the container does not run: it has exited, is removed, or never started. */
  async #hasExited(id: string, waitMs: number, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#deps;
    const untilMs = clock.monotonicMs() + waitMs;
    for (;;) {
      const answer = await callUnlessAbsent('inspecting the container', signal, (options) =>
        this.#cri.containerStatus({ containerId: id }, options),
      );
      if (!answer?.status || containerSummary(answer.status).state !== 'running') return true;
      if (clock.monotonicMs() >= untilMs) return false;
      await sleep(EXIT_POLL_MS, clock, signal);
    }
  }

  async #removeContainer(id: string, signal: AbortSignal): Promise<void> {
    // The call that had the turn before may have started or removed the container.
    const found = await this.container(id, signal);
    if (found === undefined) return;
    if (found.status.state === ContainerState.CONTAINER_RUNNING) await this.kill(id, signal);
    await callUnlessAbsent('removing the container', signal, (options) =>
      this.#cri.removeContainer({ containerId: id }, options),
    );
    await this.#deps.logs.remove(id, found.status.logPath);
    const { sandboxID = '' } = found.info;
    const state = sandboxID && (await this.sandbox(sandboxID, signal))?.status.state;
    if (state === PodSandboxState.SANDBOX_NOTREADY) await this.#removeIfEmpty(sandboxID, signal);
  }

  async #removeSandbox(id: string, signal: AbortSignal): Promise<void> {
    if (!this.#stopped.has(id)) {
      const stop = () =>
        callUnlessAbsent('stopping the sandbox', signal, (options) =>
          this.#cri.stopPodSandbox({ podSandboxId: id }, options),
        );
      try {
        await stop();
      } catch (error) {
        if (!(await removeDamagedResults(id).catch(() => false))) throw error;
        await stop();
      }
      this.#stopped.add(id);
    }
    await this.#removeIfEmpty(id, signal);
  }

  async #removeIfEmpty(id: string, signal: AbortSignal): Promise<void> {
    if ((await this.#containersIn(id, signal)).length > 0) return;
    await callUnlessAbsent('removing the sandbox', signal, (options) =>
      this.#cri.removePodSandbox({ podSandboxId: id }, options),
    );
    this.#stopped.delete(id);
  }

  async #containersIn(podSandboxId: string, signal: AbortSignal) {
    const { containers } = await call('listing containers', signal, (options) =>
      this.#cri.listContainers({ filter: { podSandboxId } }, options),
    );
    return containers;
  }

  async #sandboxesOf({ uid }: SandboxRequest['pod'], signal: AbortSignal) {
    const { items } = await call('listing sandboxes', signal, (options) =>
      this.#cri.listPodSandbox({}, options),
    );
    return items.filter(({ metadata }) => metadata?.uid === uid);
  }
}

/** Sends a signal to the container's first process. False if that is no process of this machine. */
async function signalContainer(
  { status: { id }, info: { pid } }: FoundContainer,
  name: string,
): Promise<boolean> {
  // Check the cgroup first: the pid may have been reused.
  const groups = pid ? await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '') : '';
  if (!pid || !groups.includes(id)) return false;
  try {
    return process.kill(pid, signalNumber(name));
  } catch {
    return false; // The process has ended meanwhile.
  }
}

/** The number of a signal that a pod may name, such as SIGUSR1 or SIGRTMIN+3. Pure. */
function signalNumber(name: string): number {
  const [, end, offset = 0] = /^SIGRT(MIN|MAX)([+-]\d+)?$/.exec(name) ?? [];
  if (end) return REAL_TIME[end as keyof typeof REAL_TIME] + Number(offset);
  const signals: Readonly<Record<string, number>> = constants.signals;
  return signals[name === 'SIGCLD' ? 'SIGCHLD' : name] ?? constants.signals.SIGTERM;
}
