# What the site needs to run unattended: an address, certificates, backups and alerts.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
  annotations: { chaos-mesh.org/inject: enabled }
---
apiVersion: skein.io/v1
kind: AddressPool
metadata: { name: shop }
spec:
  addresses: ["${fleet.values.address}/32"]
---
apiVersion: skein.io/v1
kind: CertificateIssuer
metadata: { name: default }
spec:
  clusterCA: {}
  domains: [shop.internal]
---
apiVersion: v1
kind: Secret
metadata: { name: office, namespace: kube-system }
stringData: ${fleet.values.backups.credentials}
---
apiVersion: skein.io/v1
kind: BackupSchedule
metadata: { name: nightly }
spec:
  schedule: "30 2 * * *"
  repository:
    url: ${fleet.values.backups.url}
    secretRef: { namespace: kube-system, name: office }
---
apiVersion: skein.io/v1
kind: AlertReceiver
metadata: { name: office }
spec:
  site: ${fleet.site.name}
  url: ${fleet.values.alerts}
  holdSeconds: 5 # for real shops, leave both out
  heartbeatSeconds: 5
