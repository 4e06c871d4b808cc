/** Skein or the runtime as a running process, with all that is needed to start it again. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants, existsSync } from 'node:fs';
import { open, readlink, rm, stat, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { entriesOf, readText } from '../../../../faults/lease-files.ts';
import { identify, isAlive, type ProcessId } from '../../../../faults/signals.ts';
import { resetFileOf } from '../../../../faults/types.ts';
import { propertyOf, systemctl, unitOf } from '../../../../faults/units.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { hasSocket } from '../../../../lib/linux/socket-owner.ts';
import type { LocalNode, Preparation } from './action.ts';

/** How a process without a unit was started. */
type Launch = {
  readonly program: string;
  /** The command line, including the program's name. */
  readonly words: readonly string[];
  /** The command line as /proc shows it, which may differ from `words`. */
  readonly title: string;
  readonly env: Readonly<Record<string, string>>;
  readonly directory: string;
  /** The paths of standard output and error; null for a pipe or socket. */
  readonly outputs: readonly (string | null)[];
  /** The paths of the `cgroup.procs` files of the process's cgroups. */
  readonly groups: readonly string[];
};

export type Daemon = {
  readonly id: ProcessId;
  /** If this file exists, the daemon is not started again. */
  readonly resetFile?: string;
} & (
  | {
      /** The daemon's systemd units: first the sockets that would activate it, then its service. */
      readonly units: readonly string[];
    }
  | { readonly launch: Launch }
);

/**
 * How long to wait before restarting a daemon whose output went to a pipe. The pipe's reader may be
 * a supervisor, which will have restarted the daemon by then.
 */
const SUPERVISOR_WAIT_MS = 3000;
/** dockerd refuses to start while these files name an existing process, even a zombie. */
const DOCKER_PID_FILES = ['/run/docker.pid', '/run/docker/containerd/containerd.pid'];

/** As `describeDaemon`, for the node's own process. */
export async function describeSkein({ node, lease }: Preparation): Promise<Daemon> {
  return { ...(await describeDaemon(node)), resetFile: resetFileOf(lease) };
}

/**
 * Records how to restart the process `pid`. Rejects with prerequisite-missing if it cannot be
 * restarted.
 */
export async function describeDaemon({
  pid,
  words,
}: Pick<LocalNode, 'pid' | 'words'>): Promise<Daemon> {
  const id = await identify(pid);
  if (id === undefined) throw new SkeinError('prerequisite-missing', `process ${pid} has exited`);
  if (pid === 1) {
    const text =
      'the process is the init of a container, which would end with it; start it in the background';
    throw new SkeinError('prerequisite-missing', text);
  }
  const unit = await unitOf(pid);
  if (unit === undefined)
    return { id, launch: { ...(await launchOf(pid)), ...(words && { words }) } };
  const triggers = (await propertyOf(unit, 'TriggeredBy')).split(' ');
  return { id, units: [...triggers.filter((name) => name.endsWith('.socket')), unit] };
}

/**
 * Returns the pid of the node's dockerd or containerd. Rejects with prerequisite-missing unless
 * there is just one.
 */
export async function findRuntime({ name, socketPath }: LocalNode['runtime']): Promise<number> {
  const program = name === 'docker' ? 'dockerd' : 'containerd';
  const pids: number[] = [];
  for (const pid of await ownProcesses((one) => readText(`/proc/${one}/comm`) === `${program}\n`)) {
    // A Docker on the same machine may run a containerd of its own.
    if (name === 'docker' || (await hasSocket(`/proc/${pid}`, socketPath).catch(() => false)))
      pids.push(pid);
  }
  if (pids[0] !== undefined && pids.length === 1) return pids[0];
  const found = pids.length === 0 ? 'none runs' : `${pids.length} run`;
  throw new SkeinError(
    'prerequisite-missing',
    `this needs one ${program}, but ${found} on the node`,
  );
}

/**
 * Rejects with prerequisite-missing if systemd would stop a running service along with `units`, as
 * it stops a docker.service that requires containerd. Nothing would start that service again.
 */
export async function requireNoDependents(units: readonly string[]): Promise<void> {
  for (const unit of units) {
    const lists = await Promise.all(
      ['RequiredBy', 'BoundBy'].map((name) => propertyOf(unit, name)),
    );
    for (const other of lists.join(' ').match(/\S+\.service/g) ?? []) {
      if (units.includes(other) || (await propertyOf(other, 'ActiveState')) !== 'active') continue;
      const text = `${other} would stop with ${unit}; stop it first, or use the action pause`;
      throw new SkeinError('prerequisite-missing', text);
    }
  }
}

