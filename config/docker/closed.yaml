# Closes the node of compose.yaml, with guards that are outside its home; see docs/run/permissioned.md. NODE_ACCOUNTS is a directory
# that holds accounts.yaml, which user 1000 must be able to read.
#   NODE_HOME="$PWD/home" NODE_ACCOUNTS="$PWD/accounts" docker compose -f config/docker/compose.yaml -f config/docker/closed.yaml up -d
services:
  node:
    environment:
      DISEQ_CLOSED: "on"
      DISEQ_PERMISSIONED: "on"
      DISEQ_ACCOUNTS_FILE: /accounts/accounts.yaml
    volumes:
      # The directory: a mount of the file alone would keep the old content when the file is replaced.
      - ${NODE_ACCOUNTS:?set NODE_ACCOUNTS to the directory of accounts.yaml}:/accounts:ro
