/** One valid object of every kind: as little as each version of today accepts. */

const POD_SPEC = { containers: [{ name: 'web', image: 'nginx:1.27' }] };
const TEMPLATE = { metadata: { labels: { app: 'web' } }, spec: POD_SPEC };
const SELECTOR = { matchLabels: { app: 'web' } };
const STORAGE = { storage: '1Gi' };
const RULE = { operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['pods'] };
const HOOK = {
  name: 'walk.example.com',
  clientConfig: { url: 'https://localhost:1/walk' },
  rules: [{ ...RULE, resources: ['podtemplates'] }],
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
  failurePolicy: 'Ignore',
};
const ROLE_REF = { kind: 'ClusterRole', name: 'view', apiGroup: 'rbac.authorization.k8s.io' };
/** Asks for a certificate for `jane`. */
export const REQUEST = `-----BEGIN CERTIFICATE REQUEST-----
MIHKMHECAQAwDzENMAsGA1UEAwwEamFuZTBZMBMGByqGSM49AgEGCCqGSM49AwEH
A0IABHgEwhx/x5yvg5nssj9lRLJs6iCqpR6Exc3qaNH0hNEgYTqL6s5WnLpITE2h
PlQABTEF1E7PRlu+ry+fpiIXjrCgADAKBggqhkjOPQQDAgNJADBGAiEA4aqyDetQ
4XDCryO8Xuwf7clfP9wJYvJd/SAKRc310sICIQCxrTSuGNTqVbtpLk4UDejJ6++P
+XFVDIXKlCaiqWvV4Q==
-----END CERTIFICATE REQUEST-----
`;

/** A request with an Ed25519 key and nothing else, as DER in base64. */
export const STUB_REQUEST =
  'MH8wMwIBADAAMCowBQYDK2VwAyEAIUfsomRg+OvM+A6vuM0vs0jM/anZMM+e1zSZ+uZdapagADAFBgMrZXADQQAldXsXlZDcyqC9VxFFCvoejwQJDfPAzVM1fn6meoSbK4/vXCZDnLJacUlcS8e/skFi5QPqYpZSxdgT/F8sWIgK';

/** Vouches for itself. */
export const CERTIFICATE = `-----BEGIN CERTIFICATE-----
MIIBeTCCAR+gAwIBAgIUJaWnKAldAit7in3QiW/uPG7rTLowCgYIKoZIzj0EAwIw
ETEPMA0GA1UEAwwGc2FtcGxlMCAXDTI2MTIxODE3MjI0M1oYDzIxMjYxMTI0MTcy
MjQzWjARMQ8wDQYDVQQDDAZzYW1wbGUwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNC
AASH2Dz0MfH4msuJlUgPedE/DvPc2Do15Uue1bhUJh9mvBRzrfepyVaRzc0BvucR
D/HjNplpYpoIvWNq05ZBgutto1MwUTAdBgNVHQ4EFgQUIprkImvbU887ExvnnYuu
S0074VkwHwYDVR0jBBgwFoAUIprkImvbU887ExvnnYuuS0074VkwDwYDVR0TAQH/
BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiAuL16/fkYPpN6gn9u3n5OsPc1iiNYn
PN5zNJk6ZA1JHQIhAI+JGITbakGNdvaeplOYHITN0gKZUDfjg6dVzs3OvONM
-----END CERTIFICATE-----
`;

