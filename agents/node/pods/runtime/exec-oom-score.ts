/**
 * Gives the commands that are run in a container the container's `oom_score_adj`, as runc does.
 * Under crun they keep the score of containerd's shim, which is -998 on most machines. The kernel
 * would then kill any other process, also of other pods, before a command that takes all memory.
 */

import { readFile } from 'node:fs/promises';
import { readProcessStat } from '../../../../src/lib/linux/process-stat.ts';
import { Hierarchies } from '../cgroups/hierarchies.ts';
import { cgroupPaths } from '../usage/parse.ts';

/** A process may fork while its score is written, so the cgroup is searched again. */
const ROUNDS_MAX = 4;

const hierarchies = new Hierarchies();

/**
 * Changes all processes of the container that have the shim's score. Do not call it under runc: a
 * process there has that score only by its own choice, as the shims of a nested Docker do. `pid` is
 * the container's main process. Never rejects.
 */
export async function correctOomScores(container: {
  readonly id: string;
  readonly pid: number;
  readonly score: number;
}): Promise<void> {
  const { id, pid, score } = container;
  try {
    const paths = cgroupPaths(await readFile(`/proc/${pid}/cgroup`, 'utf8'), id);
    const path = paths.get('memory') ?? paths.get('');
    const shim = (await readProcessStat(pid))?.parent;
    const inherited = Number(await readFile(`/proc/${shim}/oom_score_adj`, 'utf8'));
    if (!path?.includes(id) || inherited === score) return;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      if ((await hierarchies.setOomScore(path, score, inherited)) === 0) return;
    }
  } catch {
    // The container has ended.
  }
}
