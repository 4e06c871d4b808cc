/**
 * The node's priority for CPU, memory and disk. A node without CPU time, or killed by the OOM
 * killer, loses leadership and its pods for a while; a pod that waits is only slow. So the node,
 * like a kubelet, sets its own priority at its start: it is the last to be killed, its threads have
 * a higher priority, and its cgroup a higher weight. All pods together weigh as much as one
 * ordinary thread on each processor (agents/node/pods/cgroups). Under systemd the unit sets the
 * same (`skein service`), and only its memory protection may be changed.
 */

import { readFile, writeFile } from 'node:fs/promises';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { raiseProcessPriority, raiseSession } from '../lib/linux/thread-priority.ts';
import type { Logger } from '../lib/logger.ts';
import { exists } from '../lib/missing-files.ts';
import { UNIT } from './node-process.ts';

/** The kubelet's value. Only -1000, which exempts a process from the OOM killer, is lower. */
export const OOM_SCORE_ADJUST = -999;
/** Ten times the default weight of a cgroup, for CPU and I/O, in units of cgroup v2. */
export const GROUP_WEIGHT = 1000;
/** The unit's MemoryLow: how much of the node's memory the kernel does not reclaim. */
export const PROTECTED_MIB = 512;

export type MachineFiles = {
  /** Default /proc/self. */
  readonly process?: string;
  /** Default /sys/fs/cgroup. */
  readonly groups?: string;
  /** Exists if systemd runs. Default /run/systemd/system. */
  readonly systemd?: string;
};

const MIB = 1024 * 1024;

/**
 * Remedies by how the node runs. None advises writing a unit file, because a file in /etc would
 * override the unit of the Debian package.
 */
const REMEDY = {
  foreground: 'stop this process, and let systemd run the node: skein up --service',
  service: 'compare its unit (systemctl cat skein) with the one that "skein service" prints',
  withoutSystemd: 'run it with these capabilities',
} as const;

/**
 * The files that hold a cgroup's weight, by controller. Which of them exist depends on the cgroup
 * version and the kernel's schedulers.
 */
const WEIGHTS = {
  cpu: [
    { file: 'cpu.weight', value: GROUP_WEIGHT },
    { file: 'cpu.shares', value: 10 * 1024 },
  ],
  io: [
    { file: 'io.weight', value: GROUP_WEIGHT },
    { file: 'io.bfq.weight', value: GROUP_WEIGHT },
    { file: 'blkio.bfq.weight', value: GROUP_WEIGHT },
    { file: 'blkio.weight', value: GROUP_WEIGHT },
  ],
} as const;

/**
 * Sets all priorities. Returns a warning with the remedy, and logs it, if one was not permitted;
 * otherwise undefined. Never rejects.
 */
export async function raiseOwnPriority(
  log: Logger,
  files: MachineFiles = {},
): Promise<string | undefined> {
  const { process: own = '/proc/self', groups = '/sys/fs/cgroup' } = files;
  const { systemd = '/run/systemd/system' } = files;
  const lacks: string[] = [];
  if (!(await lowerOomScore(own))) {
    lacks.push('it may be ended before its pods when memory runs out (no CAP_SYS_RESOURCE)');
  }
  if (!(await raiseProcessPriority())) {
    lacks.push('its threads wait for a processor like all others (no CAP_SYS_NICE)');
  }
  await raiseSession(own);
  const group = await readFile(join(own, 'cgroup'), 'utf8').catch(() => '');
  const hasSystemd = await exists(systemd);
  if (!hasSystemd) await setCgroupWeight(groups, group);
  else if (await hasDefaultWeight(groups, group)) {
    lacks.push('its cgroup has no higher CPU weight than any other');
  }
  if (lacks.length === 0) return undefined;
  const place = /\/skein\.service$/m.test(group) ? 'service' : 'foreground';
  const remedy = REMEDY[hasSystemd ? place : 'withoutSystemd'];
  const why = `Skein has no priority over its pods on this machine: ${lacks.join('; ')}; ${remedy}`;
  log.warn({}, why);
  return why;
}

