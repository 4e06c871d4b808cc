/** The explainer of each kind. */

import { MANIFEST_KIND } from '../../../agents/common/manifests/claims.ts';
import { MANIFEST_ANNOTATION } from '../../contracts/manifests.ts';
import type { KubeObject } from '../../resources/types.ts';
import { autoscalerExplainer } from './cluster/autoscaler.ts';
import { budgetExplainer } from './cluster/budget.ts';
import { claimExplainer } from './cluster/claim.ts';
import { apiServiceExplainer, webhookExplainer } from './cluster/extensions.ts';
import { withExternalDns } from './cluster/external-dns.ts';
import { namespaceExplainer } from './cluster/namespace.ts';
import { networkPolicyExplainer } from './cluster/network-policy.ts';
import { nodeExplainer } from './cluster/node.ts';
import { persistentVolumeExplainer } from './cluster/persistent-volume.ts';
import type { Explainer, Explainers, WhyExtension, World } from './common/explainer.ts';
import { genericExplainer } from './generic.ts';
import { withMissingEntries } from './missing-entries.ts';
import { secretExplainer } from './network/certificate.ts';
import { GATEWAY_EXPLAINERS } from './network/gateway.ts';
import { ingressExplainer } from './network/ingress.ts';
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

/** Kinds that others depend on come first: among equally severe problems, theirs are listed first. */
const BUILT_IN: Explainers = {
  // The cluster.
  Node: nodeExplainer,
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
  Pod: podExplainer,
  // Users of workloads.
  Service: serviceExplainer,
  Ingress: ingressExplainer,
  HorizontalPodAutoscaler: autoscalerExplainer,
  PodDisruptionBudget: budgetExplainer,
  NetworkPolicy: networkPolicyExplainer,
  Namespace: namespaceExplainer,
};

/** The explainers of the core and of the features, for `World.explainers`. */
export function explainersWith(features: readonly WhyExtension[]): World['explainers'] {
  const all = new Map<string, unknown>([
    ...features.flatMap(({ causes = {} }) => Object.entries(causes)),
    ...Object.entries(BUILT_IN),
    ...GATEWAY_EXPLAINERS,
    [
      MANIFEST_KIND,
      withMissingEntries(manifestExplainer, { field: 'objects', annotation: MANIFEST_ANNOTATION }),
    ],
    ...features.flatMap(({ explainers = {} }) => Object.entries(explainers)),
  ]);
  for (const [kind, wrap] of features.flatMap(({ wrappers = {} }) => Object.entries(wrappers)))
    all.set(kind, wrap((all.get(kind) ?? genericExplainer) as never));
  return all as World['explainers'];
}

/** The kinds that clients connect to. An error of one is an outage. */
export const SERVING_KINDS: ReadonlySet<string> = new Set([
  'Service',
  'Ingress',
  ...GATEWAY_EXPLAINERS.map(([kind]) => kind),
]);

const OWN_KIND = /^\w+\.(skein\.io|helm\.cattle\.io)$/;

/** The explainer of any kind, by its name in the client. */
export function explainerOf(kind: string, { explainers }: World): Explainer<KubeObject> {
  return explainers.get(kind) ?? (OWN_KIND.test(kind) ? healthExplainer : genericExplainer);
}
