# A stand-in for the old node's service, as far as the override file must undo it or builds on it.
services:
  ssv-node:
    image: old-node
    command: [old-node]
    restart: unless-stopped
    env_file: [ssv.env]
    environment: [CONFIG_PATH=config.yaml]
    ports: ["16000:16000"]
    volumes: ["./ssv-node-data:/data"]
    networks: [local-docker]

networks:
  local-docker:
