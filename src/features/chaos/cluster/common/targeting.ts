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
  /** The annotation with the seed, or else the experiment's uid. */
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

/** What new Injections have besides the record's targets, or why they must not be created. */
export type Instructions = Pick<InjectionSpec, 'nodeOrder'> & { readonly blocked?: Obstacle };

/** What the leader did itself. */
export type Outcome = { readonly targets: readonly TargetStatus[]; readonly counters: Counters };

export interface Targeting<Spec = unknown> {
  readonly kind: Exclude<FaultKind, 'Probe'>;
  /** One experiment is reconciled at a time, so that a guard sees the choices of all others. */
  readonly isExclusive: boolean;
  /**
   * True if the fault itself may make its node NotReady, which then is no sign of its end. Such a node
   * reports its counters only afterwards.
   */
  readonly targetsMayBeDown: boolean;
  plan(experiment: Experiment<Spec>): Plan;
  choose(context: ControllerContext, request: ChoiceRequest<Spec>): Promise<Choice>;
  /** Follows what a choice depends on. Returns a function that stops. */
  watch(context: ControllerContext, wake: Wake<Spec>): () => void;
  /** Called right before `nodes` get their Injections, which may be long after the choice. */
  instruct?(
    context: ControllerContext,
    experiment: Experiment<Spec>,
    due: { readonly record: ExperimentRecordSpec; readonly nodes: readonly string[] },
  ): Promise<Instructions>;
  /** Frees what ended experiments hold, after each reconcile. True asks for another call soon. */
  release?(context: ControllerContext): Promise<boolean>;
  /** Hits the targets that have no node. A new leader may repeat the call, which must do no harm. */
  carryOut?(
    context: ControllerContext,
    experiment: Experiment<Spec>,
    targets: readonly ChosenTarget[],
  ): Promise<Outcome>;
}

/** A number in [0, 1) that follows from seed and name alone, and orders names at random. */
export function rankOf(seed: string, name: string): number {
  const text = `${seed}\n${name}`;
  // FNV-1a, then MurmurHash3's finalizer: names often differ only in their last character.
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) / 2 ** 32;
}
