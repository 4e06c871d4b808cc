/** The registry of controllers. Each runs once in the cluster, on the leader. */

import type { Aggregator } from '../../src/client/aggregated-client.ts';
import { kindNamed } from '../../src/client/kind-named.ts';
import type { Client } from '../../src/client/types.ts';
import type { ClusterUsage, CustomMetrics } from '../../src/contracts/usage.ts';
import type { ResourceKind } from '../../src/resources/types.ts';
import { createApiServicesController } from './api-services/api-services-controller.ts';
import { createAttachDetachController } from './attach-detach/attach-detach-controller.ts';
import { createAutoscalerController } from './autoscaler/autoscaler-controller.ts';
import {
  type CertificateSigner,
  createCertificatesController,
} from './certificates/certificates-controller.ts';
import { createPodRequestsCleaner } from './certificates/pod-requests-cleaner.ts';
import { createTrustBundlePublisher } from './certificates/trust-bundle-publisher.ts';
import type { ClusterAuthority } from './common/cluster-authority.ts';
import type { Controller, ControllerDeps } from './common/controller.ts';
import { addOwnerIndex } from './common/owner-index.ts';
import { addLabelIndex, addNodeIndex } from './common/pod-index.ts';
import type { PreinstallOptions } from './common/preinstall.ts';
import { addPlainSelectorIndex, addSelectorIndex } from './common/selector-index.ts';
import { addVolumeIndexes } from './common/volume-index.ts';
import { createCronJobController } from './cronjob/cronjob-controller.ts';
import { createCustomResourcesController } from './custom-resources/custom-resources-controller.ts';
import { createDaemonSetController } from './daemonset/daemonset-controller.ts';
import { createDeploymentController } from './deployment/deployment-controller.ts';
import { createDeviceTaintsController } from './device-taints/device-taints-controller.ts';
import { createDisruptionController } from './disruption/disruption-controller.ts';
import {
  createDnsServiceController,
  type DnsServiceOptions,
} from './dns-service/dns-service-controller.ts';
import { createEndpointMirroringController } from './endpoint-mirroring/endpoint-mirroring-controller.ts';
import { createEndpointSlicesController } from './endpoint-slices/endpoint-slices-controller.ts';
import { createEndpointsController } from './endpoints/endpoints-controller.ts';
import { createEphemeralVolumesController } from './ephemeral-volumes/ephemeral-volumes-controller.ts';
import {
  createEventTtlController,
  type EventTtlOptions,
} from './event-ttl/event-ttl-controller.ts';
import { createExternalDnsController } from './external-dns/external-dns-controller.ts';
import { createFlowControlController } from './flow-control/flow-control-controller.ts';
import { createGarbageCollectorController } from './garbage-collector/garbage-collector-controller.ts';
import { createGatewayDefinitionsController } from './gateway-definitions/gateway-definitions-controller.ts';
import { createIngressController } from './ingress/ingress-controller.ts';
import {
  createInitialObjectsController,
  type InitialObjectsOptions,
} from './initial-objects/initial-objects-controller.ts';
import { addTrackedIndex, createJobController } from './job/job-controller.ts';
import {
  createKubernetesServiceController,
  type KubernetesServiceOptions,
} from './kubernetes-service/kubernetes-service-controller.ts';
import {
  createLoadBalancerController,
  type LoadBalancerOptions,
} from './load-balancer/load-balancer-controller.ts';
import { createNamespaceController } from './namespace/namespace-controller.ts';
import {
  createNodeIpamController,
  type NodeIpamOptions,
} from './node-ipam/node-ipam-controller.ts';
import {
  createNodeLeasesController,
  type NodeLeasesOptions,
} from './node-leases/node-leases-controller.ts';
import {
  createNodeLifecycleController,
  type NodeLifecycleOptions,
} from './node-lifecycle/node-lifecycle-controller.ts';
import {
  createNodeRolesController,
  type NodeRolesOptions,
} from './node-roles/node-roles-controller.ts';
import {
  createPersistentVolumesController,
  type PersistentVolumesOptions,
} from './persistent-volumes/persistent-volumes-controller.ts';
import { createPodGcController, type PodGcOptions } from './pod-gc/pod-gc-controller.ts';
import { createPolicyStatusController } from './policy-status/policy-status-controller.ts';
import { createQuotaController } from './quota/quota-controller.ts';
import {
  createReplicaSetController,
  createReplicationControllerController,
} from './replicaset/replicaset-controller.ts';
import type { StandInOptions } from './replicaset/stand-ins.ts';
import { createResourceClaimsController } from './resource-claims/resource-claims-controller.ts';
import type { FeatureRoles } from './roles/default-policy.ts';
import { createRolesController } from './roles/roles-controller.ts';
import { ReadySnapshot } from './scheduler/ready-snapshot.ts';
import {
  createSchedulerController,
  type SchedulerOptions,
} from './scheduler/scheduler-controller.ts';
import { createSpreadController } from './scheduler/spread/spread-controller.ts';
import { createServiceAccountController } from './service-account/service-account-controller.ts';
import {
  createServiceCidrsController,
  type ServiceCidrsOptions,
} from './service-cidrs/service-cidrs-controller.ts';
import {
  createSkeinDefinitionsController,
  type SkeinDefinitionsOptions,
} from './skein-definitions/skein-definitions-controller.ts';
import {
  createSpareImagesController,
  type SpareImagesOptions,
} from './spare-images/spare-images-controller.ts';
import { addClaimIndex } from './statefulset/claims.ts';
import {
  createStatefulSetController,
  type StatefulSetOptions,
} from './statefulset/statefulset-controller.ts';
import { createStorageMigrationController } from './storage-migration/storage-migration-controller.ts';
import { createStorageProtectionController } from './storage-protection/storage-protection-controller.ts';
import { createTokenSecretsController } from './token-secrets/token-secrets-controller.ts';

