# The node with Prometheus, Alertmanager and Grafana: see INSTALL.md in the manual.
# All use the host's network: the node sees its peers' real addresses and reaches clients on 127.0.0.1. Only its two p2p ports are open to others.
name: capstan

x-service: &service
  network_mode: host
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: { max-size: 50m, max-file: "4" }

services:
  node:
    <<: *service
    image: localhost/capstan:latest
    pull_policy: never
    # Restarted after every end, and after a reboot. After exit code 3 it waits, unhealthy, until a person removes config/halted.
    command: [run, --config, capstan.toml, --halt-file, /etc/capstan/halted, --wait-while-halted]
    # With this signal the node first waits, for up to two minutes, until it has no block to propose.
    stop_signal: SIGUSR1
    stop_grace_period: 160s
    # As a container's first process, a command such as `drain` would ignore Ctrl-C.
    init: true
    read_only: true
    tmpfs: [/tmp]
    # A core dump would hold the operator key and the shares.
    ulimits: { nofile: 65536, core: 0 }
    environment:
      CAPSTAN__METRICS__PORT: "15000"
    volumes:
      - ./config:/etc/capstan
      - data:/var/lib/capstan

  prometheus:
    <<: *service
    image: docker.io/prom/prometheus:v3.5.0
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus, "--web.listen-address=127.0.0.1:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  alertmanager:
    <<: *service
    image: docker.io/prom/alertmanager:v0.28.1
    command: [--config.file=/etc/alertmanager/alertmanager.yml, --storage.path=/alertmanager, "--web.listen-address=127.0.0.1:9093", --cluster.listen-address=]
    volumes:
      - ./alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro
      - alertmanager:/alertmanager

  grafana:
    <<: *service
    image: docker.io/grafana/grafana:12.1.0
    environment:
      GF_SERVER_HTTP_ADDR: 127.0.0.1
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?set it in the file .env}
    volumes:
      - ./grafana-datasources.yml:/etc/grafana/provisioning/datasources/capstan.yml:ro
      - ./grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/capstan.yml:ro
      - ../grafana:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana

volumes:
  data:
  prometheus:
  alertmanager:
  grafana:
