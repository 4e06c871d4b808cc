/** The metrics of workloads, their autoscalers and their disruption budgets. */

import { parseSchedule } from '../../resources/batch/schedule.ts';
import { findCondition } from '../../resources/common/conditions.ts';
import type {
  CronJob,
  DaemonSet,
  Deployment,
  HorizontalPodAutoscaler,
  Job,
  MetricSpec,
  MetricStatus,
  PodDisruptionBudget,
  ReplicaSet,
  ReplicationController,
  StatefulSet,
} from '../../resources/generated/kinds.ts';
import type { KubeObject } from '../../resources/types.ts';
import {
  amount,
  conditionRows,
  type Families,
  info,
  oneOf,
  ownerRows,
  type Row,
  type StateResource,
  seconds,
  stateResource,
  statusRows,
  type Value,
} from './families.ts';

const JOB_FAILURES = ['BackoffLimitExceeded', 'DeadlineExceeded', 'Evicted'];

const GENERATIONS: Families<KubeObject & { status?: { observedGeneration?: Value } }> = {
  metadata_generation: ({ metadata }) => metadata.generation ?? 0,
  status_observed_generation: ({ status }) => status?.observedGeneration ?? 0,
};

const REPLICAS: Families<ReplicaSet | ReplicationController> = {
  ...GENERATIONS,
  owner: ownerRows,
  spec_replicas: ({ spec }) => spec.replicas,
  status_replicas: ({ status }) => status?.replicas ?? 0,
  status_fully_labeled_replicas: ({ status }) => status?.fullyLabeledReplicas ?? 0,
  status_ready_replicas: ({ status }) => status?.readyReplicas ?? 0,
};

const ROLLOUTS: Families<Deployment | StatefulSet> = {
  ...GENERATIONS,
  status_replicas: ({ status }) => status?.replicas ?? 0,
  status_replicas_ready: ({ status }) => status?.readyReplicas ?? 0,
  status_replicas_available: ({ status }) => status?.availableReplicas ?? 0,
  status_replicas_updated: ({ status }) => status?.updatedReplicas ?? 0,
};