/** The contents by kind; `metadata.name` where the name is not free. */
export const SAMPLES: Readonly<Record<string, object>> = {
  APIService: {
    metadata: { name: 'v1.walk.example.com' },
    spec: {
      group: 'walk.example.com',
      version: 'v1',
      groupPriorityMinimum: 100,
      versionPriority: 10,
      service: { name: 'a', namespace: 'b' },
    },
  },
  CSIDriver: { spec: {} },
  CSINode: { spec: { drivers: [{ name: 'a.example.com', nodeID: 'n' }] } },
  CSIStorageCapacity: { storageClassName: 'standard', capacity: '1Gi' },
  ClusterTrustBundle: { spec: { trustBundle: CERTIFICATE } },
  CertificateSigningRequest: {
    spec: {
      request: Buffer.from(REQUEST).toString('base64'),
      signerName: 'example.com/walk',
      usages: ['client auth'],
    },
  },
  ClusterRole: { rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }] },
  ClusterRoleBinding: { roleRef: ROLE_REF, subjects: [{ kind: 'User', name: 'jane' }] },
  ConfigMap: { data: { a: 'b' } },
  ControllerRevision: { revision: 1, data: { spec: {} } },
  CronJob: {
    spec: {
      schedule: '0 * * * *',
      jobTemplate: { spec: { template: { spec: { ...POD_SPEC, restartPolicy: 'Never' } } } },
    },
  },
  CustomResourceDefinition: {
    metadata: { name: 'walks.example.com' },
    spec: {
      group: 'example.com',
      names: { plural: 'walks', kind: 'Walk' },
      scope: 'Namespaced',
      versions: [
        {
          name: 'v1',
          served: true,
          storage: true,
          schema: { openAPIV3Schema: { type: 'object' } },
        },
      ],
    },
  },
  DaemonSet: { spec: { selector: SELECTOR, template: TEMPLATE } },
  Deployment: { spec: { selector: SELECTOR, template: TEMPLATE } },
  DeviceClass: { spec: {} },
  DeviceTaintRule: { spec: { taint: { key: 'a', effect: 'None' } } },
  EndpointSlice: { addressType: 'IPv4', endpoints: [{ addresses: ['10.0.0.1'] }] },
  Endpoints: { subsets: [{ addresses: [{ ip: '10.0.0.1' }], ports: [{ port: 80 }] }] },
  Event: { involvedObject: { kind: 'Pod', name: 'a', namespace: 'default' }, reason: 'Walked' },
  FlowSchema: {
    spec: {
      priorityLevelConfiguration: { name: 'exempt' },
      matchingPrecedence: 50,
      rules: [
        {
          subjects: [{ kind: 'User', user: { name: 'jane' } }],
          nonResourceRules: [{ verbs: ['get'], nonResourceURLs: ['/healthz'] }],
        },
      ],
    },
  },
  HorizontalPodAutoscaler: {
    spec: {
      scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'a' },
      maxReplicas: 3,
    },
  },
  IPAddress: {
    metadata: { name: '10.96.200.1' },
    spec: { parentRef: { resource: 'services', namespace: 'default', name: 'a' } },
  },
  Ingress: { spec: { defaultBackend: { service: { name: 'a', port: { number: 80 } } } } },
  IngressClass: { spec: { controller: 'example.com/walk' } },
  Job: { spec: { template: { spec: { ...POD_SPEC, restartPolicy: 'Never' } } } },
  Lease: { spec: { holderIdentity: 'a' } },
  LimitRange: { spec: { limits: [{ type: 'Container', max: { cpu: '2' } }] } },
  MutatingAdmissionPolicy: {
    spec: {
      matchConstraints: { resourceRules: [{ ...RULE, resources: ['podtemplates'] }] },
      mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression: '[JSONPatch{}]' } }],
      reinvocationPolicy: 'Never',
    },
  },
  MutatingAdmissionPolicyBinding: { spec: { policyName: 'a' } },
  MutatingWebhookConfiguration: { webhooks: [HOOK] },
  Namespace: {},
  NetworkPolicy: { spec: { podSelector: {} } },
  Node: {},
  PersistentVolume: {
    spec: { capacity: STORAGE, accessModes: ['ReadWriteOnce'], hostPath: { path: '/a' } },
  },
  PersistentVolumeClaim: {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: STORAGE } },
  },
  Pod: { spec: { ...POD_SPEC, volumes: [{ name: 'a', csi: { driver: 'a.example.com' } }] } },
  PodCertificateRequest: {
    spec: {
      signerName: 'example.com/pods',
      podName: 'a',
      podUID: '1',
      nodeName: 'n',
      nodeUID: '2',
      serviceAccountName: 'default',
      serviceAccountUID: '3',
      stubPKCS10Request: STUB_REQUEST,
    },
  },
  PodDisruptionBudget: { spec: { selector: SELECTOR, minAvailable: 1 } },
  PodSecurityPolicy: { spec: { runAsUser: { rule: 'RunAsAny' } } },
  PodTemplate: { template: TEMPLATE },
  PriorityClass: { value: 5 },
  PriorityLevelConfiguration: {
    spec: { type: 'Limited', limited: { limitResponse: { type: 'Reject' } } },
  },
  ReplicaSet: { spec: { selector: SELECTOR, template: TEMPLATE } },
  ReplicationController: { spec: { selector: { app: 'web' }, template: TEMPLATE } },
  ResourceClaim: { spec: {} },
  ResourceClaimTemplate: { spec: { spec: {} } },
  ResourceSlice: {
    spec: {
      driver: 'a.example.com',
      allNodes: true,
      pool: { name: 'a', generation: 1, resourceSliceCount: 1 },
    },
  },
  ResourceQuota: { spec: { hard: { 'count/widgets.example.com': '5' } } },
  Role: { rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }] },
  RoleBinding: { roleRef: ROLE_REF, subjects: [{ kind: 'User', name: 'jane' }] },
  RuntimeClass: { handler: 'runc' },
  Secret: { stringData: { a: 'b' } },
  Service: { spec: { ports: [{ port: 80 }] } },
  ServiceAccount: {},
  ServiceCIDR: { spec: { cidrs: ['10.97.0.0/24'] } },
  StatefulSet: { spec: { serviceName: 'a', selector: SELECTOR, template: TEMPLATE } },
  StorageClass: { provisioner: 'example.com/walk' },
  StorageVersionMigration: { spec: { resource: { group: 'example.com', resource: 'none' } } },
  ValidatingAdmissionPolicy: {
    spec: {
      matchConstraints: { resourceRules: [{ ...RULE, resources: ['podtemplates'] }] },
      validations: [{ expression: 'true' }],
    },
  },
  ValidatingAdmissionPolicyBinding: { spec: { policyName: 'a', validationActions: ['Audit'] } },
  ValidatingWebhookConfiguration: { webhooks: [HOOK] },
  VolumeAttachment: {
    spec: { attacher: 'a.example.com', nodeName: 'n', source: { persistentVolumeName: 'v' } },
  },
  VolumeAttributesClass: { driverName: 'a.example.com', parameters: { a: 'b' } },
};
