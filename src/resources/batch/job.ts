/** Jobs: pods that run to completion. */
import {
  AGE_COLUMN,
  ageCell,
  column,
  NAME_COLUMN,
  TEMPLATE_COLUMNS,
  templateCells,
  wideColumn,
} from '../common/columns.ts';
import { isConditionTrue } from '../common/conditions.ts';
import { declareKind, PLAIN, specAndStatus } from '../common/declare-kind.ts';
import { humanDuration } from '../common/human-duration.ts';
import { formatLabelSelector } from '../common/labels.ts';
import { INT32_MAX } from '../common/values-validation.ts';
import { defaultTemplateOf } from '../core/pod/defaults.ts';
import { nameWarnings, podWarnings } from '../core/pod/warnings.ts';
import type { Job, JobSpec } from '../generated/kinds.ts';
import { JOB_NAME_LABELS, JOB_UID_LABELS } from './job-indexes.ts';
import { validateJobStatus } from './job-status-validation.ts';
import { validateIndexCount, validateJob, validateJobUpdate } from './job-validation.ts';

/** Conditions for the STATUS column of `kubectl get`, by precedence. */
const STATES = ['Complete', 'Failed', 'Suspended', 'FailureTarget', 'SuccessCriteriaMet'];

const lifecycle = specAndStatus<Job>(() => ({}));

/** The declaration of Job. */
export const jobKind = declareKind<Job>({
  ...PLAIN,
  group: 'batch',
  version: 'v1',
  kind: 'Job',
  plural: 'jobs',
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.batch.v1.Job',
  orphansByDefault:
    'child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning',
  ...lifecycle,
  defaults: (job) => {
    const spec = job.spec ?? {};
    job.spec = spec;
    defaultSpec(spec);
  },
  prepareNamed: (job) => {
    if (job.spec.manualSelector !== true) selectOwnPods(job);
    labelAsPods(job);
  },
  prepareUpdate: (job, old, context) => {
    lifecycle.prepareUpdate?.(job, old, context);
    labelAsPods(job);
  },
  prepareStatusUpdate: labelAsPods,
  validate: validateJob,
  validateCreate: ({ spec }) => validateIndexCount(spec, 'spec'),
  warnings: ({ metadata, spec }) => [
    ...nameWarnings(metadata.name),
    ...podWarnings(spec.template, 'spec.template'),
  ],
  validateUpdate: validateJobUpdate,
  validateStatusUpdate: validateJobStatus,
  selectableFields: ({ status }) => ({ 'status.successful': String(status?.succeeded ?? 0) }),
  columns: [
    NAME_COLUMN,
    column('Status', 'What has become of it.'),
    column('Completions', 'Pods that succeeded, of those that must.'),
    column('Duration', 'How long it took, or has taken so far.'),
    AGE_COLUMN,
    ...TEMPLATE_COLUMNS,
    wideColumn('Selector', 'Label selector of its pods.'),
  ],
  cells: (job, nowMs) => [
    job.metadata.name,
    stateOf(job),
    completionsOf(job),
    durationOf(job, nowMs),
    ageCell(job, nowMs),
    ...templateCells(job.spec?.template),
    formatLabelSelector(job.spec?.selector),
  ],
});

/** Defaults a Job's labels to those of its template. */
function labelAsPods(job: Job): void {
  const labels = job.spec.template?.metadata?.labels;
  if (labels === undefined || Object.keys(job.metadata.labels ?? {}).length > 0) return;
  job.metadata.labels = { ...labels };
}

function defaultSpec(spec: JobSpec): void {
  if (spec.completions === undefined && spec.parallelism === undefined) spec.completions = 1;
  spec.parallelism ??= 1;
  spec.backoffLimit ??= spec.backoffLimitPerIndex === undefined ? 6 : INT32_MAX;
  spec.completionMode ??= 'NonIndexed';
  spec.suspend ??= false;
  spec.manualSelector ??= false;
  const failure = spec.podFailurePolicy;
  spec.podReplacementPolicy ??= failure === undefined ? 'TerminatingOrFailed' : 'Failed';
  for (const rule of failure?.rules ?? []) {
    for (const pattern of rule.onPodConditions ?? []) pattern.status ||= 'True';
  }
  defaultTemplateOf(spec);
}

/**
 * Labels the pods with the Job's name and uid, and selects the uid, so that pods of other
 * controllers cannot match.
 */
function selectOwnPods({ metadata, spec }: Job): void {
  // This runs before validation, so the Job may have no name. Validation refuses it later.
  const { name = '', uid = '' } = metadata;
  const labels = { ...spec.template.metadata?.labels };
  for (const label of JOB_NAME_LABELS) labels[label] ??= name;
  for (const label of JOB_UID_LABELS) labels[label] ??= uid;
  spec.template.metadata = { ...spec.template.metadata, labels };
  const [own] = JOB_UID_LABELS;
  spec.selector = { ...spec.selector, matchLabels: { [own]: uid, ...spec.selector?.matchLabels } };
}

function stateOf(job: Job): string {
  const state = STATES.find((type) => isConditionTrue(job, type));
  const ended = state === 'Complete' || state === 'Failed';
  if (!ended && job.metadata.deletionTimestamp !== undefined) return 'Terminating';
  return state ?? 'Running';
}

function completionsOf({ spec, status }: Job): string {
  const succeeded = status?.succeeded ?? 0;
  if (spec?.completions !== undefined) return `${succeeded}/${spec.completions}`;
  const parallelism = spec?.parallelism ?? 0;
  return parallelism > 1 ? `${succeeded}/1 of ${parallelism}` : `${succeeded}/1`;
}

function durationOf({ status }: Job, nowMs: number): string {
  if (status?.startTime === undefined) return '';
  const end = status.completionTime === undefined ? nowMs : Date.parse(status.completionTime);
  return humanDuration(end - Date.parse(status.startTime));
}
