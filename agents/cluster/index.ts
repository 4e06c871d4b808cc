/** The registry of controllers. Each runs once in the cluster, on the leader. */

import type { ClusterUsage } from '../../src/lib/usage.ts';
import type { ResourceKind } from '../../src/resources/types.ts';
import { createAutoscalerController } from './autoscaler/autoscaler-controller.ts';
import {
  type CertificateSigner,
  createCertificatesController,
} from './certificates/certificates-controller.ts';
import type { Controller, ControllerDeps } from './common/controller.ts';
import { createCronJobController } from './cronjob/cronjob-controller.ts';
import { createCustomResourcesController } from './custom-resources/custom-resources-controller.ts';
import { createDaemonSetController } from './daemonset/daemonset-controller.ts';
import { createDeploymentController } from './deployment/deployment-controller.ts';
import { createDisruptionController } from './disruption/disruption-controller.ts';
import { createEndpointMirroringController } from './endpoint-mirroring/endpoint-mirroring-controller.ts';
import { createEndpointSlicesController } from './endpoint-slices/endpoint-slices-controller.ts';
import { createEndpointsController } from './endpoints/endpoints-controller.ts';
import { createEphemeralVolumesController } from './ephemeral-volumes/ephemeral-volumes-controller.ts';
import type { EventTtlOptions } from './event-ttl/event-ttl-controller.ts';
import { createEventTtlController } from './event-ttl/event-ttl-controller.ts';
import { createFlowControlController } from './flow-control/flow-control-controller.ts';
import { createGarbageCollectorController } from './garbage-collector/garbage-collector-controller.ts';
import type { InitialObjectsOptions } from './initial-objects/initial-objects-controller.ts';
import { createInitialObjectsController } from './initial-objects/initial-objects-controller.ts';
import { createJobController } from './job/job-controller.ts';
import type { KubernetesServiceOptions } from './kubernetes-service/kubernetes-service-controller.ts';
import { createKubernetesServiceController } from './kubernetes-service/kubernetes-service-controller.ts';
import { createNamespaceController } from './namespace/namespace-controller.ts';
import type { NodeIpamOptions } from './node-ipam/node-ipam-controller.ts';
import { createNodeIpamController } from './node-ipam/node-ipam-controller.ts';
import type { NodeLifecycleOptions } from './node-lifecycle/node-lifecycle.ts';
import { createNodeLifecycleController } from './node-lifecycle/node-lifecycle.ts';
import type { PersistentVolumesOptions } from './persistent-volumes/persistent-volumes-controller.ts';
import { createPersistentVolumesController } from './persistent-volumes/persistent-volumes-controller.ts';
import type { PodGcOptions } from './pod-gc/pod-gc.ts';
import { createPodGcController } from './pod-gc/pod-gc.ts';
import { createQuotaController } from './quota/quota-controller.ts';
import {
  createReplicaSetController,
  createReplicationControllerController,
} from './replicaset/replicaset-controller.ts';
import { createRolesController } from './roles/roles-controller.ts';
import type { SchedulerOptions } from './scheduler/scheduler-controller.ts';
import { createSchedulerController } from './scheduler/scheduler-controller.ts';
import { createServiceAccountController } from './service-account/service-account-controller.ts';
import { createStatefulSetController } from './statefulset/statefulset-controller.ts';
import { createStorageProtectionController } from './storage-protection/storage-protection-controller.ts';
import { createTokenSecretsController } from './token-secrets/token-secrets-controller.ts';

export type { CertificateSigner } from './certificates/certificates-controller.ts';
export { CLUSTER_FENCE, type ControllerDeps } from './common/controller.ts';
export * from './node-lifecycle/protocol.ts';
export { startStandbyCaches } from './standby.ts';

export type ControllersOptions = {
  /** Every kind the API serves. */
  readonly kinds: readonly ResourceKind[];
  /** The cluster CA's certificate, PEM: published in every namespace. */
  readonly caCertificate: string;
  /** Signs with the cluster's CA. Absent: certificate signing requests are left alone. */
  readonly certificateSigner?: CertificateSigner;
  /** Resource usage of all nodes. Absent: no HorizontalPodAutoscaler takes effect. */
  readonly usage?: ClusterUsage;
  readonly eventTtl?: EventTtlOptions;
  readonly initialObjects?: Omit<InitialObjectsOptions, 'kinds'>;
  readonly kubernetesService?: KubernetesServiceOptions;
  readonly nodeIpam?: NodeIpamOptions;
  readonly nodeLifecycle?: NodeLifecycleOptions;
  readonly persistentVolumes?: PersistentVolumesOptions;
  readonly podGc?: PodGcOptions;
  readonly scheduler?: SchedulerOptions;
};

/** All controllers, in the order in which they should start. */
export function createControllers(
  deps: ControllerDeps,
  options: ControllersOptions,
): readonly Controller[] {
  const { kinds, caCertificate, certificateSigner, usage } = options;
  return [
    createNamespaceController(deps, { kinds }),
    createRolesController(deps),
    createCustomResourcesController(deps),
    ...(certificateSigner === undefined
      ? []
      : [createCertificatesController(deps, certificateSigner)]),
    createFlowControlController(deps),
    createInitialObjectsController(deps, { ...options.initialObjects, kinds }),
    createServiceAccountController(deps, { caCertificate }),
    createTokenSecretsController(deps, { caCertificate }),
    createKubernetesServiceController(deps, options.kubernetesService),
    createNodeIpamController(deps, options.nodeIpam),
    createNodeLifecycleController(deps, options.nodeLifecycle),
    createEndpointsController(deps),
    createEndpointSlicesController(deps),
    createEndpointMirroringController(deps),
    createSchedulerController(deps, options.scheduler),
    createReplicaSetController(deps),
    createReplicationControllerController(deps),
    createDeploymentController(deps),
    createDaemonSetController(deps),
    createStatefulSetController(deps),
    createJobController(deps),
    createCronJobController(deps),
    ...(usage === undefined ? [] : [createAutoscalerController(deps, usage)]),
    createDisruptionController(deps),
    createQuotaController(deps, { kinds }),
    createPersistentVolumesController(deps, options.persistentVolumes),
    createEphemeralVolumesController(deps),
    createStorageProtectionController(deps),
    createGarbageCollectorController(deps, { kinds }),
    createPodGcController(deps, options.podGc),
    createEventTtlController(deps, { ...declaredTtl(kinds), ...options.eventTtl }),
  ];
}

/** The TTL of Events, as their kind declares it. */
function declaredTtl(kinds: readonly ResourceKind[]): EventTtlOptions {
  const ttlMs = kinds.find(({ group, kind }) => group === '' && kind === 'Event')?.ttlMs;
  return ttlMs === undefined ? {} : { ttlMs };
}
