/** What the checks know of a cluster: the status of a node, and lists of objects. */

import type { NodeStatusReport } from '../../../../control/types.ts';
import type * as Kinds from '../../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { Machine } from './releases.ts';

type TypedLists = {
  nodes: Kinds.Node;
  namespaces: Kinds.Namespace;
  pods: Kinds.Pod;
  services: Kinds.Service;
  persistentvolumes: Kinds.PersistentVolume;
  replicationcontrollers: Kinds.ReplicationController;
  deployments: Kinds.Deployment;
  replicasets: Kinds.ReplicaSet;
  statefulsets: Kinds.StatefulSet;
  daemonsets: Kinds.DaemonSet;
  jobs: Kinds.Job;
  cronjobs: Kinds.CronJob;
  horizontalpodautoscalers: Kinds.HorizontalPodAutoscaler;
  endpointslices: Kinds.EndpointSlice;
  servicecidrs: Kinds.ServiceCIDR;
  roles: Kinds.Role;
  clusterroles: Kinds.ClusterRole;
  validatingadmissionpolicies: Kinds.ValidatingAdmissionPolicy;
  validatingwebhookconfigurations: Kinds.ValidatingWebhookConfiguration;
  mutatingwebhookconfigurations: Kinds.MutatingWebhookConfiguration;
};

export type ListName = keyof typeof LISTS;

export type Lists = {
  readonly [Name in ListName]: readonly (Name extends keyof TypedLists
    ? TypedLists[Name]
    : KubeObject)[];
};

export type Overview = {
  readonly status: Pick<NodeStatusReport, 'version' | 'level' | 'store' | 'podRanges'>;
  readonly machines: readonly Machine[];
};

/** The input of a check that reads the lists `Name`. */
export type Cluster<Name extends ListName = never> = Overview & Pick<Lists, Name>;

export type ListSource = {
  /** The path of the group and version. */
  readonly group: string;
  /** True if the checks ask only whether such objects exist, so that reading one is enough. */
  readonly isSample?: true;
  /** True for a kind that a cluster may lack. Such a cluster has no objects of the kind. */
  readonly isOptional?: true;
};

const CORE = { group: '/api/v1' };
const APPS = { group: '/apis/apps/v1' };
const BATCH = { group: '/apis/batch/v1' };
const NETWORKING = { group: '/apis/networking.k8s.io/v1' };
const RBAC = { group: '/apis/rbac.authorization.k8s.io/v1' };
const ADMISSION = { group: '/apis/admissionregistration.k8s.io/v1' };
const sample = (group: string): ListSource => ({ group, isSample: true, isOptional: true });
const SKEIN_SAMPLE = sample('/apis/skein.io/v1');
const CHAOS_SAMPLE = sample('/apis/chaos-mesh.org/v1alpha1');

/** The lists by their plural names. Secrets are left out on purpose. */
export const LISTS = {
  nodes: CORE,
  namespaces: CORE,
  pods: CORE,
  services: CORE,
  configmaps: CORE,
  persistentvolumes: CORE,
  persistentvolumeclaims: CORE,
  replicationcontrollers: CORE,
  deployments: APPS,
  replicasets: APPS,
  statefulsets: APPS,
  daemonsets: APPS,
  jobs: BATCH,
  cronjobs: BATCH,
  horizontalpodautoscalers: { group: '/apis/autoscaling/v2' },
  endpointslices: { group: '/apis/discovery.k8s.io/v1' },
  ingresses: NETWORKING,
  servicecidrs: NETWORKING,
  roles: RBAC,
  clusterroles: RBAC,
  validatingadmissionpolicies: ADMISSION,
  validatingwebhookconfigurations: ADMISSION,
  mutatingwebhookconfigurations: ADMISSION,
  resourceslices: sample('/apis/resource.k8s.io/v1'),
  helmcharts: sample('/apis/helm.cattle.io/v1'),
  manifests: SKEIN_SAMPLE,
  gitrepositories: SKEIN_SAMPLE,
  bundles: SKEIN_SAMPLE,
  sitebundles: SKEIN_SAMPLE,
  sites: SKEIN_SAMPLE,
  hubs: SKEIN_SAMPLE,
  replicatedvolumes: SKEIN_SAMPLE,
  backupschedules: SKEIN_SAMPLE,
  backupruns: SKEIN_SAMPLE,
  addresspools: SKEIN_SAMPLE,
  gamedays: SKEIN_SAMPLE,
  experimentrecords: SKEIN_SAMPLE,
  injections: SKEIN_SAMPLE,
  nodechaos: SKEIN_SAMPLE,
  schedules: CHAOS_SAMPLE,
  workflows: CHAOS_SAMPLE,
} satisfies Record<string, ListSource>;
