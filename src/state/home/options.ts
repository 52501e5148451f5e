// The table of node options. It drives config.yaml validation, environment variables, the flags of `start`, the
// commented example in config/ and the documentation.
import { history } from './history-option.ts'
import {
  bootstrapAddresses,
  deniedPeerIds,
  filePath,
  hostPort,
  hostPortOrOff,
  integer,
  listenAddresses,
  type OptionType,
  oneOf,
  orAuto,
  origins,
  ownAddresses,
  peerAddresses,
  ownedPeerIds,
  peerIds,
  proxies,
  validatorName,
} from './option-types.ts'
import { signerAddressOrOff } from './signer-address.ts'

interface Option<T> {
  readonly type: OptionType<T>
  readonly default: T
  /** One or two sentences, with units and the meaning of 0. */
  readonly description: string
  /** Section heading in the example config. */
  readonly group: string
  /** Set if the value must differ between nodes on one machine, so that `devnet` does not apply it to all of its
   *  nodes. */
  readonly isPerNode?: true
}

const MiB = 1024 * 1024
const dayMs = 86_400_000
const ms = (min: number) => integer({ min, max: dayMs })

const listening = 'Listen addresses'
const peers = 'Peers'
const limits = 'Local limits (consensus limits are in the genesis file)'
const pace = 'Pace'
const signing = 'Signing'
const machine = 'Resource usage'
const logging = 'Logging'

