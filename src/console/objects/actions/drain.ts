/** Decides which pods a drain evicts, and evicts them, by the rules of `kubectl drain`. */

import type { Pod } from '../../../resources/generated/kinds.ts';
import { hasCode, isTransient, messageOf } from '../../api/errors.ts';

type Plan = {
  readonly evict: readonly Pod[];
  /**
   * Pods that are not evicted: DaemonSet pods would come back at once, and mirror pods cannot be
   * evicted.
   */
  readonly stay: readonly Pod[];
  /** Among `evict`: those that no controller will replace. */
  readonly unmanaged: readonly Pod[];
  /** Among `evict`: those that lose the data of an emptyDir. */
  readonly withLocalData: readonly Pod[];
};

export type Outcome = { readonly state: 'evicted' | 'waiting' | 'failed'; readonly why?: string };

type Evictor = {
  evict(pod: Pod): Promise<unknown>;
  /** Waits before the refused evictions are tried again. */
  pause(): Promise<unknown>;
  report(pod: Pod, outcome: Outcome): void;
  readonly signal: AbortSignal;
};

const EVICTIONS_AT_ONCE_MAX = 8;

/** Classifies the pods of a node. A finished pod is evicted without a warning, whoever owns it. */
export function planDrain(pods: readonly Pod[]): Plan {
  const controllerOf = (pod: Pod) => pod.metadata.ownerReferences?.find((one) => one.controller);
  const isActive = ({ status }: Pod) => status?.phase !== 'Succeeded' && status?.phase !== 'Failed';
  const stays = (pod: Pod) =>
    pod.metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined ||
    (isActive(pod) && controllerOf(pod)?.kind === 'DaemonSet');
  const evict = pods.filter((pod) => !stays(pod));
  const active = evict.filter(isActive);
  return {
    evict,
    stay: pods.filter(stays),
    unmanaged: active.filter((pod) => controllerOf(pod) === undefined),
    withLocalData: active.filter(({ spec }) => spec.volumes?.some((one) => one.emptyDir)),
  };
}

/**
 * Resolves when every pod is evicted or has failed, or when the signal aborts. A
 * PodDisruptionBudget can keep it waiting forever.
 */
export async function evictAll(pods: readonly Pod[], evictor: Evictor): Promise<void> {
  let queue = [...pods];
  while (queue.length > 0 && !evictor.signal.aborted) {
    const refused: Pod[] = [];
    const work = async () => {
      for (let pod = queue.shift(); pod && !evictor.signal.aborted; pod = queue.shift()) {
        const outcome = await evictor
          .evict(pod)
          .then((): Outcome => ({ state: 'evicted' }), outcomeOfError);
        if (outcome.state === 'waiting') refused.push(pod);
        evictor.report(pod, outcome);
      }
    };
    await Promise.all(Array.from({ length: EVICTIONS_AT_ONCE_MAX }, work));
    queue = refused;
    if (queue.length > 0) await evictor.pause();
  }
}

function outcomeOfError(error: unknown): Outcome {
  if (hasCode(error, 404)) return { state: 'evicted' };
  // A 500 is not retried: the API returns it for a pod that two PodDisruptionBudgets select.
  const mayPass = hasCode(error, 409) || (isTransient(error) && !hasCode(error, 500));
  const budget = hasCode(error, 429) ? error.causes[0]?.message : undefined;
  return { state: mayPass ? 'waiting' : 'failed', why: budget ?? messageOf(error) };
}
