custom resources:
  - "POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions":
      metadata: { name: things.scenario.example.com }
      spec:
        group: scenario.example.com
        scope: Namespaced
        names: { kind: Thing, plural: things }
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
              openAPIV3Schema:
                type: object
                properties:
                  spec:
                    type: object
                    required: [size]
                    properties:
                      size: { type: integer, minimum: 1 }
                      replicas: { type: integer, default: 2 }
                      items:
                        {
                          type: array,
                          x-kubernetes-list-type: map,
                          x-kubernetes-list-map-keys: [name],
                          items:
                            {
                              type: object,
                              required: [name],
                              properties: { name: { type: string }, value: { type: string } },
                            },
                        }
                      tags: { type: array, x-kubernetes-list-type: set, items: { type: string } }
                  status:
                    {
                      type: object,
                      properties: { replicas: { type: integer }, phase: { type: string } },
                    }
  - "AWAIT scenario.example.com/v1/things"
  - "POST scenario.example.com/v1/things?fieldValidation=Strict": '{"apiVersion":"scenario.example.com/v1","kind":"Thing","z":1,"spec":{"y":1,"size":1,"size":2,"b":1},"metadata":{"name":"a","x":1,"c":1},"b":1}'
  - "POST scenario.example.com/v1/things":
      {
        apiVersion: scenario.example.com/v1,
        kind: Thing,
        metadata: { name: a },
        spec: { size: 3, foo: 1 },
        status: { replicas: 1 },
      }
  - "POST scenario.example.com/v1/things":
      { apiVersion: scenario.example.com/v1, kind: Other, metadata: { name: b }, spec: { size: 3 } }
  - "POST scenario.example.com/v1/things":
      { apiVersion: scenario.example.com/v1, kind: Thing, metadata: { name: b }, spec: { size: x } }
  - "POST scenario.example.com/v1/things":
      { apiVersion: scenario.example.com/v1, kind: Thing, metadata: { name: b }, spec: { size: 0 } }
  - "POST scenario.example.com/v1/things":
      { apiVersion: scenario.example.com/v1, kind: Thing, metadata: { name: b }, spec: {} }
  - "POST scenario.example.com/v1/things?fieldValidation=Strict":
      {
        apiVersion: scenario.example.com/v1,
        kind: Thing,
        metadata: { name: b },
        spec: { size: 1, foo: 1 },
      }
  - "POST scenario.example.com/v1/things": "{"
  - "merge scenario.example.com/v1/things/a": { spec: { size: 4, replicas: null } }
  - "merge scenario.example.com/v1/things/a": { spec: { size: null } }
  - "json scenario.example.com/v1/things/a": [{ op: replace, path: /spec/size, value: 5 }]
  - "strategic scenario.example.com/v1/things/a": { spec: { size: 4 } }
  - "merge scenario.example.com/v1/things/a/status":
      { metadata: { labels: { a: b } }, spec: { size: 9 }, status: { phase: x } }
  - "GET scenario.example.com/v1/things/a/scale"
  - "merge scenario.example.com/v1/things/a/scale": { spec: { replicas: 7 } }
  - "apply scenario.example.com/v1/things/a?fieldManager=one":
      {
        apiVersion: scenario.example.com/v1,
        kind: Thing,
        metadata: { name: a },
        spec: { items: [{ name: x, value: a }], tags: [a, b] },
      }
  - "apply scenario.example.com/v1/things/a?fieldManager=two":
      {
        apiVersion: scenario.example.com/v1,
        kind: Thing,
        metadata: { name: a },
        spec: { items: [{ name: y, value: a }], tags: [b, c] },
      }
  - "apply scenario.example.com/v1/things/a?fieldManager=one":
      {
        apiVersion: scenario.example.com/v1,
        kind: Thing,
        metadata: { name: a },
        spec: { items: [{ name: y, value: b }] },
      }
  - "apply scenario.example.com/v1/things/a?fieldManager=one":
      { apiVersion: scenario.example.com/v1, kind: Thing, metadata: { name: a }, spec: { bar: 1 } }
  - "apply scenario.example.com/v1/things/a?fieldManager=one":
      { apiVersion: scenario.example.com/v1, kind: Thing, metadata: { name: a } }
  - "PUT scenario.example.com/v1/things/a":
      { apiVersion: scenario.example.com/v1, kind: Thing, metadata: { name: a }, spec: { size: 1 } }
  - "GET scenario.example.com/v1/things?fieldSelector=spec.size%3D1"
  - "GET scenario.example.com/v1/things?labelSelector=a"
  - "DELETE scenario.example.com/v1/things/a"
  - "DELETE scenario.example.com/v1/things"
the status of a custom resource is validated alone:
  - "POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions":
      metadata: { name: reports.scenario.example.com }
      spec:
        group: scenario.example.com
        scope: Namespaced
        names: { kind: Report, plural: reports }
        versions:
          - name: v1
            served: true
            storage: true
            subresources: { status: {} }
            schema:
              openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true }
          - name: v2
            served: true
            storage: false
            subresources: { status: {} }
            schema:
              openAPIV3Schema:
                type: object
                required: [spec, status]
                properties:
                  spec: { type: object }
                  status:
                    type: object
                    required: [phase]
                    maxProperties: 2
                    x-kubernetes-validations: [{ rule: "self.phase != 'lost'" }]
                    properties:
                      phase: { type: string, maxLength: 8 }
                      count: { type: integer, minimum: 1 }
                      mode: { type: string, enum: [fast] }
  - "AWAIT scenario.example.com/v2/reports"
  - "POST scenario.example.com/v1/reports":
      { apiVersion: scenario.example.com/v1, kind: Report, metadata: { name: a } }
  - "merge scenario.example.com/v2/reports/a/status": { status: { phase: new } }
  - "merge scenario.example.com/v2/reports/a/status": { status: { phase: lost } }
  - "merge scenario.example.com/v2/reports/a/status": { status: { phase: null } }
  - "merge scenario.example.com/v2/reports/a/status": { status: { phase: much too long } }
  - "merge scenario.example.com/v2/reports/a/status": { status: { count: 0 } }
  - "merge scenario.example.com/v2/reports/a/status": { status: { count: x } }
  - "merge scenario.example.com/v2/reports/a/status": { status: { mode: slow } }
  - "merge scenario.example.com/v2/reports/a/status": { status: { count: 1, mode: fast } }
  - "merge scenario.example.com/v2/reports/a/status": { status: null }
  - "merge scenario.example.com/v2/reports/a": { metadata: { labels: { a: b } } }
  - "DELETE scenario.example.com/v1/reports/a"
