# The permissions that prometheus.yml needs.
apiVersion: v1
kind: Namespace
metadata: { name: monitoring }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: prometheus, namespace: monitoring }
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: prometheus-token
  namespace: monitoring
  annotations: { kubernetes.io/service-account.name: prometheus }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: skein-prometheus }
rules:
  - { nonResourceURLs: [/metrics, /state-metrics], verbs: [get] }
  - { apiGroups: [""], resources: [nodes/metrics], verbs: [get] }
  - { apiGroups: [""], resources: [nodes], verbs: [list, watch] } # for kubernetes_sd_configs
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: skein-prometheus }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: skein-prometheus }
subjects:
  - { kind: ServiceAccount, name: prometheus, namespace: monitoring }
