/**
 * The older group versions that are served by conversion, each described by its differences from
 * the current version.
 */
import type { FieldSchema } from '../../src/resources/common/schema.ts';
import type { DerivedVersion } from './derive-version.ts';

const APIEXTENSIONS = 'io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.';
const APPS = 'io.k8s.api.apps.v1.';
const NETWORKING = 'io.k8s.api.networking.v1.';
const RBAC = 'io.k8s.api.rbac.v1.';

const AUTOSCALING = 'io.k8s.api.autoscaling.v2.';
const AUTOSCALER = 'HorizontalPodAutoscaler';
const SELECTOR = 'io.k8s.apimachinery.pkg.apis.meta.v1.LabelSelector';

const COUNT: FieldSchema = { type: 'integer', format: 'int32' };
const QUANTITY: FieldSchema = { type: 'quantity' };
const TEXT: FieldSchema = { type: 'string' };

/** A Deployment could ask for a rollback. */
const ROLLBACK: DerivedVersion['changes'] = {
  RollbackConfig: { revision: { type: 'integer', format: 'int64' } },
  DeploymentSpec: { rollbackTo: { type: 'object', ref: 'RollbackConfig' } },
};

/** The default backend had another name, and a backend was two plain fields. */
const BACKENDS: DerivedVersion['changes'] = {
  IngressBackend: { service: null, serviceName: TEXT, servicePort: { type: 'int-or-string' } },
  IngressSpec: { defaultBackend: null, backend: { type: 'object', ref: 'IngressBackend' } },
};

/**
 * Each workload group had its own Scale type. Its selector was a map, with a string form in
 * `targetSelector`.
 */
const SCALE = {
  from: 'io.k8s.api.autoscaling.v1.',
  kinds: ['Scale'],
  changes: {
    ScaleStatus: { selector: { type: 'map', values: TEXT }, targetSelector: TEXT },
  },
} as const;

const ROLES = ['ClusterRole', 'ClusterRoleBinding', 'Role', 'RoleBinding'];

const ADMISSION = 'io.k8s.api.admissionregistration.v1.';
const MUTATING_POLICIES = ['MutatingAdmissionPolicy', 'MutatingAdmissionPolicyBinding'];
const FLOW_CONTROL = {
  group: 'flowcontrol.apiserver.k8s.io',
  from: 'io.k8s.api.flowcontrol.v1.',
  kinds: ['FlowSchema', 'PriorityLevelConfiguration'],
};
const SCHEDULING = {
  group: 'scheduling.k8s.io',
  from: 'io.k8s.api.scheduling.v1.',
  kinds: ['PriorityClass'],
};
/** In these versions, `nominalConcurrencyShares` is called `assuredConcurrencyShares`. */
const SHARES: DerivedVersion['changes'] = {
  LimitedPriorityLevelConfiguration: {
    nominalConcurrencyShares: null,
    assuredConcurrencyShares: { type: 'integer', format: 'int32' },
  },
};

/** Metrics named their targets in fields of their own, before there was a type for targets. */
const PLAIN_METRIC = {
  metric: null,
  metricName: TEXT,
  selector: { type: 'object', ref: SELECTOR },
} as const;
const EXTERNAL_METRIC = {
  metric: null,
  metricName: TEXT,
  metricSelector: { type: 'object', ref: SELECTOR },
} as const;
const DESCRIBED: FieldSchema = { type: 'object', ref: 'CrossVersionObjectReference' };
const RESOURCE_TARGET = {
  target: null,
  targetAverageUtilization: COUNT,
  targetAverageValue: QUANTITY,
} as const;
const RESOURCE_CURRENT = {
  current: null,
  currentAverageUtilization: COUNT,
  currentAverageValue: QUANTITY,
} as const;
const FLAT_METRICS: DerivedVersion['changes'] = {
  HorizontalPodAutoscalerSpec: { behavior: null },
  ResourceMetricSource: RESOURCE_TARGET,
  ContainerResourceMetricSource: RESOURCE_TARGET,
  PodsMetricSource: { ...PLAIN_METRIC, target: null, targetAverageValue: QUANTITY },
  ObjectMetricSource: {
    ...PLAIN_METRIC,
    describedObject: null,
    target: DESCRIBED,
    targetValue: QUANTITY,
    averageValue: QUANTITY,
  },
  ExternalMetricSource: {
    ...EXTERNAL_METRIC,
    target: null,
    targetValue: QUANTITY,
    targetAverageValue: QUANTITY,
  },
  ResourceMetricStatus: RESOURCE_CURRENT,
  ContainerResourceMetricStatus: RESOURCE_CURRENT,
  PodsMetricStatus: { ...PLAIN_METRIC, current: null, currentAverageValue: QUANTITY },
  ObjectMetricStatus: {
    ...PLAIN_METRIC,
    describedObject: null,
    current: null,
    target: DESCRIBED,
    currentValue: QUANTITY,
    averageValue: QUANTITY,
  },
  ExternalMetricStatus: {
    ...EXTERNAL_METRIC,
    current: null,
    currentValue: QUANTITY,
    currentAverageValue: QUANTITY,
  },
};

