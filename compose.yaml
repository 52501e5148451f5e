# A network of four validators and a bootstrap peer, each in its own container and volume. HTTP is on 127.0.0.1:8080
# to 8083, as with `npm start`.
#   docker compose up                         # run it; Ctrl-C stops it, and the next start resumes the chain
#   docker compose up --build                 # the same, after the sources have changed
#   docker compose --profile monitoring up    # also run Prometheus on 9090, Grafana on 3000
#   docker compose down --volumes             # delete it, keys and chain included
name: diseq

x-node: &node
  # The service "setup" builds this image. Parallel builds of one tag can fail, and no registry has it.
  image: diseq
  pull_policy: never
  restart: unless-stopped
  environment:
    # No rate limit, as for local clients: all requests arrive through the engine's gateway and would share one address.
    # The ports are published on loopback only.
    DISEQ_RATE_LIMIT_PER_SECOND: "0"
    # A restored or added node of a closed network starts closed, or does not start (docs/run/permissioned.md).
    DISEQ_KEEP_GUARDS: "on"
  # Allow time to close the database.
  stop_grace_period: 20s
  depends_on:
    setup:
      condition: service_completed_successfully
  # `up --wait` waits until the nodes are connected. An unready node is not restarted.
  healthcheck: &ready
    test:
      - CMD
      - node
      - -e
      - "fetch('http://127.0.0.1:8080/health/ready').then((reply) => process.exit(reply.ok ? 0 : 1), () => process.exit(1))"
    interval: 5s
    timeout: 5s
    start_period: 60s
    retries: 3
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  # Creates the network once: the genesis file, and one volume per node with only that node's keys.
  setup:
    image: diseq
    build: .
    pull_policy: never
    restart: "no"
    user: root
    network_mode: none
    read_only: true
    tmpfs: [/tmp]
    entrypoint: ["/bin/sh", "-eu", "-c"]
    command:
      - |
        cd /homes
        if [ -e done/started ] && [ ! -e done/network ]; then
          echo 'setup was interrupted: run "docker compose down --volumes" and start again' >&2
          exit 1
        fi
        # Any volume is proof of an earlier start. The others may have been lost.
        if [ -e done/network ] || [ -n "$$(find . -mindepth 2 -maxdepth 2 -name genesis.json)" ]; then
          for name in node0 node1 node2 node3 bootstrap; do
            [ -e "$$name/genesis.json" ] || echo "$$name has lost its volume, and cannot start until it is restored" >&2
          done
          touch done/network
          exit 0
        fi
        touch done/started
        diseq keys --home /tmp/bootstrap > /tmp/bootstrap.json
        peer=$$(node -p 'require("/tmp/bootstrap.json").peerId')
        # Nodes need only the bootstrap peer's address to discover each other.
        diseq testnet --chain compose --output /tmp/network --hosts node0 node1 node2 node3 \
          --bootstrap "/dns4/bootstrap/tcp/9080/p2p/$$peer"
        diseq init --home /tmp/bootstrap --genesis /tmp/network/node0/genesis.json
        mv /tmp/bootstrap /tmp/network/bootstrap
        for name in node0 node1 node2 node3 bootstrap; do
          cp -R "/tmp/network/$$name/." "$$name/"
          chown -R node:node "$$name"
        done
        touch done/network
    healthcheck:
      disable: true
    volumes:
      - node0:/homes/node0
      - node1:/homes/node1
      - node2:/homes/node2
      - node3:/homes/node3
      - bootstrap:/homes/bootstrap
      - setup:/homes/done

  bootstrap:
    <<: *node
    # A bootstrap peer is useful even without a quorum, so check liveness only.
    healthcheck:
      <<: *ready
      test:
        - CMD
        - node
        - -e
        - "fetch('http://127.0.0.1:8080/health/live').then((reply) => process.exit(reply.ok ? 0 : 1), () => process.exit(1))"
    volumes:
      - bootstrap:/data

  node0:
    <<: *node
    ports: ["127.0.0.1:8080:8080"]
    volumes:
      - node0:/data

  node1:
    <<: *node
    ports: ["127.0.0.1:8081:8080"]
    volumes:
      - node1:/data

  node2:
    <<: *node
    ports: ["127.0.0.1:8082:8080"]
    volumes:
      - node2:/data

  node3:
    <<: *node
    ports: ["127.0.0.1:8083:8080"]
    volumes:
      - node3:/data

  prometheus:
    image: prom/prometheus:v3.5.0
    profiles: [monitoring]
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./config/prometheus:/etc/prometheus:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:12.1.0
    profiles: [monitoring]
    restart: unless-stopped
    depends_on: [prometheus]
    ports: ["127.0.0.1:3000:3000"]
    environment:
      # Read-only and on loopback, so no login is required.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/network.json
    volumes:
      - ./config/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./config/grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana

volumes:
  node0:
  node1:
  node2:
  node3:
  bootstrap:
  setup:
  prometheus:
  grafana:
