# Customers reach only the web tier, and only that and the report reach the data.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: default }
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  egress:
    - to: [{ podSelector: {} }]
    - to:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: kube-system } }
          podSelector: { matchLabels: { k8s-app: kube-dns } }
      ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: kube-system } }
          podSelector: { matchLabels: { app.kubernetes.io/name: skein-ingress } }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: data }
spec:
  podSelector:
    matchExpressions: [{ key: app, operator: In, values: [database, till] }]
  ingress:
    - from:
        - podSelector:
            matchExpressions: [{ key: app, operator: In, values: [web, report] }]
