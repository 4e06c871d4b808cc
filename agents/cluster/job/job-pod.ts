/** The pods of a Job: labels, annotations and results. Pure. */

import { JOB_NAME_LABELS } from '../../../src/resources/batch/job-indexes.ts';
import type { Job, Pod } from '../../common/kinds.ts';
import { controllerReference, type PodOwner } from '../../common/owners.ts';
import { isPodFinished, podFromTemplate } from '../common/pods.ts';

/** The tracking finalizer: keeps a finished pod until its Job has counted it. */
export const TRACKING = 'batch.kubernetes.io/job-tracking';
const INDEX = 'batch.kubernetes.io/job-completion-index';
const INDEX_FAILURES = 'batch.kubernetes.io/job-index-failure-count';
const INDEX_IGNORED_FAILURES = 'batch.kubernetes.io/job-index-ignored-failure-count';

/** The failures of an index: those that count, and those that podFailurePolicy ignores. */
export type Failures = { readonly counted: number; readonly ignored: number };

/** How the Job's pods name their owner. */
export function ownerOf({ metadata }: Job): PodOwner {
  return { apiVersion: 'batch/v1', kind: 'Job', metadata };
}

/**
 * Builds a pod of the Job. For an Indexed Job, `index` is the pod's completion index and `failures`
 * are the earlier failures of that index, if any.
 */
export function jobPod(job: Job, index?: number, failures?: Failures): Pod {
  const owner = ownerOf(job);
  const reference = controllerReference(owner, owner.apiVersion, owner.kind);
  const pod = podFromTemplate(job, job.spec.template, reference);
  const { metadata, spec } = pod;
  metadata.finalizers = [...(metadata.finalizers ?? []), TRACKING];
  if (index === undefined) return pod;
  const text = String(index);
  const { counted = 0, ignored = 0 } = failures ?? {};
  const isPerIndex = job.spec.backoffLimitPerIndex !== undefined;
  metadata.generateName = `${job.metadata.name}-${text}-`;
  metadata.labels = { ...metadata.labels, [INDEX]: text };
  metadata.annotations = {
    ...metadata.annotations,
    [INDEX]: text,
    ...(isPerIndex ? { [INDEX_FAILURES]: String(counted) } : {}),
    ...(ignored > 0 ? { [INDEX_IGNORED_FAILURES]: String(ignored) } : {}),
  };
  spec.hostname = `${job.metadata.name}-${text}`;
  for (const container of [...spec.containers, ...(spec.initContainers ?? [])]) {
    const { env = [] } = container;
    if (env.some(({ name }) => name === 'JOB_COMPLETION_INDEX')) continue;
    container.env = [...env, { name: 'JOB_COMPLETION_INDEX', value: text }];
  }
  return pod;
}

/** The completion index of a pod; undefined unless it is a valid index of this Job. */
export function indexIn({ spec }: Job, { metadata }: Pod): number | undefined {
  if (spec.completionMode !== 'Indexed') return undefined;
  const index = wholeOf(metadata.annotations?.[INDEX]);
  return index !== undefined && index < (spec.completions ?? 0) ? index : undefined;
}

/** True for a pod of an Indexed Job that has no valid index. Such a pod is never counted. */
export function lacksIndex(job: Job, pod: Pod): boolean {
  return job.spec.completionMode === 'Indexed' && indexIn(job, pod) === undefined;
}

/** The failures that the pod's index had when the pod was created. */
export function earlierFailures({ metadata: { annotations = {} } }: Pod): Failures {
  return {
    counted: wholeOf(annotations[INDEX_FAILURES]) ?? 0,
    ignored: wholeOf(annotations[INDEX_IGNORED_FAILURES]) ?? 0,
  };
}

/** The name of the Job that created the pod, whoever owns it now. */
export function jobNameOf({ metadata }: Pod): string | undefined {
  return metadata.labels?.[JOB_NAME_LABELS[0]];
}

/** True as long as the pod has the tracking finalizer. */
export function isTracked({ metadata }: Pod): boolean {
  return metadata.finalizers?.includes(TRACKING) === true;
}

/** True for a terminated pod: it finished, or was deleted and no container runs. */
export function isOver(pod: Pod): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds: grace } = pod.metadata;
  return isPodFinished(pod) || (deletionTimestamp !== undefined && grace === 0);
}

/** True for a deleted pod that is not tracked: the Job has stopped it, or is done with it. */
export function isDiscarded(pod: Pod): boolean {
  return pod.metadata.deletionTimestamp !== undefined && !isTracked(pod);
}

/**
 * True for a pod that is over and has not succeeded. If pods are replaced while they still
 * terminate, a pod counts as failed as soon as it is deleted, whatever its exit code will be.
 */
export function hasFailed({ spec }: Job, pod: Pod): boolean {
  if (pod.status?.phase === 'Succeeded') return false;
  const isEarly = spec.podReplacementPolicy !== 'Failed';
  return isOver(pod) || (isEarly && pod.metadata.deletionTimestamp !== undefined);
}

/** When the last of its containers terminated, in milliseconds; the deletion time if unknown. */
export function endedMs({ metadata, status }: Pod): number {
  const ends = (status?.containerStatuses ?? []).map(({ state }) =>
    Date.parse(state?.terminated?.finishedAt ?? ''),
  );
  const known = ends.filter((ms) => !Number.isNaN(ms));
  if (known.length > 0) return Math.max(...known);
  const { deletionTimestamp, deletionGracePeriodSeconds = 0, creationTimestamp } = metadata;
  const stampMs = Date.parse(deletionTimestamp ?? creationTimestamp ?? '') || 0;
  // deletionTimestamp is the end of the grace period.
  return stampMs - deletionGracePeriodSeconds * 1000;
}

function wholeOf(text = ''): number | undefined {
  return /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}
