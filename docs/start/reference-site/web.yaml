# /cgi-bin/shop/orders?7 stores order 7, and /cgi-bin/shop/orders lists all. Invoices and receipts
# work alike. An answer that succeeds ends with the line "done".
apiVersion: v1
kind: ConfigMap
metadata: { name: web }
data:
  shop: |
    #!/bin/sh -e
    printf 'Content-Type: text/plain\r\n\r\n'
    id=${QUERY_STRING:+$(printf %d "$QUERY_STRING")}
    case $PATH_INFO in
      /orders)
        buy=${id:+"INSERT INTO orders VALUES ($id); UPDATE stock SET sold = sold + 1"}
        # The list is empty if one half of a transaction is missing.
        list='SELECT id FROM orders, stock WHERE sold = (SELECT count(*) FROM orders)'
        timeout 10 psql -h database -U shop -XqAt -c "${buy:-$list}" postgres 2>&1
        echo done ;;
      /invoices) timeout 10 wget -qO- "http://database:8080/cgi-bin/invoices?$id" 2>&1 ;;
      /receipts) timeout 10 wget -qO- "http://till:8080/cgi-bin/receipts?$id" 2>&1 ;;
      *) printf '%s\ndone\n' "$GREETING" ;;
    esac
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      nodeSelector: { node-restriction.kubernetes.io/skein-role: replica }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 2
          whenUnsatisfiable: DoNotSchedule
          labelSelector: { matchLabels: { app: web } }
          matchLabelKeys: [pod-template-hash]
      securityContext: { runAsUser: 65534, runAsGroup: 65534 }
      containers:
        - name: web
          image: shop:1
          env: [{ name: GREETING, value: "${fleet.values.greeting} to ${fleet.site.name}" }]
          envFrom: [{ secretRef: { name: database } }]
          readinessProbe:
            httpGet: { port: 8080, path: "${fleet.values.probe}" }
            periodSeconds: 2
            timeoutSeconds: 5
          lifecycle: { preStop: { sleep: { seconds: 2 } } }
          volumeMounts: [{ name: scripts, mountPath: /www/cgi-bin }]
      volumes:
        - { name: scripts, configMap: { name: web, defaultMode: 493 } }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  selector: { app: web }
  ports: [{ port: 8080 }]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  annotations: { skein.io/certificate-issuer: default }
spec:
  tls: [{ hosts: [shop.internal], secretName: shop-tls }]
  rules:
    - host: shop.internal
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: web, port: { number: 8080 } } }
