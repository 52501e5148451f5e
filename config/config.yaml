# Example config.yaml for a node's home directory.
#
# Node configuration. Commented-out lines show the defaults. Environment variables and `diseq start` flags
# override this file; each option lists its variable.

# --- Listen addresses ---

# Listen address of the HTTP API. The default accepts local connections only. To expose the API, put it behind
# a reverse proxy with TLS. (DISEQ_HTTP)
#http: 127.0.0.1:8080

# Separate listen address for /commit and /propose. off: serve them with the other routes.
# (DISEQ_INTERNAL_HTTP)
#internalHttp: off

# Listen address of the Celestia-compatible blob API (docs/guides/rollups.md). It is not rate limited, so
# restrict it to the rollup's machines or use accounts. off: disabled. (DISEQ_BLOB_API)
#blobApi: off

# Addresses to listen on for peers. A machine without IPv6 skips the IPv6 address. (DISEQ_P2P)
#p2p:
#  - /ip4/0.0.0.0/tcp/9080
#  - /ip6/::/tcp/9080

# --- Peers ---

# Addresses to advertise to peers instead of the listen addresses, such as a NAT router's public address.
# (DISEQ_ANNOUNCE)
#announce: []

# Bootstrap peers. One reachable peer is enough to discover the others. /dnsaddr/NAME expands to the peers in
# the TXT records of _dnsaddr.NAME. (DISEQ_BOOTSTRAP)
#bootstrap: []

# Peers to stay connected to, such as a validator's sentries. They are treated as if on the allowlist.
# (DISEQ_PERSISTENT_PEERS)
#persistentPeers: []

# Peers that are always accepted, even by a permissioned or full node, and are exempt from the budgets for
# untrusted peers. ID@OWNER admits a peer only while OWNER, the peer id of a validator, or its successor is in
# the set. A running node reloads it from config.yaml. (DISEQ_ALLOWLIST)
#allowlist: []

# Peers that are always refused, even if they are validators, are listed or have an account. ID@company also
# refuses the keys that rotations give to that validator. A running node reloads it from config.yaml, to which
# a variable or flag only adds. (DISEQ_DENYLIST)
#denylist: []

# Peers whose addresses this node reveals to nobody, such as the validator behind this sentry. They are
# treated as if on the allowlist. (DISEQ_PRIVATE_PEER_IDS)
#privatePeerIds: []

# Whether this node is permissioned, takes no write without an account, keeps its guards, and tells joining
# nodes to do the same (docs/run/permissioned.md). On by default in a network from "diseq genesis --closed".
# (DISEQ_CLOSED)
#closed: off

# Whether this node connects only to validators and to the peers on its allowlist (docs/run/permissioned.md).
# On by default while its accounts restrict reading, and at a follower of a permissioned host.
# (DISEQ_PERMISSIONED)
#permissioned: off

# Whether the node refuses to start without its accounts file (docs/run/accounts.md). On by default once it
# has had accounts. (DISEQ_REQUIRE_ACCOUNTS)
#requireAccounts: off

# The accounts file. In config.yaml, a relative path starts at the home. With another path, requireAccounts
# and keepGuards default to on. (DISEQ_ACCOUNTS_FILE)
#accountsFile: accounts.yaml

# Whether permissioned and requireAccounts default to on once this node or its network has had them
# (docs/run/permissioned.md). On by default in a home that has guards.yaml. (DISEQ_KEEP_GUARDS)
#keepGuards: off

# Peer exchange. off: the node dials only its bootstrap and persistent peers, and shares no address, not even
# its own. (DISEQ_PEX)
#pex: on

# Maximum number of connections with peers that are neither validators nor on the allowlist. Further peers get
# the addresses of other nodes and are then disconnected. (DISEQ_MAX_PEERS)
#maxPeers: 100

# Interval at which peers are polled for their final height; validators take turns, four at a time.
# (DISEQ_STATUS_INTERVAL_MS)
#statusIntervalMs: 2000

# --- Local limits (consensus limits are in the genesis file) ---

# Maximum size of the pool in bytes. When it is full, new messages are rejected with 503. Validators, and
# nodes that relay for others, need at least 128 MiB to hold the largest batches. (DISEQ_POOL_MAX_BYTES)
#poolMaxBytes: 268435456

# Maximum number of batches in the pool. When it is full, new messages are rejected with 503.
# (DISEQ_POOL_MAX_BATCHES)
#poolMaxBatches: 20000

# Maximum size of an HTTP request in bytes. Larger requests are rejected with 413. (DISEQ_MAX_BODY_BYTES)
#maxBodyBytes: 10000000

# Sustained HTTP requests/s per client address, and as many again for the proofs that consumers read. Excess
# requests are rejected with 429. auto: 200, but a small write counts as a tenth of a request. 0: unlimited.
# Local addresses are exempt, but each account token has this limit at any address.
# (DISEQ_RATE_LIMIT_PER_SECOND)
#rateLimitPerSecond: auto

# Burst size of the HTTP rate limit, per client address. (DISEQ_RATE_LIMIT_BURST)
#rateLimitBurst: 1000

# Combined messages/s that non-validator peers, including followers, may submit on top of a rate equal to that
# of the validators' own clients; ten times as many while those clients are idle. Excess batches are delayed.
# Raise it on all nodes if heavy load enters through followers. (DISEQ_UNTRUSTED_MESSAGES_PER_SECOND)
#untrustedMessagesPerSecond: 400

# Share of a validator's main thread that all non-validator peers may use together. Peers that exceed their
# part are throttled. (DISEQ_UNTRUSTED_CPU_PERCENT)
#untrustedCpuPercent: 10

# Reverse proxies (addresses or CIDR ranges) whose X-Forwarded-For header identifies the client for rate
# limiting; see docs/run/behind-a-proxy.md. (DISEQ_TRUSTED_PROXIES)
#trustedProxies: []

# Whether a request for a public host name is refused unless it comes from one of trustedProxies, which keeps
# web pages out (DNS rebinding). auto: on loopback listeners. Turn it on in a container whose port is
# published only on loopback. (DISEQ_CHECK_HOST)
#checkHost: auto

# Origins that may call the API from a browser (CORS); * for all. (DISEQ_CORS_ORIGINS)
#corsOrigins: []

# --- Pace ---

# Minimum time to collect messages into the next batch after sending one. On a busy chain, a validator sends
# one batch per block, or one every 125 ms if blocks take longer (more with over four validators).
# Acknowledgements do not wait for it. (DISEQ_BATCH_MAX_DELAY_MS)
#batchMaxDelayMs: 5

# Size at which a batch is sent immediately; capped by the limit in the genesis file. (DISEQ_BATCH_MAX_BYTES)
#batchMaxBytes: 262144

# Maximum expected wait for a block, estimated from recent blocks. Above it, new messages are rejected with
# 503. The first MiB is always accepted. (DISEQ_BACKLOG_MAX_MS)
#backlogMaxMs: 4000

# Maximum timeout of a height's first view, unless most views take over a third of it; also used until view
# durations have been measured. The timeout doubles with each further view. (DISEQ_VIEW_TIMEOUT_MS)
#viewTimeoutMs: 1500

# Minimum timeout of a height's first view. The timeout adapts to measured view durations between this and
# viewTimeoutMs; a leader that is much slower than the others gets less. Set both equal to fix all timeouts.
# (DISEQ_VIEW_TIMEOUT_MIN_MS)
#viewTimeoutMinMs: 400

# Maximum timeout of any view; at least viewTimeoutMs. (DISEQ_VIEW_TIMEOUT_CAP_MS)
#viewTimeoutCapMs: 30000

# Time for a notarized block to become final before the next view starts. Longer if most views are slow, and
# shorter after a nullify vote. (DISEQ_FINALIZE_TIMEOUT_MS)
#finalizeTimeoutMs: 1000

# How long a leader waits for more pool commitments after it has a quorum. Up to the default, the wait is at
# most a sixth of a usual view. (DISEQ_PROPOSAL_GRACE_MS)
#proposalGraceMs: 20

# Time that this validator lets pass between blocks, which saves disk space and CPU time but adds latency. The
# first message after a pause and a full block do not wait. Give all validators the same value. auto: up to 30
# ms, depending on the number of messages in the last block. 0: no wait. The synchronous model never waits,
# and allows only auto or 0. (DISEQ_BLOCK_INTERVAL_MS)
#blockIntervalMs: auto

# Idle time after which validators produce an empty block. 0: no empty blocks. (DISEQ_EMPTY_BLOCK_INTERVAL_MS)
#emptyBlockIntervalMs: 0

# --- Signing ---

# Remote signer that holds this validator's keys ("diseq signer", docs/run/signer.md): a local socket path or
# a TLS address. off: use the keys in this home. (DISEQ_SIGNER)
#signer: off

# While the chain has a validator of this name, /health/ready fails unless this node signs for it. A
# disruption budget then counts only validators that vote. (DISEQ_VALIDATOR_NAME)
#validatorName: ""

# What this validator signs for Ethereum contracts. blocks: final blocks on request, and every validator set
# change. on: also the ranges that an inbox needs, which requires history: all (docs/guides/ethereum.md).
# (DISEQ_ATTEST)
#attest: off

# Whether this validator releases its key shares of sealed messages after their deadline
# (docs/guides/sealed-messages.md). With off, it counts as a failed validator for them. (DISEQ_ANSWER_SEALED)
#answerSealed: on

# --- Resource usage ---

# Block retention on a chain with eras. all: keep every block; a new node syncs from genesis. A period such as
# 30d or 12h: keep at least that, in whole eras; a new node starts at the latest era. eras: prune all but the
# last two eras; a node that is far behind skips ahead by state sync. (DISEQ_HISTORY)
#history: all

# Whether to update the trie, the main CPU cost per message, in a worker thread. auto: with at least two
# cores, or four if a bootstrap peer has a loopback address and so shares them. (DISEQ_TRIE_THREAD)
#trieThread: auto

# Share of one core for the scrub, which reads the whole database in the background to find and repair damage.
# 0: off. (DISEQ_SCRUB_CPU_PERCENT)
#scrubCpuPercent: 1

# --- Logging ---

# Minimum log level. (DISEQ_LOG_LEVEL)
#logLevel: info

# Log format. pretty: human-readable. json: one object per line. auto: pretty on a terminal, otherwise json.
# (DISEQ_LOG_FORMAT)
#logFormat: auto
