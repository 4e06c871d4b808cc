/** What differs between kinds of experiment: how long their faults last and whom they hit. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import type {
  ChosenTarget,
  ExperimentRecordSpec,
  Obstacle,
} from '../../kinds/experiment-record.ts';
import type { Counters, FaultKind, InjectionSpec, TargetStatus } from '../../kinds/injection.ts';
import type { Experiment } from '../../kinds/status.ts';

export type Plan = {
  /**
   * `instant`: done in a moment, with nothing to undo. `once`: holds for the duration, but does not
   * start again after a pause or a lost lease. For both the first choice of targets is final.
   * `lasting`: holds for the duration, and chooses again as pods come and go.
   */
  readonly course: 'instant' | 'once' | 'lasting';
  /** Undefined: until the experiment is paused or deleted. */
  readonly durationMs: number | undefined;
  /** For `once` without a duration: how long the chosen nodes have to finish. Default: no limit. */
  readonly limitMs?: number;
};

export type ChoiceRequest<Spec> = {
  readonly experiment: Experiment<Spec>;
  /** The value of the seed annotation, or else the experiment's uid. */
  readonly seed: string;
  /** The choices so far, also those of earlier leaders. */
  readonly chosen: Pick<ExperimentRecordSpec, 'targets' | 'former' | 'vacancies'>;
};

export type Choice = Pick<ExperimentRecordSpec, 'addresses' | 'vacancies'> & {
  readonly targets: readonly ChosenTarget[];
  readonly blocked?: Obstacle;
};

/** Makes the running experiments for which `isConcerned` is true choose again. */
export type Wake<Spec> = (isConcerned: (experiment: Experiment<Spec>) => boolean) => void;

/**
 * Extra spec fields for new Injections, or in `blocked` the reason why they must not be created.
 */
export type Instructions = Pick<InjectionSpec, 'nodeOrder'> & { readonly blocked?: Obstacle };

/** The result of a fault that the leader injected itself, such as pod-kill. */
export type Outcome = { readonly targets: readonly TargetStatus[]; readonly counters: Counters };

export interface Targeting<Spec = unknown> {
  readonly kind: Exclude<FaultKind, 'Probe'>;
  /**
   * If true, experiments are reconciled one at a time, so that a safety check, such as that of
   * PodDisruptionBudgets, sees the targets of all other experiments.
   */
  readonly isExclusive: boolean;
  /**
   * True if the fault itself may make its node NotReady. NotReady then does not mean that the fault
   * has ended, and the node reports its counters only after the fault.
   */
  readonly targetsMayBeDown: boolean;
  plan(experiment: Experiment<Spec>): Plan;
  choose(context: ControllerContext, request: ChoiceRequest<Spec>): Promise<Choice>;
  /**
   * Watches the objects that the choice of targets depends on. Returns a function that stops
   * watching.
   */
  watch(context: ControllerContext, wake: Wake<Spec>): () => void;
  /** Called right before `nodes` get their Injections, which may be long after the choice. */
  instruct?(
    context: ControllerContext,
    experiment: Experiment<Spec>,
    due: { readonly record: ExperimentRecordSpec; readonly nodes: readonly string[] },
  ): Promise<Instructions>;
  /**
   * Called after each reconcile, to release what ended experiments hold, such as the disruption
   * lease. Resolves with true to be called again soon.
   */
  release?(context: ControllerContext): Promise<boolean>;
  /**
   * Injects the fault from the leader, for targets without a `nodeName`. It must be idempotent,
   * because a new leader may repeat the call.
   */
  carryOut?(
    context: ControllerContext,
    experiment: Experiment<Spec>,
    targets: readonly ChosenTarget[],
  ): Promise<Outcome>;
}

/**
 * A pseudo-random number in [0, 1) that depends only on seed and name. It is used to shuffle names.
 */
export function rankOf(seed: string, name: string): number {
  const text = `${seed}\n${name}`;
  // FNV-1a, followed by MurmurHash3's finalizer to spread names that differ only in their last
  // character.
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) / 2 ** 32;
}
