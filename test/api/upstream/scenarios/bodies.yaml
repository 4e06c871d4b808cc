bodies that cannot be read:
  - "POST configmaps": ""
  - "POST configmaps": "{"
  - "POST configmaps": "x"
  - "POST configmaps": "[]"
  - "POST configmaps": '"x"'
  - "POST configmaps": "null"
  - "POST configmaps": "{}"
  - "POST configmaps": '{"metadata":{"name":"a"},}'
  - "POST configmaps": '{"metadata":{"name":"a"}} x'
  - "POST configmaps content-type=application/yaml": "a: b: c"
  - "POST configmaps content-type=application/yaml": "metadata:\n\tname: a"
  - "POST configmaps content-type=application/yaml": "metadata:\n  name: a\ndata:\n  a: 1\n"
  - "POST configmaps content-type=application/yaml": "metadata:\n  name: a\ndata:\n  a: x\n  a: w\n"
  - "POST configmaps content-type=text/plain": "x"
  - "POST configmaps content-type=application/xml": "x"
  - "PUT configmaps/a": "{"
  - "DELETE configmaps/a": "{"
  - "DELETE configmaps/a": { kind: Pod, apiVersion: v1 }
  - "DELETE configmaps/a": { kind: DeleteOptions, apiVersion: v2 }
bodies of wrong types:
  - "POST configmaps": { metadata: { name: a }, data: x }
  - "POST configmaps": { metadata: { name: a }, data: [x] }
  - "POST configmaps": { metadata: { name: a }, data: { a: 1 } }
  - "POST configmaps": { metadata: { name: a }, data: { a: true } }
  - "POST configmaps": { metadata: { name: a }, data: { a: { b: c } } }
  - "POST configmaps": { metadata: { name: a }, data: { a: null } }
  - "POST configmaps": { metadata: { name: a }, immutable: "true" }
  - "POST configmaps": { metadata: { name: a }, binaryData: { a: "%%" } }
  - "POST configmaps": { metadata: { name: 1 } }
  - "POST configmaps": { metadata: x }
  - "POST configmaps": { metadata: [] }
  - "POST configmaps": { metadata: { name: a, labels: { a: 1 } } }
  - "POST configmaps": { metadata: { name: a, creationTimestamp: x } }
  - "POST pods": { metadata: { name: a }, spec: { containers: x } }
  - "POST pods": { metadata: { name: a }, spec: { containers: [x] } }
  - "POST pods":
      {
        metadata: { name: a },
        spec:
          {
            automountServiceAccountToken: false,
            containers: [{ name: x, image: i, ports: [{ containerPort: x }] }],
          },
      }
  - "POST pods":
      {
        metadata: { name: a },
        spec:
          {
            automountServiceAccountToken: false,
            containers: [{ name: x, image: i, ports: [{ containerPort: 1.5 }] }],
          },
      }
  - "POST pods":
      {
        metadata: { name: a },
        spec:
          {
            automountServiceAccountToken: false,
            containers: [{ name: x, image: i, ports: [{ containerPort: 99999999999 }] }],
          },
      }
  - "POST pods":
      {
        metadata: { name: a },
        spec:
          {
            automountServiceAccountToken: false,
            containers: [{ name: x, image: i, resources: { limits: { cpu: x } } }],
          },
      }
  - "POST pods":
      {
        metadata: { name: a },
        spec:
          {
            automountServiceAccountToken: false,
            containers: [{ name: x, image: i, resources: { limits: { cpu: true } } }],
          },
      }
  - "POST services": { metadata: { name: a }, spec: { ports: [{ port: 80, targetPort: true }] } }
  - "POST services": { metadata: { name: a }, spec: { ports: [{ port: 80, targetPort: 1.5 }] } }
  - "POST apps/v1/deployments": { metadata: { name: a }, spec: { replicas: "3" } }
  - "POST apps/v1/deployments": { metadata: { name: a }, spec: [] }
  - "POST coordination.k8s.io/v1/leases": { metadata: { name: a }, spec: { renewTime: x } }
  - "POST coordination.k8s.io/v1/leases": { metadata: { name: a }, spec: { renewTime: 2024-01-01 } }
unknown and double fields:
  - "POST configmaps?dryRun=All": { metadata: { name: a, foo: 1 }, dat: x }
  - "POST configmaps?dryRun=All&fieldValidation=Strict": { metadata: { name: a, foo: 1 }, dat: x }
  - "POST configmaps?dryRun=All&fieldValidation=Ignore": { metadata: { name: a, foo: 1 }, dat: x }
  - "POST configmaps?dryRun=All&fieldValidation=Wrong": { metadata: { name: a } }
  - "POST configmaps?dryRun=All": '{"metadata":{"name":"a"},"data":{"a":"1","a":"2"}}'
  - "POST configmaps?dryRun=All": { metadata: { name: a }, Data: { a: b } }
  - "POST configmaps?dryRun=All&fieldValidation=Strict": { metadata: { name: a }, Data: { a: b } }
  - "POST pods?dryRun=All&fieldValidation=Strict":
      {
        metadata: { name: a },
        spec: { containers: [{ name: x, image: i, foo: 1 }, { name: y, image: i, bar: 1 }] },
      }
  - "POST pods?dryRun=All":
      {
        metadata: { name: a },
        spec: { containers: [{ name: x, image: i, foo: 1 }, { name: y, image: i, bar: 1 }] },
      }
