# Capstan in eth-docker, as one of its CUSTOM_FILES. It takes over the Go node's service, so the two cannot run at once. See INSTALLERS.md in the manual.
services:
  ssv-node:
    image: ${CAPSTAN_IMAGE:-localhost/capstan:latest}
    pull_policy: never
    user: 12000:12000
    restart: unless-stopped
    entrypoint: !reset null
    # After exit code 3 the container waits, unhealthy, until a person recreates it.
    command: [run, --halt-file, /tmp/halted, --wait-while-halted]
    # With this signal the node first waits, for up to two minutes, until it has no block to propose.
    stop_signal: SIGUSR1
    stop_grace_period: 160s
    # As a container's first process, a command such as `drain` would ignore Ctrl-C.
    init: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # A core dump would hold the operator key and the shares.
    ulimits: { nofile: 65536, core: 0 }
    volumes: !override
      - ./ssv-config:/config:ro
      - ssv-anchor-data:/anchor:ro
      - capstan-data:/var/lib/capstan
    ports: !override
      - ${HOST_IP:-}:${SSV_P2P_PORT}:${SSV_P2P_PORT}/tcp
      - ${HOST_IP:-}:${SSV_P2P_PORT_UDP}:${SSV_P2P_PORT_UDP}/udp
      - 127.0.0.1:16000:16000
    environment: !override
      CAPSTAN__NETWORK__NAME: ${NETWORK}
      CAPSTAN__OPERATOR__KEY_FILE: /config/encrypted_private_key.json
      CAPSTAN__OPERATOR__PASSWORD_FILE: /config/password.pass
      CAPSTAN__P2P__TCP_PORT: ${SSV_P2P_PORT}
      CAPSTAN__P2P__UDP_PORT: ${SSV_P2P_PORT_UDP}
      # With this prefix a value means what it does in eth-docker, and gives way to the old node's own settings below.
      CAPSTAN__BEACON__URLS: eth-docker:${CL_NODE}
      CAPSTAN__EXECUTION__URLS: eth-docker:${EL_RPC_NODE}
      CAPSTAN__P2P__LISTEN_IPV6: eth-docker:${IPV6:-false}
      CAPSTAN__PROPOSALS__BUILDER: eth-docker:${EPBS_BUILDERS:-}
      CAPSTAN__PROPOSALS__BUILDER_BOOST_FACTOR: eth-docker:${EPBS_BUILD_FACTOR:-}
      CAPSTAN__PROPOSALS__MIN_BID_GWEI: eth-docker:${EPBS_MIN_BID:-}
      CAPSTAN__PROPOSALS__BUILDERS: eth-docker:${EPBS_BUILDER_URLS:-}
      CAPSTAN__PROPOSALS__GRAFFITI: eth-docker:${GRAFFITI:-}
      CAPSTAN__ETH_DOCKER__MEV_BOOST: ${MEV_BOOST:-}
      # The old node's own settings, which are read at each start: the Go node's file, or Anchor's flags and builders.
      CAPSTAN__ETH_DOCKER__CORE_FILES: ${CORE_FILES:-}
      CAPSTAN__ETH_DOCKER__SSV_CONFIG: /config/config.yaml
      CAPSTAN__ETH_DOCKER__DVT_EXTRAS: ${DVT_EXTRAS:-}
      CAPSTAN__ETH_DOCKER__ANCHOR_BUILDERS: /anchor/builder_definitions.yml
      CAPSTAN__SAFETY__DOPPELGANGER: ${DOPPELGANGER:-false}
      CAPSTAN__LOG__LEVEL: ${LOG_LEVEL:-info}
      CAPSTAN__API__LISTEN: 0.0.0.0
      # The name by which the other containers call it.
      CAPSTAN__API__ALLOWED_HOSTS: ssv-node
      CAPSTAN__METRICS__LISTEN: 0.0.0.0
      CAPSTAN__METRICS__PORT: "15000"
    logging:
      driver: ${LOG_DRIVER:-json-file}
      options:
        max-size: ${LOG_MAX_SIZE:-100m}
        max-file: ${LOG_MAX_FILE:-3}
        tag: ${LOG_TAG:-}
    labels:
      metrics.scrape: "true"
      metrics.path: /metrics
      metrics.port: "15000"
      metrics.instance: ssv-node
      # CapstanDown looks for this name in the job of the metrics.
      metrics.job: capstan
      metrics.network: ${NETWORK}
      logs.collect: "true"

  # Anchor has the same key, so it must not run either, whichever client `./ethd config` was given.
  anchor:
    image: ${CAPSTAN_IMAGE:-localhost/capstan:latest}
    pull_policy: never
    build: !reset null
    scale: 0

volumes:
  capstan-data:
  # For Anchor's builder_definitions.yml. It is empty if Anchor never ran.
  ssv-anchor-data:

networks:
  default:
    enable_ipv6: ${IPV6:-false}
