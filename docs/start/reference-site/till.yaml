# The till keeps its receipts in SQLite, on a local volume of the worker.
apiVersion: v1
kind: ConfigMap
metadata: { name: till }
data:
  receipts: |
    #!/bin/sh -e
    printf 'Content-Type: text/plain\r\n\r\n'
    sql() { # with less than EXTRA, a power cut undoes the last commit
      sqlite3 -bail -cmd '.timeout 3000' /data/till.db \
        "PRAGMA synchronous = EXTRA; CREATE TABLE IF NOT EXISTS receipts (id INTEGER NOT NULL); $1"
    }
    if [ -n "$QUERY_STRING" ]; then
      id=$(printf %d "$QUERY_STRING")
      sql "INSERT INTO receipts VALUES ($id)"
    else
      sql 'SELECT id FROM receipts'
    fi
    echo done
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: till }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 64Mi } }
---
apiVersion: v1
kind: Service
metadata: { name: till }
spec:
  selector: { app: till }
  ports: [{ port: 8080 }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: till }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: till } }
  template:
    metadata:
      labels: { app: till }
    spec:
      nodeSelector: { node-restriction.kubernetes.io/skein-role: untrusted-worker }
      securityContext: { runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534 }
      containers:
        - name: till
          image: shop:1
          readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 2, timeoutSeconds: 5 }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: scripts, mountPath: /www/cgi-bin }
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: till } }
        - { name: scripts, configMap: { name: till, defaultMode: 493 } }
