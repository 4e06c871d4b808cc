/** Garbage collection of dead containers, under DiskPressure or by age. */

import { type Clock, fromMachineMs } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { TimeBudget } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Pod } from '../../../common/kinds.ts';
import { containerStatusesOf, runtimeIdOf } from '../common/container-statuses.ts';
import { withTimeout } from '../common/deadlines.ts';
import { groupByUid, nodeFilter, ownedBy } from '../common/labels.ts';
import type { ContainerRuntime, ContainerSummary } from '../ports.ts';

type Latest = Pick<ContainerSummary, 'createdAtMs'> & { readonly restartCount: number };

/**
 * Selects the exited containers of a pod that are kept only for their logs. For a terminated pod
 * that is all of them. Otherwise the latest attempt of each container stays, because restart
 * decisions depend on it. With `endedByMs`, only containers known to have exited by then are
 * selected. Pure.
 */
function deadContainers(
  containers: readonly ContainerSummary[],
  pod: Pod,
  endedByMs = Number.POSITIVE_INFINITY,
): readonly string[] {
  const phase = pod.status?.phase;
  const over = phase === 'Succeeded' || phase === 'Failed';
  const ends = new Map(endsOf(pod));
  const latest = new Map<string, Latest>();
  for (const { labels, createdAtMs } of containers) {
    const { container = '', restartCount = 0 } = ownedBy(labels) ?? {};
    if (restartCount >= (latest.get(container)?.restartCount ?? 0)) {
      latest.set(container, { restartCount, createdAtMs });
    }
  }
  const dead = containers.filter(({ id, labels, state }) => {
    if (state !== 'exited') return false;
    const { container = '', restartCount = 0 } = ownedBy(labels) ?? {};
    const last = latest.get(container);
    // An earlier attempt must have exited by the time the latest one was created. Use that time if
    // the status has no finishedAt.
    const next = last !== undefined && restartCount < last.restartCount ? last : undefined;
    const endedAtMs = ends.get(id) ?? next?.createdAtMs ?? Number.POSITIVE_INFINITY;
    return (over || next !== undefined) && endedAtMs <= endedByMs;
  });
  return dead.map(({ id }) => id);
}

/** The finishedAt of each container in the pod's status. */
function endsOf(pod: Pod): [id: string, atMs: number][] {
  return containerStatusesOf(pod)
    .flatMap(({ state, lastState }) => [state, lastState])
    .flatMap((state) => {
      const id = runtimeIdOf(state);
      const atMs = Date.parse(`${state?.terminated?.finishedAt}`);
      return id === undefined || Number.isNaN(atMs) ? [] : [[id, atMs]];
    });
}

export type DeadContainerDeps = {
  readonly runtime: Pick<ContainerRuntime, 'list' | 'remove'>;
  readonly clock: Clock;
  readonly nodeName: string;
  readonly log: Logger;
};

/**
 * Removes the dead containers of known pods. A failed removal is logged and skipped. Rejects if the
 * containers cannot be listed.
 */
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
  const timeBudget = new TimeBudget(clock);
  for (const [uid, containers] of groupByUid(found)) {
    const pod = podOf(uid);
    const converted = containers.map((one) => ({
      ...one,
      createdAtMs: fromMachineMs(clock, one.createdAtMs),
    }));
    if (pod) dead.push(...deadContainers(converted, pod, endedByMs));
    if (timeBudget.isSpent) await timeBudget.yieldNow();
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