/** Settings common to all versions of a CustomResourceDefinition could be given once, in its spec. */
const DEFINITIONS: DerivedVersion['changes'] = {
  CustomResourceDefinitionSpec: {
    version: TEXT,
    validation: { type: 'object', ref: 'CustomResourceValidation' },
    subresources: { type: 'object', ref: 'CustomResourceSubresources' },
    additionalPrinterColumns: {
      type: 'array',
      items: { type: 'object', ref: 'CustomResourceColumnDefinition' },
    },
    selectableFields: { type: 'array', items: { type: 'object', ref: 'SelectableField' } },
  },
  CustomResourceColumnDefinition: { jsonPath: null, JSONPath: TEXT },
  CustomResourceConversion: {
    webhook: null,
    webhookClientConfig: { type: 'object', ref: `${APIEXTENSIONS}WebhookClientConfig` },
    conversionReviewVersions: { type: 'array', items: TEXT },
  },
};

/** In the order of groups, newer versions first. */
export const OLDER_VERSIONS: readonly DerivedVersion[] = [
  {
    group: 'admissionregistration.k8s.io',
    version: 'v1beta1',
    from: ADMISSION,
    kinds: [
      ...MUTATING_POLICIES,
      'MutatingWebhookConfiguration',
      'ValidatingAdmissionPolicy',
      'ValidatingAdmissionPolicyBinding',
      'ValidatingWebhookConfiguration',
    ],
    optional: ['MutatingWebhook', 'ValidatingWebhook'].flatMap((type) => [
      `${type}.admissionReviewVersions`,
      `${type}.sideEffects`,
    ]),
  },
  {
    group: 'admissionregistration.k8s.io',
    version: 'v1alpha1',
    from: ADMISSION,
    kinds: MUTATING_POLICIES,
  },
  {
    group: 'apiextensions.k8s.io',
    version: 'v1beta1',
    from: APIEXTENSIONS,
    kinds: ['CustomResourceDefinition'],
    optional: [
      'CustomResourceDefinitionSpec.scope',
      'CustomResourceDefinitionSpec.versions',
      'CustomResourceDefinitionVersion.served',
      'CustomResourceDefinitionVersion.storage',
    ],
    changes: DEFINITIONS,
  },
  {
    group: 'apiregistration.k8s.io',
    version: 'v1beta1',
    from: 'io.k8s.kube-aggregator.pkg.apis.apiregistration.v1.',
    kinds: ['APIService'],
  },
  {
    group: 'apps',
    version: 'v1beta2',
    from: APPS,
    kinds: ['ControllerRevision', 'DaemonSet', 'Deployment', 'ReplicaSet', 'StatefulSet'],
  },
  {
    group: 'apps',
    version: 'v1beta1',
    from: APPS,
    kinds: ['ControllerRevision', 'Deployment', 'StatefulSet'],
    optional: ['DeploymentSpec.selector', 'StatefulSetSpec.selector'],
    changes: ROLLBACK,
  },
  {
    group: 'certificates.k8s.io',
    version: 'v1beta1',
    from: 'io.k8s.api.certificates.v1.',
    kinds: ['CertificateSigningRequest', 'ClusterTrustBundle'],
    optional: [
      'CertificateSigningRequestCondition.status',
      'CertificateSigningRequestSpec.signerName',
    ],
  },
  {
    group: 'coordination.k8s.io',
    version: 'v1beta1',
    from: 'io.k8s.api.coordination.v1.',
    kinds: ['Lease'],
  },
  {
    group: 'discovery.k8s.io',
    version: 'v1beta1',
    from: 'io.k8s.api.discovery.v1.',
    kinds: ['EndpointSlice'],
    changes: {
      Endpoint: {
        deprecatedTopology: null,
        zone: null,
        topology: { type: 'map', values: TEXT },
      },
    },
  },
  {
    group: 'events.k8s.io',
    version: 'v1beta1',
    from: 'io.k8s.api.events.v1.',
    kinds: ['Event'],
  },
  {
    group: 'extensions',
    version: 'v1beta1',
    from: APPS,
    kinds: ['DaemonSet', 'Deployment', 'ReplicaSet'],
    optional: ['DaemonSetSpec.selector', 'DeploymentSpec.selector', 'ReplicaSetSpec.selector'],
    changes: {
      ...ROLLBACK,
      DaemonSetSpec: { templateGeneration: { type: 'integer', format: 'int64' } },
    },
  },
  { group: 'autoscaling', version: 'v2beta2', from: AUTOSCALING, kinds: [AUTOSCALER] },
  {
    group: 'autoscaling',
    version: 'v2beta1',
    from: AUTOSCALING,
    kinds: [AUTOSCALER],
    changes: FLAT_METRICS,
  },
  { group: 'batch', version: 'v1beta1', from: 'io.k8s.api.batch.v1.', kinds: ['CronJob'] },
  { group: 'batch', version: 'v2alpha1', from: 'io.k8s.api.batch.v1.', kinds: ['CronJob'] },
  {
    group: 'extensions',
    version: 'v1beta1',
    from: NETWORKING,
    kinds: ['Ingress', 'NetworkPolicy'],
    optional: ['HTTPIngressPath.pathType'],
    changes: BACKENDS,
  },
  { ...SCALE, group: 'apps', version: 'v1beta1' },
  { ...SCALE, group: 'apps', version: 'v1beta2' },
  { ...SCALE, group: 'extensions', version: 'v1beta1' },
  { ...FLOW_CONTROL, version: 'v1beta3' },
  { ...FLOW_CONTROL, version: 'v1beta2', changes: SHARES },
  { ...FLOW_CONTROL, version: 'v1beta1', changes: SHARES },
  {
    group: 'networking.k8s.io',
    version: 'v1beta1',
    from: NETWORKING,
    kinds: ['IPAddress', 'Ingress', 'IngressClass', 'ServiceCIDR'],
    optional: ['HTTPIngressPath.pathType'],
    changes: BACKENDS,
  },
  {
    group: 'node.k8s.io',
    version: 'v1beta1',
    from: 'io.k8s.api.node.v1.',
    kinds: ['RuntimeClass'],
  },
  {
    group: 'policy',
    version: 'v1beta1',
    from: 'io.k8s.api.policy.v1.',
    kinds: ['PodDisruptionBudget'],
  },
  { group: 'rbac.authorization.k8s.io', version: 'v1beta1', from: RBAC, kinds: ROLES },
  {
    group: 'rbac.authorization.k8s.io',
    version: 'v1alpha1',
    from: RBAC,
    kinds: ROLES,
    changes: { Subject: { apiGroup: null, apiVersion: TEXT } },
  },
  { ...SCHEDULING, version: 'v1beta1' },
  { ...SCHEDULING, version: 'v1alpha1' },
  {
    group: 'storage.k8s.io',
    version: 'v1beta1',
    from: 'io.k8s.api.storage.v1.',
    kinds: [
      'CSIDriver',
      'CSINode',
      'CSIStorageCapacity',
      'StorageClass',
      'VolumeAttachment',
      'VolumeAttributesClass',
    ],
  },
];
