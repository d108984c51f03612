# For compose.yaml. Add your Alertmanager under `alerting`.
rule_files: [../prometheus/alerts.yml]
scrape_configs:
  - job_name: amqp-gateway
    scrape_interval: 15s
    static_configs:
      - targets: ["gateway-1:15692", "gateway-2:15692"]
