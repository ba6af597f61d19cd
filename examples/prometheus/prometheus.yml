# List all schedulers; the leader answers for the whole cluster. `ca.crt` is from `.mesoform/<cluster>/`, and `token` has
# a read-only token.
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [rules.yml]
scrape_configs:
  - job_name: mesoform
    scheme: https
    metrics_path: /metrics/prometheus
    tls_config: {ca_file: ca.crt}
    authorization: {credentials_file: token}
    static_configs:
      - targets: ["192.0.2.11:8080", "192.0.2.12:8080", "192.0.2.13:8080"]
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]
