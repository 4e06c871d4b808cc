/** Explains a Job. */

import { controllerOf } from '../../../../agents/common/owners.ts';
import {
  BUNDLE_ANNOTATION,
  GIT_ANNOTATION,
  MANIFEST_ANNOTATION,
} from '../../../contracts/manifests.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { isConditionTrue } from '../../../resources/common/conditions.ts';
import type { CronJob, Job } from '../../../resources/generated/kinds.ts';
import { kubectl, patching } from '../common/commands.ts';
import type { Condition, Finding } from '../common/diagnosis.ts';
import { fine } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';
import { sourceOf } from '../common/source.ts';
import { replaceJob } from '../pods/remedies.ts';
import { refusalOf } from './refused-jobs.ts';
import { commonestCause, conditionOf, diagnoseWorkload, explainPods, ownedOf } from './workload.ts';

export const jobExplainer: Explainer<Job> = {
  // A CronJob reports for its Jobs, of which only the last counts.
  mayHaveProblem: (job) =>
    controllerOf(job)?.kind !== 'CronJob' && !isConditionTrue(job, 'Complete'),
  *explain(job, world) {
    return diagnoseWorkload(job, yield* findCause(job, world), world);
  },
};

/** The finding of a Job or CronJob with `spec.suspend`, which is its owner's wish and no problem. */
export function suspended(object: Job | CronJob): Finding {
  const resume = { text: 'Resume it', ...patching(refOf(object), { spec: { suspend: false } }) };
  const cause = `${titleOf(object)} starts nothing, because it is suspended`;
  return { severity: 'ok', reason: 'Suspended', cause, remedies: [resume] };
}

function* findCause(job: Job, world: World): Steps<Finding> {
  const { parallelism = 1, completions, template, suspend } = job.spec;
  const { succeeded = 0, failed = 0, active = 0, ready = 0 } = job.status ?? {};
  const title = titleOf(job);
  if (isConditionTrue(job, 'Complete')) {
    return fine('Completed', `${title} is complete: ${countOf(succeeded, 'pod')} succeeded`);
  }
  const failure = conditionOf(job, 'Failed') ?? conditionOf(job, 'FailureTarget');
  if (failure) {
    // A Job whose pods are refused fails only by its deadline, and more time would not help.
    const refusal = yield* refusalOf(job, sourceOf(job, world), world);
    if (refusal) return refusal;
    const finding = yield* explainFailure(job, failure, world);
    return isHookOfHelm(job) ? asFailedHook(job, finding) : finding;
  }
  if (suspend) return suspended(job);
  const pods = yield* ownedOf(world, 'Pod', job);
  const wanted = Math.min(parallelism, (completions ?? Infinity) - succeeded);
  const found = yield* explainPods(
    { object: job, spec: template.spec, pods, wanted, ready },
    world,
  );
  if (found) return found;
  const retried = yield* failedPods(
    job,
    `${title} retries after ${countOf(failed, 'failure')}`,
    world,
  );
  if (retried) return { ...retried, severity: 'warning' };
  const cause = `${title} is running: ${countOf(active, 'pod')} active, ${succeeded} of ${completions ?? 1} succeeded`;
  return fine('Running', cause);
}

function* explainFailure(
  job: Job,
  { reason = 'Failed', message }: Condition,
  world: World,
): Steps<Finding> {
  const { backoffLimit = 6, activeDeadlineSeconds } = job.spec;
  const [ref, title, culprit] = [refOf(job), titleOf(job), sourceOf(job, world)];
  const remove = { text: 'Or remove the failed Job', command: kubectl('delete', ref) };
  if (reason === 'DeadlineExceeded') {
    const spec = { activeDeadlineSeconds: 2 * Number(activeDeadlineSeconds) };
    const change =
      culprit.kind === 'CronJob'
        ? patching(culprit, { spec: { jobTemplate: { spec } } })
        : { command: replaceJob(ref, spec) };
    const cause = `${title} has failed: it did not finish within its activeDeadlineSeconds of ${activeDeadlineSeconds}`;
    return {
      severity: 'error',
      reason,
      cause,
      remedies: [{ text: 'Run it with more time', ...change }, remove],
    };
  }
  const effect =
    reason === 'BackoffLimitExceeded'
      ? `${title} gave up at its backoffLimit of ${backoffLimit}`
      : `${title} has failed (${message})`;
  const found = yield* failedPods(job, effect, world);
  const again = { text: 'Run it again', command: replaceJob(ref, {}) };
  const gone = { text: 'With restartPolicy Never, failed pods stay, and so do their logs' };
  const remedies = [
    ...(found?.remedies ?? (job.spec.template.spec?.restartPolicy === 'OnFailure' ? [gone] : [])),
    again,
    remove,
  ];
  return { cause: effect, ...found, severity: 'error', reason, remedies, culprit };
}

/**
 * True if Helm ran this hook. In a manifest file, a Bundle or git, Skein runs the hook instead, so
 * no Helm release has failed with it.
 */
const isHookOfHelm = ({ metadata: { annotations = {} } }: Job): boolean =>
  'helm.sh/hook' in annotations &&
  ![BUNDLE_ANNOTATION, GIT_ANNOTATION, MANIFEST_ANNOTATION].some((owner) => owner in annotations);

/**
 * A failed Helm hook is only a warning, since Helm has already reported the failure. There is no
 * remedy to run it again: after a rollback, a migration must not run by itself.
 */
function asFailedHook(job: Job, finding: Finding): Finding {
  const ref = refOf(job);
  const remedies = [
    { text: 'Read its output, and correct the chart', command: kubectl('logs', ref) },
    {
      text: 'Then delete the Job, since helm keeps a failed hook even after a rollback',
      command: kubectl('delete', ref),
    },
  ];
  return { ...finding, severity: 'warning', remedies };
}

function* failedPods(job: Job, effect: string, world: World): Steps<Finding | undefined> {
  const pods = (yield* ownedOf(world, 'Pod', job)).filter(
    ({ status }) => status?.phase === 'Failed',
  );
  return yield* commonestCause(pods, effect, world);
}
