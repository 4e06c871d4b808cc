/** Keeps the choice of a PodChaos within PodDisruptionBudgets. Pure. */

import { candidatePods } from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive, isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import { selecting } from '../../../../../agents/cluster/common/selector-index.ts';
import type { Pod, PodDisruptionBudget } from '../../../../../agents/common/kinds.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { Informer } from '../../../../client/types.ts';
import type { Steps } from '../../../../lib/event-loop/time-budget.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import type { Obstacle } from '../../kinds/experiment-record.ts';
import { IGNORE_BUDGETS_ANNOTATION } from '../../kinds/kinds.ts';

export type BudgetWorld = {
  readonly pods: Informer<Pod>;
  readonly budgets: Informer<PodDisruptionBudget>;
  /** The uids of pods that any PodChaos disrupts, though their status may not show it yet. */
  readonly disrupted: ReadonlySet<string>;
  /** Those among them that the experiment itself holds down. */
  readonly held: ReadonlySet<string>;
};

/**
 * Serves one choice, by the rules of evictions. It counts the healthy pods itself: a budget's status
 * lags behind the experiment before, and knows nothing of a fault that is yet to show.
 */
export class BudgetGuard {
  readonly #world: BudgetWorld;
  /** By the budget's key, without the pods that were taken. */
  readonly #healthy = new Map<string, number>();

  constructor(world: BudgetWorld) {
    this.#world = world;
  }

  /** Counts the pod as disrupted, or returns what forbids that. */
  *take(pod: Pod): Steps<Obstacle | undefined> {
    if (this.#world.held.has(pod.metadata.uid ?? '')) return undefined;
    const left = new Map<string, number>();
    for (const budget of selecting(this.#world.budgets, pod)) {
      const isHealthy = this.#isHealthy(budget, pod);
      if (!isHealthy && budget.spec.unhealthyPodEvictionPolicy === 'AlwaysAllow') continue;
      const desired = desiredHealthy(budget);
      if (desired === undefined) return obstacle(budget, 'does not know its number of pods');
      const healthy = (yield* this.#countHealthy(budget)) - (isHealthy ? 1 : 0);
      if (healthy < desired) {
        return obstacle(budget, `needs ${desired} healthy ${desired === 1 ? 'pod' : 'pods'}`);
      }
      left.set(keyOf(budget), healthy);
    }
    for (const [key, healthy] of left) this.#healthy.set(key, healthy);
    return undefined;
  }

  *#countHealthy(budget: PodDisruptionBudget): Steps<number> {
    const known = this.#healthy.get(keyOf(budget));
    if (known !== undefined) return known;
    const { selector } = budget.spec;
    const { namespace = '' } = budget.metadata;
    let healthy = 0;
    for (const pod of candidatePods(this.#world.pods, namespace, selector?.matchLabels)) {
      if (matchesLabelSelector(selector, pod.metadata.labels) && this.#isHealthy(budget, pod)) {
        healthy++;
      }
      yield;
    }
    this.#healthy.set(keyOf(budget), healthy);
    return healthy;
  }

  #isHealthy({ status }: PodDisruptionBudget, pod: Pod): boolean {
    const { name, uid = '' } = pod.metadata;
    const isEvicted = Object.hasOwn(status?.disruptedPods ?? {}, name);
    return isPodActive(pod) && isPodReady(pod) && !isEvicted && !this.#world.disrupted.has(uid);
  }
}

/** Undefined while the disruption controller has not worked it out, or if it cannot. */
function desiredHealthy({ metadata, status }: PodDisruptionBudget): number | undefined {
  const isCurrent = (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0);
  return isCurrent && status?.expectedPods ? status.desiredHealthy : undefined;
}

function obstacle(budget: PodDisruptionBudget, cause: string): Obstacle {
  const remedy = `the annotation ${IGNORE_BUDGETS_ANNOTATION}: "true" on the experiment overrides it`;
  const message = `Pods are spared because the PodDisruptionBudget ${keyOf(budget)} ${cause}; ${remedy}.`;
  return { reason: 'DisruptionBudget', message };
}
