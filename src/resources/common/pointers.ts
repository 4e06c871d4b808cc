/**
 * Fields for which zero differs from absent. In Go, a plain field is zero when it is absent,
 * but an optional one (a pointer) is not: `replicas: 0` is a value, `hostPort: 0` is absence.
 * Schemas do not distinguish them, so the pointers are listed here: by field name if it is a
 * pointer wherever it occurs, else by `Message.field`, or by `group.Message.field` where two groups
 * disagree.
 */

import { schemaTable } from './schema.ts';

const POINTERS: ReadonlySet<string> = new Set(
  `
  activeDeadlineSeconds allocateLoadBalancerNodePorts allowPrivilegeEscalation allowVolumeExpansion
  appProtocol attachRequired automountServiceAccountToken averageUtilization backoffLimit
  backoffLimitPerIndex blockOwnerDeletion borrowingLimitPercent cachingMode collisionCount
  completionMode completions currentCPUUtilizationPercentage currentVolumeAttributesClassName
  defaultMode deletionGracePeriodSeconds deprecationWarning enableServiceLinks endPort endpointsNamespace errorCode
  expirationSeconds failedIndexes failedJobsHistoryLimit failurePolicy fsGroup fsGroupChangePolicy
  fsGroupPolicy gmsaCredentialSpec gmsaCredentialSpecName gracePeriodSeconds holderIdentity
  hostProcess hostUsers hostnameOverride ignoreStoreReadErrorWithClusterBreakingPotential immutable
  ingressClassName initialDelayMilliseconds initiatorName internalTrafficPolicy ipFamilyPolicy ipMode
  labelSelectorPath leaseDurationSeconds leaseTransitions lendablePercent loadBalancerClass
  localhostProfile managedBy manualSelector matchPolicy maxExpirationSeconds maxFailedIndexes
  maxItems maxLength maxProperties maximum minDomains minItems minLength minProperties minReplicas
  minimum mode mountPropagation multipleOf nodeAffinityPolicy nodeAllocatableUpdatePeriodSeconds
  nodeTaintsPolicy nominalConcurrencyShares optional optionalOldSelf orphanDependents parallelism
  parameterNotFoundAction pathType persistentVolumeName podGroupName podInfoOnMount
  podReplacementPolicy preemptionPolicy preferredHolder preventPodSchedulingIfMissing privileged
  procMount progressDeadlineSeconds propagationPolicy readOnlyRootFilesystem recursiveReadOnly
  recursiveReadOnlyMounts remainingItemCount requiresRepublish resourceClaimName
  resourceClaimTemplateName revisionHistoryLimit runAsGroup runAsNonRoot runAsUser runAsUserName
  runtimeClassName seLinuxChangePolicy seLinuxMount secretNamespace selectPolicy sendInitialEvents
  serviceAccountTokenInSecrets setHostnameAsFQDN shareProcessNamespace stabilizationWindowSeconds
  started startingDeadlineSeconds stopSignal storageCapacity succeededCount succeededIndexes
  successfulJobsHistoryLimit supplementalGroupsPolicy suspend targetAverageUtilization
  targetCPUUtilizationPercentage terminating terminatingReplicas terminationGracePeriodSeconds timeZone
  tolerationSeconds trafficDistribution ttlSecondsAfterFinished unhealthyPodEvictionPolicy
  userNamespaces volumeAttributesClassName volumeBindingMode volumeMode
  x-kubernetes-list-type x-kubernetes-map-type x-kubernetes-preserve-unknown-fields

  AzureDiskVolumeSource.fsType AzureDiskVolumeSource.kind AzureDiskVolumeSource.readOnly
  CSIVolumeSource.fsType CSIVolumeSource.readOnly ClientIPConfig.timeoutSeconds
  ClusterTrustBundleProjection.name ClusterTrustBundleProjection.signerName Container.restartPolicy
  CustomResourceDefinitionSpec.preserveUnknownFields DeploymentSpec.replicas Endpoint.hostname Endpoint.nodeName Endpoint.zone EndpointAddress.nodeName
  EndpointConditions.ready EndpointConditions.serving EphemeralContainerCommon.restartPolicy
  DeviceTaintSelector.device DeviceTaintSelector.driver DeviceTaintSelector.pool
  FCVolumeSource.lun GRPCAction.service HorizontalPodAutoscalerCondition.observedGeneration
  HorizontalPodAutoscalerStatus.observedGeneration HostPathVolumeSource.type
  IngressClassParametersReference.apiGroup IngressClassParametersReference.namespace
  IngressClassParametersReference.scope IngressPortStatus.error JSONSchemaProps.$ref JobStatus.ready
  ListOptions.timeoutSeconds LocalVolumeSource.fsType MutatingWebhook.reinvocationPolicy
  MutatingWebhook.sideEffects MutatingWebhook.timeoutSeconds NamedRuleWithOperations.scope NetworkPolicyPort.protocol
  NodeSwapStatus.capacity ObjectMeta.managedFields OwnerReference.controller
  PersistentVolumeClaimSpec.storageClassName PodDNSConfigOption.value
  PodFailurePolicyOnExitCodesRequirement.containerName PodLogOptions.limitBytes
  PodLogOptions.sinceSeconds PodLogOptions.tailLines PodSpec.priority PortStatus.error
  Preconditions.resourceVersion Preconditions.uid ReplicaSetSpec.replicas
  ReplicationControllerSpec.replicas RollingUpdateStatefulSetStrategy.partition Rule.scope RuleWithOperations.scope
  ServiceReference.port StatefulSetSpec.replicas StorageClass.reclaimPolicy
  TypedLocalObjectReference.apiGroup TypedObjectReference.apiGroup TypedObjectReference.namespace
  ValidatingWebhook.sideEffects ValidatingWebhook.timeoutSeconds Validation.reason
  ValidationRule.reason VolumeNodeResources.count WebhookClientConfig.url

  adminAccess allNodes matchAttribute DeviceAttribute.bool DeviceAttribute.int DeviceAttribute.string
  DeviceAttribute.version ResourceSliceSpec.nodeName

  admissionregistration.ServiceReference.path apiextensions.ServiceReference.path
  discovery.EndpointPort.name discovery.EndpointPort.port discovery.EndpointPort.protocol
  `
    .trim()
    .split(/\s+/),
);

/** Fields that Go always writes, though today's schemas do not require them. */
const ALWAYS_WRITTEN: ReadonlySet<string> = new Set([
  'ClusterRole.rules',
  'Event.reportingComponent',
  'Event.reportingInstance',
  'NodeRuntimeHandler.name',
  'PodDisruptionBudgetStatus.currentHealthy',
  'PodDisruptionBudgetStatus.desiredHealthy',
  'PodDisruptionBudgetStatus.disruptionsAllowed',
  'PodDisruptionBudgetStatus.expectedPods',
  'PriorityClass.value',
  'Role.rules',
  'RoleRef.apiGroup',
  'StatefulSetStatus.availableReplicas',
]);

/** True if Go writes this field even when it is zero, though the schema does not require it. */
export function isAlwaysWritten(type: string, field: string): boolean {
  return ALWAYS_WRITTEN.has(`${type.split('.').at(-1)}.${field}`);
}

/**
 * True if a zero in this field is kept: the field is a pointer, or always written. `type` is the
 * published name.
 */
export function keepsZero(type: string, field: string): boolean {
  if (isPointer(type, field) || isAlwaysWritten(type, field)) return true;
  return schemaTable()[type]?.fields[field]?.required === true;
}

/** True if a value is the zero value of a plain field. */
export function isZero(value: unknown): boolean {
  return value === 0 || value === '' || value === false;
}

/** True if a scalar field is a pointer in Go, so that zero is a value. */
export function isPointer(type: string, field: string): boolean {
  if (POINTERS.has(field)) return true;
  const parts = type.split('.');
  const short = `${parts.at(-1)}.${field}`;
  return POINTERS.has(short) || POINTERS.has(`${parts.at(-3)}.${short}`);
}
