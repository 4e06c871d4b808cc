# Scrapes every node. README.md says how to make token, ca.crt and nodes.yml beside this file.
# The labels job, node and metrics_path are those of kube-prometheus.
global:
  scrape_interval: 30s

scrape_configs:
  - job_name: apiserver
    <<: &nodes
      scheme: https
      authorization: { credentials_file: token }
      tls_config: { ca_file: ca.crt }
      file_sd_configs: [{ files: [nodes.yml] }]
    # A worker passes this port on to a replica, which would count twice.
    relabel_configs: &api-port
      - source_labels: [__meta_kubernetes_node_label_node_restriction_kubernetes_io_skein_role]
        regex: .*worker
        action: drop
      - {
          source_labels: [__address__],
          regex: '(.+):\d+',
          replacement: "$1:6443",
          target_label: __address__,
        }

  - job_name: kube-controller-manager
    <<: *nodes
    params: { component: [controller-manager] }
    relabel_configs: *api-port

  - job_name: kube-scheduler
    <<: *nodes
    params: { component: [scheduler] }
    relabel_configs: *api-port

  - job_name: kube-proxy
    <<: *nodes
    params: { component: [proxy] }
    relabel_configs: *api-port

  - job_name: kube-state-metrics
    <<: *nodes
    metrics_path: /state-metrics
    params: { leaderOnly: ["true"] }
    relabel_configs: *api-port

  - job_name: kubelet
    <<: *nodes
    relabel_configs: &kubelet
      - { source_labels: [instance], target_label: node }
      - { source_labels: [__metrics_path__], target_label: metrics_path }
      - { replacement: kubelet, target_label: job }
    metric_relabel_configs: # The job apiserver has those of replicas.
      - { source_labels: [__name__], regex: "(apiserver|nodejs|skein)_.*", action: drop }

  - job_name: kubelet-cadvisor
    <<: *nodes
    metrics_path: /metrics/cadvisor
    relabel_configs: *kubelet

  - job_name: kubelet-probes
    <<: *nodes
    metrics_path: /metrics/probes
    relabel_configs: *kubelet
