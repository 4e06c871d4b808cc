# Cases that generated sequences found (generated/). Answers keep their zeros and times.

times in every spelling:
  - POST coordination.k8s.io/v1/leases: { metadata: { name: a } }
  - merge coordination.k8s.io/v1/leases/a:
      { spec: { renewTime: "2020-01-02T3:04:05,123456-00:30" } }
  - merge coordination.k8s.io/v1/leases/a:
      { spec: { renewTime: "2020-02-29T23:04:05.000001+24:00" } }
  - merge coordination.k8s.io/v1/leases/a:
      { spec: { renewTime: "0099-01-31T00:00:00.000000+01:00" } }
  - merge coordination.k8s.io/v1/leases/a: { spec: { renewTime: "0001-01-01T00:00:00.000000Z" } }
  - POST configmaps: { metadata: { name: a, creationTimestamp: "2020-01-02T03:04:05,5Z" } }
  - POST configmaps: { metadata: { name: b, creationTimestamp: "2020-01-02t03:04:05z" } }
  - POST configmaps: { metadata: { name: b, creationTimestamp: "2021-02-29T00:00:00+01:00" } }
  - POST configmaps: { metadata: { name: b, creationTimestamp: "2016-12-31T23:59:60Z" } }
  - POST configmaps: { metadata: { name: b, creationTimestamp: "2020-13-01T00:00:00Z" } }
  - POST configmaps: { metadata: { name: b, creationTimestamp: "2020-01-02T03:04:05+25:00" } }
  - POST configmaps: { metadata: { name: b, creationTimestamp: "2020-01-02T03:04:05Z " } }

bytes as a list of numbers:
  - POST secrets: { metadata: { name: a }, data: { a: [120, 121], b: [], c: [null] } }
  - POST secrets: { metadata: { name: b }, data: { a: [256] } }
  - POST secrets: { metadata: { name: b }, data: { a: [x] } }

quantities without digits:
  - POST /apis/node.k8s.io/v1/runtimeclasses:
      metadata: { name: a }
      handler: a
      overhead: { podFixed: { cpu: ., memory: Gi, example.com/a: +, example.com/b: e3 } }
  - POST /apis/node.k8s.io/v1/runtimeclasses:
      { metadata: { name: b }, handler: a, overhead: { podFixed: { cpu: "" } } }

numbers that JSON cannot hold:
  - apply configmaps/a?fieldManager=one: |
      apiVersion: v1
      kind: ConfigMap
      metadata: { name: a, generation: -.inf }
  - apply configmaps/a?fieldManager=one: |
      apiVersion: v1
      kind: ConfigMap
      metadata: { name: a }
      data: { a: 1e999 }

counts that a status always has:
  - POST policy/v1/poddisruptionbudgets: { metadata: { name: a }, spec: { minAvailable: 1 } }
  - merge policy/v1/poddisruptionbudgets/a/status:
      { status: { disruptionsAllowed: null, expectedPods: 1 } }
  - merge policy/v1/poddisruptionbudgets/a/status: { status: null }

the answer to a delete:
  - POST /apis/storage.k8s.io/v1/storageclasses:
      { metadata: { name: a }, provisioner: example.com/a }
  - DELETE /apis/storage.k8s.io/v1/storageclasses/a
  - POST /apis/resource.k8s.io/v1/deviceclasses: { metadata: { name: a }, spec: {} }
  - DELETE /apis/resource.k8s.io/v1/deviceclasses/a

an Event gets no finalizer of the garbage collector:
  - POST events?fieldValidation=Strict:
      {
        metadata: { name: a },
        involvedObject: { namespace: scenarios },
        reportingComponent: a,
        reportingInstance: a,
      }
  - DELETE events/a?propagationPolicy=Foreground
  - GET events/a

a namespace has no grace period:
  - POST /api/v1/namespaces: { metadata: { name: spellings } }
  - DELETE /api/v1/namespaces/spellings
  - PUT /api/v1/namespaces/spellings/finalize: { spec: {} }
  - PUT /api/v1/namespaces/spellings/finalize: { metadata: { name: spellings }, spec: {} }

an apply without a name or with a null namespace:
  - apply configmaps/a?fieldManager=one: { apiVersion: v1, kind: ConfigMap, data: { a: b } }
  - POST configmaps: { metadata: { name: a } }
  - apply configmaps/a?fieldManager=one: { apiVersion: v1, kind: ConfigMap, data: { a: b } }
  - apply configmaps/a?fieldManager=one:
      { apiVersion: v1, kind: ConfigMap, metadata: null, data: { a: c } }
  - apply configmaps/a?fieldManager=one:
      { apiVersion: v1, kind: ConfigMap, metadata: { name: a, namespace: null }, data: { a: d } }

