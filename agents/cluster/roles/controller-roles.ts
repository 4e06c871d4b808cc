/**
 * The roles of upstream's controllers, each bound to the service account of that name in
 * kube-system. This cluster's controllers use these accounts (controller.ts) and are limited to their
 * permissions; further ones are in OWN_ROLES.
 */

import { EVENTS } from '../common/controller.ts';

/** Rules by the controller's name. */
export const CONTROLLER_ROLES: Readonly<Record<string, string>> = {
  'attachdetach-controller': `
    list,watch core persistentvolumes,persistentvolumeclaims
    read core nodes
    patch,update core nodes/status
    list,watch core pods
    ${EVENTS}
    read,create,delete storage.k8s.io volumeattachments
    read storage.k8s.io csidrivers,csinodes`,
  'clusterrole-aggregation-controller': `
    escalate,get,list,patch,update,watch rbac.authorization.k8s.io clusterroles`,
  'cronjob-controller': `
    read,update batch cronjobs
    read,create,delete,patch,update batch jobs
    update batch cronjobs/status,cronjobs/finalizers
    list,watch,delete core pods
    ${EVENTS}`,
  'daemon-set-controller': `
    read apps,extensions daemonsets
    update apps,extensions daemonsets/status,daemonsets/finalizers
    list,watch core nodes
    list,watch,create,delete,patch core pods
    create core pods/binding
    read,create,delete,patch,update apps controllerrevisions
    ${EVENTS}`,
  'deployment-controller': `
    read,update apps,extensions deployments
    update apps,extensions deployments/status,deployments/finalizers
    read,create,delete,patch,update apps,extensions replicasets
    read,update core pods
    ${EVENTS}`,
  'device-taint-eviction-controller': `
    read,delete core pods
    patch,update core pods/status
    read resource.k8s.io deviceclasses,devicetaintrules,resourceclaims,resourceslices
    patch,update resource.k8s.io devicetaintrules/status
    ${EVENTS}`,
  'disruption-controller': `
    read apps,extensions deployments,replicasets
    read core replicationcontrollers
    read policy poddisruptionbudgets
    read apps statefulsets
    update policy poddisruptionbudgets/status
    patch,update core pods/status
    get * */scale
    ${EVENTS}`,
  'endpoint-controller': `
    read core services,pods
    read,create,delete,update core endpoints
    create core endpoints/restricted
    ${EVENTS}`,
  'endpointslice-controller': `
    read core services,pods,nodes
    update core services/finalizers
    read,create,delete,update discovery.k8s.io endpointslices
    ${EVENTS}`,
  'endpointslicemirroring-controller': `
    read core services,endpoints
    update core services/finalizers,endpoints/finalizers
    read,create,delete,update discovery.k8s.io endpointslices
    ${EVENTS}`,
  'expand-controller': `
    read,patch,update core persistentvolumes
    patch,update core persistentvolumeclaims/status
    read core persistentvolumeclaims
    ${EVENTS}`,
  'ephemeral-volume-controller': `
    read core pods
    update core pods/finalizers
    read,create core persistentvolumeclaims
    ${EVENTS}`,
  'generic-garbage-collector': `
    read,delete,patch,update * *
    ${EVENTS}`,
  'horizontal-pod-autoscaler': `
    read autoscaling horizontalpodautoscalers
    update autoscaling horizontalpodautoscalers/status
    get,update * */scale
    list,watch core pods
    list,watch metrics.k8s.io pods
    read custom.metrics.k8s.io,external.metrics.k8s.io *
    ${EVENTS}`,
  'job-controller': `
    read,patch,update batch jobs
    update batch jobs/status,jobs/finalizers
    list,watch,create,delete,patch core pods
    ${EVENTS}`,
  'kube-apiserver-serving-clustertrustbundle-publisher': `
    attest certificates.k8s.io signers kubernetes.io/kube-apiserver-serving
    list,watch,create,delete,update certificates.k8s.io clustertrustbundles
    ${EVENTS}`,
  'namespace-controller': `
    read,delete core namespaces
    update core namespaces/finalize,namespaces/status
    read,delete,deletecollection * *`,
  'node-controller': `
    read,delete,patch,update core nodes
    patch,update core nodes/status,pods/status
    read,delete core pods
    ${EVENTS}`,
  'persistent-volume-binder': `
    read,create,delete,update core persistentvolumes
    update core persistentvolumes/status,persistentvolumeclaims/status
    read,update core persistentvolumeclaims
    read,create,delete core pods
    read storage.k8s.io storageclasses
    list,watch core nodes
    watch core events
    ${EVENTS}`,
  'pod-garbage-collector': `
    list,watch,delete core pods
    read core nodes
    patch core pods/status`,
  podcertificaterequestcleaner: `
    read,delete certificates.k8s.io podcertificaterequests`,
  'pvc-protection-controller': `
    read,update core persistentvolumeclaims
    read core pods
    ${EVENTS}`,
  'pv-protection-controller': `
    read,update core persistentvolumes
    ${EVENTS}`,
  'replicaset-controller': `
    read,update apps,extensions replicasets
    update apps,extensions replicasets/status,replicasets/finalizers
    list,watch,create,delete,patch core pods
    ${EVENTS}`,
  'replication-controller': `
    read,update core replicationcontrollers
    update core replicationcontrollers/status,replicationcontrollers/finalizers
    list,watch,create,delete,patch core pods
    ${EVENTS}`,
  'resource-claim-controller': `
    read core pods
    update core pods/finalizers
    read,create,delete resource.k8s.io resourceclaims
    patch,update resource.k8s.io resourceclaims,resourceclaims/binding,resourceclaims/status
    patch,update core pods/status
    ${EVENTS}`,
  'resourcequota-controller': `
    list,watch * *
    update core resourcequotas/status
    ${EVENTS}`,
  'root-ca-cert-publisher': `
    create,update core configmaps
    ${EVENTS}`,
  'route-controller': `
    list,watch core nodes
    patch core nodes/status
    ${EVENTS}`,
  'service-account-controller': `
    create core serviceaccounts
    ${EVENTS}`,
  'service-cidrs-controller': `
    read,patch,update networking.k8s.io servicecidrs
    patch,update networking.k8s.io servicecidrs/finalizers,servicecidrs/status
    read networking.k8s.io ipaddresses
    ${EVENTS}`,
  'service-controller': `
    read core services
    patch,update core services/status
    list,watch core nodes
    ${EVENTS}`,
  'statefulset-controller': `
    list,watch core pods
    read apps statefulsets
    update apps statefulsets/status,statefulsets/finalizers
    get,create,delete,patch,update core pods
    read,create,delete,patch,update apps controllerrevisions
    read,create,delete,update core persistentvolumeclaims
    update core pods/finalizers
    ${EVENTS}`,
  'storage-version-migrator-controller': `
    list,patch * *
    get apiextensions.k8s.io customresourcedefinitions
    patch apiextensions.k8s.io customresourcedefinitions/status
    update storagemigration.k8s.io storageversionmigrations/status`,
  'ttl-after-finished-controller': `
    read,delete batch jobs
    ${EVENTS}`,
  'ttl-controller': `
    list,watch,patch,update core nodes
    ${EVENTS}`,
  'validatingadmissionpolicy-status-controller': `
    read admissionregistration.k8s.io validatingadmissionpolicies
    get,patch,update admissionregistration.k8s.io validatingadmissionpolicies/status
    ${EVENTS}`,
  'certificate-controller': `
    read,delete certificates.k8s.io certificatesigningrequests
    update certificates.k8s.io certificatesigningrequests/status,certificatesigningrequests/approval
    approve certificates.k8s.io signers kubernetes.io/kube-apiserver-client-kubelet
    sign certificates.k8s.io signers kubernetes.io/legacy-unknown,kubernetes.io/kube-apiserver-client,kubernetes.io/kube-apiserver-client-kubelet,kubernetes.io/kubelet-serving
    create authorization.k8s.io subjectaccessreviews
    ${EVENTS}`,
  'legacy-service-account-token-cleaner': `
    get core configmaps kube-apiserver-legacy-service-account-token-tracking
    patch,delete core secrets`,
};

export type NamespacedRole = {
  readonly namespace: string;
  readonly name: string;
  readonly rules: string;
  /** Subjects as in CLUSTER_BINDINGS; the binding's name is `bound`, or that of the role. */
  readonly subjects: readonly string[];
  readonly bound?: string;
};

const MANAGER = ['User:system:kube-controller-manager', 'kube-system/kube-controller-manager'];
const SCHEDULER = ['User:system:kube-scheduler', 'kube-system/kube-scheduler'];

/** Roles in the system namespaces. */
export const NAMESPACED_ROLES: readonly NamespacedRole[] = [
  {
    namespace: 'kube-system',
    name: 'extension-apiserver-authentication-reader',
    rules: 'read core configmaps extension-apiserver-authentication',
    subjects: ['User:system:kube-controller-manager', 'User:system:kube-scheduler'],
    bound: 'system::extension-apiserver-authentication-reader',
  },
  {
    namespace: 'kube-system',
    name: 'system:controller:bootstrap-signer',
    rules: 'read core secrets',
    subjects: ['kube-system/bootstrap-signer'],
  },
  {
    namespace: 'kube-system',
    name: 'system:controller:cloud-provider',
    rules: 'read,create core configmaps',
    subjects: ['kube-system/cloud-provider'],
  },
  {
    namespace: 'kube-system',
    name: 'system:controller:token-cleaner',
    rules: `
      read,delete core secrets
      ${EVENTS}`,
    subjects: ['kube-system/token-cleaner'],
  },
  {
    namespace: 'kube-system',
    name: 'system:skein:fleet-hub-controller',
    rules: 'get,update core secrets',
    subjects: ['kube-system/fleet-hub-controller'],
  },
  {
    namespace: 'kube-system',
    name: 'system:skein:fleet-site-controller',
    rules: `
      create,delete core secrets
      update core secrets skein-fleet-site`,
    subjects: ['kube-system/fleet-site-controller'],
  },
  {
    namespace: 'kube-system',
    name: 'system::leader-locking-kube-controller-manager',
    rules: `
      watch core configmaps
      get,update core configmaps kube-controller-manager`,
    subjects: MANAGER,
  },
  {
    namespace: 'kube-system',
    name: 'system::leader-locking-kube-scheduler',
    rules: `
      watch core configmaps
      get,update core configmaps kube-scheduler`,
    subjects: SCHEDULER,
  },
  {
    namespace: 'kube-system',
    name: 'system:skein:ingress-controller',
    rules: `
      create core configmaps
      update core configmaps skein-ingress-ports,skein-ingress-owners`,
    subjects: ['kube-system/ingress-controller'],
  },
  {
    namespace: 'kube-public',
    name: 'system:controller:bootstrap-signer',
    rules: `
      read core configmaps
      update core configmaps cluster-info
      ${EVENTS}`,
    subjects: ['kube-system/bootstrap-signer'],
  },
];

