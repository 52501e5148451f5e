# A validator or follower in a container; see docs/run/install.md. NODE_HOME is its home, created by "diseq init".
# It must be owned by user 1000.
#   NODE_HOME="$PWD/home" docker compose -f config/docker/compose.yaml up -d
name: diseq-node

services:
  node:
    # Build it first, with "docker build -t diseq ."; no registry has it.
    image: diseq
    pull_policy: never
    restart: unless-stopped
    environment:
      # A restored or added node of a closed network starts closed, or does not start (docs/run/permissioned.md).
      DISEQ_KEEP_GUARDS: "on"
      # The API is published only on loopback, which the node cannot see (docs/run/behind-a-proxy.md).
      DISEQ_CHECK_HOST: "on"
    # Allow time to close the database.
    stop_grace_period: 20s
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports:
      # Peer-to-peer, on all interfaces.
      - "9080:9080"
      # The HTTP API, for local access only.
      - "127.0.0.1:8080:8080"
    volumes:
      - ${NODE_HOME:?set NODE_HOME to the home directory of the node}:/data
