/** The cgroup hierarchies: one per controller in v1, a unified one in v2. */

import { access, mkdir, readdir, readFile, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { exists } from '../../../../src/lib/missing-files.ts';
import { fieldsOf } from '../usage/cgroup.ts';
import { parseCgroup } from '../usage/parse.ts';
import { CONTAINER_FILES, filesOf, type GroupFile } from './files.ts';
import type { GroupLimits } from './limits.ts';

const BASE = '/sys/fs/cgroup';
/** Controllers that pods are limited by, or that the runtime limits their containers by. */
const DELEGATED = ['cpu', 'cpuset', 'memory', 'pids', 'io', 'hugetlb'];
/** With the systemd driver, crun puts a container's processes into this child of its cgroup. */
const CHILD_OF_CRUN = 'container';
/** A group whose last process has just ended is busy for a moment. */
const BUSY_TRIES = 20;
const BUSY_WAIT_MS = 25;

export class Hierarchies {
  readonly #base: string;
  #version: Promise<1 | 2> | undefined;

  /** `base` is where control groups are mounted. Default /sys/fs/cgroup. */
  constructor(base = BASE) {
    this.#base = base;
  }

  version(): Promise<1 | 2> {
    this.#version ??= access(join(this.#base, 'cgroup.controllers')).then(
      () => 2,
      () => 1,
    );
    return this.#version;
  }

  /** True if the cgroup exists in the cpu hierarchy. */
  async has(path: string): Promise<boolean> {
    const directory = await this.#directory('cpu', path);
    return exists(directory);
  }

  /** Creates the cgroup and its parents. Idempotent. */
  async make(path: string): Promise<void> {
    if ((await this.version()) === 2) {
      await this.#delegate(path);
      return;
    }
    for (const controller of ['cpu', 'memory', 'pids'] as const) {
      await mkdir(await this.#directory(controller, path), { recursive: true });
    }
    // Few kernels have the hugetlb controller. Where systemd may not mount it, systemd leaves an
    // empty directory, so check that the directory has files.
    const huge = await readdir(join(this.#base, 'hugetlb')).catch(() => undefined);
    if (huge?.length) await mkdir(await this.#directory('hugetlb', path), { recursive: true });
  }

  /** Writes the limits of an existing cgroup. Tries all, then rejects with the first failure. */
  async limit(path: string, limits: GroupLimits): Promise<void> {
    await this.#write(path, filesOf(limits, await this.version()));
  }

  /** The paths of the cgroups directly below `path`; none if it is gone. */
  async children(path: string): Promise<string[]> {
    const directory = await this.#directory('memory', path);
    const entries = await readdir(directory, { withFileTypes: true }).catch(() => []);
    return entries.filter((entry) => entry.isDirectory()).map(({ name }) => `${path}/${name}`);
  }

  /** The working set in bytes: usage minus inactive_file. */
  async workingSet(path: string): Promise<number> {
    const directory = await this.#directory('memory', path);
    const read = (file: string) => readFile(join(directory, file), 'utf8');
    const [memory, memoryStat] = await Promise.all([
      read((await this.version()) === 2 ? 'memory.current' : 'memory.usage_in_bytes'),
      read('memory.stat'),
    ]);
    return parseCgroup({ cpu: '0', memory, memoryStat }).memoryBytes;
  }

  /**
   * The oom_kill count of the cgroup and its descendants. Undefined in v1, where the count is not
   * hierarchical and vanishes with its cgroup.
   */
  async oomKills(path: string): Promise<number | undefined> {
    if ((await this.version()) === 1) return undefined;
    const events = join(await this.#directory('memory', path), 'memory.events');
    const text = await readFile(events, 'utf8').catch(() => undefined);
    return text === undefined ? undefined : fieldsOf(text)('oom_kill');
  }

  /** Writes `CONTAINER_FILES` in v2. Never rejects: the container may have exited. */
  async configureContainer(path: string): Promise<void> {
    if ((await this.version()) === 1) return;
    // The kernel heeds memory.oom.group only up to the cgroup whose limit is exceeded, and crun
    // sets the limit on its child cgroup.
    for (const group of [path, `${path}/${CHILD_OF_CRUN}`]) {
      await this.#write(group, CONTAINER_FILES).catch(() => {});
    }
  }

  /**
   * Sets oom_score_adj of the processes in the cgroup and below it: of all, or of those whose score
   * is `replaced`. Returns how many it has set. Never rejects.
   */
  async setOomScore(path: string, score: number, replaced?: number): Promise<number> {
    let count = 0;
    // One at a time, since a container may have more processes than this one may open files.
    for (const pid of await this.#processes(path)) {
      const file = `/proc/${pid}/oom_score_adj`;
      try {
        if (replaced !== undefined && Number(await readFile(file, 'utf8')) !== replaced) continue;
        await writeFile(file, String(score));
        count++;
      } catch {
        // The process has exited.
      }
    }
    return count;
  }

  /**
   * Kills the processes in the cgroup and below it, and waits a moment for their exit. Returns how
   * many were killed. A process that the kernel blocks exits later, but runs none of its own code.
   */
  async killAll(path: string): Promise<number> {
    const killed = new Set<number>();
    for (let round = 0; round < BUSY_TRIES; round++) {
      // A process of another PID namespace is listed as 0, which kill(2) takes for our own group.
      const pids = (await this.#processes(path)).map(Number).filter((pid) => pid > 1);
      if (pids.length === 0) break;
      for (const pid of pids) if (!killed.has(pid) && maybeKill(pid)) killed.add(pid);
      // Version 2 has a file that kills all at once, also a process that is just being forked.
      const killFile = join(await this.#directory('memory', path), 'cgroup.kill');
      await writeFile(killFile, '1', { flag: 'r+' }).catch(() => {});
      await new Promise((resolve) => setTimeout(resolve, BUSY_WAIT_MS));
    }
    return killed.size;
  }

  /**
   * Removes the cgroup and its descendants from every hierarchy. Idempotent; rejects while it has
   * processes.
   */
  async remove(path: string): Promise<void> {
    if ((await this.version()) === 2) {
      await removeCgroup(join(this.#base, path));
      return;
    }
    const entries = await readdir(this.#base, { withFileTypes: true });
    // Skip symbolic links, such as cpu for cpu,cpuacct.
    const trees = entries.filter((entry) => entry.isDirectory());
    await Promise.all(trees.map(({ name }) => removeCgroup(join(this.#base, name, path))));
  }

  async #processes(path: string): Promise<string[]> {
    const list = join(await this.#directory('memory', path), 'cgroup.procs');
    let pids: string[] = (await readFile(list, 'utf8').catch(() => '')).match(/\d+/g) ?? [];
    for (const child of await this.children(path)) pids = pids.concat(await this.#processes(child));
    return pids;
  }

  async #write(path: string, files: readonly GroupFile[]): Promise<void> {
    let failure: unknown;
    for (const { controller, file, value, optional = false } of files) {
      try {
        const target = join(await this.#directory(controller, path), file);
        await writeFile(target, value, { flag: 'r+' });
      } catch (error) {
        const missing = (error as NodeJS.ErrnoException).code === 'ENOENT';
        if (!missing || !optional) failure ??= error;
      }
    }
    if (failure !== undefined) throw failure;
  }

  /** v2: enables the controllers in cgroup.subtree_control of each parent. */
  async #delegate(path: string): Promise<void> {
    let directory = this.#base;
    for (const name of path.split('/')) {
      const offered = await readFile(join(directory, 'cgroup.controllers'), 'utf8');
      const wanted = offered.split(/\s+/).filter((controller) => DELEGATED.includes(controller));
      const control = join(directory, 'cgroup.subtree_control');
      const write = (names: readonly string[]) =>
        writeFile(control, names.map((name) => `+${name}`).join(' '), { flag: 'r+' });
      // One unavailable controller must not disable the others.
      await write(wanted).catch(() => Promise.allSettled(wanted.map((name) => write([name]))));
      directory = join(directory, name);
      await mkdir(directory, { recursive: true });
    }
  }

  async #directory(controller: GroupFile['controller'], path: string): Promise<string> {
    const tree = (await this.version()) === 2 ? '' : controller;
    return join(this.#base, tree, path);
  }
}

/** False if the process has exited already, or may not be signalled. */
function maybeKill(pid: number): boolean {
  try {
    return process.kill(pid, 'SIGKILL');
  } catch {
    return false;
  }
}

/** Removes a group, deepest first: the kernel removes only what is empty. */
async function removeCgroup(directory: string): Promise<void> {
  const entries = await readdir(directory, { withFileTypes: true }).catch(() => undefined);
  if (entries === undefined) return;
  for (const entry of entries) {
    if (entry.isDirectory()) await removeCgroup(join(directory, entry.name));
  }
  for (let tries = 1; ; tries++) {
    try {
      await rmdir(directory);
      return;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return;
      if (code !== 'EBUSY' || tries === BUSY_TRIES) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, BUSY_WAIT_MS));
  }
}
