# A custom kind with a field of each type and format, in two versions, and its sample.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: gadgets.generated.example.com }
spec:
  group: generated.example.com
  scope: Namespaced
  names: { kind: Gadget, plural: gadgets }
  versions:
    - name: v1
      served: true
      storage: true
      subresources: &subresources
        status: {}
        scale: { specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas }
      schema: &schema
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [size]
              properties:
                size: { type: integer, format: int64 }
                replicas: { type: integer, format: int32, default: 1 }
                ratio: { type: number }
                enabled: { type: boolean, nullable: true }
                port: { x-kubernetes-int-or-string: true }
                since: { type: string, format: date-time }
                every: { type: string, format: duration }
                key: { type: string, format: byte }
                text: { type: string, maxLength: 3 }
                free: { type: object, x-kubernetes-preserve-unknown-fields: true }
                data: { type: object, additionalProperties: { type: string } }
                numbers: { type: array, x-kubernetes-list-type: set, items: { type: integer } }
                parts:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    required: [name]
                    properties: { name: { type: string }, weight: { type: integer, default: 1 } }
            status:
              type: object
              properties:
                replicas: { type: integer }
                message: { type: string }
                seen: { type: string, format: date-time }
    - { name: v2, served: true, storage: false, subresources: *subresources, schema: *schema }
---
apiVersion: generated.example.com/v1
kind: Gadget
metadata: { name: gadget }
spec: { size: 1, numbers: [1], parts: [{ name: a }], data: { a: b } }
