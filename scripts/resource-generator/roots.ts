/**
 * The API types of this release: the root types, which are generated with all types that they refer
 * to, and the kinds of `KindMap`.
 */

const CORE = 'io.k8s.api.core.v1.';
const META = 'io.k8s.apimachinery.pkg.apis.meta.v1.';

/** Kinds that are stored: names in `KindMap`, with the type of their storage version. */
export const KIND_MAP: Readonly<Record<string, string>> = {
  Namespace: `${CORE}Namespace`,
  Node: `${CORE}Node`,
  Pod: `${CORE}Pod`,
  Service: `${CORE}Service`,
  Endpoints: `${CORE}Endpoints`,
  EndpointSlice: 'io.k8s.api.discovery.v1.EndpointSlice',
  ConfigMap: `${CORE}ConfigMap`,
  Secret: `${CORE}Secret`,
  ServiceAccount: `${CORE}ServiceAccount`,
  Event: `${CORE}Event`,
  Lease: 'io.k8s.api.coordination.v1.Lease',
  ...kindsOf('io.k8s.api.core.v1.', [
    'ComponentStatus',
    'LimitRange',
    'PersistentVolume',
    'PersistentVolumeClaim',
    'PodTemplate',
    'ReplicationController',
    'ResourceQuota',
  ]),
  ...kindsOf('io.k8s.api.apps.v1.', [
    'ControllerRevision',
    'DaemonSet',
    'Deployment',
    'ReplicaSet',
    'StatefulSet',
  ]),
  ...kindsOf('io.k8s.api.autoscaling.v2.', ['HorizontalPodAutoscaler']),
  ...kindsOf('io.k8s.api.batch.v1.', ['CronJob', 'Job']),
  ...kindsOf('io.k8s.api.policy.v1.', ['PodDisruptionBudget']),
  ...kindsOf('io.k8s.api.networking.v1.', [
    'IPAddress',
    'Ingress',
    'IngressClass',
    'NetworkPolicy',
    'ServiceCIDR',
  ]),
  ...kindsOf('io.k8s.api.storage.v1.', [
    'CSIDriver',
    'CSINode',
    'CSIStorageCapacity',
    'StorageClass',
    'VolumeAttachment',
    'VolumeAttributesClass',
  ]),
  ...kindsOf('io.k8s.api.rbac.v1.', ['ClusterRole', 'ClusterRoleBinding', 'Role', 'RoleBinding']),
  ...kindsOf('io.k8s.api.certificates.v1.', [
    'CertificateSigningRequest',
    'ClusterTrustBundle',
    'PodCertificateRequest',
  ]),
  ...kindsOf('io.k8s.api.admissionregistration.v1.', [
    'MutatingAdmissionPolicy',
    'MutatingAdmissionPolicyBinding',
    'MutatingWebhookConfiguration',
    'ValidatingAdmissionPolicy',
    'ValidatingAdmissionPolicyBinding',
    'ValidatingWebhookConfiguration',
  ]),
  ...kindsOf('io.k8s.api.flowcontrol.v1.', ['FlowSchema', 'PriorityLevelConfiguration']),
  ...kindsOf('io.k8s.api.scheduling.v1.', ['PriorityClass']),
  ...kindsOf('io.k8s.api.node.v1.', ['RuntimeClass']),
  ...kindsOf('io.k8s.api.resource.v1.', [
    'DeviceClass',
    'DeviceTaintRule',
    'ResourceClaim',
    'ResourceClaimTemplate',
    'ResourceSlice',
  ]),
  ...kindsOf('io.k8s.api.storagemigration.v1.', ['StorageVersionMigration']),
  APIService: 'io.k8s.kube-aggregator.pkg.apis.apiregistration.v1.APIService',
  CustomResourceDefinition:
    'io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinition',
};

/** Types that are generated beside the stored kinds: the bodies of subresources and reviews. */
export const ROOTS: readonly string[] = [
  ...Object.values(KIND_MAP),
  'io.k8s.api.events.v1.Event',
  `${CORE}Binding`,
  'io.k8s.api.autoscaling.v1.HorizontalPodAutoscaler',
  'io.k8s.api.autoscaling.v1.Scale',
  'io.k8s.api.policy.v1.Eviction',
  'io.k8s.api.authentication.v1.TokenRequest',
  'io.k8s.api.authentication.v1.TokenReview',
  'io.k8s.api.authentication.v1.SelfSubjectReview',
  'io.k8s.api.authorization.v1.SubjectAccessReview',
  'io.k8s.api.authorization.v1.LocalSubjectAccessReview',
  'io.k8s.api.authorization.v1.SelfSubjectAccessReview',
  'io.k8s.api.authorization.v1.SelfSubjectRulesReview',
  `${META}DeleteOptions`,
  `${META}ListMeta`,
  `${META}Status`,
];

/** Kinds of one group version, each with its type. */
function kindsOf(prefix: string, kinds: readonly string[]): Record<string, string> {
  return Object.fromEntries(kinds.map((kind) => [kind, prefix + kind]));
}
