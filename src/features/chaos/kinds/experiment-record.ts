/**
 * ExperimentRecords: what the leader has decided and counted for one experiment. The record, not
 * the experiment's status, tells a new leader what was chosen and what is done.
 */

import type { KubeObject } from '../../../resources/types.ts';
import type { Counters, ExperimentReference, InjectionSpec, Target } from './injection.ts';

/** A target with the node that carries out its fault. Without one, the leader does. */
export type ChosenTarget = Target & { readonly nodeName?: string };

/** Why an experiment has no targets, or fewer than it asks for. */
export type Obstacle = {
  /** One CamelCase word. */
  readonly reason: string;
  /** The cause and its remedy. */
  readonly message: string;
};

/** A target with what its ended Injections have reported. */
export type RecordedTarget = ChosenTarget & {
  readonly injectedCount?: number;
  readonly failure?: string;
  /** A fault that does not repeat has been tried. */
  readonly done?: boolean;
};

export type ExperimentRecordSpec = Pick<InjectionSpec, 'addresses'> & {
  readonly experiment: ExperimentReference;
  readonly startedAtMs?: number;
  readonly endsAtMs?: number;
  /** When the choice of a fault that does not repeat became final. */
  readonly chosenAtMs?: number;
  /** Set once, so that a leader with a slower clock does not start the experiment again. */
  readonly endedAtMs?: number;
  readonly targets: readonly RecordedTarget[];
  /** Targets that are gone, or that a guard has taken out of the choice. The latest come first. */
  readonly former?: readonly RecordedTarget[];
  /** By selector key, how many more pods a mode with a number may choose. It never rises. */
  readonly vacancies?: Readonly<Record<string, number>>;
  readonly blocked?: Obstacle;
  /** The sums of ended Injections. */
  readonly counters: Counters;
  /** The uids of ended Injections that are in these sums and may not be deleted yet. */
  readonly counted: readonly string[];
};

/** Its name is the experiment's uid. It has no namespace. */
export type ExperimentRecord = KubeObject & {
  readonly spec: ExperimentRecordSpec;
};
