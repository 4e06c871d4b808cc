/** Explains a chaos experiment: what it disturbs, or why it does nothing. */

import type { Remedy } from '../../../contracts/diagnostics.ts';
import { kubectl, patching } from '../../../diagnostics/why/common/commands.ts';
import {
  diagnose,
  type Finding,
  fine,
  isNew,
  unknown,
} from '../../../diagnostics/why/common/diagnosis.ts';
import type { Explainer, World } from '../../../diagnostics/why/common/explainer.ts';
import { warningsOf } from '../../../diagnostics/why/common/lookups.ts';
import { countOf, listOf, refOf, titleOf } from '../../../diagnostics/why/common/refs.ts';
import { genericExplainer } from '../../../diagnostics/why/generic.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import {
  CHAOS_KINDS,
  type ChaosKind,
  IGNORE_BUDGETS_ANNOTATION,
  isAdmitted,
  isCarriedOut,
  PAUSE_ANNOTATION,
  POD_FAULT_KINDS,
} from '../kinds/kinds.ts';
import type { ChaosStatus, Experiment } from '../kinds/status.ts';

export type AnyExperiment = Experiment<{ readonly action?: string } | undefined>;

/**
 * The reason in the diagnosis of a running experiment, and of the objects that it disturbs. The
 * overview of `skein why` joins these diagnoses.
 */
export const CHAOS_REASON = 'ChaosExperiment';

const experimentExplainer: Explainer<AnyExperiment> = {
  mayHaveProblem: ({ status }) => status?.phase !== 'Finished' && status?.phase !== 'Paused',
  *explain(experiment, world) {
    const outlines = world.client.definitionOutlines();
    if (!isCarriedOut(experiment.kind as ChaosKind, (name) => outlines.get({ name }))) {
      return yield* genericExplainer.explain(experiment, world);
    }
    const counters = Object.entries(experiment.status?.counters ?? {});
    const evidence = [
      ...counters.map(([name, count]) => ({ text: `${name}: ${count}` })),
      ...warningsOf(world, experiment),
    ];
    return diagnose(experiment, { ...evaluate(experiment, world), evidence });
  },
};

/** The explainers by the name of each kind's CustomResourceDefinition. */
export const EXPERIMENT_EXPLAINERS = (['NodeChaos', ...POD_FAULT_KINDS] as const).map(
  (kind) => [CHAOS_KINDS[kind], experimentExplainer] as const,
);

/** For example `PodChaos shop/x (pod-failure)`. */
export function titleWithAction(experiment: AnyExperiment): string {
  const action = experiment.spec?.action;
  return titleOf(experiment) + (action ? ` (${action})` : '');
}

export function pauseRemedy(experiment: AnyExperiment): Remedy {
  const pause = { metadata: { annotations: { [PAUSE_ANNOTATION]: 'true' } } };
  return { text: 'To end the fault, pause the experiment', ...patching(refOf(experiment), pause) };
}

function evaluate(experiment: AnyExperiment, world: World): Finding {
  const title = titleWithAction(experiment);
  const { status } = experiment;
  const warning = (reason: string, cause: string, ...remedies: Remedy[]): Finding => ({
    severity: 'warning',
    reason,
    cause,
    remedies,
  });
  if (!isAdmitted(experiment)) {
    const cause = `${title} does not run: it was written while Chaos Mesh was installed, so Skein has not checked it`;
    const command = kubectl('delete', refOf(experiment));
    return warning('NotAdmitted', cause, { text: 'Delete it, and create it again', command });
  }
  if (status?.phase === undefined) {
    return isNew(world, experiment)
      ? unknown('Starting', `${title} is new`)
      : warning('NotStarted', `${title} has no status: no leader has seen it`, {
          text: 'Check that the cluster has a leader',
          command: 'skein why leader',
        });
  }
  const said = status.message ?? '';
  if (status.phase === 'Paused') return fine('Paused', `${title} is paused`);
  const blocked = findCondition(experiment, 'Blocked');
  if (blocked?.status === 'True') {
    const cause = `${title} ${status.phase === 'Finished' ? 'ended without targets' : 'is blocked'}: ${blocked.message}`;
    return warning(blocked.reason ?? 'Blocked', cause, ...overrides(experiment, blocked.reason));
  }
  if (status.targets?.failed) return warning('InjectionFailed', `${title}: ${said}`);
  if (status.effect === 'NoEffect') {
    const text =
      "A fault affects only what its targets really do. Check that they have such activity, for example traffic on the fault's port";
    return warning('NoEffect', `${title} has had no effect: ${said}`, { text });
  }
  if (status.phase === 'Finished' && status.effect !== 'Proven')
    return unknown('Inconclusive', `${title} has finished without proof of its effect: ${said}`);
  if (status.phase === 'Finished') return fine('Finished', `${title} has finished: ${said}`);
  if (status.phase === 'Recovering') return warning(CHAOS_REASON, `${title} is being undone`);
  if (status.phase === 'Waiting' && status.experiment.containerRecords) {
    return unknown('TargetsGone', `${title} disturbs nothing: ${said}`);
  }
  const end = status.endTime ?? 'it is paused or deleted';
  const verb = status.targets?.injected ? 'disturbs' : 'will disturb';
  const cause = `${title} ${verb} ${targetsOf(status)} until ${end}`;
  return warning(CHAOS_REASON, cause, pauseRemedy(experiment));
}

function targetsOf({ experiment, targets }: ChaosStatus): string {
  const ids = experiment.containerRecords?.map(({ id }) => id) ?? [];
  const count = targets?.selected ?? 0;
  // `containerRecords` lists former targets after the current ones, so take only the first `count`.
  return ids.length >= count && count > 0 ? listOf(ids.slice(0, count)) : countOf(count, 'target');
}

function overrides(experiment: AnyExperiment, reason: string | undefined): Remedy[] {
  const mayOverride = experiment.kind === 'PodChaos' && experiment.status?.phase !== 'Finished';
  if (!mayOverride || reason !== 'DisruptionBudget') return [];
  const ignore = { metadata: { annotations: { [IGNORE_BUDGETS_ANNOTATION]: 'true' } } };
  return [
    {
      text: 'Add a replica, or let the experiment ignore the PodDisruptionBudget',
      ...patching(refOf(experiment), ignore),
    },
  ];
}
