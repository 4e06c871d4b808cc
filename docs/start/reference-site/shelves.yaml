# A small pod for each shelf's price display. With the web tier, each replica has at least 25 pods.
apiVersion: v1
kind: Namespace
metadata: { name: shelves }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: shelf, namespace: shelves }
spec:
  replicas: 48
  selector: { matchLabels: { app: shelf } }
  template:
    metadata: { labels: { app: shelf } }
    spec:
      nodeSelector: { node-restriction.kubernetes.io/skein-role: replica }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 2
          whenUnsatisfiable: DoNotSchedule
          labelSelector: { matchLabels: { app: shelf } }
      securityContext: { runAsUser: 65534, runAsGroup: 65534 }
      containers:
        - name: shelf
          image: shop:1
          resources: { requests: { cpu: 5m, memory: 4Mi } }
