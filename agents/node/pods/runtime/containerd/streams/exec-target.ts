/** What exec and attach need to know of a container. None of it changes while the container runs. */

import { basename } from 'node:path';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { type Cri, callUnlessAbsent } from '../cri.ts';
import { verboseInfoOf } from '../cri-status.ts';
import { type ProcessSpec, processSpecIn } from './process-spec.ts';

export type ExecTarget = {
  readonly id: string;
  /** Of the main process. */
  readonly pid: number;
  readonly process: ProcessSpec;
  readonly hasStdin: boolean;
  readonly hasTerminal: boolean;
  readonly isRunc: boolean;
  /** The container's `oom_score_adj`. */
  readonly score: number;
};

/** Rejects with runtime-failed unless the container runs. */
export async function execTarget(cri: Cri, id: string, signal: AbortSignal): Promise<ExecTarget> {
  const found = await callUnlessAbsent('inspecting the container', signal, (options) =>
    cri.runtime.containerStatus({ containerId: id, verbose: true }, options),
  );
  if (!found?.status) throw new SkeinError('runtime-failed', `containerd has no container ${id}`);
  const { pid, config, runtimeOptions, runtimeSpec } = verboseInfoOf(found.info);
  const process = pid ? processSpecIn(found.info['info'] ?? '') : undefined;
  if (!pid || !process) {
    throw new SkeinError('runtime-failed', `the container ${id} is not running`);
  }
  return {
    id: found.status.id,
    pid,
    process,
    hasStdin: config?.stdin ?? false,
    hasTerminal: config?.tty ?? false,
    isRunc: basename(runtimeOptions?.binary_name || 'runc') === 'runc',
    score: runtimeSpec?.process?.oomScoreAdj ?? 0,
  };
}
