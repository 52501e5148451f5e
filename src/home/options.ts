// The table of a node's options. The check of config.yaml, the environment variables, the flags of `start`, the
// commented example in config/ and the documentation all come from it.
import {
  bootstrapAddresses,
  hostPort,
  hostPortOrOff,
  integer,
  listenAddresses,
  type OptionType,
  oneOf,
  origins,
  ownAddresses,
  peerAddresses,
  peerIds,
  proxies,
} from './option-types.ts'
import { signerAddressOrOff } from './signer-address.ts'

interface Option<T> {
  readonly type: OptionType<T>
  readonly default: T
  /** One or two sentences, with units and the meaning of 0. */
  readonly description: string
  /** Heading in the example. */
  readonly group: string
  /** Differs between nodes of one machine, so `devnet` does not pass it on to all of its nodes. */
  readonly isPerNode?: true
}

const MiB = 1024 * 1024
const dayMs = 86_400_000
const ms = (min: number) => integer({ min, max: dayMs })

const listening = 'Addresses to listen on'
const peers = 'Peers'
const limits = 'Limits of this node (genesis has those that decide validity)'
const pace = 'Pace'
const signing = 'Signing'
const machine = 'Use of the machine'
const logging = 'Logging'

const options = {
  http: option(hostPort, { host: '127.0.0.1', port: 8080 }, listening, {
    description:
      'Address of the HTTP API. The default is reachable from this machine only. To open it to others, put a reverse proxy with TLS before it.',
    isPerNode: true,
  }),
  internalHttp: option(hostPortOrOff, undefined, listening, {
    description:
      'Separate address for the routes /commit and /propose. off: the address of all other routes serves them too.',
    isPerNode: true,
  }),
  blobApi: option(hostPortOrOff, undefined, listening, {
    description:
      'Separate address for rollups that expect a Celestia node (docs/rollups.md). It has no rate limit, so keep it to the machines of the rollup. off: not served.',
    isPerNode: true,
  }),
  p2p: option(listenAddresses, ['/ip4/0.0.0.0/tcp/9080', '/ip6/::/tcp/9080'], listening, {
    description: 'Addresses to listen on for peers. A machine without IPv6 skips the IPv6 address.',
    isPerNode: true,
  }),
  announce: option(ownAddresses, [], peers, {
    description:
      'Addresses that peers are told instead of those listened on, such as the public address of a router.',
    isPerNode: true,
  }),
  bootstrap: option(bootstrapAddresses, [], peers, {
    description:
      'Peers to join the network through. One reachable peer is enough, because it names the others. /dnsaddr/NAME stands for the peers in the TXT records of _dnsaddr.NAME.',
    isPerNode: true,
  }),
  persistentPeers: option(peerAddresses, [], peers, {
    description:
      "Peers to stay connected to, such as a validator's sentries. They are treated as if on the allowlist.",
    isPerNode: true,
  }),
  allowlist: option(peerIds, [], peers, {
    description:
      'Peers that are always accepted, even by a permissioned or full node, and are exempt from the budgets for untrusted peers.',
  }),
  privatePeerIds: option(peerIds, [], peers, {
    description:
      'Peers whose addresses this node reveals to nobody, such as the validator behind this sentry. They are treated as if on the allowlist.',
    isPerNode: true,
  }),
  permissioned: option(oneOf(['off', 'on']), 'off', peers, {
    description:
      'Whether this node connects only to validators and to the peers on its allowlist (docs/run/permissioned.md).',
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
    description: 'Time between two requests to a peer for its final height.',
  }),
  poolMaxBytes: option(integer({ min: MiB, max: 2 ** 40 }), 256 * MiB, limits, {
    description:
      'Most bytes of batches that wait for a block. When the pool is full, new messages are answered 503. Validators need 128 MiB, or the largest batches of others find no room.',
  }),
  poolMaxBatches: option(integer({ min: 16, max: 10_000_000 }), 20_000, limits, {
    description: 'Most batches that wait for a block. When the pool is full, new messages are answered 503.',
  }),
  maxBodyBytes: option(integer({ min: 1_024, max: 256 * MiB }), 10_000_000, limits, {
    description: 'Most bytes of one HTTP request. Larger ones are answered 413.',
  }),
  rateLimitPerSecond: option(integer({ min: 0, max: 1_000_000 }), 200, limits, {
    description:
      'Sustained HTTP requests a second of one address. Further ones are answered 429. 0: no limit. Addresses of this machine are never limited.',
  }),
  rateLimitBurst: option(integer({ min: 1, max: 1_000_000 }), 1_000, limits, {
    description: 'HTTP requests that one address may send at once after a pause.',
  }),
  untrustedMessagesPerSecond: option(integer({ min: 100, max: 10_000_000 }), 400, limits, {
    description:
      "Messages/s that all peers without a vote may submit together, followers included, on top of as many as the validators' own clients submit; ten times as many while those are idle. Further batches wait. Raise it on all nodes if heavy load enters through followers.",
  }),
  untrustedCpuPercent: option(integer({ min: 1, max: 100 }), 10, limits, {
    description:
      "Share of a validator's main thread that all peers without a vote may use together. Peers beyond their part of it are read more slowly.",
  }),
  trustedProxies: option(proxies, [], limits, {
    description:
      'Reverse proxies (addresses or CIDR ranges) whose X-Forwarded-For header names the client for the rate limit; see docs/behind-a-proxy.md.',
  }),
  corsOrigins: option(origins, [], limits, {
    description: 'Origins of web pages that may use the API from a browser; * for all.',
  }),
  batchMaxDelayMs: option(integer({ min: 0, max: 10_000 }), 5, pace, {
    description:
      'Time after a batch of this node in which further messages wait to share the next one. It grows with the time of a block, up to 125 ms.',
  }),
  batchMaxBytes: option(integer({ min: 256, max: 3 * MiB }), 256 * 1024, pace, {
    description: 'Size at which a batch is sent at once; at most the limit in genesis.',
  }),
  backlogMaxMs: option(ms(100), 4_000, pace, {
    description:
      'Longest expected wait for a block, estimated from recent blocks. Above it new messages are answered 503. The first mebibyte always fits.',
  }),
  viewTimeoutMs: option(ms(10), 1_500, pace, {
    description:
      'Longest time for the first view of a height, also used until views were measured. Each later view of the height lasts twice as long as the one before.',
  }),
  viewTimeoutMinMs: option(ms(10), 400, pace, {
    description:
      'Shortest time for the first view of a height. Between this and viewTimeoutMs the time follows the measured duration of views; with both equal it is fixed. Raise it if one validator is much farther away than the others, or it loses its turns to lead.',
  }),
  viewTimeoutCapMs: option(ms(10), 30_000, pace, {
    description: 'Longest time for any view; at least viewTimeoutMs.',
  }),
  finalizeTimeoutMs: option(ms(10), 1_000, pace, {
    description: 'Time for a notarized block to become final before the next view begins.',
  }),
  proposalGraceMs: option(integer({ min: 0, max: 10_000 }), 20, pace, {
    description: 'Time for which a leader waits for pool commitments beyond a quorum.',
  }),
  emptyBlockIntervalMs: option(ms(0), 0, pace, {
    description:
      'Time without messages after which validators make an empty block. 0: an idle chain makes none.',
  }),
  signer: option(signerAddressOrOff, undefined, signing, {
    description:
      'Signer that holds the keys of this validator in a process apart ("diseq signer", docs/run/signer.md): its socket on this machine, or its address elsewhere. off: the keys of this home.',
    isPerNode: true,
  }),
  attest: option(oneOf(['off', 'on']), 'off', signing, {
    description:
      'Whether this validator signs for contracts on Ethereum: final blocks when somebody asks, and each change of the validators (docs/ethereum.md).',
  }),
  history: option(oneOf(['all', 'eras']), 'all', machine, {
    description:
      'Blocks that this node keeps, in a chain with eras. all: every one, and a new node fetches them all. eras: those of the last two eras; a new node begins at the newest one.',
  }),
  trieThread: option(oneOf(['auto', 'always', 'never']), 'auto', machine, {
    description:
      'Whether the trie, which takes the most processor time of a message, has a thread of its own. auto: on machines with four cores or more.',
  }),
  logLevel: option(oneOf(['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent']), 'info', logging, {
    description: 'Least severe level to log.',
  }),
  logFormat: option(oneOf(['auto', 'pretty', 'json']), 'auto', logging, {
    description:
      'pretty for people, json for machines (one line for each entry). auto: pretty on a terminal.',
  }),
} as const

export type OptionKey = keyof typeof options
type Value<K extends OptionKey> = (typeof options)[K] extends Option<infer T> ? T : never

/** All options of a node, checked. Times are in milliseconds. */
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

/** An option without its value's type, for code that treats all options alike. */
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
