# Capstan in ssv-stack, in place of the Go node. It takes over that service, so the two cannot run at once. See INSTALLERS.md in the manual.
services:
  ssv-node:
    image: ${CAPSTAN_IMAGE:-localhost/capstan:latest}
    pull_policy: never
    # The owner of the keys that ssv-stack makes.
    user: "0:0"
    restart: unless-stopped
    # After exit code 3 the container waits, unhealthy, until a person recreates it.
    command: [run, --halt-file, /tmp/halted, --wait-while-halted]
    # With this signal the node first waits, for up to two minutes, until it has no block to propose.
    stop_signal: SIGUSR1
    stop_grace_period: 160s
    # As a container's first process, a command such as `drain` would ignore Ctrl-C.
    init: true
    security_opt: ["no-new-privileges:true"]
    # A core dump would hold the operator key and the shares.
    ulimits: { nofile: 65536, core: 0 }
    ports: !override
      - ${TCP_PORT:-13001}:${TCP_PORT:-13001}/tcp
      - ${UDP_PORT:-12001}:${UDP_PORT:-12001}/udp
      - 127.0.0.1:15000:15000
      - 127.0.0.1:16000:16000
    # The Go node's variables stay, so that the log can name each one that is not carried over.
    environment:
      CAPSTAN__DATA_DIR: /data/capstan
      CAPSTAN__P2P__KEY_FILE: /data/capstan/network.key
      CAPSTAN__NETWORK__NAME: ${NETWORK:?run ln -s ssv.env .env}
      CAPSTAN__BEACON__URLS: ${BEACON_NODE_ADDR}
      CAPSTAN__EXECUTION__URLS: ${ETH_1_ADDR}
      CAPSTAN__EXECUTION__HISTORY_URLS: ${HISTORY_ADDR:-}
      CAPSTAN__OPERATOR__KEY_FILE: ${PRIVATE_KEY_FILE:-/data/private_key}
      CAPSTAN__OPERATOR__PASSWORD_FILE: ${PASSWORD_FILE:-/data/password}
      CAPSTAN__P2P__TCP_PORT: ${TCP_PORT:-13001}
      CAPSTAN__P2P__UDP_PORT: ${UDP_PORT:-12001}
      # With this prefix a value means what it does in the Go node, where 0 is "not set".
      CAPSTAN__P2P__EXTERNAL_ADDRESS: ssv-stack:${HOST_DNS:-${HOST_ADDRESS:-}}
      CAPSTAN__P2P__TRUSTED_PEERS: ssv-stack:${TRUSTED_PEERS:-}
      CAPSTAN__P2P__BOOTNODES: ssv-stack:${BOOTNODES:-}
      CAPSTAN__P2P__MAX_PEERS: ssv-stack:${P2P_MAX_PEERS:-}
      CAPSTAN__PROPOSALS__GRAFFITI: ssv-stack:${GRAFFITI:-}
      CAPSTAN__PROPOSALS__GAS_LIMIT: ssv-stack:${EXPERIMENTAL_GAS_LIMIT:-}
      CAPSTAN__PROPOSALS__GLOAS_GAS_LIMIT: ssv-stack:${EXPERIMENTAL_GAS_LIMIT_EPBS:-}
      CAPSTAN__PROPOSALS__DELAY_MS: ssv-stack:${PROPOSER_DELAY:-}
      CAPSTAN__PROPOSALS__GLOAS_DELAY_MS: ssv-stack:${PROPOSER_DELAY_EPBS:-}
      CAPSTAN__SAFETY__DOPPELGANGER: ssv-stack:${ENABLE_DOPPELGANGER_PROTECTION:-}
      CAPSTAN__LOG__LEVEL: ssv-stack:${LOG_LEVEL:-}
      CAPSTAN__LOG__FORMAT: ssv-stack:${LOG_FORMAT:-}
      # The Go node's second file, with its builders. It is read at each start.
      CAPSTAN__SSV_STACK__SHARE_CONFIG: ${SHARE_CONFIG:-}
      CAPSTAN__API__PORT: "16000"
      CAPSTAN__API__LISTEN: 0.0.0.0
      # The name by which the other containers call it.
      CAPSTAN__API__ALLOWED_HOSTS: ssv-node
      CAPSTAN__METRICS__LISTEN: 0.0.0.0
      CAPSTAN__METRICS__PORT: "15000"
