/**
 * A lab that a command changes: its plan, and its state, which is saved after every important step.
 */

import { controlSocketPath, DEFAULT_DATA_DIR } from '../control/client.ts';
import { isAlive, type ProcessId } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { findHostProcesses } from './host-processes.ts';
import type { HostPlan, LabPlan } from './plan.ts';
import {
  type HostProcesses,
  type LabState,
  loadLab,
  planOf,
  withLabLock,
  writeState,
} from './state.ts';

/** Receives progress, one line per step. */
export type Report = (line: string) => void;

export class LabSession {
  readonly name: string;
  #plan: LabPlan;
  #state: LabState;
  #saved: Promise<void> = Promise.resolve();

  constructor(name: string, state: LabState) {
    this.name = name;
    this.#plan = planOf(name, state);
    this.#state = state;
  }

  get state(): LabState {
    return this.#state;
  }

  get plan(): LabPlan {
    return this.#plan;
  }

  processesOf(host: HostPlan): HostProcesses {
    return this.#state.hosts[host.name] ?? {};
  }

  /** Writes are serialized: several hosts are changed concurrently. */
  save(change: Partial<LabState>): Promise<void> {
    this.#state = { ...this.#state, ...change };
    this.#plan = planOf(this.name, this.#state);
    this.#saved = this.#saved.then(() => writeState(this.name, this.#state));
    return this.#saved;
  }

  /** Saves processes of a host, in addition to those saved before. */
  saveHost(host: HostPlan, processes: HostProcesses): Promise<void> {
    const merged = { ...this.processesOf(host), ...processes };
    return this.save({ hosts: { ...this.#state.hosts, [host.name]: merged } });
  }

  /**
   * Updates the saved processes of a host from the running ones: an interrupted command may have
   * started others.
   */
  async look(host: HostPlan): Promise<void> {
    const missed = await this.#findMissed(host);
    if (Object.keys(missed).length > 0) await this.saveHost(host, missed);
  }

  /**
   * Where a saved process has ended, adopts the process that a NodeChaos has started in its place.
   * Changes only the state in memory.
   */
  async adoptSuccessors(): Promise<void> {
    for (const host of this.#plan.hosts) {
      const known = this.processesOf(host);
      const alive = await Promise.all(Object.values(known).map(isAlive));
      if (!alive.includes(false) || !(await isAlive(known.init))) continue;
      const adopted = { ...known, ...(await this.#findMissed(host)) };
      this.#state = { ...this.#state, hosts: { ...this.#state.hosts, [host.name]: adopted } };
    }
  }

  async #findMissed(host: HostPlan): Promise<HostProcesses> {
    const known = this.processesOf(host);
    const found = await findHostProcesses(host.netns);
    const missed: { -readonly [role in keyof HostProcesses]: ProcessId } = {};
    for (const role of ['init', 'dockerd', 'containerd', 'skein'] as const) {
      const id = found[role];
      if (id && !(await isAlive(known[role]))) missed[role] = id;
    }
    return missed;
  }

  /**
   * Returns the init process of a running host; throws config-invalid with the remedy when the host
   * is down.
   */
  async initOf(host: HostPlan): Promise<ProcessId> {
    const { init } = this.processesOf(host);
    if (init && (await isAlive(init))) return init;
    throw new SkeinError(
      'config-invalid',
      `host ${host.name} is down; start it with: skein lab start ${host.name}${nameFlag(this.name)}`,
    );
  }
}

/** Returns the --name flag for a command in a message; empty for the default lab. */
export const nameFlag = (name: string): string => (name === 'lab' ? '' : ` --name ${name}`);

/** Returns the path of the host's control socket, in the directory that the host mounts. */
export function controlSocketOf(host: HostPlan): string {
  return controlSocketPath(`${host.dir}/root${DEFAULT_DATA_DIR}`);
}

/** Opens an existing lab for reading. */
export async function openLab(name: string): Promise<LabSession> {
  const lab = new LabSession(name, (await loadLab(name)).state);
  await lab.adoptSuccessors();
  return lab;
}

/** Runs `work` on an existing lab while holding its lock. */
export function onLab<T>(name: string, work: (lab: LabSession) => Promise<T>): Promise<T> {
  return withLabLock(name, async () => work(await openLab(name)));
}
