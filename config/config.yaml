# An example of the config.yaml in the home of a node.
#
# Options of one node. A line that is commented out shows the default. Environment variables and flags of
# `diseq start` win over this file; the variable's name is given with each option.

# --- Addresses to listen on ---

# Address of the HTTP API. The default is reachable from this machine only. To open it to others, put a
# reverse proxy with TLS before it. (DISEQ_HTTP)
#http: 127.0.0.1:8080

# Separate address for the routes /commit and /propose. off: the address of all other routes serves them too.
# (DISEQ_INTERNAL_HTTP)
#internalHttp: off

# Separate address for rollups that expect a Celestia node (docs/rollups.md). It has no rate limit, so keep it
# to the machines of the rollup. off: not served. (DISEQ_BLOB_API)
#blobApi: off

# Addresses to listen on for peers. A machine without IPv6 skips the IPv6 address. (DISEQ_P2P)
#p2p:
#  - /ip4/0.0.0.0/tcp/9080
#  - /ip6/::/tcp/9080

# --- Peers ---

# Addresses that peers are told instead of those listened on, such as the public address of a router.
# (DISEQ_ANNOUNCE)
#announce: []

# Peers to join the network through. One reachable peer is enough, because it names the others. /dnsaddr/NAME
# stands for the peers in the TXT records of _dnsaddr.NAME. (DISEQ_BOOTSTRAP)
#bootstrap: []

# Peers to stay connected to, such as a validator's sentries. They are treated as if on the allowlist.
# (DISEQ_PERSISTENT_PEERS)
#persistentPeers: []

# Peers that are always accepted, even by a permissioned or full node, and are exempt from the budgets for
# untrusted peers. (DISEQ_ALLOWLIST)
#allowlist: []

# Peers whose addresses this node reveals to nobody, such as the validator behind this sentry. They are
# treated as if on the allowlist. (DISEQ_PRIVATE_PEER_IDS)
#privatePeerIds: []

# Whether this node connects only to validators and to the peers on its allowlist (docs/run/permissioned.md).
# (DISEQ_PERMISSIONED)
#permissioned: off

# Peer exchange. off: the node dials only its bootstrap and persistent peers, and shares no address, not even
# its own. (DISEQ_PEX)
#pex: on

# Maximum number of connections with peers that are neither validators nor on the allowlist. Further peers get
# the addresses of other nodes and are then disconnected. (DISEQ_MAX_PEERS)
#maxPeers: 100

# Time between two requests to a peer for its final height. (DISEQ_STATUS_INTERVAL_MS)
#statusIntervalMs: 2000

# --- Limits of this node (genesis has those that decide validity) ---

# Most bytes of batches that wait for a block. When the pool is full, new messages are answered 503.
# Validators need 128 MiB, or the largest batches of others find no room. (DISEQ_POOL_MAX_BYTES)
#poolMaxBytes: 268435456

# Most batches that wait for a block. When the pool is full, new messages are answered 503.
# (DISEQ_POOL_MAX_BATCHES)
#poolMaxBatches: 20000

# Most bytes of one HTTP request. Larger ones are answered 413. (DISEQ_MAX_BODY_BYTES)
#maxBodyBytes: 10000000

# Sustained HTTP requests a second of one address. Further ones are answered 429. 0: no limit. Addresses of
# this machine are never limited. (DISEQ_RATE_LIMIT_PER_SECOND)
#rateLimitPerSecond: 200

# HTTP requests that one address may send at once after a pause. (DISEQ_RATE_LIMIT_BURST)
#rateLimitBurst: 1000

# Messages/s that all peers without a vote may submit together, followers included, on top of as many as the
# validators' own clients submit; ten times as many while those are idle. Further batches wait. Raise it on
# all nodes if heavy load enters through followers. (DISEQ_UNTRUSTED_MESSAGES_PER_SECOND)
#untrustedMessagesPerSecond: 400

# Share of a validator's main thread that all peers without a vote may use together. Peers beyond their part
# of it are read more slowly. (DISEQ_UNTRUSTED_CPU_PERCENT)
#untrustedCpuPercent: 10

# Reverse proxies (addresses or CIDR ranges) whose X-Forwarded-For header names the client for the rate limit;
# see docs/behind-a-proxy.md. (DISEQ_TRUSTED_PROXIES)
#trustedProxies: []

# Origins of web pages that may use the API from a browser; * for all. (DISEQ_CORS_ORIGINS)
#corsOrigins: []

# --- Pace ---

# Time after a batch of this node in which further messages wait to share the next one. It grows with the time
# of a block, up to 125 ms. (DISEQ_BATCH_MAX_DELAY_MS)
#batchMaxDelayMs: 5

# Size at which a batch is sent at once; at most the limit in genesis. (DISEQ_BATCH_MAX_BYTES)
#batchMaxBytes: 262144

# Longest expected wait for a block, estimated from recent blocks. Above it new messages are answered 503. The
# first mebibyte always fits. (DISEQ_BACKLOG_MAX_MS)
#backlogMaxMs: 4000

# Longest time for the first view of a height, also used until views were measured. Each later view of the
# height lasts twice as long as the one before. (DISEQ_VIEW_TIMEOUT_MS)
#viewTimeoutMs: 1500

# Shortest time for the first view of a height. Between this and viewTimeoutMs the time follows the measured
# duration of views; with both equal it is fixed. Raise it if one validator is much farther away than the
# others, or it loses its turns to lead. (DISEQ_VIEW_TIMEOUT_MIN_MS)
#viewTimeoutMinMs: 400

# Longest time for any view; at least viewTimeoutMs. (DISEQ_VIEW_TIMEOUT_CAP_MS)
#viewTimeoutCapMs: 30000

# Time for a notarized block to become final before the next view begins. (DISEQ_FINALIZE_TIMEOUT_MS)
#finalizeTimeoutMs: 1000

# Time for which a leader waits for pool commitments beyond a quorum. (DISEQ_PROPOSAL_GRACE_MS)
#proposalGraceMs: 20

# Time without messages after which validators make an empty block. 0: an idle chain makes none.
# (DISEQ_EMPTY_BLOCK_INTERVAL_MS)
#emptyBlockIntervalMs: 0

# --- Signing ---

# Signer that holds the keys of this validator in a process apart ("diseq signer", docs/run/signer.md): its
# socket on this machine, or its address elsewhere. off: the keys of this home. (DISEQ_SIGNER)
#signer: off

# Whether this validator signs for contracts on Ethereum: final blocks when somebody asks, and each change of
# the validators (docs/ethereum.md). (DISEQ_ATTEST)
#attest: off

# --- Use of the machine ---

# Blocks that this node keeps, in a chain with eras. all: every one, and a new node fetches them all. eras:
# those of the last two eras; a new node begins at the newest one. (DISEQ_HISTORY)
#history: all

# Whether the trie, which takes the most processor time of a message, has a thread of its own. auto: on
# machines with four cores or more. (DISEQ_TRIE_THREAD)
#trieThread: auto

# --- Logging ---

# Least severe level to log. (DISEQ_LOG_LEVEL)
#logLevel: info

# pretty for people, json for machines (one line for each entry). auto: pretty on a terminal.
# (DISEQ_LOG_FORMAT)
#logFormat: auto
