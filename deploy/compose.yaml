# A cluster of three nodes on this machine: docker compose -f deploy/compose.yaml up
# The ports are for curl. Applications with the client run in the network kv_default: docs/operations/containers.md
name: kv

x-container: &container
  image: kv
  # The image kv in a registry is somebody else's.
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-node: &node
  <<: *container
  command: [join, invitation]
  restart: unless-stopped
  healthcheck: { test: [CMD, kv-health], interval: 10s, timeout: 30s, start_period: 60s }
  depends_on: { certificates: { condition: service_completed_successfully } }

services:
  # Only this service can read the keys of the authority and of the administrator.
  certificates:
    <<: *container
    build: { context: .., dockerfile: deploy/Dockerfile }
    # Runs its command, if it has one, and copies each invitation into the volume of its node.
    # Docker keeps what a container prints, and kv init prints private keys.
    entrypoint:
      - sh
      - -ec
      - |
        test -e kv-cluster/ca.key || kv init kv-1 kv-2 kv-3 > /dev/null
        "$$@"
        for node in $$(ls /nodes); do
          cmp -s kv-cluster/$$node.invitation /nodes/$$node/invitation || cp kv-cluster/$$node.invitation /nodes/$$node/invitation
        done
      - sh
    volumes: ['certificates:/data', 'kv-1:/nodes/kv-1', 'kv-2:/nodes/kv-2', 'kv-3:/nodes/kv-3']
  kv-1:
    <<: *node
    volumes: ['kv-1:/data']
    ports: ['127.0.0.1:7400:7400']
  kv-2:
    <<: *node
    volumes: ['kv-2:/data']
    ports: ['127.0.0.1:7401:7400']
  kv-3:
    <<: *node
    volumes: ['kv-3:/data']
    ports: ['127.0.0.1:7402:7400']

volumes: { certificates: {}, kv-1: {}, kv-2: {}, kv-3: {} }