an apply with an unknown field in an atomic list:
  - apply rbac.authorization.k8s.io/v1/roles/a?fieldManager=one:
      apiVersion: rbac.authorization.k8s.io/v1
      kind: Role
      metadata: { name: a }
      rules: [{ apiGroups: [""], resources: [secrets], verbs: [get], resourceName: [a] }]

an apply keeps the uid in the claimRef of a volume:
  - apply /api/v1/persistentvolumes/a?fieldManager=one: &volume
      apiVersion: v1
      kind: PersistentVolume
      metadata: { name: a }
      spec:
        accessModes: [ReadWriteOnce]
        capacity: { storage: 1Gi }
        hostPath: { path: /a }
        claimRef: { namespace: default, name: a }
  - merge /api/v1/persistentvolumes/a: { spec: { claimRef: { uid: bound } } }
  - apply /api/v1/persistentvolumes/a?fieldManager=one: *volume

a strategic merge patch takes a new list as it is:
  - POST services: { metadata: { name: a }, spec: { clusterIP: None } }
  - strategic services/a:
      { spec: { ports: [{ name: tcp, port: 53 }, { name: udp, port: 53, protocol: UDP }] } }
  - merge services/a/status: { metadata: { finalizers: [a] } }

unknown and duplicate fields of a JSON patch:
  - POST configmaps: { metadata: { name: a } }
  - json configmaps/a: '[{"op":"add","op":"add","path":"/data","value":{"a":"b"},"note":"c"}]'
  - json configmaps/a?fieldValidation=Strict: [{ op: remove, path: /data, note: c }]
  - json configmaps/a?fieldValidation=Ignore: [{ op: remove, path: /data, note: c }]

an eviction with an unknown kind of dry run:
  - POST pods: { metadata: { name: a }, spec: { containers: [{ name: a, image: a }] } }
  - POST pods/a/eviction:
      {
        apiVersion: policy/v1,
        kind: Eviction,
        metadata: { name: a },
        deleteOptions: { dryRun: [b] },
      }

