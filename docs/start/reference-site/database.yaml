# PostgreSQL has the orders. Its volume also holds the invoices, in a file that is synced for each.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: on-replicas }
provisioner: replicated.skein.io
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
allowedTopologies: # no copy goes to the untrusted worker
  - matchLabelExpressions:
      - { key: node-restriction.kubernetes.io/skein-role, values: [replica] }
---
apiVersion: v1
kind: Secret
metadata: { name: database }
stringData:
  PGPASSWORD: ${fleet.values.password}
---
apiVersion: v1
kind: ConfigMap
metadata: { name: database }
data:
  start: |
    #!/bin/sh -e
    if [ ! -d /data/postgresql ]; then
      rm -rf /data/new
      echo "$PGPASSWORD" > /dev/shm/password
      initdb --username=shop --pwfile=/dev/shm/password --auth=md5 --no-locale --data-checksums \
        --wal-segsize=1 --no-sync /data/new
      echo 'host all all all md5' >> /data/new/pg_hba.conf
      echo 'CREATE TABLE orders (id bigint PRIMARY KEY); CREATE TABLE stock AS SELECT 0 AS sold' |
        postgres --single -D /data/new postgres
      touch /data/invoices
      sync -f /data
      mv /data/new /data/postgresql
      sync /data
    fi
    chmod 700 /data/postgresql # fsGroup has opened it to the group, which PostgreSQL refuses
    exec postgres -D /data/postgresql -h '*' -k '' -c jit=off -c max_wal_size=16MB \
      -c shared_buffers=16MB -c recovery_init_sync_method=syncfs
  invoices: |
    #!/bin/sh -e
    printf 'Content-Type: text/plain\r\n\r\n'
    [ -e /data/postgresql ]
    if [ -n "$QUERY_STRING" ]; then
      printf '\n%d\n' "$QUERY_STRING" >> /data/invoices
      sync /data/invoices
    else
      cat /data/invoices
      echo
    fi
    echo done
---
apiVersion: v1
kind: Service
metadata: { name: database }
spec:
  selector: { app: database }
  ports:
    - { name: postgresql, port: 5432 }
    - { name: invoices, port: 8080 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: database }
spec:
  serviceName: database
  selector: { matchLabels: { app: database } }
  template:
    metadata: { labels: { app: database } }
    spec:
      nodeSelector: { node-restriction.kubernetes.io/skein-role: replica }
      securityContext: { runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534 }
      containers:
        - name: postgresql
          image: postgresql:1
          command: [/scripts/start]
          envFrom: [{ secretRef: { name: database } }]
          readinessProbe: { tcpSocket: { port: 5432 }, periodSeconds: 2, timeoutSeconds: 5 }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: scripts, mountPath: /scripts }
        - name: invoices
          image: shop:1
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: scripts, mountPath: /www/cgi-bin/invoices, subPath: invoices }
      volumes:
        - { name: scripts, configMap: { name: database, defaultMode: 493 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        storageClassName: on-replicas
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 320Mi } }
