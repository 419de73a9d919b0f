global:
  scrape_interval: 15s
  evaluation_interval: 15s
  # Alerts link to the manual in /usr/share/doc/capstan. If you serve a copy of it:
  # external_labels: { manual: "https://wiki.example.org/capstan" }
rule_files: [alerts.yml]
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]
scrape_configs:
  - job_name: capstan
    static_configs:
      - targets: ["127.0.0.1:15000"]