export type { CertificateSigner } from './certificates/certificates-controller.ts';
export { CLUSTER_FENCE, type ControllerDeps } from './common/controller.ts';
export * from './node-lifecycle/protocol.ts';
export type { NodeRoles } from './node-roles/node-roles-controller.ts';

export type ControllersOptions = {
  /** Every kind the API serves. */
  readonly kinds: readonly ResourceKind[];
  /** Absent: aggregated APIs are left alone. */
  readonly aggregator?: Aggregator | undefined;
  /** The cluster's CA certificates, which are published in every namespace. */
  readonly authority: ClusterAuthority;
  /** Signs with the cluster's CA. Absent: certificate signing requests are left alone. */
  readonly certificateSigner?: CertificateSigner;
  /** Resource usage of all nodes. Absent: no HorizontalPodAutoscaler takes effect. */
  readonly usage?: ClusterUsage;
  /** Absent: autoscalers have only CPU and memory. */
  readonly customMetrics?: CustomMetrics;
  /** Absent: the Service kube-dns is not created. */
  readonly dnsService?: DnsServiceOptions;
  readonly eventTtl?: EventTtlOptions;
  readonly gatewayDefinitions?: PreinstallOptions;
  readonly initialObjects?: Omit<InitialObjectsOptions, 'kinds'>;
  readonly kubernetesService?: KubernetesServiceOptions;
  readonly loadBalancer?: LoadBalancerOptions;
  readonly nodeIpam?: NodeIpamOptions;
  /** Absent, or a duration of 0: nodes get no Leases. */
  readonly nodeLeases?: NodeLeasesOptions;
  readonly nodeLifecycle?: NodeLifecycleOptions;
  /** Absent: Nodes get no label with their role, and no worker is promoted. */
  readonly nodeRoles?: NodeRolesOptions;
  readonly persistentVolumes?: PersistentVolumesOptions;
  readonly podGc?: PodGcOptions;
  /** Default: none. */
  readonly featureRoles?: FeatureRoles;
  readonly scheduler?: SchedulerOptions;
  /** Absent: ServiceCIDRs get no condition, and IPAddresses are not repaired. */
  readonly serviceCidrs?: ServiceCidrsOptions;
  /** Absent: the kinds of features are not installed. */
  readonly skeinDefinitions?: SkeinDefinitionsOptions;
  readonly standIns?: StandInOptions;
  /** Absent: no node keeps images for the pods of another. */
  readonly spareImages?: SpareImagesOptions;
  readonly statefulSets?: StatefulSetOptions;
};

/** All controllers, in the order in which they should start. */
export function createControllers(
  deps: ControllerDeps,
  options: ControllersOptions,
): readonly Controller[] {
  const { kinds, authority, certificateSigner, usage } = options;
  const { aggregator, nodeLeases } = options;
  return [
    createNamespaceController(deps, { kinds, aggregator }),
    createRolesController(deps, options.featureRoles),
    createCustomResourcesController(deps),
    ...(certificateSigner === undefined
      ? []
      : [createCertificatesController(deps, certificateSigner)]),
    createFlowControlController(deps),
    createInitialObjectsController(deps, { ...options.initialObjects, kinds }),
    createServiceAccountController(deps, { authority }),
    createTokenSecretsController(deps, { authority }),
    createTrustBundlePublisher(deps, authority),
    createKubernetesServiceController(deps, options.kubernetesService),
    ...(options.dnsService ? [createDnsServiceController(deps, options.dnsService)] : []),
    ...(options.serviceCidrs ? [createServiceCidrsController(deps, options.serviceCidrs)] : []),
    createNodeIpamController(deps, options.nodeIpam),
    createNodeLifecycleController(deps, options.nodeLifecycle),
    ...(options.nodeRoles ? [createNodeRolesController(deps, options.nodeRoles)] : []),
    createEndpointsController(deps),
    createEndpointSlicesController(deps),
    createEndpointMirroringController(deps),
    createLoadBalancerController(deps, options.loadBalancer),
    createIngressController(deps),
    createGatewayDefinitionsController(deps, options.gatewayDefinitions),
    createExternalDnsController(deps),
    createSchedulerController(deps, options.scheduler),
    createReplicaSetController(deps, options.standIns),
    createReplicationControllerController(deps),
    createDeploymentController(deps),
    createDaemonSetController(deps),
    createStatefulSetController(deps, options.statefulSets),
    createJobController(deps),
    createCronJobController(deps),
    ...(usage === undefined
      ? []
      : [createAutoscalerController(deps, usage, options.customMetrics)]),
    createDisruptionController(deps),
    createSpreadController(deps, options.standIns),
    createQuotaController(deps, { kinds }),
    createPolicyStatusController(deps, { kinds }),
    createPersistentVolumesController(deps, options.persistentVolumes),
    ...(options.skeinDefinitions
      ? [createSkeinDefinitionsController(deps, options.skeinDefinitions)]
      : []),
    createAttachDetachController(deps),
    createEphemeralVolumesController(deps),
    createStorageProtectionController(deps),
    createResourceClaimsController(deps),
    createDeviceTaintsController(deps),
    createStorageMigrationController(deps, { kinds }),
    createGarbageCollectorController(deps, { kinds, aggregator }),
    ...(aggregator ? [createApiServicesController(deps, aggregator, authority)] : []),
    ...(nodeLeases?.leaseDurationSeconds ? [createNodeLeasesController(deps, nodeLeases)] : []),
    ...(options.spareImages ? [createSpareImagesController(deps, options.spareImages)] : []),
    createPodGcController(deps, options.podGc),
    createPodRequestsCleaner(deps),
    createEventTtlController(deps, { ...declaredTtl(kinds), ...options.eventTtl }),
  ];
}

/** The TTL of Events, as their kind declares it. */
function declaredTtl(kinds: readonly ResourceKind[]): EventTtlOptions {
  const ttlMs = kinds.find(({ group, kind }) => group === '' && kind === 'Event')?.ttlMs;
  return ttlMs === undefined ? {} : { ttlMs };
}

/**
 * Starts the caches that nodes keep ready while they do not lead: informers of all kinds, the
 * indexes that controllers share, and the scheduler's snapshot. A new leader then starts at once,
 * without reading every object.
 */
export function startStandbyCaches(client: Client, kinds: readonly ResourceKind[]): void {
  for (const { kind, computed } of kinds) {
    if (computed === undefined) client.informer(kindNamed(kind));
  }
  // Only outlines of CustomResourceDefinitions are cached; no controller needs their schemas.
  client.definitionOutlines();
  const pods = client.informer('Pod');
  addOwnerIndex(pods);
  addLabelIndex(pods);
  addNodeIndex(pods);
  addTrackedIndex(pods);
  ReadySnapshot.of(client);
  addVolumeIndexes(client);
  addClaimIndex(client);
  for (const kind of [
    'ReplicaSet',
    'ReplicationController',
    'Job',
    'ControllerRevision',
  ] as const) {
    // Informers of several kinds have no common type but that of their metadata.
    addOwnerIndex(client.informer(kind as 'ReplicaSet'));
  }
  for (const kind of [
    'Deployment',
    'ReplicaSet',
    'DaemonSet',
    'StatefulSet',
    'Job',
    'PodDisruptionBudget',
  ] as const) {
    addSelectorIndex(client.informer(kind as 'Deployment'));
  }
  addPlainSelectorIndex(client.informer('Service'));
  addPlainSelectorIndex(client.informer('ReplicationController'));
}
