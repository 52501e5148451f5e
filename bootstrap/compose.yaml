# A public bootstrap peer in a container. GENESIS_HOME is its home, created by "diseq init" (see README.md). It must be
# owned by user 1000, which the container runs as.
#   GENESIS_HOME="$PWD/bootstrap-home" docker compose -f bootstrap/compose.yaml up -d
name: diseq-bootstrap

services:
  bootstrap:
    image: diseq
    build: ..
    # No registry has this image.
    pull_policy: never
    restart: unless-stopped
    environment:
      # A restored or added node of a closed network starts closed, or does not start (docs/run/permissioned.md).
      DISEQ_KEEP_GUARDS: "on"
    stop_grace_period: 20s
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports:
      - "9080:9080"
      # The HTTP API, for local access only.
      - "127.0.0.1:8080:8080"
    volumes:
      - ${GENESIS_HOME:?set GENESIS_HOME to the home directory of the bootstrap peer}:/data
