# Prometheus configuration for nodes with fixed addresses. Put rules.yaml next to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s # the rules need 1m or less

rule_files:
  - rules.yaml

scrape_configs:
  # Scrape each node's admin listener directly, not through a load balancer. Use one job per
  # cluster. Metrics need no token.
  - job_name: holdfast
    metrics_path: /metrics
    static_configs:
      - targets:
          - 10.0.0.1:8081
          - 10.0.0.2:8081
          - 10.0.0.3:8081
