/**
 * Faults that leave a host's Skein process or runtime alive but unable to work. The kernel is the
 * only record of these faults, so each fault ends with its process.
 */

import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { identify, isAlive, isPaused, type ProcessId, resumeProcess } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { cpuLimitOf, liftCpuLimit } from './cpu-limit.ts';
import { limitedCgroupOf } from './host.ts';
import { endAllIn } from './host-processes.ts';
import { endOf, launch, waitFor } from './launch.ts';
import type { HostPlan, LabPlan } from './plan.ts';
import type { HostProcesses } from './state.ts';

export type ProcessFaults = {
  readonly isPaused: boolean;
  /** The main thread is stopped, and the other threads run. */
  readonly isStalled: boolean;
  readonly isOutOfDescriptors: boolean;
  /** The share of one core to which Skein is limited. Default: no limit. */
  readonly cpuPercent?: number | undefined;
  readonly isRuntimePaused: boolean;
};

const HOLDER = fileURLToPath(new URL('./thread-holder.ts', import.meta.url));
/** Node.js holds the descriptors below this number from its start, and never closes them. */
const DESCRIPTORS_WHEN_EXHAUSTED = 16;

/** Stops the main thread of the host's process `skein`, as a system call that hangs would. */
export async function stallMainThread(host: HostPlan, skein: ProcessId): Promise<void> {
  if (await isStalled(skein)) return;
  const start = { what: `the stall of ${host.name}`, logFile: `${host.dir}/stall.log` };
  // In the host's network namespace, the holder counts as a process of the host and ends with it.
  const args = [`--net=/run/netns/${host.netns}`, process.execPath, HOLDER, String(skein.pid)];
  const holder = await identify((await launch({ ...start, program: 'nsenter', args })).pid ?? 0);
  if (holder) return waitFor({ ...start, process: holder }, () => isStalled(skein));
  throw new SkeinError('command-failed', `${start.what} ended${await endOf(start.logFile)}`);
}

/** Makes every call of the process that needs a new file descriptor fail with EMFILE. */
export function exhaustDescriptors(skein: ProcessId): Promise<void> {
  return setDescriptorLimit(skein, String(DESCRIPTORS_WHEN_EXHAUSTED));
}

/** Ends all `ProcessFaults` of a host. */
export async function healProcesses(
  plan: LabPlan,
  host: HostPlan,
  { skein, dockerd, containerd }: HostProcesses,
): Promise<void> {
  await liftCpuLimit(limitedCgroupOf(plan, host));
  if (await isStalled(skein)) await endAllIn(host.netns, HOLDER);
  const { soft, hard } = await descriptorLimitsOf(skein);
  // Node.js raises its soft limit to the hard limit when it starts.
  if (skein && hard && soft === DESCRIPTORS_WHEN_EXHAUSTED) await setDescriptorLimit(skein, hard);
  await resumeProcess(skein);
  await resumeProcess(containerd ?? dockerd);
}

/** Returns the current faults of a host's processes. */
export async function observeProcessFaults(
  plan: LabPlan,
  host: HostPlan,
  { skein, dockerd, containerd }: HostProcesses,
): Promise<ProcessFaults> {
  const runtime = containerd ?? dockerd;
  return {
    isPaused: skein !== undefined && (await isPaused(skein)),
    isStalled: await isStalled(skein),
    isOutOfDescriptors: (await descriptorLimitsOf(skein)).soft === DESCRIPTORS_WHEN_EXHAUSTED,
    cpuPercent: await cpuLimitOf(limitedCgroupOf(plan, host), skein),
    isRuntimePaused: runtime !== undefined && (await isPaused(runtime)),
  };
}

async function isStalled(id: ProcessId | undefined): Promise<boolean> {
  return /^State:\s*t/m.test(await readProcessFile(id, 'status'));
}

async function descriptorLimitsOf(id: ProcessId | undefined) {
  const limits = await readProcessFile(id, 'limits');
  const [, soft, hard] = /^Max open files\s+(\S+)\s+(\S+)/m.exec(limits) ?? [];
  return { soft: Number(soft), hard };
}

/** Runs as the process's user: without CAP_SYS_RESOURCE, root may not set another user's limits. */
async function setDescriptorLimit(id: ProcessId, soft: string): Promise<void> {
  const status = await readProcessFile(id, 'status');
  const idOf = (field: string) => new RegExp(`^${field}:\\s*(\\d+)`, 'm').exec(status)?.[1] ?? 0;
  const asOwner = [`--reuid=${idOf('Uid')}`, `--regid=${idOf('Gid')}`, '--clear-groups'];
  await runCommand('setpriv', [...asOwner, 'prlimit', `--pid=${id.pid}`, `--nofile=${soft}:`]);
}

/** Returns a file of the process in /proc, or no text if the process has ended. */
async function readProcessFile(id: ProcessId | undefined, file: string): Promise<string> {
  return (await isAlive(id)) ? readFile(`/proc/${id?.pid}/${file}`, 'utf8').catch(() => '') : '';
}
