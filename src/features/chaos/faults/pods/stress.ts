/**
 * Runs stress-ng in the cgroups of a container, so that it competes with the container's processes
 * within the container's limits. It stays outside the container's namespaces, where the container
 * cannot reach it, and has no privileges and no network.
 */

import { readFile } from 'node:fs/promises';
import { totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import {
  type ContainerProcess,
  cgroupsOf,
  cgroupWith,
} from '../../../../extension/containers/container-cgroups.ts';
import type { FaultLease } from '../../../../faults/types.ts';
import { findProgram } from '../../../../lib/linux/find-program.ts';
import { parseCpuTicks, parseProcessStat } from '../../../../lib/linux/process-stat.ts';

export type Stress = {
  /** The name under which the lease records the stress-ng process. */
  readonly name: string;
  /** The arguments of stress-ng, which the caller has validated. */
  readonly args: readonly string[];
  /**
   * The `oom_score_adj` of stress-ng. Unless negative, it is raised to at least the container's.
   */
  readonly oomScoreAdj: number;
};

export type StressUsage = { readonly cpuSeconds: number; readonly memoryBytes: number };

/**
 * The user id of stress-ng. Not `nobody`: stress-ng could then signal or trace the processes of
 * pods that run as `nobody`.
 */
const USER = '2147480000';
const TICKS_PER_SECOND = 100;

/**
 * Joins the cgroups and runs the command. Its arguments are the `oom_score_adj`, the `cgroup.procs`
 * files, `--`, and the command.
 */
const ENTER_SCRIPT = `
set -e
busybox renice 0 -p $$
echo "$1" > /proc/self/oom_score_adj
shift
while [ "$1" != -- ]; do echo $$ > "$1"; shift; done
shift
exec "$@"`;

/** Creates the directory $1 for USER. Fails if another user has already put something there. */
const DIRECTORY_SCRIPT = `
[ "$(stat -c %u "$1" 2> /dev/null)" = ${USER} ] || { mkdir -m 700 "$1" && chown -h ${USER} "$1"; }`;

/** Starts stress-ng, unless it already runs. It is killed when the container ends. */
export async function startStress(
  lease: FaultLease,
  container: ContainerProcess,
  { name, args, oomScoreAdj }: Stress,
): Promise<void> {
  const stressNg = findProgram({ program: 'stress-ng', package: 'stress-ng' });
  const [unshare = '', setpriv = ''] = ['unshare', 'setpriv'].map((program) =>
    findProgram({ program, package: 'util-linux' }),
  );
  const cgroups = await cgroupsOf(container);
  for (const controller of ['cpu', 'memory']) cgroupWith(cgroups, controller);
  const own = Number(await readFile(`/proc/${container.pid}/oom_score_adj`, 'utf8'));
  const score = oomScoreAdj < 0 ? oomScoreAdj : Math.max(oomScoreAdj, own, 0);
  const files = cgroups.map(({ leaf }) => join(leaf, 'cgroup.procs'));
  const directory = args.includes('--hdd') ? await diskDirectory(lease) : '/tmp';
  const command = [
    ...[unshare, '--net', '--ipc', setpriv, `--reuid=${USER}`, `--regid=${USER}`],
    ...['--clear-groups', '--no-new-privs', '--inh-caps=-all', '--bounding-set=-all'],
    ...[stressNg, '--temp-path', directory, '--no-oom-adjust', '--timeout', '0', ...args],
  ];
  const enter = ['-c', ENTER_SCRIPT, 'stress', String(score), ...files, '--', ...command];
  await lease.start({ name, command: ['busybox', 'sh', ...enter], process: container.pid });
}

/**
 * Returns the CPU time and memory that the process group `group` uses in the container's cgroup.
 */
export async function stressUsage(
  container: ContainerProcess,
  group: number,
): Promise<StressUsage> {
  const { leaf } = cgroupWith(await cgroupsOf(container), 'memory');
  const pids = (await read(join(leaf, 'cgroup.procs'))).split('\n').filter((pid) => pid !== '');
  const usage = { cpuSeconds: 0, memoryBytes: 0 };
  for (const pid of pids) {
    const stat = await read(`/proc/${pid}/stat`);
    if (parseProcessStat(stat)?.group !== group) continue;
    const kib = /^RssAnon:\s+(\d+)/m.exec(await read(`/proc/${pid}/status`))?.[1];
    usage.cpuSeconds += parseCpuTicks(stat) / TICKS_PER_SECOND;
    usage.memoryBytes += Number(kib ?? 0) * 1024;
  }
  return usage;
}

/** The least memory limit of the container, of the cgroups above it, and of the machine. */
export async function memoryLimitOf(container: ContainerProcess): Promise<number> {
  const { controllers, leaf } = cgroupWith(await cgroupsOf(container), 'memory');
  const file = controllers.length > 0 ? 'memory.limit_in_bytes' : 'memory.max';
  let least = totalmem();
  for (let directory = leaf; directory !== '/sys/fs'; directory = dirname(directory)) {
    least = Math.min(least, Number.parseInt(await read(join(directory, file)), 10) || least);
  }
  return least;
}

/**
 * Creates the directory for disk stress. stress-ng unlinks its files at once, so a power cut leaves
 * only empty directories behind.
 */
async function diskDirectory(lease: FaultLease): Promise<string> {
  const path = `/var/tmp/skein-stress-${lease.id}`;
  const undo = ['rm', '-rf', '--one-file-system', path] as const;
  await lease.change({
    name: 'directory',
    apply: ['sh', '-c', DIRECTORY_SCRIPT, 'sh', path],
    undo,
  });
  return path;
}

const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');
