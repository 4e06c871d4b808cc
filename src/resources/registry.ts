/** The built-in kinds that this server serves. */

import {
  mutatingPolicyBindingKind,
  mutatingPolicyKind,
  validatingPolicyBindingKind,
  validatingPolicyKind,
} from './admissionregistration/policies.ts';
import { mutatingWebhookKind, validatingWebhookKind } from './admissionregistration/webhooks.ts';
import { customResourceDefinitionKind } from './apiextensions/custom-resource-definition.ts';
import { apiServiceKind } from './apiregistration/api-service.ts';
import { controllerRevisionKind } from './apps/controller-revision.ts';
import { daemonSetKind } from './apps/daemon-set.ts';
import { deploymentKind } from './apps/deployment.ts';
import { replicaSetKind } from './apps/replica-set.ts';
import { replicationControllerKind } from './apps/replication-controller.ts';
import { statefulSetKind } from './apps/stateful-set.ts';
import { horizontalPodAutoscalerKind } from './autoscaling/horizontal-pod-autoscaler.ts';
import { cronJobKind } from './batch/cron-job.ts';
import { jobKind } from './batch/job.ts';
import { certificateSigningRequestKind } from './certificates/certificate-signing-request.ts';
import { clusterTrustBundleKind } from './certificates/cluster-trust-bundle.ts';
import { podCertificateRequestKind } from './certificates/pod-certificate-request.ts';
import { leaseKind } from './coordination/lease.ts';
import { componentStatusKind } from './core/component-status.ts';
import { configMapKind } from './core/config-map.ts';
import { eventKind } from './core/event.ts';
import { limitRangeKind } from './core/limit-range.ts';
import { namespaceKind } from './core/namespace.ts';
import { nodeKind } from './core/node.ts';
import { podKind } from './core/pod/pod.ts';
import { podTemplateKind } from './core/pod/pod-template.ts';
import { resourceQuotaKind } from './core/resource-quota.ts';
import { secretKind } from './core/secret.ts';
import { endpointsKind } from './core/service/endpoints.ts';
import { serviceKind } from './core/service/service.ts';
import { serviceAccountKind } from './core/service-account.ts';
import { persistentVolumeKind } from './core/volumes/persistent-volume.ts';
import { persistentVolumeClaimKind } from './core/volumes/persistent-volume-claim.ts';
import { endpointSliceKind } from './discovery/endpoint-slice.ts';
import { flowSchemaKind, priorityLevelKind } from './flowcontrol/flow-control.ts';
import { ingressKind } from './networking/ingress.ts';
import { ingressClassKind } from './networking/ingress-class.ts';
import { networkPolicyKind } from './networking/network-policy.ts';
import { ipAddressKind, serviceCidrKind } from './networking/service-cidr.ts';
import { runtimeClassKind } from './node/runtime-class.ts';
import { podDisruptionBudgetKind } from './policy/pod-disruption-budget.ts';
import { podSecurityPolicyKind } from './policy/pod-security-policy.ts';
import { clusterRoleKind, roleKind } from './rbac/role.ts';
import { clusterRoleBindingKind, roleBindingKind } from './rbac/role-binding.ts';
import { deviceClassKind } from './resource/device-class.ts';
import { deviceTaintRuleKind } from './resource/device-taint-rule.ts';
import { resourceClaimKind, resourceClaimTemplateKind } from './resource/resource-claim.ts';
import { resourceSliceKind } from './resource/resource-slice.ts';
import { priorityClassKind } from './scheduling/priority-class.ts';
import { csiDriverKind, csiNodeKind, csiStorageCapacityKind } from './storage/csi.ts';
import { storageClassKind, volumeAttributesClassKind } from './storage/storage-class.ts';
import { volumeAttachmentKind } from './storage/volume-attachment.ts';
import { storageVersionMigrationKind } from './storagemigration/storage-version-migration.ts';
import type { KubeObject, ResourceKind } from './types.ts';

/** The kinds of this release. */
export const allKinds: readonly ResourceKind[] = [
  erase(namespaceKind),
  erase(nodeKind),
  erase(podKind),
  erase(serviceKind),
  erase(endpointsKind),
  erase(componentStatusKind),
  erase(configMapKind),
  erase(secretKind),
  erase(serviceAccountKind),
  erase(eventKind),
  erase(limitRangeKind),
  erase(persistentVolumeKind),
  erase(persistentVolumeClaimKind),
  erase(resourceQuotaKind),
  erase(podTemplateKind),
  erase(replicationControllerKind),
  erase(controllerRevisionKind),
  erase(daemonSetKind),
  erase(deploymentKind),
  erase(replicaSetKind),
  erase(statefulSetKind),
  erase(horizontalPodAutoscalerKind),
  erase(cronJobKind),
  erase(jobKind),
  erase(podDisruptionBudgetKind),
  erase(podSecurityPolicyKind),
  erase(endpointSliceKind),
  erase(leaseKind),
  erase(customResourceDefinitionKind),
  erase(mutatingPolicyKind),
  erase(mutatingPolicyBindingKind),
  erase(mutatingWebhookKind),
  erase(validatingPolicyKind),
  erase(validatingPolicyBindingKind),
  erase(validatingWebhookKind),
  erase(apiServiceKind),
  erase(certificateSigningRequestKind),
  erase(clusterTrustBundleKind),
  erase(podCertificateRequestKind),
  erase(flowSchemaKind),
  erase(priorityLevelKind),
  erase(ingressKind),
  erase(ingressClassKind),
  erase(ipAddressKind),
  erase(networkPolicyKind),
  erase(serviceCidrKind),
  erase(clusterRoleKind),
  erase(clusterRoleBindingKind),
  erase(roleKind),
  erase(roleBindingKind),
  erase(runtimeClassKind),
  erase(priorityClassKind),
  erase(csiDriverKind),
  erase(csiNodeKind),
  erase(csiStorageCapacityKind),
  erase(storageClassKind),
  erase(volumeAttachmentKind),
  erase(volumeAttributesClassKind),
  erase(deviceClassKind),
  erase(deviceTaintRuleKind),
  erase(resourceClaimKind),
  erase(resourceClaimTemplateKind),
  erase(resourceSliceKind),
  erase(storageVersionMigrationKind),
];

/**
 * Erases a declaration's object type, so that the API machinery can handle all kinds alike. The
 * cast is safe because a declaration is only ever given objects of its own kind.
 */
function erase<T extends KubeObject>(kind: ResourceKind<T>): ResourceKind {
  return kind as unknown as ResourceKind;
}
