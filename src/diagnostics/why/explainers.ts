/** The explainer of each kind. */

import { MANIFEST_KIND } from '../../../agents/common/manifests/claims.ts';
import type { KindMap, KindName } from '../../client/types.ts';
import { MANIFEST_ANNOTATION } from '../../contracts/manifests.ts';
import { EXPERIMENT_EXPLAINERS } from '../../features/chaos/why/experiment.ts';
import { withNodeChaos, withPodChaos, withServiceChaos } from '../../features/chaos/why/targets.ts';
import { VERDICT_EXPLAINERS } from '../../features/chaos/why/verdict.ts';
import { CHART_KINDS, RELEASE_NAME } from '../../features/charts/kinds/helm-chart.ts';
import { SITES } from '../../features/fleet/kinds/site.ts';
import { BUNDLE_ANNOTATION, SITE_BUNDLES } from '../../features/fleet/kinds/site-bundle.ts';
import { siteExplainer } from '../../features/fleet/why/fleet.ts';
import {
  persistentVolumeExplainer,
  replicatedVolumeExplainer,
} from '../../features/volumes/why/replicated-volume.ts';
import { snapshotExplainer } from '../../features/volumes/why/snapshot.ts';
import { REPLICATED_VOLUMES } from '../../resources/storage/replicated/replicated-volume.ts';
import { SNAPSHOT_KINDS } from '../../resources/storage/volume-snapshot.ts';
import type { KubeObject } from '../../resources/types.ts';
import { autoscalerExplainer } from './cluster/autoscaler.ts';
import { budgetExplainer } from './cluster/budget.ts';
import { claimExplainer } from './cluster/claim.ts';
import { apiServiceExplainer, webhookExplainer } from './cluster/extensions.ts';
import { withExternalDns } from './cluster/external-dns.ts';
import { namespaceExplainer } from './cluster/namespace.ts';
import { networkPolicyExplainer } from './cluster/network-policy.ts';
import { nodeExplainer } from './cluster/node.ts';
import type { Explainer } from './common/explainer.ts';
import { genericExplainer } from './generic.ts';
import { withMissingEntries } from './missing-entries.ts';
import { secretExplainer } from './network/certificate.ts';
import { GATEWAY_EXPLAINERS } from './network/gateway.ts';
import { ingressExplainer } from './network/ingress.ts';
import { MULTICLUSTER_EXPLAINERS } from './network/multicluster.ts';
import { serviceExplainer } from './network/service.ts';
import { healthExplainer, manifestExplainer } from './own-kinds.ts';
import { podExplainer } from './pods/pod.ts';
import { cronJobExplainer } from './workloads/cronjob.ts';
import { deploymentExplainer } from './workloads/deployment.ts';
import { jobExplainer } from './workloads/job.ts';
import {
  daemonSetExplainer,
  replicaSetExplainer,
  statefulSetExplainer,
} from './workloads/replicas.ts';

type Table = { readonly [K in KindName]?: Explainer<KindMap[K]> };

/** Kinds that others depend on come first: among equally severe problems, theirs are listed first. */
const BUILT_IN: Table = {
  // The cluster.
  Node: withNodeChaos(nodeExplainer),
  APIService: apiServiceExplainer,
  MutatingWebhookConfiguration: webhookExplainer,
  ValidatingWebhookConfiguration: webhookExplainer,
  Secret: withExternalDns(secretExplainer),
  PersistentVolume: persistentVolumeExplainer,
  PersistentVolumeClaim: claimExplainer,
  // Workloads, then their pods.
  DaemonSet: daemonSetExplainer,
  StatefulSet: statefulSetExplainer,
  Deployment: deploymentExplainer,
  ReplicaSet: replicaSetExplainer,
  ReplicationController: replicaSetExplainer,
  CronJob: cronJobExplainer,
  Job: jobExplainer,
  Pod: withPodChaos(podExplainer),
  // Users of workloads.
  Service: withServiceChaos(serviceExplainer),
  Ingress: ingressExplainer,
  HorizontalPodAutoscaler: autoscalerExplainer,
  PodDisruptionBudget: budgetExplainer,
  NetworkPolicy: networkPolicyExplainer,
  Namespace: namespaceExplainer,
};

/** By the kind's name in the client; that of a custom resource is the name of its definition. */
export const EXPLAINERS = new Map<string, unknown>([
  ...EXPERIMENT_EXPLAINERS,
  ...VERDICT_EXPLAINERS,
  ...Object.entries(BUILT_IN),
  [REPLICATED_VOLUMES, replicatedVolumeExplainer],
  [SNAPSHOT_KINDS.VolumeSnapshot, snapshotExplainer],
  ...GATEWAY_EXPLAINERS,
  ...MULTICLUSTER_EXPLAINERS,
  [
    MANIFEST_KIND,
    withMissingEntries(manifestExplainer, { field: 'objects', annotation: MANIFEST_ANNOTATION }),
  ],
  [
    CHART_KINDS.HelmChart,
    withMissingEntries(healthExplainer, { field: 'missing', annotation: RELEASE_NAME }),
  ],
  [
    SITE_BUNDLES,
    withMissingEntries(healthExplainer, { field: 'objects', annotation: BUNDLE_ANNOTATION }),
  ],
  [SITES, siteExplainer],
]) as ReadonlyMap<string, Explainer<KubeObject>>;

/** The kinds that clients connect to. An error of one is an outage. */
export const SERVING_KINDS: ReadonlySet<string> = new Set([
  'Service',
  'Ingress',
  ...GATEWAY_EXPLAINERS.map(([kind]) => kind),
]);

const OWN_KIND = /^\w+\.(skein\.io|helm\.cattle\.io)$/;

/** The explainer of any kind, by its name in the client. */
export function explainerOf(kind: string): Explainer<KubeObject> {
  return EXPLAINERS.get(kind) ?? (OWN_KIND.test(kind) ? healthExplainer : genericExplainer);
}
