/**
 * One lab host: namespaces for network, mounts, processes, IPC and host name. Process 1 of its
 * pid namespace keeps the others alive: when it dies the kernel kills everything on the host,
 * containers included, and unmounts its mounts. Only the network namespace has a name, so that it
 * can be connected.
 */

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rmdir, writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { type ProcessId, signalProcess, waitGone } from '../faults/signals.ts';
import { POWER_SWITCH } from '../faults/whole-machine.ts';
import { SkeinError } from '../lib/errors.ts';
import { ifMissing } from '../lib/missing-files.ts';
import { shellQuote } from '../lib/shell-quote.ts';
import { commandEnvironment, daemonEnvironment } from './environment.ts';
import { endAllIn, processesIn } from './host-processes.ts';
import { rootScript } from './host-root.ts';
import { childOf, launch, START_DEADLINE_MS, waitFor } from './launch.ts';
import { findMachineFiles, type MachineFiles } from './machine-files.ts';
import type { HostPlan, LabPlan } from './plan.ts';
import type { HostProcesses } from './state.ts';
import { waitUntil } from './wait.ts';

const CGROUPS = '/sys/fs/cgroup';
/** The errors for a path that is no cgroup. ENODEV means that the cgroup is being removed. */
const ABSENT = new Set<string | undefined>(['ENOENT', 'ENOTDIR', 'ENODEV']);
/** A shell's exit code for a program killed by a signal is this plus the signal's number. */
const SIGNAL_EXIT_BASE = 128;

/** On a host with containerd, this folder of links to its programs comes first on the PATH. */
export const HOST_PROGRAMS = '/run/lab-programs';

/** The namespaces that process 1 creates, as flags of unshare and nsenter. */
const NAMESPACES = ['--mount', '--pid', '--uts', '--ipc'];

/** The script of process 1: enters the host's root, then reaps orphans until it is killed. */
function initScript(host: HostPlan, machine: MachineFiles): string {
  return [
    'set -e',
    ...rootScript(host, machine),
    `echo ${shellQuote(host.name)} > /proc/sys/kernel/hostname`,
    `mkfifo -m 600 ${POWER_SWITCH} && exec 3<> ${POWER_SWITCH}`,
    'echo up > /run/host-ready',
    'set +e',
    'while :; do sleep 2147483647 & wait $!; done',
  ].join('\n');
}

/** Returns the arguments of nsenter that precede a command on a host. */
export function enterHost(init: ProcessId, inherited = process.env): string[] {
  const environment = ['env', ...commandEnvironment(inherited)];
  if (existsSync(pathInHost(init, HOST_PROGRAMS))) {
    const path = inherited['PATH'] ?? daemonEnvironment(process.env)['PATH'];
    environment.push(`PATH=${HOST_PROGRAMS}:${path}`);
  }
  return ['-t', String(init.pid), '--net', ...NAMESPACES, '--', ...environment];
}

/** Returns the machine's path of a path inside the host. */
export function pathInHost(init: ProcessId, path: string): string {
  return `/proc/${init.pid}/root${path}`;
}

/** Starts process 1 of a connected host; its mounts take a moment (waitForInit). */
export async function startInit(host: HostPlan): Promise<ProcessId> {
  await mkdir(host.dir, { recursive: true, mode: 0o700 });
  const unshare = [...NAMESPACES, '--fork', '--mount-proc', '--kill-child'];
  const script = `${host.dir}/init.sh`;
  await writeFile(script, initScript(host, await findMachineFiles()));
  const start = {
    what: `host ${host.name}`,
    program: 'nsenter',
    args: [`--net=/run/netns/${host.netns}`, 'unshare', ...unshare, 'bash', script],
    logFile: `${host.dir}/init.log`,
  };
  return childOf(await launch(start), start);
}

/** Waits until a started host has all mounts. */
export async function waitForInit(host: HostPlan, init: ProcessId): Promise<void> {
  const ready = pathInHost(init, '/run/host-ready');
  const waiting = { what: `host ${host.name}`, logFile: `${host.dir}/init.log`, process: init };
  await waitFor(waiting, () =>
    readFile(ready, 'utf8').then(
      (text) => text === 'up\n',
      () => false,
    ),
  );
}