export const WORKLOADS: readonly StateResource[] = [
  stateResource<Deployment>({
    group: 'apps',
    plural: 'deployments',
    name: 'deployment',
    families: {
      ...ROLLOUTS,
      spec_replicas: ({ spec }) => spec.replicas,
      spec_paused: ({ spec }) => spec.paused === true,
      spec_strategy_rollingupdate_max_surge: (one) => rollingLimit(one, 'maxSurge'),
      spec_strategy_rollingupdate_max_unavailable: (one) => rollingLimit(one, 'maxUnavailable'),
      status_replicas_unavailable: ({ status }) => status?.unavailableReplicas ?? 0,
      status_condition: conditionRows,
    },
  }),
  stateResource<ReplicaSet>({
    group: 'apps',
    plural: 'replicasets',
    name: 'replicaset',
    families: REPLICAS,
  }),
  stateResource<ReplicationController>({
    group: '',
    plural: 'replicationcontrollers',
    name: 'replicationcontroller',
    families: {
      ...REPLICAS,
      status_available_replicas: ({ status }) => status?.availableReplicas ?? 0,
    },
  }),
  stateResource<StatefulSet>({
    group: 'apps',
    plural: 'statefulsets',
    name: 'statefulset',
    families: {
      ...ROLLOUTS,
      replicas: ({ spec }) => spec.replicas,
      ordinals_start: ({ spec }) => spec.ordinals?.start,
      persistentvolumeclaim_retention_policy({ spec }) {
        const { whenDeleted, whenScaled } = spec.persistentVolumeClaimRetentionPolicy ?? {};
        return info({ when_deleted: whenDeleted, when_scaled: whenScaled });
      },
      status_replicas_current: ({ status }) => status?.currentReplicas ?? 0,
      status_current_revision: ({ status }) => info({ revision: status?.currentRevision }),
      status_update_revision: ({ status }) => info({ revision: status?.updateRevision }),
    },
  }),
  stateResource<DaemonSet>({
    group: 'apps',
    plural: 'daemonsets',
    name: 'daemonset',
    families: {
      ...GENERATIONS,
      status_current_number_scheduled: ({ status }) => status?.currentNumberScheduled ?? 0,
      status_desired_number_scheduled: ({ status }) => status?.desiredNumberScheduled ?? 0,
      status_updated_number_scheduled: ({ status }) => status?.updatedNumberScheduled ?? 0,
      status_number_available: ({ status }) => status?.numberAvailable ?? 0,
      status_number_misscheduled: ({ status }) => status?.numberMisscheduled ?? 0,
      status_number_ready: ({ status }) => status?.numberReady ?? 0,
      status_number_unavailable: ({ status }) => status?.numberUnavailable ?? 0,
    },
  }),
  stateResource<Job>({
    group: 'batch',
    plural: 'jobs',
    name: 'job',
    label: 'job_name',
    families: {
      info: () => 1,
      owner: ownerRows,
      complete: (job) => statusRows('condition', findCondition(job, 'Complete')),
      failed: (job) => statusRows('condition', findCondition(job, 'Failed')),
      spec_parallelism: ({ spec }) => spec.parallelism,
      spec_completions: ({ spec }) => spec.completions,
      spec_active_deadline_seconds: ({ spec }) => spec.activeDeadlineSeconds,
      status_active: ({ status }) => status?.active ?? 0,
      status_succeeded: ({ status }) => status?.succeeded ?? 0,
      status_failed(job) {
        const { reason = '' } = findCondition(job, 'Failed') ?? {};
        const { failed = 0 } = job.status ?? {};
        return failed > 0 && JOB_FAILURES.includes(reason)
          ? oneOf('reason', JOB_FAILURES, reason)
          : failed;
      },
      status_start_time: ({ status }) => seconds(status?.startTime),
      status_completion_time: ({ status }) => seconds(status?.completionTime),
    },
  }),
  stateResource<CronJob>({
    group: 'batch',
    plural: 'cronjobs',
    name: 'cronjob',
    families: {
      info: ({ spec: { schedule, concurrencyPolicy, timeZone = 'local' } }) =>
        info({ schedule, concurrency_policy: concurrencyPolicy, timezone: timeZone }),
      metadata_resource_version: ({ metadata }) => Number(metadata.resourceVersion),
      next_schedule_time: nextScheduleTime,
      spec_suspend: ({ spec }) => spec.suspend === true,
      spec_starting_deadline_seconds: ({ spec }) => spec.startingDeadlineSeconds,
      spec_successful_job_history_limit: ({ spec }) => spec.successfulJobsHistoryLimit,
      spec_failed_job_history_limit: ({ spec }) => spec.failedJobsHistoryLimit,
      status_active: ({ status }) => status?.active?.length ?? 0,
      status_last_schedule_time: ({ status }) => seconds(status?.lastScheduleTime),
      status_last_successful_time: ({ status }) => seconds(status?.lastSuccessfulTime),
    },
  }),
  stateResource<HorizontalPodAutoscaler>({
    group: 'autoscaling',
    plural: 'horizontalpodautoscalers',
    name: 'horizontalpodautoscaler',
    families: {
      info: ({ spec: { scaleTargetRef: target } }) =>
        info({
          scaletargetref_api_version: target.apiVersion,
          scaletargetref_kind: target.kind,
          scaletargetref_name: target.name,
        }),
      metadata_generation: ({ metadata }) => metadata.generation ?? 0,
      spec_min_replicas: ({ spec }) => spec.minReplicas,
      spec_max_replicas: ({ spec }) => spec.maxReplicas,
      spec_target_metric: ({ spec }) => spec.metrics?.flatMap(metricRows),
      status_target_metric: ({ status }) => status?.currentMetrics?.flatMap(metricRows),
      status_current_replicas: ({ status }) => status?.currentReplicas ?? 0,
      status_desired_replicas: ({ status }) => status?.desiredReplicas ?? 0,
      status_condition: conditionRows,
    },
  }),
  stateResource<PodDisruptionBudget>({
    group: 'policy',
    plural: 'poddisruptionbudgets',
    name: 'poddisruptionbudget',
    families: {
      status_current_healthy: ({ status }) => status?.currentHealthy ?? 0,
      status_desired_healthy: ({ status }) => status?.desiredHealthy ?? 0,
      status_expected_pods: ({ status }) => status?.expectedPods ?? 0,
      status_pod_disruptions_allowed: ({ status }) => status?.disruptionsAllowed ?? 0,
      status_observed_generation: ({ status }) => status?.observedGeneration ?? 0,
    },
  }),
];

function rollingLimit({ spec }: Deployment, field: 'maxSurge' | 'maxUnavailable'): Value {
  const limit = spec.strategy?.rollingUpdate?.[field];
  if (typeof limit !== 'string') return limit;
  const pods = (Number.parseInt(limit, 10) * (spec.replicas ?? 0)) / 100;
  return field === 'maxSurge' ? Math.ceil(pods) : Math.floor(pods);
}

/** The first time after the last run: it lies in the past if the CronJob is late. */
function nextScheduleTime({ metadata, spec, status }: CronJob): Value {
  const schedule = parseSchedule(spec.schedule, spec.timeZone);
  const last = status?.lastScheduleTime ?? metadata.creationTimestamp;
  if (spec.suspend || typeof schedule === 'string' || !last) return undefined;
  const nextMs = schedule.next(Date.parse(last));
  return nextMs && nextMs / 1000;
}

function metricRows(metric: MetricSpec | MetricStatus): Row[] {
  const custom = metric.pods ?? metric.object ?? metric.external;
  const resource = metric.resource ?? metric.containerResource;
  const source = custom ?? resource;
  if (source === undefined) return [];
  const figures = 'target' in source ? source.target : source.current;
  const name = custom?.metric?.name ?? resource?.name;
  return Object.entries({
    value: amount(figures?.value),
    average: amount(figures?.averageValue),
    utilization: figures?.averageUtilization,
  }).map(([type, value]) => [{ metric_name: name, metric_target_type: type }, value]);
}
