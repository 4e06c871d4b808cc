/**
 * Explains chaos objects by their verdicts. Whoever starts a run by hand reads its verdict, so only
 * the verdict of a Schedule is reported as a problem of the cluster.
 */

import type { Remedy } from '../../../contracts/diagnostics.ts';
import { kubectl, shell } from '../../../diagnostics/why/common/commands.ts';
import {
  diagnose,
  type Finding,
  fine,
  isFault,
  unknown,
} from '../../../diagnostics/why/common/diagnosis.ts';
import type { Explainer, World } from '../../../diagnostics/why/common/explainer.ts';
import { refOf, titleOf } from '../../../diagnostics/why/common/refs.ts';
import { genericExplainer } from '../../../diagnostics/why/generic.ts';
import { isConditionTrue } from '../../../resources/common/conditions.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { GameDay } from '../kinds/game-day.ts';
import { CHAOS_KINDS, isPaused, PAUSE_ANNOTATION } from '../kinds/kinds.ts';
import { NEVER_DUE, type Schedule } from '../kinds/schedule.ts';
import type { RunVerdict } from '../kinds/status.ts';
import type { StatusCheck } from '../kinds/status-check.ts';
import type { Workflow } from '../kinds/workflow.ts';

const gameDayExplainer: Explainer<GameDay> = {
  mayHaveProblem: () => false,
  *explain(gameDay, world) {
    if (gameDay.status === undefined)
      return yield* withoutVerdict(gameDay, world, 'has not started');
    const { phase, steps, verdict } = gameDay.status;
    const title = titleOf(gameDay);
    const evidence = steps.map((step) => ({ text: `${step.name}: ${step.message ?? step.phase}` }));
    if (verdict === undefined) {
      return diagnose(gameDay, {
        ...unknown(phase, `${title} is in the phase ${phase}`),
        evidence,
      });
    }
    const { why } = verdict;
    return diagnose(gameDay, {
      ...findingOf(title, verdict),
      evidence: [...(why ? [{ text: `At that time: ${why.cause}` }] : []), ...evidence],
      remedies: why?.remedies ?? [],
    });
  },
};

const statusCheckExplainer: Explainer<StatusCheck> = {
  mayHaveProblem: () => false,
  *explain(check, world) {
    const { records, verdict } = check.status ?? {};
    const title = titleOf(check);
    if (verdict?.outcome === 'Inconclusive') return diagnose(check, findingOf(title, verdict));
    const last = records?.at(-1);
    if (last === undefined) return yield* withoutVerdict(check, world, 'has no execution yet');
    if (last.outcome === 'Success') {
      return diagnose(check, fine('Succeeded', `the last execution of ${title} has succeeded`));
    }
    const isFinal = isConditionTrue(check, 'FailureThresholdExceed');
    const what = isFinal ? title : `the last execution of ${title}`;
    return diagnose(check, {
      severity: 'warning',
      reason: isFinal ? 'FailureThresholdExceed' : 'ExecutionFailed',
      cause: `${what} has failed${last.message ? `: ${last.message}` : ''}`,
    });
  },
};

const workflowExplainer: Explainer<Workflow> = {
  mayHaveProblem: () => false,
  *explain(workflow, world) {
    const { verdict, endTime } = workflow.status ?? {};
    const title = titleOf(workflow);
    if (verdict) return diagnose(workflow, findingOf(title, verdict));
    return yield* withoutVerdict(
      workflow,
      world,
      endTime ? 'has ended without a verdict' : 'has not ended',
    );
  },
};

const scheduleExplainer: Explainer<Schedule> = {
  // GameDays are scheduled for their verdicts, so the lack of one is a problem too.
  mayHaveProblem: (schedule) =>
    !isPaused(schedule) &&
    (schedule.spec.type === 'GameDay' || schedule.status?.verdict?.outcome === 'Failed'),
  *explain(schedule, world) {
    const { verdict, stopped, skipped, waiting } = schedule.status ?? {};
    const title = titleOf(schedule);
    const warn = (reason: string, cause: string) =>
      diagnose(schedule, { severity: 'warning', reason, cause, remedies: remediesOf(schedule) });
    const ofRun = verdict && findingOf(`the run ${verdict.run} of ${title}`, verdict);
    if (ofRun && verdict.outcome === 'Failed') return warn('ScheduledRunFailed', ofRun.cause);
    if (stopped)
      return warn(
        'RunStopped',
        `${title} starts no run until its stopped run ${stopped} is deleted or resumed`,
      );
    if (waiting === NEVER_DUE) return warn('NeverDue', `${title} starts no run: ${waiting}`);
    if (skipped) return warn('RunSkipped', `${title} has left out its last run: ${skipped}`);
    if (ofRun === undefined) return yield* withoutVerdict(schedule, world, 'has no finished run');
    return ofRun.severity === 'ok' ? diagnose(schedule, ofRun) : warn(ofRun.reason, ofRun.cause);
  },
};

function remediesOf(schedule: Schedule): Remedy[] {
  const {
    metadata: { namespace = '' },
    spec,
    status,
  } = schedule;
  const run = status?.verdict?.reason !== 'FailedCreate' && status?.verdict?.run;
  const explain = {
    text: 'See what the last finished run found',
    command: shell('skein', 'why', `${CHAOS_KINDS[spec.type]}/${run}`, '-n', namespace),
  };
  const pause = {
    text: 'To end its runs and this problem, pause the Schedule',
    command: kubectl('annotate', refOf(schedule), '--overwrite', `${PAUSE_ANNOTATION}=true`),
  };
  return [...(run ? [explain] : []), ...(isPaused(schedule) ? [] : [pause])];
}

/**
 * Explains an object that has no verdict. A generic problem, such as a stuck finalizer, is reported
 * in preference to the missing verdict.
 */
function* withoutVerdict(object: KubeObject, world: World, state: string) {
  const generic = yield* genericExplainer.explain(object, world);
  if (isFault(generic)) return generic;
  const { evidence } = generic;
  return diagnose(object, { ...unknown('NoVerdict', `${titleOf(object)} ${state}`), evidence });
}

function findingOf(title: string, { outcome, reason, message }: RunVerdict): Finding {
  const severity = outcome === 'Passed' || outcome === 'Completed' ? 'ok' : 'warning';
  return { severity, reason, cause: `${title} has the verdict ${outcome}. ${message}` };
}

/** The explainers by the name of each kind's CustomResourceDefinition. */
export const VERDICT_EXPLAINERS = [
  [CHAOS_KINDS.GameDay, gameDayExplainer],
  [CHAOS_KINDS.StatusCheck, statusCheckExplainer],
  [CHAOS_KINDS.Workflow, workflowExplainer],
  [CHAOS_KINDS.Schedule, scheduleExplainer],
] as const;
