/**
 * How each kind of workload is stopped and started again. A "switch" is the set of fields that does
 * this, such as `spec.replicas`. Pure.
 */

import { mergeJson } from '../../../lib/merge-json.ts';
import { UNMANAGED_ANNOTATION } from '../../../resources/foreign/helm-releases.ts';
import type { KindMap } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { STOPPED } from '../claim-copies.ts';
import { CRON_JOBS, HELM_CHARTS } from '../clusters/resources.ts';

/** `stop` and the result of `settingOf` are JSON merge patches of the same fields. */
export type Switch<T = KubeObject> = {
  readonly stop: object;
  isStopped(object: T): boolean;
  /** The patch that brings a stopped copy to the state of `object`. */
  settingOf(object: T): object;
};

const REPLICAS: Switch<KindMap['Deployment']> = {
  stop: { spec: { replicas: 0 } },
  isStopped: ({ spec }) => spec.replicas === 0,
  settingOf: ({ spec: { replicas = 1 } }) => ({ spec: { replicas } }),
};

/**
 * The stop also sets `whenScaled: Retain`, since with `Delete`, scaling down deletes the claims.
 */
const STATEFUL_SET: Switch<KindMap['StatefulSet']> = {
  stop: { spec: { replicas: 0, persistentVolumeClaimRetentionPolicy: { whenScaled: 'Retain' } } },
  isStopped: ({ spec }) => spec.replicas === 0,
  settingOf({ spec: { replicas = 1, persistentVolumeClaimRetentionPolicy: policy } }) {
    const whenScaled = policy?.whenScaled ?? 'Retain';
    return { spec: { replicas, persistentVolumeClaimRetentionPolicy: { whenScaled } } };
  },
};

const selecting = (value: string | null) => ({
  spec: { template: { spec: { nodeSelector: { [STOPPED]: value } } } },
});

const DAEMON_SET: Switch<KindMap['DaemonSet']> = {
  stop: selecting('true'),
  isStopped: ({ spec }) => spec.template.spec?.nodeSelector?.[STOPPED] !== undefined,
  settingOf: () => selecting(null),
};

const CRON_JOB: Switch<KindMap['CronJob']> = {
  stop: { spec: { suspend: true } },
  isStopped: ({ spec }) => spec.suspend === true,
  settingOf: ({ spec: { suspend = false } }) => ({ spec: { suspend } }),
};

const POD: Switch<KindMap['Pod']> = {
  stop: { spec: { schedulingGates: [{ name: STOPPED }] } },
  isStopped: ({ spec }) => spec.schedulingGates?.some(({ name }) => name === STOPPED) ?? false,
  settingOf: () => ({ spec: { schedulingGates: null } }),
};

const unmanaged = (value: string | null) => ({
  metadata: { annotations: { [UNMANAGED_ANNOTATION]: value } },
});

const HELM_CHART: Switch = {
  stop: unmanaged('true'),
  isStopped: ({ metadata }) => metadata.annotations?.[UNMANAGED_ANNOTATION] !== undefined,
  settingOf: ({ metadata }) => unmanaged(metadata.annotations?.[UNMANAGED_ANNOTATION] ?? null),
};

const SWITCHES = new Map<string, Switch>([
  ['deployments.apps', REPLICAS],
  ['replicasets.apps', REPLICAS],
  ['replicationcontrollers', REPLICAS],
  ['statefulsets.apps', STATEFUL_SET],
  ['daemonsets.apps', DAEMON_SET],
  [CRON_JOBS, CRON_JOB],
  ['pods', POD],
  [HELM_CHARTS, HELM_CHART],
]);

/** Undefined for a resource that starts no pods, and for Jobs, which the import never starts. */
export function switchOf(resource: string): Switch | undefined {
  return SWITCHES.get(resource);
}

/** A copy of `object` with the merge patches applied. */
export function patched<T extends object>(object: T, ...patches: (object | undefined)[]): T {
  const present = patches.filter((patch) => patch !== undefined);
  return present.reduce<unknown>(mergeJson, structuredClone(object)) as T;
}