/** Starts the daemon again, unless it or a successor runs. */
export async function reviveDaemon(daemon: Daemon): Promise<void> {
  if (await isAlive(daemon.id)) return;
  if (daemon.resetFile !== undefined && existsSync(daemon.resetFile)) return;
  if ('units' in daemon) {
    // Reset the start count, which docker.service limits. This fails for a unit that is not loaded,
    // which has no count to reset.
    await systemctl('reset-failed', ...daemon.units).catch(() => {});
    await systemctl('start', '--no-block', ...daemon.units);
    return;
  }
  const { launch } = daemon;
  if (launch.outputs.includes(null)) await delay(SUPERVISOR_WAIT_MS);
  const isSuccessor = (pid: number) =>
    [launch.title, launch.words.join(' ')].includes(titleOf(pid));
  if ((await ownProcesses(isSuccessor)).length > 0) return;
  if (launch.program.endsWith('/dockerd')) await removeStalePidFiles();
  await startAs(launch);
}

const listOf = (pid: number, file: 'cmdline' | 'environ'): string[] =>
  readText(`/proc/${pid}/${file}`).split('\0').slice(0, -1);

const titleOf = (pid: number): string => listOf(pid, 'cmdline').join(' ').trim();

async function launchOf(pid: number): Promise<Launch> {
  const variables = listOf(pid, 'environ').map((entry) => entry.split(/=(.*)/s, 2));
  const directory = await readlink(`/proc/${pid}/cwd`);
  return {
    // If an upgrade has replaced the executable, the kernel appends " (deleted)" to its path.
    program: (await readlink(`/proc/${pid}/exe`)).replace(/ \(deleted\)$/, ''),
    words: listOf(pid, 'cmdline'),
    title: titleOf(pid),
    env: Object.fromEntries(variables),
    directory: existsSync(directory) ? directory : '/',
    outputs: await Promise.all([1, 2].map((fd) => pathOf(`/proc/${pid}/fd/${fd}`))),
    groups: readText(`/proc/${pid}/cgroup`).trim().split('\n').flatMap(procsFileOf),
  };
}

/** Returns the path of an open file, or null if the file cannot be opened again by that path. */
async function pathOf(descriptor: string): Promise<string | null> {
  const path = await readlink(descriptor).catch(() => '');
  const [opened, named] = await Promise.all(
    [descriptor, path].map((one) => stat(one).catch(() => {})),
  );
  return named && named.ino === opened?.ino && named.dev === opened.dev ? path : null;
}

/**
 * Returns the `cgroup.procs` files for a line of /proc/PID/cgroup. Assumes that the hierarchies are
 * mounted where systemd and Docker mount them.
 */
function procsFileOf(line: string): string[] {
  const [, controllers = '', path = ''] = /^\d+:(?:name=)?([^:]*):(.*)$/.exec(line) ?? [];
  const hierarchies = controllers === '' ? ['.', 'unified'] : [controllers];
  const files = hierarchies.map((one) => `/sys/fs/cgroup/${one}${path}/cgroup.procs`);
  return files.filter((file) => existsSync(file));
}

/**
 * Returns the matching processes in our own pid and network namespaces, which excludes the
 * processes of pods and of other labs.
 */
async function ownProcesses(matches: (pid: number) => boolean): Promise<number[]> {
  const placeOf = async (pid: number | 'self') => {
    const links = ['pid', 'net'].map((name) => readlink(`/proc/${pid}/ns/${name}`).catch(() => ''));
    return `${await Promise.all(links)}`;
  };
  const own = await placeOf('self');
  const found: number[] = [];
  for (const pid of entriesOf('/proc').map(Number)) {
    if (pid > 0 && matches(pid) && (await placeOf(pid)) === own) found.push(pid);
  }
  return found;
}

async function removeStalePidFiles(): Promise<void> {
  for (const file of DOCKER_PID_FILES) {
    if ((await identify(Number(readText(file)))) === undefined) await rm(file, { force: true });
  }
}

async function startAs({ program, words, env, directory, outputs, groups }: Launch): Promise<void> {
  const flags = constants.O_WRONLY | constants.O_APPEND | constants.O_NOCTTY;
  const files = await Promise.all(
    outputs.map((path) => open(path ?? '/dev/null', flags).catch(() => open('/dev/null', flags))),
  );
  const [argv0 = program, ...args] = words;
  const stdio = ['ignore' as const, ...files.map(({ fd }) => fd)];
  const child = spawn(program, args, { argv0, env, stdio, cwd: directory, detached: true });
  await once(child, 'spawn');
  child.unref();
  // Ignore failures: a cgroup may have vanished with its last process, and the daemon must run
  // anyway.
  for (const file of groups) await writeFile(file, String(child.pid)).catch(() => {});
  await Promise.all(files.map((file) => file.close()));
}
