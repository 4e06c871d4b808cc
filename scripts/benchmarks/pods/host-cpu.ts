/** Counts the CPU time of all processes of a lab's host, including short-lived ones. */

import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { cgroupOf } from '../../../src/lab/host.ts';
import { processesIn } from '../../../src/lab/host-processes.ts';
import { daemonOf } from '../../../src/lab/host-runtime.ts';
import { hostOf } from '../../../src/lab/plan.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { readProcessStat } from '../../../src/lib/linux/process-stat.ts';

/**
 * CPU time in milliseconds. `runtime` covers dockerd, containerd, the shims, and runc or crun.
 * `skein` is the Skein process. The CNI plugins count for the program that runs them: Skein with
 * Docker, otherwise containerd. The rest of `all` is spent in the pods' cgroups.
 */
export type HostCpu = { readonly all: number; readonly skein: number; readonly runtime: number };

const IS_V2 = existsSync('/sys/fs/cgroup/cgroup.controllers');
const HIERARCHY = IS_V2 ? '/sys/fs/cgroup' : '/sys/fs/cgroup/cpuacct';

/**
 * Moves the host's processes into two new cgroups, `skein` and `runtime`. They are below the cgroup
 * of the host's containers, so the lab removes them when it goes down. The host must have no pods
 * yet. Returns a function that reads the CPU times.
 */
export async function meterHost(lab: string, name: string): Promise<() => Promise<HostCpu>> {
  const { plan, state } = await loadLab(lab);
  const host = hostOf(plan, name);
  const root = `${HIERARCHY}${cgroupOf(plan, host)}`;
  const daemon = state.hosts[name]?.[daemonOf(state, name)]?.pid;
  for (const part of ['skein', 'runtime']) await mkdir(`${root}/${part}`, { recursive: true });
  for (const { pid } of await processesIn(host.netns)) {
    const parent = (await readProcessStat(pid))?.parent;
    const part = pid === daemon || parent === daemon ? 'runtime' : 'skein';
    await writeFile(`${root}/${part}/cgroup.procs`, String(pid)).catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    });
  }
  return async () => ({
    all: await usedMs(root),
    skein: await usedMs(`${root}/skein`),
    runtime: await usedMs(`${root}/runtime`),
  });
}

async function usedMs(group: string): Promise<number> {
  if (!IS_V2) return Number(await readFile(`${group}/cpuacct.usage`, 'utf8')) / 1e6;
  return Number(/^usage_usec (\d+)/m.exec(await readFile(`${group}/cpu.stat`, 'utf8'))?.[1]) / 1e3;
}
