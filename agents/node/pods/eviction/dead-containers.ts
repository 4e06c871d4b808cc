/** Garbage collection of dead containers, under DiskPressure or by age. */

import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { Slices } from '../../../../src/lib/slices.ts';
import { withTimeout } from '../common/deadlines.ts';
import { groupByUid, nodeFilter, ownedBy } from '../common/labels.ts';
import type { Pod } from '../kinds.ts';
import type { ContainerRuntime, ContainerSummary } from '../ports.ts';

type Latest = Pick<ContainerSummary, 'createdAtMs'> & { readonly restartCount: number };

/**
 * Exited containers that are kept only for their logs: all of terminated pods, and otherwise all
 * but the latest attempt, which decides about restarts. With `endedByMs`, only those known to have
 * exited by then. Pure.
 */
export function deadContainers(
  containers: readonly ContainerSummary[],
  pods: readonly Pod[],
  endedByMs = Number.POSITIVE_INFINITY,
): readonly string[] {
  const phases = new Map(pods.map(({ metadata, status }) => [metadata.uid ?? '', status?.phase]));
  const ends = new Map(pods.flatMap(endsOf));
  const latest = new Map<string, Latest>();
  const runOf = (labels: ContainerSummary['labels']) => {
    const { podUid = '', container = '', restartCount = 0 } = ownedBy(labels) ?? {};
    return { podUid, key: `${podUid}/${container}`, restartCount };
  };
  for (const { labels, createdAtMs } of containers) {
    const { key, restartCount } = runOf(labels);
    if (restartCount >= (latest.get(key)?.restartCount ?? 0)) {
      latest.set(key, { restartCount, createdAtMs });
    }
  }
  const dead = containers.filter(({ id, labels, state }) => {
    const { podUid, key, restartCount } = runOf(labels);
    if (state !== 'exited' || !phases.has(podUid)) return false;
    const phase = phases.get(podUid);
    const over = phase === 'Succeeded' || phase === 'Failed';
    const last = latest.get(key);
    // An attempt had exited when the latest one was created.
    const next = last !== undefined && restartCount < last.restartCount ? last : undefined;
    const endedAtMs = ends.get(id) ?? next?.createdAtMs ?? Number.POSITIVE_INFINITY;
    return (over || next !== undefined) && endedAtMs <= endedByMs;
  });
  return dead.map(({ id }) => id);
}

/** The finishedAt of each container in the pod's status. */
function endsOf({ status }: Pod): [id: string, atMs: number][] {
  const { containerStatuses, initContainerStatuses, ephemeralContainerStatuses } = status ?? {};
  const all = [containerStatuses, initContainerStatuses, ephemeralContainerStatuses].flat();
  return all
    .flatMap((one) => [one?.state?.terminated, one?.lastState?.terminated])
    .flatMap((ended) => {
      const id = ended?.containerID?.split('://')[1];
      const atMs = Date.parse(`${ended?.finishedAt}`);
      return id === undefined || Number.isNaN(atMs) ? [] : [[id, atMs]];
    });
}

export type DeadContainerDeps = {
  readonly runtime: Pick<ContainerRuntime, 'list' | 'remove'>;
  readonly clock: Clock;
  readonly nodeName: string;
  readonly log: Logger;
};

/** Removes the dead containers of known pods; one that cannot be removed stays. Rejects when they cannot be listed. */
export async function removeDeadContainers(
  { runtime, clock, nodeName, log }: DeadContainerDeps,
  podOf: (uid: string) => Pod | undefined,
  { signal, endedByMs }: { readonly signal: AbortSignal; readonly endedByMs?: number },
): Promise<void> {
  const call = { clock, signal };
  const found = await withTimeout('list', call, (inner) =>
    runtime.list(nodeFilter(nodeName), inner),
  );
  const dead: string[] = [];
  const slices = new Slices(clock);
  for (const [uid, containers] of groupByUid(found)) {
    const pod = podOf(uid);
    if (pod) dead.push(...deadContainers(containers, [pod], endedByMs));
    if (slices.isOver) await slices.rest();
  }
  for (const id of dead) {
    try {
      await withTimeout('remove', call, (inner) => runtime.remove(id, inner));
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ container: id, error: messageOf(error) }, 'removing a dead container failed');
    }
  }
}