/**
 * On a small machine, lowers the unit's MemoryLow until the next boot, unless an administrator has
 * set it. MemoryLow also protects the page cache. Left unchanged, it would keep every file that the
 * node has read in memory, while Docker and systemd read their code from disk again and again. This
 * is done at run time because a unit file cannot cap a fixed size at a share of the memory. Never
 * rejects.
 */
export async function fitMemoryProtection(log: Logger): Promise<void> {
  if (totalmem() > 2 * PROTECTED_MIB * MIB) return;
  const read = (path: string) => readFile(path, 'utf8').catch(() => '');
  if (!(await read('/proc/self/cgroup')).includes(`0::/${UNIT}\n`)) return;
  if (Number(await read(`/sys/fs/cgroup/${UNIT}/memory.low`)) !== PROTECTED_MIB * MIB) return;
  await runCommand('systemctl', ['set-property', '--runtime', UNIT, 'MemoryLow=25%']).catch(
    (error: unknown) => log.warn({ error: messageOf(error) }, 'failed to lower MemoryLow'),
  );
}

/**
 * Lowers this process's `oom_score_adj`, which programs started by the node inherit. Returns false
 * if that is not permitted.
 */
async function lowerOomScore(own: string): Promise<boolean> {
  const file = join(own, 'oom_score_adj');
  try {
    if (Number(await readFile(file, 'utf8')) > OOM_SCORE_ADJUST) {
      await writeFile(file, String(OOM_SCORE_ADJUST));
    }
    return true;
  } catch {
    return false;
  }
}

/** Sets the weight of this process's cgroups, unless they contain other processes. */
async function setCgroupWeight(base: string, membership: string): Promise<void> {
  for (const controller of ['cpu', 'io'] as const) {
    const group = groupOf(base, membership, controller);
    if (group === undefined || !(await isOurs(group))) continue;
    for (const { file, value } of WEIGHTS[controller]) {
      const path = join(group, file);
      const weight = await readWeight(path);
      if (weight !== undefined && weight < value) {
        await writeFile(path, String(value)).catch(() => {});
      }
    }
  }
}

/** True if systemd gives this process an ordinary weight. */
async function hasDefaultWeight(base: string, membership: string): Promise<boolean> {
  const group = groupOf(base, membership, 'cpu');
  if (group === undefined) return false;
  for (const { file, value } of WEIGHTS.cpu) {
    const weight = await readWeight(join(group, file));
    // A weight above the default was set by an administrator.
    if (weight !== undefined) return weight <= value / 10;
  }
  return false;
}

/**
 * Returns the directory of this process's cgroup for a controller (cgroups(7)); undefined for the
 * root, which has no weight.
 */
function groupOf(base: string, membership: string, controller: 'cpu' | 'io'): string | undefined {
  const lines = membership.split('\n').map((line) => /^\d+:([^:]*):(.*)$/.exec(line));
  const name = controller === 'io' ? 'blkio' : controller;
  const first = lines.find((line) => line?.[1]?.split(',').includes(name));
  const path = (first ?? lines.find((line) => line?.[1] === ''))?.[2] ?? '/';
  if (path === '/') return undefined;
  return join(base, first === undefined ? '' : name, path);
}

async function isOurs(group: string): Promise<boolean> {
  const processes = await readFile(join(group, 'cgroup.procs'), 'utf8').catch(() => '');
  return processes.trim() === String(process.pid);
}

/** Reads the first number in the file: `io.weight` has the word `default` before its number. */
async function readWeight(path: string): Promise<number | undefined> {
  const text = await readFile(path, 'utf8').catch(() => undefined);
  return text === undefined ? undefined : Number(/\d+/.exec(text)?.[0]);
}
