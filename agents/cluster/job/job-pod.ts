/** The pods of a Job: labels, annotations and results. Pure. */

import { JOB_NAME_LABELS } from '../../../src/resources/batch/job-indexes.ts';
import type { Job, Pod } from '../../common/kinds.ts';
import { controllerReference, type PodOwner } from '../../common/owners.ts';
import { isPodFinished, podFromTemplate } from '../common/pods.ts';

/** The tracking finalizer: keeps a finished pod until its Job has counted it. */
export const TRACKING = 'batch.kubernetes.io/job-tracking';
const INDEX = 'batch.kubernetes.io/job-completion-index';
const INDEX_FAILURES = 'batch.kubernetes.io/job-index-failure-count';

/** How the Job's pods name their owner. */
export function ownerOf({ metadata }: Job): PodOwner {
  return { apiVersion: 'batch/v1', kind: 'Job', metadata };
}

/** Creates a pod of the Job; of an Indexed one, for `index`, which has failed `failures` times. */
export function jobPod(job: Job, index: number | undefined, failures: number): Pod {
  const owner = ownerOf(job);
  const reference = controllerReference(owner, owner.apiVersion, owner.kind);
  const pod = podFromTemplate(job, job.spec.template, reference);
  const { metadata, spec } = pod;
  metadata.finalizers = [...(metadata.finalizers ?? []), TRACKING];
  if (index === undefined) return pod;
  const text = String(index);
  const counted = job.spec.backoffLimitPerIndex !== undefined;
  metadata.generateName = `${job.metadata.name}-${text}-`;
  metadata.labels = { ...metadata.labels, [INDEX]: text };
  metadata.annotations = {
    ...metadata.annotations,
    [INDEX]: text,
    ...(counted ? { [INDEX_FAILURES]: String(failures) } : {}),
  };
  spec.hostname ??= `${job.metadata.name}-${text}`;
  for (const container of [...spec.containers, ...(spec.initContainers ?? [])]) {
    const others = (container.env ?? []).filter(({ name }) => name !== 'JOB_COMPLETION_INDEX');
    container.env = [...others, { name: 'JOB_COMPLETION_INDEX', value: text }];
  }
  return pod;
}

/** The completion index of a pod; undefined if it has none. */
export function indexOf({ metadata }: Pod): number | undefined {
  const index = Number(metadata.annotations?.[INDEX] ?? Number.NaN);
  return Number.isSafeInteger(index) ? index : undefined;
}

/** The failures of its index when the pod was created. */
export function earlierFailures({ metadata }: Pod): number {
  return Number(metadata.annotations?.[INDEX_FAILURES] ?? 0) || 0;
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

/** When the last of its containers terminated, in milliseconds; the deletion time if unknown. */
export function endedMs({ metadata, status }: Pod): number {
  const ends = (status?.containerStatuses ?? []).map(({ state }) =>
    Date.parse(state?.terminated?.finishedAt ?? ''),
  );
  const known = ends.filter((ms) => !Number.isNaN(ms));
  if (known.length > 0) return Math.max(...known);
  return Date.parse(metadata.deletionTimestamp ?? metadata.creationTimestamp ?? '') || 0;
}
