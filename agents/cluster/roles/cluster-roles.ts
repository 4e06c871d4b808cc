/** The default ClusterRoles and their bindings: those of upstream v1.37. */

export type DefaultRole = {
  readonly rules?: string;
  /** Aggregates the rules of all roles that have this label with the value `true`. */
  readonly aggregates?: string;
  /** An aggregation label that this role carries. */
  readonly aggregatedTo?: string;
};

const AGGREGATE = 'rbac.authorization.k8s.io/aggregate-to';
const EVENTS = 'create,patch,update core,events.k8s.io events';
const READINESS = '/healthz,/livez,/readyz';
const SIGNERS = 'approve certificates.k8s.io signers';
const GATEWAYS = 'gateways,listenersets,referencegrants';
const ROUTES = 'httproutes,grpcroutes,tlsroutes,tcproutes,udproutes,backendtlspolicies';
const EXPERIMENTS =
  'podchaos,networkchaos,stresschaos,dnschaos,httpchaos,iochaos,timechaos,schedules,workflows,statuschecks';
const REVIEWS = `
  create authentication.k8s.io tokenreviews
  create authorization.k8s.io subjectaccessreviews`;

/** Roles by name. */
export const CLUSTER_ROLES: Readonly<Record<string, DefaultRole>> = {
  'cluster-admin': {
    rules: `
      * * *
      * url *`,
  },
  admin: { aggregates: `${AGGREGATE}-admin` },
  edit: { aggregates: `${AGGREGATE}-edit`, aggregatedTo: `${AGGREGATE}-admin` },
  view: { aggregates: `${AGGREGATE}-view`, aggregatedTo: `${AGGREGATE}-edit` },
  'system:aggregate-to-admin': {
    aggregatedTo: `${AGGREGATE}-admin`,
    rules: `
      create authorization.k8s.io localsubjectaccessreviews
      read,write rbac.authorization.k8s.io roles,rolebindings`,
  },
  'system:aggregate-to-edit': {
    aggregatedTo: `${AGGREGATE}-edit`,
    rules: `
      read core pods/attach,pods/proxy,pods/exec,pods/portforward,secrets,services/proxy
      impersonate core serviceaccounts
      write core pods,pods/attach,pods/proxy,pods/exec,pods/portforward
      create core pods/eviction
      write core replicationcontrollers,replicationcontrollers/scale,serviceaccounts,services,services/proxy,persistentvolumeclaims,configmaps,secrets
      write core,events.k8s.io events
      create core serviceaccounts/token
      write apps statefulsets,statefulsets/scale,daemonsets,deployments,deployments/scale,deployments/rollback,replicasets,replicasets/scale
      write autoscaling horizontalpodautoscalers
      write batch jobs,cronjobs
      write extensions daemonsets,deployments,deployments/scale,deployments/rollback,ingresses,replicasets,replicasets/scale,replicationcontrollers/scale,networkpolicies
      write policy poddisruptionbudgets
      write networking.k8s.io networkpolicies,ingresses
      write resource.k8s.io resourceclaims,resourceclaimtemplates
      read,write coordination.k8s.io leases`,
  },
  'system:aggregate-to-view': {
    aggregatedTo: `${AGGREGATE}-view`,
    rules: `
      read core pods,replicationcontrollers,replicationcontrollers/scale,serviceaccounts,services,services/status,endpoints,persistentvolumeclaims,persistentvolumeclaims/status,configmaps
      read core limitranges,resourcequotas,bindings,pods/status,resourcequotas/status,namespaces/status,replicationcontrollers/status,pods/log
      read core namespaces
      read core,events.k8s.io events
      read discovery.k8s.io endpointslices
      read apps controllerrevisions,statefulsets,statefulsets/status,statefulsets/scale,daemonsets,daemonsets/status,deployments,deployments/status,deployments/scale,replicasets,replicasets/status,replicasets/scale
      read autoscaling horizontalpodautoscalers,horizontalpodautoscalers/status
      read batch jobs,cronjobs,cronjobs/status,jobs/status
      read extensions daemonsets,daemonsets/status,deployments,deployments/scale,deployments/status,ingresses,ingresses/status,replicasets,replicasets/scale,replicasets/status,replicationcontrollers/scale,networkpolicies
      read policy poddisruptionbudgets,poddisruptionbudgets/status
      read resource.k8s.io resourceclaims,resourceclaims/status,resourceclaimtemplates
      read networking.k8s.io networkpolicies,ingresses,ingresses/status`,
  },
  // The name system:aggregated-metrics-reader belongs to the manifest of metrics-server.
  'system:skein:metrics-reader': {
    aggregatedTo: `${AGGREGATE}-view`,
    rules: `
      read metrics.k8s.io pods,nodes`,
  },
  // As in the Gateway API's model of roles: developers write routes, their administrators also
  // open ports and grant references.
  'system:skein:gateway-view': {
    aggregatedTo: `${AGGREGATE}-view`,
    rules: `
      read gateway.networking.k8s.io gatewayclasses,${GATEWAYS},${ROUTES}`,
  },
  'system:skein:gateway-edit': {
    aggregatedTo: `${AGGREGATE}-edit`,
    rules: `
      write gateway.networking.k8s.io ${ROUTES}`,
  },
  'system:skein:gateway-admin': {
    aggregatedTo: `${AGGREGATE}-admin`,
    rules: `
      write gateway.networking.k8s.io ${GATEWAYS}`,
  },
  // No namespace role may write TLSCertificates, because their status holds the retry backoff.
  'system:skein:tls-certificate-view': {
    aggregatedTo: `${AGGREGATE}-view`,
    rules: `
      read skein.io tlscertificates`,
  },
  'system:skein:snapshot-view': {
    aggregatedTo: `${AGGREGATE}-view`,
    rules: `
      read snapshot.storage.k8s.io volumesnapshots`,
  },
  'system:skein:snapshot-edit': {
    aggregatedTo: `${AGGREGATE}-edit`,
    rules: `
      write snapshot.storage.k8s.io volumesnapshots`,
  },
  'system:skein:multicluster-view': {
    aggregatedTo: `${AGGREGATE}-view`,
    rules: `
      read multicluster.x-k8s.io serviceexports,serviceimports`,
  },
  // Not for `edit`: an export opens a Service to other clusters.
  'system:skein:multicluster-admin': {
    aggregatedTo: `${AGGREGATE}-admin`,
    rules: `
      write multicluster.x-k8s.io serviceexports`,
  },
  // The rights of `edit` are in src/features/chaos/cluster/definitions/edit-role.ts.
  'system:skein:chaos-view': {
    aggregatedTo: `${AGGREGATE}-view`,
    rules: `
      read chaos-mesh.org ${EXPERIMENTS}
      read skein.io gamedays`,
  },
  // What `skein fleet join --namespace` grants a hub besides `admin`.
  'system:skein:fleet-applications': {
    rules: `
      read,write helm.cattle.io helmcharts,helmchartconfigs`,
  },
  // Sites that joined with release 0.4.0 have a binding to this role. Do not add rules: those sites
  // have not consented to them.
  'system:skein:fleet-cluster': {
    rules: `
      read,write core namespaces,resourcequotas,limitranges
      read,write apiextensions.k8s.io customresourcedefinitions
      read,write rbac.authorization.k8s.io clusterroles,clusterrolebindings
      read,write skein.io upgrades
      read core nodes,persistentvolumes
      read storage.k8s.io storageclasses
      read skein.io *`,
  },
  'system:discovery': {
    rules: `get url ${READINESS},/version,/version/,/openapi,/openapi/*,/api,/api/*,/apis,/apis/*`,
  },
  'system:basic-user': {
    rules: `
      create authorization.k8s.io selfsubjectaccessreviews,selfsubjectrulesreviews
      create authentication.k8s.io selfsubjectreviews`,
  },
  'system:public-info-viewer': { rules: `get url ${READINESS},/version,/version/` },
  'system:monitoring': {
    rules: `
      get url /metrics,/metrics/slis,/flagz,/statusz,${READINESS},/healthz/*,/livez/*,/readyz/*
      get core nodes/metrics`,
  },
  'system:service-account-issuer-discovery': {
    rules:
      'get url /.well-known/openid-configuration,/.well-known/openid-configuration/,/openid/v1/jwks,/openid/v1/jwks/',
  },
  'system:cluster-trust-bundle-discovery': {
    rules: 'read certificates.k8s.io clustertrustbundles',
  },
  'system:auth-delegator': { rules: REVIEWS },
  'system:heapster': {
    rules: `
      read core events,pods,nodes,namespaces
      read extensions deployments`,
  },
  'system:kube-aggregator': { rules: 'read core services,endpoints' },
  'system:kube-dns': { rules: 'list,watch core endpoints,services' },
  'system:kubelet-api-admin': {
    rules: `
      read core nodes
      proxy core nodes
      * core nodes/proxy,nodes/metrics,nodes/stats,nodes/log
      * core nodes/pods,nodes/healthz,nodes/configz`,
  },
  'system:node-problem-detector': {
    rules: `
      get core nodes
      patch core nodes/status
      ${EVENTS}`,
  },
  'system:persistent-volume-provisioner': {
    rules: `
      read,create,delete core persistentvolumes
      read,update core persistentvolumeclaims
      read storage.k8s.io storageclasses
      watch core events
      ${EVENTS}`,
  },
  'system:volume-scheduler': {
    rules: `
      change core persistentvolumes
      read storage.k8s.io storageclasses
      change core persistentvolumeclaims`,
  },
  'system:kube-controller-manager': {
    rules: `
      ${EVENTS}
      create coordination.k8s.io leases
      get,update coordination.k8s.io leases kube-controller-manager
      create core secrets,serviceaccounts
      delete core secrets
      get core namespaces,secrets,serviceaccounts,configmaps
      update core secrets,serviceaccounts
      ${REVIEWS}
      list,watch * *
      create core serviceaccounts/token`,
  },
  'system:kube-scheduler': {
    rules: `
      ${EVENTS}
      create coordination.k8s.io leases
      read,update coordination.k8s.io leases kube-scheduler
      read,write coordination.k8s.io leasecandidates
      read core nodes
      read,delete core pods
      create core pods/binding,bindings
      patch,update core pods/status
      read core services,replicationcontrollers
      read apps,extensions replicasets
      read apps statefulsets
      read policy poddisruptionbudgets
      read core persistentvolumeclaims,persistentvolumes
      ${REVIEWS}
      read storage.k8s.io csinodes,csidrivers,csistoragecapacities,volumeattachments
      read core namespaces
      read resource.k8s.io deviceclasses,devicetaintrules,resourceslices
      create,delete resource.k8s.io resourceclaims
      patch,update resource.k8s.io resourceclaims/binding
      change resource.k8s.io resourceclaims,resourceclaims/status
      change core pods/finalizers`,
  },
  'system:skein:volume-scheduler': { rules: 'list,watch skein.io replicatedvolumes' },
  'system:skein:runtime-scheduler': { rules: 'list,watch node.k8s.io runtimeclasses' },
  // A role of its own, because no ReplicaSet would work if an administrator had frozen a role without these rules.
  'system:skein:stand-in-planner': {
    rules: `
      list,watch apps deployments
      list,watch core nodes,persistentvolumeclaims,persistentvolumes`,
  },
  'system:skein:pod-range-allocator': { rules: 'list,watch,patch skein.io podranges' },
  'system:node-proxier': {
    rules: `
      list,watch core services,endpoints
      read core nodes
      ${EVENTS}
      list,watch networking.k8s.io servicecidrs
      list,watch discovery.k8s.io endpointslices`,
  },
  // Not bound to anybody: the node authorizer checks each node by its pods.
  'system:node': {
    rules: `
      create authentication.k8s.io tokenreviews
      create authorization.k8s.io subjectaccessreviews,localsubjectaccessreviews
      read core services
      read,create core nodes
      patch,update core nodes,nodes/status
      ${EVENTS}
      read core pods
      create,delete core pods
      patch,update core pods/status
      create core pods/eviction
      read core secrets,configmaps
      get core persistentvolumeclaims,persistentvolumes
      get core endpoints
      read,create certificates.k8s.io certificatesigningrequests
      get,create,update,patch,delete coordination.k8s.io leases
      get storage.k8s.io volumeattachments
      create core serviceaccounts/token
      get,patch,update core persistentvolumeclaims/status
      read storage.k8s.io csidrivers
      get,create,update,patch,delete storage.k8s.io csinodes
      read node.k8s.io runtimeclasses
      get resource.k8s.io resourceclaims
      deletecollection resource.k8s.io resourceslices
      read certificates.k8s.io clustertrustbundles
      read,create certificates.k8s.io podcertificaterequests
      get core serviceaccounts`,
  },
  'system:node-bootstrapper': {
    rules: 'read,create certificates.k8s.io certificatesigningrequests',
  },
  'system:certificates.k8s.io:certificatesigningrequests:nodeclient': {
    rules: 'create certificates.k8s.io certificatesigningrequests/nodeclient',
  },
  'system:certificates.k8s.io:certificatesigningrequests:selfnodeclient': {
    rules: 'create certificates.k8s.io certificatesigningrequests/selfnodeclient',
  },
  'system:certificates.k8s.io:legacy-unknown-approver': {
    rules: `${SIGNERS} kubernetes.io/legacy-unknown`,
  },
  'system:certificates.k8s.io:kubelet-serving-approver': {
    rules: `${SIGNERS} kubernetes.io/kubelet-serving`,
  },
  'system:certificates.k8s.io:kube-apiserver-client-approver': {
    rules: `${SIGNERS} kubernetes.io/kube-apiserver-client`,
  },
  'system:certificates.k8s.io:kube-apiserver-client-kubelet-approver': {
    rules: `${SIGNERS} kubernetes.io/kube-apiserver-client-kubelet`,
  },
};

/** Subjects by role: `Group:` or `User:` and a name, or a service account as namespace/name. */
export const CLUSTER_BINDINGS: Readonly<Record<string, readonly string[]>> = {
  'cluster-admin': ['Group:system:masters'],
  'system:monitoring': ['Group:system:monitoring'],
  'system:discovery': ['Group:system:authenticated'],
  'system:basic-user': ['Group:system:authenticated'],
  'system:public-info-viewer': ['Group:system:authenticated', 'Group:system:unauthenticated'],
  'system:node-proxier': ['User:system:kube-proxy'],
  'system:kube-controller-manager': ['User:system:kube-controller-manager'],
  'system:kube-dns': ['kube-system/kube-dns'],
  'system:kube-scheduler': ['User:system:kube-scheduler'],
  'system:volume-scheduler': ['User:system:kube-scheduler'],
  'system:skein:volume-scheduler': ['User:system:kube-scheduler'],
  'system:skein:runtime-scheduler': ['User:system:kube-scheduler'],
  'system:node': [],
  'system:skein:stand-in-planner': ['kube-system/replicaset-controller'],
  'system:skein:pod-range-allocator': ['kube-system/node-controller'],
  'system:service-account-issuer-discovery': ['Group:system:serviceaccounts'],
  'system:cluster-trust-bundle-discovery': ['Group:system:serviceaccounts'],
};
