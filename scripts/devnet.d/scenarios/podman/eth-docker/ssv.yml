# A stand-in for the old node's service, as far as capstan.yml must undo it.
services:
  ssv-node:
    image: old-node
    entrypoint: [/bin/sh, -c]
    command: [exit 1]
    environment: [CONFIG_PATH=/config/config.yaml]
    volumes: ["./ssv-config:/config", "old-data:/tmp"]

volumes:
  old-data:
