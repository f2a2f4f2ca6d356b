# A cluster of three nodes on this machine: docker compose -f deploy/compose.yaml up
# The ports are for curl. Applications with the client run in the network kv_default: docs/operations/containers.md
name: kv

x-container: &container
  image: kv
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-node: &node
  <<: *container
  restart: unless-stopped
  healthcheck: { test: [CMD, kv, status, '127.0.0.1:7400'], interval: 30s, timeout: 5s, start_period: 60s }
  depends_on: { certificates: { condition: service_completed_successfully } }

services:
  certificates:
    <<: *container
    build: { context: .., dockerfile: deploy/Dockerfile }
    # Docker keeps what a container prints, and kv init prints private keys.
    entrypoint: [sh, -c, 'test -e kv-cluster/ca.key || kv init kv-1 kv-2 kv-3 > /dev/null']
    volumes: ['certificates:/data']
  kv-1:
    <<: *node
    command: [join, /certificates/kv-cluster/kv-1.invitation]
    volumes: ['kv-1:/data', 'certificates:/certificates:ro']
    ports: ['127.0.0.1:7400:7400']
  kv-2:
    <<: *node
    command: [join, /certificates/kv-cluster/kv-2.invitation]
    volumes: ['kv-2:/data', 'certificates:/certificates:ro']
    ports: ['127.0.0.1:7401:7400']
  kv-3:
    <<: *node
    command: [join, /certificates/kv-cluster/kv-3.invitation]
    volumes: ['kv-3:/data', 'certificates:/certificates:ro']
    ports: ['127.0.0.1:7402:7400']

volumes: { certificates: {}, kv-1: {}, kv-2: {}, kv-3: {} }
