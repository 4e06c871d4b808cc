/** Exec, attach and exec probes on containerd. Their code is loaded at its first use. */

import { readdir } from 'node:fs/promises';
import type {
  ExecOptions,
  ExecSession,
} from '../../../../../../src/contracts/container-streams.ts';
import type { Clock } from '../../../../../../src/lib/clock.ts';
import type { ExecResult, ExecSyncOptions } from '../../../ports.ts';
import type { Cri } from '../cri.ts';
import { type ExecTarget, execTarget } from './exec-target.ts';

type Components = { readonly cri: Cri; readonly clock: Clock };

/** More than the containers with probes that a node runs. */
const PROBED_MAX = 1024;

export class CriStreams {
  readonly #components: Components;
  readonly #execRoot: string;
  /** By container, oldest first. An inspection for each probe would cost too much. */
  readonly #probed = new Map<string, ExecTarget>();
  #commands: ReturnType<typeof loadCommands> | undefined;

  constructor(components: Components, execRoot: string) {
    this.#components = components;
    this.#execRoot = execRoot;
  }

  async execToEnd(
    id: string,
    options: ExecSyncOptions & { readonly command: readonly string[] },
    signal: AbortSignal,
  ): Promise<ExecResult> {
    const target = await (options.isProbe
      ? this.#probeTarget(id, signal)
      : execTarget(this.#components.cri, id, signal));
    const { execToEnd, components } = await this.#load();
    return execToEnd(components, { target, options }, signal);
  }

  async exec(id: string, options: ExecOptions, signal: AbortSignal): Promise<ExecSession> {
    const target = await execTarget(this.#components.cri, id, signal);
    const { execSession, components } = await this.#load();
    return execSession(components, { target, options }, signal);
  }

  async attach(
    id: string,
    wanted: Omit<ExecOptions, 'command'>,
    signal: AbortSignal,
  ): Promise<ExecSession> {
    const { cri } = this.#components;
    const target = await execTarget(cri, id, signal);
    return (await import('./attach.ts')).attachSession(cri, { target, wanted }, signal);
  }

  /** Call it when a container is removed. */
  forget(id: string): void {
    this.#probed.delete(id);
  }

  /** See `TaskExec.releaseAbandoned`. Only the process that has the pod agent may call it. */
  async releaseAbandoned(): Promise<void> {
    const names = await readdir(this.#execRoot).catch(() => []);
    if (names.length === 0) return;
    const { TaskExec, components } = await this.#load();
    TaskExec.releaseAbandoned(components, names);
  }

  async #probeTarget(id: string, signal: AbortSignal): Promise<ExecTarget> {
    const target = this.#probed.get(id) ?? (await execTarget(this.#components.cri, id, signal));
    this.#probed.set(id, target);
    const [oldest = id] = this.#probed.keys();
    if (this.#probed.size > PROBED_MAX) this.#probed.delete(oldest);
    return target;
  }

  #load(): ReturnType<typeof loadCommands> {
    this.#commands ??= loadCommands(this.#components, this.#execRoot).catch((error: unknown) => {
      // A load fails while the process has no file descriptor left, so the next call tries again.
      this.#commands = undefined;
      throw error;
    });
    return this.#commands;
  }
}

async function loadCommands({ cri, clock }: Components, execRoot: string) {
  const [commands, { TaskExec }, { Tasks }] = await Promise.all([
    import('./commands.ts'),
    import('./task-exec.ts'),
    import('../generated/tasks.generated.ts'),
  ]);
  return { ...commands, TaskExec, components: { tasks: cri.client(Tasks), clock, execRoot } };
}
