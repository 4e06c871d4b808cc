apiVersion: v1
kind: ServiceAccount
metadata: { name: traefik }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: traefik }
rules:
  - {
      apiGroups: [""],
      resources: [services, secrets, configmaps, nodes, namespaces, pods],
      verbs: [get, list, watch],
    }
  - {
      apiGroups: [discovery.k8s.io, networking.k8s.io, gateway.networking.k8s.io, traefik.io],
      resources: ["*"],
      verbs: [get, list, watch],
    }
  - {
      apiGroups: [networking.k8s.io, gateway.networking.k8s.io],
      resources: ["*/status"],
      verbs: [update],
    }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: traefik }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: traefik }
subjects: [{ kind: ServiceAccount, name: traefik, namespace: traefik }]
---
apiVersion: v1
kind: Service
metadata: { name: traefik }
spec:
  type: LoadBalancer
  selector: { app.kubernetes.io/name: traefik }
  ports: [{ port: 80, targetPort: 8000 }]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: { name: traefik }
spec: { controller: traefik.io/ingress-controller }
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: { name: traefik }
spec: { controllerName: traefik.io/gateway-controller }
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: { name: traefik }
spec:
  gatewayClassName: traefik
  listeners: [{ name: web, port: 8000, protocol: HTTP }]