the replicas in the status of a custom resource fit into a Scale:
  - POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions:
      metadata: { name: herds.spellings.example.com }
      spec:
        group: spellings.example.com
        scope: Namespaced
        names: { kind: Service, plural: herds }
        versions:
          - name: v1
            served: true
            storage: true
            subresources:
              {
                status: {},
                scale: { specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas },
              }
            schema:
              { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
  - AWAIT spellings.example.com/v1/herds
  - POST spellings.example.com/v1/herds:
      { apiVersion: spellings.example.com/v1, kind: Service, metadata: { name: a } }
  - merge spellings.example.com/v1/herds/a/status: { status: { replicas: 2147483648 } }
  # It shares its name with a built-in kind whose delete answers with the object.
  - DELETE spellings.example.com/v1/herds/a

a merge patch drops the nulls in a list's items:
  - POST limitranges: { metadata: { name: a }, spec: { limits: [{ type: Pod }] } }
  - merge limitranges/a: { spec: { limits: [{ type: Pod, max: { cpu: "1", memory: null } }] } }

an apply may omit some keys of a list's item:
  - POST resource.k8s.io/v1/resourceclaims:
      metadata: { name: a }
      spec: { devices: { requests: [{ name: gpu, exactly: { deviceClassName: gpu } }] } }
  - apply resource.k8s.io/v1/resourceclaims/a/status?fieldManager=one:
      apiVersion: resource.k8s.io/v1
      kind: ResourceClaim
      metadata: { name: a }
      status:
        allocation:
          { devices: { results: [{ request: gpu, driver: a.example.com, pool: p, device: d }] } }
        devices:
          [
            {
              driver: a.example.com,
              pool: p,
              device: d,
              conditions:
                [
                  {
                    type: A,
                    status: "True",
                    reason: A,
                    message: a,
                    lastTransitionTime: "2020-01-02T03:04:05Z",
                  },
                ],
            },
          ]

an apply approves a certificate request:
  - POST /apis/certificates.k8s.io/v1/certificatesigningrequests:
      metadata: { name: a }
      spec:
        signerName: example.com/a
        usages: [client auth]
        request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlIS01IRUNBUUF3RHpFTk1Bc0dBMVVFQXd3RWFtRnVaVEJaTUJNR0J5cUdTTTQ5QWdFR0NDcUdTTTQ5QXdFSApBMElBQkhnRXdoeC94NXl2ZzVuc3NqOWxSTEpzNmlDcXBSNkV4YzNxYU5IMGhORWdZVHFMNnM1V25McElURTJoClBsUUFCVEVGMUU3UFJsdStyeStmcGlJWGpyQ2dBREFLQmdncWhrak9QUVFEQWdOSkFEQkdBaUVBNGFxeURldFEKNFhEQ3J5TzhYdXdmN2NsZlA5d0pZdkpkL1NBS1JjMzEwc0lDSVFDeHJUU3VHTlRxVmJ0cExrNFVEZWpKNisrUAorWEZWRElYS2xDYWlxV3ZWNFE9PQotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K
  - apply /apis/certificates.k8s.io/v1/certificatesigningrequests/a/approval?fieldManager=one:
      apiVersion: certificates.k8s.io/v1
      kind: CertificateSigningRequest
      metadata: { name: a }
      status: { conditions: [{ type: Approved, status: "True" }] }
  - apply /apis/certificates.k8s.io/v1/certificatesigningrequests/a/approval?fieldManager=one:
      apiVersion: certificates.k8s.io/v1
      kind: CertificateSigningRequest
      metadata: { name: a }
      status: { certificate: eA==, conditions: [{ type: Approved, status: "True" }] }

an apply ignores the namespace of a cluster-scoped object:
  - apply /apis/rbac.authorization.k8s.io/v1/clusterroles/a?fieldManager=one: &role
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRole
      metadata: { name: a, namespace: b }
  - apply /apis/rbac.authorization.k8s.io/v1/clusterroles/a?fieldManager=one: *role

a null in a list is an item of zeros:
  - POST /api/v1/nodes:
      metadata: { name: a }
      status:
        {
          addresses: [null],
          runtimeHandlers: [{ name: "" }],
          nodeInfo: {},
          daemonEndpoints: { kubeletEndpoint: {} },
        }

the conditions of a policy are validated:
  - POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies:
      metadata: { name: a }
      spec:
        matchConstraints:
          {
            resourceRules:
              [{ apiGroups: [a], apiVersions: [v1], operations: [CREATE], resources: [a] }],
          }
        validations: [{ expression: "true" }]
  - merge /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/a/status:
      status: { conditions: [{ type: A, status: "True", reason: A }] }

an EndpointSlice of names is deprecated:
  - POST discovery.k8s.io/v1/endpointslices:
      { metadata: { name: a }, addressType: FQDN, endpoints: [{ addresses: [a.example.com] }] }

a change of annotations counts in the generation of a Deployment:
  - POST apps/v1/deployments: &workload
      metadata: { name: a }
      spec:
        selector: { matchLabels: { a: b } }
        template:
          metadata: { labels: { a: b } }
          spec: { containers: [{ name: a, image: a }] }
  - merge apps/v1/deployments/a: { metadata: { annotations: { a: b } } }
  - merge apps/v1/deployments/a: { metadata: { labels: { a: b } } }
  - merge apps/v1/deployments/a/status: { metadata: { annotations: { a: c } } }
  - merge apps/v1/deployments/a: { metadata: { annotations: { a: d } }, spec: { replicas: 2 } }
  - merge apps/v1/deployments/a: { metadata: { annotations: { a: null } } }
  - merge apps/v1/deployments/a: { metadata: { annotations: {} } }
  - POST apps/v1/replicasets: *workload
  - merge apps/v1/replicasets/a: { metadata: { annotations: { a: b } } }

an apply to a Scale changes only the replicas:
  - POST apps/v1/deployments: *workload
  - apply apps/v1/deployments/a/scale?fieldManager=one&force=true:
      apiVersion: autoscaling/v1
      kind: Scale
      metadata:
        name: a
        labels: { a: b }
        annotations: { a: b }
        finalizers: [example.com/a]
        ownerReferences: [{ apiVersion: v1, kind: ConfigMap, name: a, uid: a }]
      spec: { replicas: 2 }
  - GET apps/v1/deployments/a
  - apply apps/v1/deployments/a/scale?fieldManager=one&force=true:
      { apiVersion: autoscaling/v1, kind: Scale, metadata: { name: a }, spec: { Replicas: 3 } }

the body for a subresource must be in the namespace of the path:
  - POST pods: &pod { metadata: { name: a }, spec: { containers: [{ name: a, image: a }] } }
  - POST pods/a/binding: { metadata: { name: a, namespace: b }, target: { name: a } }
  - POST pods/a/eviction:
      { apiVersion: policy/v1, kind: Eviction, metadata: { name: a, namespace: b } }
  - POST serviceaccounts/default/token: { metadata: { namespace: b }, spec: {} }
  - POST apps/v1/deployments: *workload
  - PUT apps/v1/deployments/a/scale: { metadata: { name: a, namespace: b }, spec: { replicas: 2 } }
  - merge apps/v1/deployments/a/scale: { metadata: { namespace: b } }

an eviction cannot ignore errors of the store:
  - POST pods: *pod
  - POST pods/a/eviction:
      apiVersion: policy/v1
      kind: Eviction
      metadata: { name: a }
      deleteOptions: { ignoreStoreReadErrorWithClusterBreakingPotential: true }

a write to finalize takes the metadata of a namespace:
  - POST /api/v1/namespaces:
      metadata: { name: finalized, labels: { a: b }, finalizers: [example.com/a] }
  - PUT /api/v1/namespaces/finalized/finalize:
      metadata: { name: finalized, labels: { a: "!" } }
  - PUT /api/v1/namespaces/finalized/finalize:
      metadata: { name: finalized, annotations: { a: b } }

a volume keeps the time of its phase:
  - POST /api/v1/persistentvolumes:
      metadata: { name: phased }
      spec: { accessModes: [ReadWriteOnce], capacity: { storage: 1Gi }, hostPath: { path: /a } }
  - merge /api/v1/persistentvolumes/phased/status: { status: { lastPhaseTransitionTime: null } }

a Job gets its labels back in a write of its status:
  - POST batch/v1/jobs:
      metadata: { name: a }
      spec: { template: { spec: { restartPolicy: Never, containers: [{ name: a, image: a }] } } }
  - PUT batch/v1/jobs/a/status: { metadata: { name: a }, status: { active: 1 } }

the status of a Service and of an Ingress always has a loadBalancer:
  - POST services: { metadata: { name: a }, spec: { ports: [{ port: 80 }] } }
  - PUT services/a/status: { metadata: { name: a }, status: {} }
  - json services/a/status: [{ op: add, path: /status/loadBalancer/ingress, value: [] }]
  - POST /apis/networking.k8s.io/v1/ingressclasses:
      { metadata: { name: a }, spec: { controller: example.com/a } }
  - POST networking.k8s.io/v1/ingresses:
      metadata: { name: a }
      spec: { ingressClassName: a, defaultBackend: { service: { name: a, port: { number: 80 } } } }
  - merge networking.k8s.io/v1/ingresses/a/status: { status: { loadBalancer: null } }
  - json networking.k8s.io/v1/ingresses/a/status:
      [{ op: add, path: /status/loadBalancer/ingress, value: [{ ip: 192.0.2.1 }] }]

the conditions of a disruption budget are validated:
  - POST policy/v1/poddisruptionbudgets: { metadata: { name: a }, spec: { minAvailable: 1 } }
  - merge policy/v1/poddisruptionbudgets/a/status:
      status: { conditions: [{ type: A, status: "True", reason: A }] }

the warnings of a policy's type check are validated:
  - POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies:
      metadata: { name: a }
      spec:
        matchConstraints:
          resourceRules:
            - { apiGroups: [a], apiVersions: [v1], operations: [CREATE], resources: [a] }
        validations: [{ expression: "true" }]
  - merge /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/a/status:
      status: { typeChecking: { expressionWarnings: [{ fieldRef: " " }] } }

an autoscaler measures only resources that containers have:
  - POST autoscaling/v2/horizontalpodautoscalers:
      metadata: { name: a }
      spec:
        maxReplicas: 2
        scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: a }
        metrics:
          - type: ContainerResource
            containerResource:
              { name: storage, container: a, target: { type: Utilization, averageUtilization: 50 } }

an apply refuses a null in a set:
  - apply configmaps/a?fieldManager=one:
      { apiVersion: v1, kind: ConfigMap, metadata: { name: a, finalizers: [null] } }

an apply replaces items with the same key, and merges into neither:
  - POST podtemplates:
      metadata: { name: a }
      template:
        spec:
          containers: [{ name: a, image: a, env: [{ name: A, value: a }, { name: A, value: b }] }]
  - apply podtemplates/a?fieldManager=one&force=true:
      apiVersion: v1
      kind: PodTemplate
      metadata: { name: a }
      template:
        spec:
          containers:
            - name: a
              env: [{ name: A, valueFrom: { fieldRef: { fieldPath: metadata.name } } }]

a strategic merge patch keeps the nulls in a list that it replaces:
  - POST networking.k8s.io/v1/networkpolicies:
      metadata: { name: a }
      spec: { podSelector: {}, ingress: [{ ports: [{ port: 80 }] }] }
  - strategic networking.k8s.io/v1/networkpolicies/a:
      spec:
        ingress: [{ from: [{ podSelector: { matchLabels: { a: null, b: c } } }], ports: null }]
        egress: [{ to: [{ podSelector: { matchLabels: { a: null, b: c } } }] }]