const options = {
  http: option(hostPort, { host: '127.0.0.1', port: 8080 }, listening, {
    description:
      'Listen address of the HTTP API. The default accepts local connections only. To expose the API, put it behind a reverse proxy with TLS.',
    isPerNode: true,
  }),
  internalHttp: option(hostPortOrOff, undefined, listening, {
    description: 'Separate listen address for /commit and /propose. off: serve them with the other routes.',
    isPerNode: true,
  }),
  blobApi: option(hostPortOrOff, undefined, listening, {
    description:
      "Listen address of the Celestia-compatible blob API (docs/guides/rollups.md). It is not rate limited, so restrict it to the rollup's machines or use accounts. off: disabled.",
    isPerNode: true,
  }),
  p2p: option(listenAddresses, ['/ip4/0.0.0.0/tcp/9080', '/ip6/::/tcp/9080'], listening, {
    description: 'Addresses to listen on for peers. A machine without IPv6 skips the IPv6 address.',
    isPerNode: true,
  }),
  announce: option(ownAddresses, [], peers, {
    description:
      "Addresses to advertise to peers instead of the listen addresses, such as a NAT router's public address.",
    isPerNode: true,
  }),
  bootstrap: option(bootstrapAddresses, [], peers, {
    description:
      'Bootstrap peers. One reachable peer is enough to discover the others. /dnsaddr/NAME expands to the peers in the TXT records of _dnsaddr.NAME.',
    isPerNode: true,
  }),
  persistentPeers: option(peerAddresses, [], peers, {
    description:
      "Peers to stay connected to, such as a validator's sentries. They are treated as if on the allowlist.",
    isPerNode: true,
  }),
  allowlist: option(ownedPeerIds, [], peers, {
    description:
      'Peers that are always accepted, even by a permissioned or full node, and are exempt from the budgets for untrusted peers. ID@OWNER admits a peer only while OWNER, the peer id of a validator, or its successor is in the set. A running node reloads it from config.yaml.',
  }),
  denylist: option(deniedPeerIds, [], peers, {
    description:
      'Peers that are always refused, even if they are validators, are listed or have an account. ID@company also refuses the keys that rotations give to that validator. A running node reloads it from config.yaml, to which a variable or flag only adds.',
  }),
  privatePeerIds: option(peerIds, [], peers, {
    description:
      'Peers whose addresses this node reveals to nobody, such as the validator behind this sentry. They are treated as if on the allowlist.',
    isPerNode: true,
  }),
  closed: option(oneOf(['off', 'on']), 'off', peers, {
    description:
      'Whether this node is permissioned, takes no write without an account, keeps its guards, and tells joining nodes to do the same (docs/run/permissioned.md). On by default in a network from "diseq genesis --closed".',
  }),
  permissioned: option(oneOf(['off', 'on']), 'off', peers, {
    description:
      'Whether this node connects only to validators and to the peers on its allowlist (docs/run/permissioned.md). On by default while its accounts restrict reading, and at a follower of a permissioned host.',
  }),
  requireAccounts: option(oneOf(['off', 'on']), 'off', peers, {
    description:
      'Whether the node refuses to start without its accounts file (docs/run/accounts.md). On by default once it has had accounts.',
  }),
  accountsFile: option(filePath, 'accounts.yaml', peers, {
    description:
      'The accounts file. In config.yaml, a relative path starts at the home. With another path, requireAccounts and keepGuards default to on.',
  }),
  keepGuards: option(oneOf(['off', 'on']), 'off', peers, {
    description:
      'Whether permissioned and requireAccounts default to on once this node or its network has had them (docs/run/permissioned.md). On by default in a home that has guards.yaml.',
  }),
  pex: option(oneOf(['off', 'on']), 'on', peers, {
    description:
      'Peer exchange. off: the node dials only its bootstrap and persistent peers, and shares no address, not even its own.',
  }),
  maxPeers: option(integer({ min: 0, max: 10_000 }), 100, peers, {
    description:
      'Maximum number of connections with peers that are neither validators nor on the allowlist. Further peers get the addresses of other nodes and are then disconnected.',
  }),
  statusIntervalMs: option(ms(100), 2_000, peers, {
    description:
      'Interval at which peers are polled for their final height; validators take turns, four at a time.',
  }),
  poolMaxBytes: option(integer({ min: MiB, max: 2 ** 40 }), 256 * MiB, limits, {
    description:
      'Maximum size of the pool in bytes. When it is full, new messages are rejected with 503. Validators, and nodes that relay for others, need at least 128 MiB to hold the largest batches.',
  }),
  poolMaxBatches: option(integer({ min: 16, max: 10_000_000 }), 20_000, limits, {
    description:
      'Maximum number of batches in the pool. When it is full, new messages are rejected with 503.',
  }),
  maxBodyBytes: option(integer({ min: 1_024, max: 256 * MiB }), 10_000_000, limits, {
    description: 'Maximum size of an HTTP request in bytes. Larger requests are rejected with 413.',
  }),
  rateLimitPerSecond: option(orAuto(integer({ min: 0, max: 1_000_000 })), undefined, limits, {
    description:
      'Sustained HTTP requests/s per client address, and as many again for the proofs that consumers read. Excess requests are rejected with 429. auto: 200, but a small write counts as a tenth of a request. 0: unlimited. Local addresses are exempt, but each account token has this limit at any address.',
  }),
  rateLimitBurst: option(integer({ min: 1, max: 1_000_000 }), 1_000, limits, {
    description: 'Burst size of the HTTP rate limit, per client address.',
  }),
  untrustedMessagesPerSecond: option(integer({ min: 100, max: 10_000_000 }), 400, limits, {
    description:
      "Combined messages/s that non-validator peers, including followers, may submit on top of a rate equal to that of the validators' own clients; ten times as many while those clients are idle. Excess batches are delayed. Raise it on all nodes if heavy load enters through followers.",
  }),
  untrustedCpuPercent: option(integer({ min: 1, max: 100 }), 10, limits, {
    description:
      "Share of a validator's main thread that all non-validator peers may use together. Peers that exceed their part are throttled.",
  }),
  trustedProxies: option(proxies, [], limits, {
    description:
      'Reverse proxies (addresses or CIDR ranges) whose X-Forwarded-For header identifies the client for rate limiting; see docs/run/behind-a-proxy.md.',
  }),
  checkHost: option(oneOf(['auto', 'on', 'off']), 'auto', limits, {
    description:
      'Whether a request for a public host name is refused unless it comes from one of trustedProxies, which keeps web pages out (DNS rebinding). auto: on loopback listeners. Turn it on in a container whose port is published only on loopback.',
  }),
  corsOrigins: option(origins, [], limits, {
    description: 'Origins that may call the API from a browser (CORS); * for all.',
  }),
  batchMaxDelayMs: option(integer({ min: 0, max: 10_000 }), 5, pace, {
    description:
      'Minimum time to collect messages into the next batch after sending one. On a busy chain, a validator sends one batch per block, or one every 125 ms if blocks take longer (more with over four validators). Acknowledgements do not wait for it.',
  }),
  batchMaxBytes: option(integer({ min: 256, max: 3 * MiB }), 256 * 1024, pace, {
    description: 'Size at which a batch is sent immediately; capped by the limit in the genesis file.',
  }),
  backlogMaxMs: option(ms(100), 4_000, pace, {
    description:
      'Maximum expected wait for a block, estimated from recent blocks. Above it, new messages are rejected with 503. The first MiB is always accepted.',
  }),
  viewTimeoutMs: option(ms(10), 1_500, pace, {
    description:
      "Maximum timeout of a height's first view, unless most views take over a third of it; also used until view durations have been measured. The timeout doubles with each further view.",
  }),
  viewTimeoutMinMs: option(ms(10), 400, pace, {
    description:
      "Minimum timeout of a height's first view. The timeout adapts to measured view durations between this and viewTimeoutMs; a leader that is much slower than the others gets less. Set both equal to fix all timeouts.",
  }),
  viewTimeoutCapMs: option(ms(10), 30_000, pace, {
    description: 'Maximum timeout of any view; at least viewTimeoutMs.',
  }),
  finalizeTimeoutMs: option(ms(10), 1_000, pace, {
    description:
      'Time for a notarized block to become final before the next view starts. Longer if most views are slow, and shorter after a nullify vote.',
  }),
  proposalGraceMs: option(integer({ min: 0, max: 10_000 }), 20, pace, {
    description:
      'How long a leader waits for more pool commitments after it has a quorum. Up to the default, the wait is at most a sixth of a usual view.',
  }),
  // The maximum is 500 ms. With a longer pause, nodes without this setting would consider the height stalled, and its
  // batches overdue.
  blockIntervalMs: option(orAuto(integer({ min: 0, max: 500 })), undefined, pace, {
    description:
      'Time that this validator lets pass between blocks, which saves disk space and CPU time but adds latency. The first message after a pause and a full block do not wait. Give all validators the same value. auto: up to 30 ms, depending on the number of messages in the last block. 0: no wait. The synchronous model never waits, and allows only auto or 0.',
  }),
  emptyBlockIntervalMs: option(ms(0), 0, pace, {
    description: 'Idle time after which validators produce an empty block. 0: no empty blocks.',
  }),
  signer: option(signerAddressOrOff, undefined, signing, {
    description:
      'Remote signer that holds this validator\'s keys ("diseq signer", docs/run/signer.md): a local socket path or a TLS address. off: use the keys in this home.',
    isPerNode: true,
  }),
  validatorName: option(validatorName, '', signing, {
    description:
      'While the chain has a validator of this name, /health/ready fails unless this node signs for it. A disruption budget then counts only validators that vote.',
    isPerNode: true,
  }),
  attest: option(oneOf(['off', 'blocks', 'on']), 'off', signing, {
    description:
      'What this validator signs for Ethereum contracts. blocks: final blocks on request, and every validator set change. on: also the ranges that an inbox needs, which requires history: all (docs/guides/ethereum.md).',
  }),
  answerSealed: option(oneOf(['off', 'on']), 'on', signing, {
    description:
      'Whether this validator releases its key shares of sealed messages after their deadline (docs/guides/sealed-messages.md). With off, it counts as a failed validator for them.',
  }),
  history: option(history, 'all', machine, {
    description:
      'Block retention on a chain with eras. all: keep every block; a new node syncs from genesis. A period such as 30d or 12h: keep at least that, in whole eras; a new node starts at the latest era. eras: prune all but the last two eras; a node that is far behind skips ahead by state sync.',
  }),
  trieThread: option(oneOf(['auto', 'always', 'never']), 'auto', machine, {
    description:
      'Whether to update the trie, the main CPU cost per message, in a worker thread. auto: with at least two cores, or four if a bootstrap peer has a loopback address and so shares them.',
  }),
  scrubCpuPercent: option(integer({ min: 0, max: 100 }), 1, machine, {
    description:
      'Share of one core for the scrub, which reads the whole database in the background to find and repair damage. 0: off.',
  }),
  logLevel: option(oneOf(['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent']), 'info', logging, {
    description: 'Minimum log level.',
  }),
  logFormat: option(oneOf(['auto', 'pretty', 'json']), 'auto', logging, {
    description:
      'Log format. pretty: human-readable. json: one object per line. auto: pretty on a terminal, otherwise json.',
  }),
} as const

export type OptionKey = keyof typeof options
type Value<K extends OptionKey> = (typeof options)[K] extends Option<infer T> ? T : never

/** A node's validated options. Times are in milliseconds. */
export type NodeConfig = { readonly [K in OptionKey]: Value<K> }

export const optionKeys = Object.keys(options) as OptionKey[]

/** Environment variable of an option: `viewTimeoutMs` is `DISEQ_VIEW_TIMEOUT_MS`. */
export function environmentNameOf(key: OptionKey): string {
  return `DISEQ_${key.replace(/([A-Z])/g, '_$1').toUpperCase()}`
}

/** Flag of an option: `viewTimeoutMs` is `--view-timeout-ms`. */
export function flagNameOf(key: OptionKey): string {
  return `--${key.replace(/([A-Z])/g, '-$1').toLowerCase()}`
}

/** An option with its value type erased, for generic code. */
export function optionOf(key: OptionKey): Option<unknown> {
  return options[key] as Option<unknown>
}

function option<T>(
  type: OptionType<T>,
  defaultValue: T,
  group: string,
  rest: { description: string; isPerNode?: true },
): Option<T> {
  return { type, default: defaultValue, group, ...rest }
}
