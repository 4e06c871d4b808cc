# Counts the orders every two minutes. While the database is away, the Job waits for it.
apiVersion: batch/v1
kind: CronJob
metadata: { name: report }
spec:
  schedule: "*/2 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      ttlSecondsAfterFinished: 2
      template:
        metadata: { labels: { app: report } }
        spec:
          restartPolicy: OnFailure
          terminationGracePeriodSeconds: 1
          nodeSelector: { node-restriction.kubernetes.io/skein-role: replica }
          securityContext: { runAsUser: 65534, runAsGroup: 65534 }
          containers:
            - name: report
              image: shop:1
              envFrom: [{ secretRef: { name: database } }]
              command:
                - sh
                - -c
                - until timeout 10 psql -h database -U shop -c 'SELECT count(*) FROM orders' postgres; do sleep 2; done
