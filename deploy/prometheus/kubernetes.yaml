# Prometheus configuration for Kubernetes without the Prometheus Operator. Put rules.yaml next to
# this file. Prometheus needs permission to get, list and watch pods. If it runs in another
# namespace, allow it in the nodes' NetworkPolicy.
global:
  scrape_interval: 15s
  evaluation_interval: 15s # the rules need 1m or less

rule_files:
  - rules.yaml

scrape_configs:
  # Scrapes every node, including unready ones. The rules and the dashboard identify a cluster by
  # namespace and job. Metrics need no token.
  - job_name: holdfast
    metrics_path: /metrics
    kubernetes_sd_configs:
      - role: pod
        selectors:
          - role: pod
            label: app.kubernetes.io/name=holdfast,app.kubernetes.io/component in (node,scaler)
    relabel_configs:
      # Keep only the admin port of nodes, and the port of the chart's scaler.
      - source_labels: [__meta_kubernetes_pod_container_port_name]
        regex: admin|metrics
        action: keep
      # Drop terminated pods.
      - source_labels: [__meta_kubernetes_pod_phase]
        regex: Succeeded|Failed
        action: drop
      - source_labels: [__meta_kubernetes_namespace]
        target_label: namespace
      # The pod name is the node name. Unlike the address, it survives restarts.
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: instance
