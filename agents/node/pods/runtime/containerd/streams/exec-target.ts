/** What exec and attach need to know of a container. */

import { basename } from 'node:path';
import type { Clock } from '../../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { correctOomScores } from '../../exec-oom-score.ts';
import type { Cri } from '../cri.ts';
import type { CriContainers } from '../cri-containers.ts';
import type { ContainerExecs } from './container-execs.ts';
import { bundleOf } from './exec-records.ts';

export type ExecComponents = {
  readonly cri: Cri;
  readonly clock: Clock;
  readonly containers: Pick<CriContainers, 'container'>;
  readonly execs: ContainerExecs;
};

export type ExecTarget = {
  readonly id: string;
  /** Undefined if the container's execs cannot be found (`bundleOf`). */
  readonly bundle: string | undefined;
  readonly hasStdin: boolean;
  readonly hasTerminal: boolean;
  /** Call it once a command has started. Never rejects. */
  correctOomScores(): Promise<void>;
};

/** Rejects with runtime-failed if containerd does not have the container. */
export async function execTarget(
  { containers }: ExecComponents,
  id: string,
  signal: AbortSignal,
): Promise<ExecTarget> {
  const info = (await containers.container(id, signal))?.info;
  if (!info) throw new SkeinError('runtime-failed', `containerd has no container ${id}`);
  const { pid = 0, config, runtimeOptions, runtimeSpec } = info;
  const isRunc = basename(runtimeOptions?.binary_name || 'runc') === 'runc';
  const score = runtimeSpec?.process?.oomScoreAdj ?? 0;
  return {
    id,
    bundle: await bundleOf(id, pid),
    hasStdin: config?.stdin ?? false,
    hasTerminal: config?.tty ?? false,
    correctOomScores: async () => (isRunc ? undefined : correctOomScores({ id, pid, score })),
  };
}
