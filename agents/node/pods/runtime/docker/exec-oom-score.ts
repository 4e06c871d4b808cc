/**
 * Gives the commands that are run in a container the container's `oom_score_adj`, as runc does.
 * Under crun they keep the score of containerd's shim, which is -998 on most machines. The kernel
 * would then kill any other process, also of other pods, before a command that takes all memory.
 */

import { readFile } from 'node:fs/promises';
import type Docker from 'dockerode';
import { readProcessStat } from '../../../../../src/lib/linux/process-stat.ts';
import { Hierarchies } from '../../cgroups/hierarchies.ts';
import { cgroupPaths } from '../../usage/parse.ts';

/** A process may fork while its score is written, so the cgroup is searched again. */
const ROUNDS_MAX = 4;

/** The names under which Docker knows its own runc. */
const RUNC = ['runc', 'io.containerd.runc.v2'];

const hierarchies = new Hierarchies();

/**
 * After `untilStarted` has resolved, changes all processes of the container that have the shim's
 * score. Under runc it changes none, since a process there has that score only by its own choice,
 * as the shims of a nested Docker do. Never rejects.
 */
export async function correctOomScores(
  container: Docker.Container,
  untilStarted: () => Promise<unknown>,
): Promise<void> {
  try {
    const { Id, State, HostConfig } = await container.inspect();
    if (RUNC.includes(HostConfig.Runtime ?? '')) return;
    await untilStarted();
    const paths = cgroupPaths(await readFile(`/proc/${State.Pid}/cgroup`, 'utf8'), Id);
    const path = paths.get('memory') ?? paths.get('');
    const shim = (await readProcessStat(State.Pid))?.parent;
    const inherited = Number(await readFile(`/proc/${shim}/oom_score_adj`, 'utf8'));
    const { OomScoreAdj: score = 0 } = HostConfig;
    if (!path?.includes(Id) || inherited === score) return;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      if ((await hierarchies.setOomScore(path, score, inherited)) === 0) return;
    }
  } catch {
    // The container has ended, or Docker has.
  }
}