/** Lets a controller ask the API for a pod that is missing in the cache, before replacing it. */
const ASKS_FOR_PODS = 'get core pods';

/**
 * Permissions that this cluster's controllers need beyond upstream's, also to read through shared
 * informers. Each is a separate role, so that upstream's roles stay unchanged. Rules by the service
 * account in kube-system, or by the user.
 */
export const OWN_ROLES: Readonly<Record<string, string>> = {
  'certificate-controller': `
    patch certificates.k8s.io certificatesigningrequests/approval`,
  'daemon-set-controller': ASKS_FOR_PODS,
  'deployment-controller': `
    patch apps deployments`,
  'disruption-controller': `
    list,watch core pods
    list,watch apiextensions.k8s.io customresourcedefinitions`,
  'external-dns-controller': `
    read core configmaps,namespaces,nodes,secrets,services
    read discovery.k8s.io endpointslices
    read networking.k8s.io ingresses
    read gateway.networking.k8s.io *
    ${EVENTS}`,
  'horizontal-pod-autoscaler': `
    patch * */scale
    list,watch apiextensions.k8s.io customresourcedefinitions`,
  // Reads the Secrets and ConfigMaps that routes name: certificates, passwords, CA bundles.
  'ingress-controller': `
    list,watch core configmaps,endpoints,namespaces,nodes,resourcequotas,secrets
    list,watch,create,delete,update core services
    update core services/finalizers
    list,watch,create,delete,update discovery.k8s.io endpointslices
    list,watch networking.k8s.io ingresses
    update networking.k8s.io ingresses/status
    list,watch,create networking.k8s.io ingressclasses
    list,watch gateway.networking.k8s.io *
    update gateway.networking.k8s.io */status,gateways/finalizers
    list,watch skein.io addresspools,tlscertificates
    ${EVENTS}`,
  // Also deletes finished Jobs.
  'job-controller': `
    ${ASKS_FOR_PODS}
    delete batch jobs`,
  'local-volume-provisioner': `
    read,create,delete,patch core persistentvolumes
    read,patch core persistentvolumeclaims
    read storage.k8s.io storageclasses
    ${EVENTS}`,
  // Also maintains the system namespaces.
  'namespace-controller': `
    create core namespaces`,
  // Claims are read because a pod with a single-node volume is replaced only after it has ended.
  // Jobs are read because a stuck pod is deleted early only if its Job can afford the failure.
  // This account also renews the node Leases.
  'node-controller': `
    list,watch,create,update coordination.k8s.io leases
    list,watch batch jobs
    read core persistentvolumeclaims`,
  'persistent-volume-binder': `
    patch core persistentvolumes,persistentvolumeclaims
    list,watch storage.k8s.io csidrivers`,
  // One controller protects PersistentVolumeClaims, PersistentVolumes and VolumeAttributesClasses.
  'pvc-protection-controller': `
    patch core persistentvolumeclaims
    list,watch,patch core persistentvolumes
    list,watch,patch storage.k8s.io volumeattributesclasses`,
  'replicaset-controller': ASKS_FOR_PODS,
  'replication-controller': ASKS_FOR_PODS,
  'resource-claim-controller': `
    list,watch resource.k8s.io resourceclaimtemplates`,
  // Also publishes the cluster's CA certificate.
  'service-account-controller': `
    list,watch core namespaces,serviceaccounts
    list,watch,create,update core configmaps`,
  'service-controller': `
    list,watch core namespaces,pods
    list,watch discovery.k8s.io endpointslices
    list,watch skein.io addresspools`,
  // Reads what the scheduler reads, to learn where a further pod would go.
  'spread-controller': `
    list,watch,patch core pods
    create core pods/eviction
    list,watch core namespaces,nodes,persistentvolumeclaims,persistentvolumes,services
    list,watch apps deployments,replicasets
    list,watch policy poddisruptionbudgets
    list,watch node.k8s.io runtimeclasses
    list,watch storage.k8s.io csidrivers,csinodes,csistoragecapacities,storageclasses,volumeattachments
    list,watch skein.io replicatedvolumes
    ${EVENTS}`,
  'statefulset-controller': `
    patch core persistentvolumeclaims`,
  'storage-version-migrator-controller': `
    watch * *`,
  // Type-checks policies against the schemas of custom resources.
  'validatingadmissionpolicy-status-controller': `
    read apiextensions.k8s.io customresourcedefinitions`,
};
