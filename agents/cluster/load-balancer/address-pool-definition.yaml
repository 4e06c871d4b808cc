apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: addresspools.skein.io
spec:
  group: skein.io
  scope: Cluster
  names: { kind: AddressPool, plural: addresspools, singular: addresspool }
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
        - { name: Addresses, type: string, jsonPath: .spec.addresses }
        - { name: Auto-Assign, type: boolean, jsonPath: .spec.autoAssign }
        - { name: Age, type: date, jsonPath: .metadata.creationTimestamp }
      schema:
        openAPIV3Schema:
          description: Addresses for LoadBalancer Services, announced on the nodes' link by ARP and NDP.
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [addresses]
              properties:
                addresses:
                  description: Addresses, CIDR blocks and ranges (first-last) that no other machine uses.
                  type: array
                  minItems: 1
                  maxItems: 64
                  items:
                    type: string
                    maxLength: 91
                    x-kubernetes-validations:
                      - rule: >-
                          isIP(self) || isCIDR(self) ||
                          (self.split('-').size() == 2 && isIP(self.split('-')[0]) && isIP(self.split('-')[1]))
                        message: must be an address, a CIDR block or a range such as 192.168.1.240-192.168.1.250
                autoAssign:
                  description: If false, only Services that ask for this pool or one of its addresses use it.
                  type: boolean
                  default: true
                namespaces:
                  description: The namespaces whose Services may use this pool. Default is all.
                  type: array
                  items: { type: string }
                nodeSelector:
                  description: The labels of the nodes that announce the addresses. Default is all nodes.
                  type: object
                  additionalProperties: { type: string }
