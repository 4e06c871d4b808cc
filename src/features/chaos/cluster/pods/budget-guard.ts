/** Keeps the choice of a PodChaos within PodDisruptionBudgets. Pure. */

import { placesOf } from '../../../../../agents/cluster/common/places.ts';
import { candidatePods } from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive, isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import { selecting } from '../../../../../agents/cluster/common/selector-index.ts';
import type { Pod, PodDisruptionBudget } from '../../../../../agents/common/kinds.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { Informer } from '../../../../client/types.ts';
import { collect, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import type { Obstacle } from '../../kinds/experiment-record.ts';
import { IGNORE_BUDGETS_ANNOTATION } from '../../kinds/kinds.ts';

export type BudgetWorld = {
  readonly pods: Informer<Pod>;
  readonly budgets: Informer<PodDisruptionBudget>;
  /** The uids of pods that any PodChaos disrupts, though their status may not show it yet. */
  readonly disrupted: ReadonlySet<string>;
  /** The uids in `disrupted` that the experiment being checked already disrupts itself. */
  readonly held: ReadonlySet<string>;
};

/**
 * Checks the pods of one choice against PodDisruptionBudgets, by the rules of evictions. It counts
 * the healthy pods itself, because a budget's status may not yet reflect the previous experiment,
 * or a fault whose effect does not show yet.
 */
export class BudgetGuard {
  readonly #world: BudgetWorld;
  /**
   * The number of healthy pods by the budget's key, not counting those that `take` has accepted.
   */
  readonly #healthy = new Map<string, number>();

  constructor(world: BudgetWorld) {
    this.#world = world;
  }

  /** Counts the pod as disrupted, or returns an obstacle if a budget forbids that. */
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
    const pods = yield* collect(
      candidatePods(this.#world.pods, namespace, selector?.matchLabels),
      (pod) => matchesLabelSelector(selector, pod.metadata.labels),
    );
    // A pod and its stand-in count once, as they do in the budget's status.
    const healthy = placesOf(pods).filter((place) =>
      place.some((pod) => this.#isHealthy(budget, pod)),
    ).length;
    this.#healthy.set(keyOf(budget), healthy);
    return healthy;
  }

  #isHealthy({ status }: PodDisruptionBudget, pod: Pod): boolean {
    const { name, uid = '' } = pod.metadata;
    const isEvicted = Object.hasOwn(status?.disruptedPods ?? {}, name);
    return isPodActive(pod) && isPodReady(pod) && !isEvicted && !this.#world.disrupted.has(uid);
  }
}

/** Undefined while the disruption controller has not computed the number, or if it cannot. */
function desiredHealthy({ metadata, status }: PodDisruptionBudget): number | undefined {
  const isCurrent = (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0);
  return isCurrent && status?.expectedPods ? status.desiredHealthy : undefined;
}

function obstacle(budget: PodDisruptionBudget, cause: string): Obstacle {
  const remedy = `the annotation ${IGNORE_BUDGETS_ANNOTATION}: "true" on the experiment overrides it`;
  const message = `Pods are spared because the PodDisruptionBudget ${keyOf(budget)} ${cause}; ${remedy}.`;
  return { reason: 'DisruptionBudget', message };
}