bodies that say they are something else:
  - "POST configmaps": { kind: Secret, metadata: { name: a } }
  - "POST configmaps": { apiVersion: v1, kind: Secret, metadata: { name: a } }
  - "POST configmaps": { apiVersion: v2, kind: ConfigMap, metadata: { name: a } }
  - "POST configmaps": { apiVersion: v2, metadata: { name: a } }
  - "POST configmaps": { apiVersion: apps/v1, kind: Deployment, metadata: { name: a } }
  - "POST configmaps": { apiVersion: nope/v1, kind: ConfigMap, metadata: { name: a } }
  - "POST configmaps": { apiVersion: v1, kind: Nope, metadata: { name: a } }
  - "POST apps/v1/deployments":
      { apiVersion: extensions/v1beta1, kind: Deployment, metadata: { name: a } }
  - "POST apps/v1/deployments": { apiVersion: v1, kind: ConfigMap, metadata: { name: a } }
  - "POST configmaps": { metadata: { name: a, namespace: other } }
  - "POST /api/v1/nodes": { metadata: { name: scenario, namespace: other } }
  - "POST configmaps": { metadata: { name: a } }
  - "POST configmaps": { metadata: { name: a } }
  - "PUT configmaps/a": { metadata: { name: b } }
  - "PUT configmaps/a": { metadata: {} }
  - "PUT configmaps/a": { metadata: { name: a, namespace: other } }
  - "PUT configmaps/a": { kind: Secret, apiVersion: v1, metadata: { name: a } }
  - "PUT configmaps/a": { metadata: { name: a, uid: x } }
  - "PUT configmaps/a": { metadata: { name: a, resourceVersion: "1" } }
  - "PUT configmaps/a": { metadata: { name: a, resourceVersion: "x" } }
  - "PUT configmaps/a": { metadata: { name: a, resourceVersion: "0" } }
  - "PUT configmaps/none": { metadata: { name: none } }
  - "PUT configmaps/none": { metadata: { name: none, resourceVersion: "1" } }
  - "PUT configmaps/none": { metadata: { name: none, uid: x } }
  - "POST configmaps": { metadata: { name: c, resourceVersion: "1" } }
  - "POST configmaps":
      {
        metadata:
          {
            name: c,
            uid: "1",
            creationTimestamp: "2020-01-01T00:00:00Z",
            deletionTimestamp: "2020-01-01T00:00:00Z",
            selfLink: x,
          },
      }
names:
  - "POST configmaps": {}
  - "POST configmaps": { metadata: { name: "" } }
  - "POST configmaps": { metadata: { generateName: a- } }
  - "POST configmaps": { metadata: { name: a, generateName: a- } }
  - "POST configmaps": { metadata: { name: A } }
  - "POST configmaps": { metadata: { name: a/b } }
  - "POST configmaps":
      {
        metadata:
          {
            name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa,
          },
      }
  - "POST services": { metadata: { name: 1a }, spec: { ports: [{ port: 1 }] } }
  - "POST /api/v1/namespaces": { metadata: { name: a.b } }
  - "POST /api/v1/namespaces/none/configmaps": { metadata: { name: a } }
  - "GET configmaps/A"
  - "GET configmaps/a%20b"
the order of unknown and duplicate fields:
  - "POST configmaps?dryRun=All&fieldValidation=Strict": '{"metadata":{"name":"a"},"odd":1,"immutable":true,"immutable":false}'
  - "POST configmaps?dryRun=All&fieldValidation=Strict": '{"metadata":{"name":"a","name":"a"},"z":1,"data":{"a":"1","a":"2","a":"3"},"7":1}'
  - "POST configmaps?dryRun=All": '{"z":1,"metadata":{"name":"a","name":"a"},"b":1}'
  - "POST configmaps?dryRun=All&fieldValidation=Strict": '{"metadata":{"name":"a"},"odd":{"a":1,"a":2},"odd":2}'
  - "POST configmaps?dryRun=All&fieldValidation=Strict content-type=application/yaml": "z: 1\nmetadata: {name: a}\nimmutable: true\nimmutable: false\nb: 1\n"
  - "POST configmaps?dryRun=All content-type=application/yaml": "z: 1\nmetadata: {name: a}\nimmutable: true\nimmutable: false\nb: 1\n"
  - "POST configmaps": { metadata: { name: a } }
  - "PUT configmaps/a?fieldValidation=Strict": '{"metadata":{"name":"a"},"odd":1,"immutable":true,"immutable":false}'
  - "merge configmaps/a?fieldValidation=Strict": '{"z":1,"immutable":false,"immutable":false,"b":1}'
  - "strategic configmaps/a?dryRun=All": '{"z":1,"immutable":false,"immutable":false,"b":1}'
  - "DELETE configmaps/a"
a given update strategy of a StatefulSet:
  - "POST apps/v1/statefulsets?dryRun=All":
      metadata: { name: a }
      spec:
        updateStrategy: { type: RollingUpdate }
        selector: { matchLabels: { a: b } }
        template:
          metadata: { labels: { a: b } }
          spec:
            imagePullSecrets: []
            securityContext: { sysctls: [] }
            containers:
              [{ name: x, image: i, args: [], securityContext: { capabilities: { add: [] } } }]
