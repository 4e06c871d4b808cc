apiVersion: v1
kind: ServiceAccount
metadata: { name: vault }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: client }
---
# For the Kubernetes auth method, which sends TokenReviews.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: vault }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator" }
subjects: [{ kind: ServiceAccount, name: vault, namespace: vault }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: vault }
rules:
  # For service registration.
  - { apiGroups: [""], resources: [pods], verbs: [get, update, patch] }
  # For the Kubernetes secrets engine.
  - {
      apiGroups: [""],
      resources: [serviceaccounts, serviceaccounts/token],
      verbs: [create, delete],
    }
  - {
      apiGroups: [rbac.authorization.k8s.io],
      resources: [roles, rolebindings],
      verbs: [create, delete, bind, escalate],
    }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: vault }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: vault }
subjects: [{ kind: ServiceAccount, name: vault }]
---
apiVersion: v1
kind: Service
metadata: { name: vault }
spec:
  type: NodePort
  selector: { app.kubernetes.io/name: vault }
  ports: [{ port: 8200 }]
---
apiVersion: v1
kind: Service
metadata: { name: vault-active }
spec:
  selector: { vault-active: "true" }
  ports: [{ port: 8200 }]
