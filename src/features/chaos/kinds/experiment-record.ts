/**
 * ExperimentRecords: what the leader has decided and counted for one experiment. The record, not
 * the experiment's status, tells a new leader what was chosen and what is done.
 */

import type { KubeObject } from '../../../resources/types.ts';
import type { Counters, ExperimentReference, InjectionSpec, Target } from './injection.ts';

/** A target with the node that injects its fault. Without `nodeName`, the leader injects it. */
export type ChosenTarget = Target & { readonly nodeName?: string };

/** Why an experiment has no targets, or fewer than it asks for. */
export type Obstacle = {
  /** One CamelCase word. */
  readonly reason: string;
  /** The cause and its remedy. */
  readonly message: string;
};

/** A target, together with the results that ended Injections have reported for it. */
export type RecordedTarget = ChosenTarget & {
  readonly injectedCount?: number;
  readonly failure?: string;
  /** For a fault that runs only once: it has been tried on this target, successfully or not. */
  readonly done?: boolean;
};

export type ExperimentRecordSpec = Pick<InjectionSpec, 'addresses'> & {
  readonly experiment: ExperimentReference;
  readonly startedAtMs?: number;
  readonly endsAtMs?: number;
  /** For a fault that runs only once: when its choice of targets became final. */
  readonly chosenAtMs?: number;
  /** Set once, so that a leader with a slower clock does not start the experiment again. */
  readonly endedAtMs?: number;
  readonly targets: readonly RecordedTarget[];
  /**
   * Earlier targets that are gone, or that a guard such as a PodDisruptionBudget has removed from
   * the choice. The most recent come first.
   */
  readonly former?: readonly RecordedTarget[];
  /**
   * By selector key, how many more pods may be chosen, for every mode except `all`. The number
   * never rises, not even when a chosen pod is gone.
   */
  readonly vacancies?: Readonly<Record<string, number>>;
  readonly blocked?: Obstacle;
  /** The summed counters of the Injections that have ended. */
  readonly counters: Counters;
  /**
   * The uids of ended Injections that are already included in `counters`. Such an Injection may
   * still exist, and must not be counted twice.
   */
  readonly counted: readonly string[];
};

/** A record is cluster-scoped, and its name is the experiment's uid. */
export type ExperimentRecord = KubeObject & {
  readonly spec: ExperimentRecordSpec;
};
