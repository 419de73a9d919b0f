apiVersion: 1
providers:
  - name: capstan
    folder: Capstan
    type: file
    options:
      path: /etc/grafana/dashboards
