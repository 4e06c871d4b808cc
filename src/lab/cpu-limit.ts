/** Limits a process of a host to a share of one core, with the CPU quota of a cgroup. */

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { getPriority } from 'node:os';
import { isAlive, type ProcessId } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { exists } from '../lib/missing-files.ts';

const CGROUPS = '/sys/fs/cgroup';
const PERIOD_US = 100_000;
/** The kernel's smallest quota is 1 ms in a period. */
const PERCENT_MIN = 1;
/** The scheduler's weight at nice 0, and the factor by which each step of nice lowers it. */
const WEIGHT = { usual: 1024, step: 1.25 };

/** Where a cgroup keeps its quota, and the word that stands for no quota. */
type Quota = { readonly directory: string; readonly file: string; readonly none: string };

/**
 * Moves the process with all its threads into the cgroup `group`, such as `/name`, and gives that
 * cgroup `percent` of one core. Programs that the process starts afterwards share the limit.
 */
export async function limitCpu(group: string, id: ProcessId, percent: number): Promise<void> {
  if (!(percent >= PERCENT_MIN && percent <= 100)) {
    const text = `a share of a core is ${PERCENT_MIN} to 100 percent, not ${percent}`;
    throw new SkeinError('config-invalid', `${text}; skein lab heal removes the limit`);
  }
  const { directory, file } = await quotaOf(group);
  if (await isUnified()) await writeFile(`${CGROUPS}/cgroup.subtree_control`, '+cpu');
  await mkdir(directory, { recursive: true });
  await writeFile(file, String(Math.round((PERIOD_US * percent) / 100)));
  await keepWeight(directory, getPriority(id.pid));
  await writeFile(`${directory}/cgroup.procs`, String(id.pid));
}

/** Removes the limit of the cgroup, if the cgroup exists. Its processes stay in the cgroup. */
export async function liftCpuLimit(group: string): Promise<void> {
  const { file, none } = await quotaOf(group);
  if (await exists(file)) await writeFile(file, none);
}

/** Returns the percentage of one core to which `limitCpu` has limited the process, if it has. */
export async function cpuLimitOf(
  group: string,
  id: ProcessId | undefined,
): Promise<number | undefined> {
  const { directory, file } = await quotaOf(group);
  const read = (path: string) => readFile(path, 'utf8').catch(() => '');
  const members = (await read(`${directory}/cgroup.procs`)).split('\n');
  if (!members.includes(String(id?.pid)) || !(await isAlive(id))) return undefined;
  const quotaUs = Number.parseInt(await read(file), 10);
  return quotaUs > 0 ? (quotaUs * 100) / PERIOD_US : undefined;
}

/**
 * A nice value counts only within a cgroup. The cgroup gets the same weight, since the process would
 * otherwise compete with a third of its usual weight, even after the limit has been lifted.
 */
async function keepWeight(directory: string, nice: number): Promise<void> {
  if (await isUnified()) return writeFile(`${directory}/cpu.weight.nice`, String(nice));
  const shares = Math.round(WEIGHT.usual / WEIGHT.step ** nice);
  return writeFile(`${directory}/cpu.shares`, String(shares));
}

const isUnified = (): Promise<boolean> => exists(`${CGROUPS}/cgroup.controllers`);

async function quotaOf(group: string): Promise<Quota> {
  if (await isUnified()) {
    return { directory: `${CGROUPS}${group}`, file: `${CGROUPS}${group}/cpu.max`, none: 'max' };
  }
  const directory = `${CGROUPS}/cpu${group}`;
  return { directory, file: `${directory}/cpu.cfs_quota_us`, none: '-1' };
}