/** Kills everything on the host at once, as a power cut does. */
export async function killHost(
  plan: LabPlan,
  host: HostPlan,
  { init }: HostProcesses,
): Promise<void> {
  await signalProcess(init, 'SIGKILL');
  // nsenter runs outside the host's pid namespace, and stops itself when its child is paused. If
  // the child was resumed from inside the host, nsenter is still stopped, so resume it.
  for (const process of await processesIn(host.netns)) await signalProcess(process, 'SIGCONT');
  await thawContainers(plan, host);
  const gone = await waitGone(init, START_DEADLINE_MS);
  await endAllIn(host.netns);
  // A stopped nsenter does not reap its child, and init cannot exit until that child is reaped.
  // `endAllIn` has killed any such nsenter, so wait for init once more.
  if (gone || (await waitGone(init, START_DEADLINE_MS))) return;
  throw new SkeinError('deadline-exceeded', `process ${init?.pid} of a host outlives SIGKILL`);
}

/**
 * Thaws the containers that a pod-failure fault, a backup or `docker pause` has frozen. With cgroup
 * v1, a frozen process dies of SIGKILL only after it is thawed.
 */
async function thawContainers(plan: LabPlan, host: HostPlan): Promise<void> {
  for (const group of await cgroupsIn(`${CGROUPS}/freezer${cgroupOf(plan, host)}`)) {
    // The group's container may be gone by now.
    await writeFile(`${group}/freezer.state`, 'THAWED').catch(() => {});
  }
}

/** Runs a program on the host in this terminal; resolves with its exit code, as in a shell. */
export function execInHost(init: ProcessId, command: readonly string[]): Promise<number> {
  return new Promise((resolve, reject) => {
    const child = spawn('nsenter', [...enterHost(init), ...command], { stdio: 'inherit' });
    // Ctrl-C is for the program, which decides whether to exit, and with which code.
    const leave = () => {};
    process.on('SIGINT', leave);
    child.once('error', reject);
    child.once('exit', (code, signal) => {
      process.off('SIGINT', leave);
      resolve(signal ? SIGNAL_EXIT_BASE + constants.signals[signal] : (code ?? 1));
    });
  });
}

/** Returns the parent cgroup of the host's containers. */
export function cgroupOf(plan: LabPlan, host: HostPlan): string {
  return `/skein-lab-${plan.name}-${host.name}`;
}

/** Returns the cgroup in which `skein lab cpu` limits the host's Skein process. */
export function limitedCgroupOf(plan: LabPlan, host: HostPlan): string {
  return `${cgroupOf(plan, host)}.limited`;
}

/** The cgroups of killed processes remain for a moment. */
const CGROUPS_DEADLINE_MS = 5_000;

/** Removes the cgroups of the host; the host must be dead. */
export async function removeCgroups(plan: LabPlan, host: HostPlan): Promise<void> {
  const groups = [cgroupOf(plan, host), limitedCgroupOf(plan, host)];
  // cgroup v1 has a tree per controller, v2 one for all.
  const controllers = await readdir(CGROUPS).catch(ifMissing([]));
  const trees = [CGROUPS, ...controllers.map((name) => `${CGROUPS}/${name}`)];
  const roots = trees.flatMap((tree) => groups.map((group) => tree + group));
  const remove = async (): Promise<boolean> => {
    const paths = (await Promise.all(roots.map(cgroupsIn))).flat();
    // A cgroup is busy until its last process has ended.
    for (const path of paths) await rmdir(path).catch(() => {});
    return paths.length === 0;
  };
  const options = { deadlineMs: CGROUPS_DEADLINE_MS };
  await waitUntil(`the control groups of ${host.name} to go`, remove, options).catch(() => {});
}

/** Returns the cgroup `root` and all below it, children first. Skips cgroups that vanish meanwhile. */
async function cgroupsIn(root: string): Promise<string[]> {
  const entries = await readdir(root, { withFileTypes: true }).catch(
    (error: NodeJS.ErrnoException) => {
      if (ABSENT.has(error.code)) return undefined;
      throw error;
    },
  );
  if (entries === undefined) return [];
  const children = entries.filter((entry) => entry.isDirectory());
  const below = await Promise.all(children.map(({ name }) => cgroupsIn(`${root}/${name}`)));
  return [...below.flat(), root];
}
