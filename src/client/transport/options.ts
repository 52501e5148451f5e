// A client's options, and the context that each call gets from them.
import type { Trust } from '../../proofs/index.ts'
import { type NodeAddress, parseNode, withCredentials } from './credentials.ts'
import { requireDuration } from './durations.ts'
import { Endpoints } from './endpoints.ts'
import type { ClientError } from './errors.ts'
import type { OptionNames } from './option-names.ts'
import { FailureReports } from './reports.ts'
import { sleep } from './signals.ts'

export interface RequestOptions {
  /** Makes the HTTP requests. Replace the global `fetch` to add a client certificate or a proxy. */
  readonly fetch: typeof globalThis.fetch
  /** How long a node may be silent, before or within its response: by default 30 s, and 10 s in `LightClient` and the
   *  sealed readers. An upload gets more time by its size. Must be positive. */
  readonly timeoutMs: number
  /** How long to retry a node that is full or rate limiting, or that was reachable before and is now down: by default
   *  60 s, and 2 s in `consume`, `LightClient` and the sealed readers. */
  readonly busyTimeoutMs: number
  /** How long a read waits for nodes that are behind, if its answer depends on blocks that they lack: by default
   *  `busyTimeoutMs`. */
  readonly catchUpTimeoutMs?: number | undefined
  /** Makes the pauses between attempts. Resolves after `ms` milliseconds, or immediately when `signal` aborts. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>
  /** A monotonic clock in milliseconds for those pauses, by default `performance.now`. Timeouts, hedging and probes use
   *  the real clock. */
  readonly now: () => number
}

export interface ClientOptions extends Partial<RequestOptions> {
  /** One or more nodes: each a URL, which may contain `user:password@`, or `{ url, token }`. A read also goes to
   *  the next node after a second. Messages go to one node until it fails or freezes, and keep their order across
   *  a failover. */
  readonly nodes: readonly NodeAddress[]
  /** The chain that the nodes must be on. By default that of `trust`, or else that of the first node that responds. */
  readonly genesisHash?: string | undefined
  /** The result of `trustGenesis`. With it, a wait for finality succeeds only with a proof. */
  readonly trust?: Trust | undefined
  /** Number of nodes to send each message to at once (default: 1). With more, a node that drops messages causes no
   *  delay. */
  readonly fanout?: number
  /** Sends to the nodes round-robin to spread the load. Order is not preserved. */
  readonly isSpread?: boolean
  /** Treats a message that repeats an earlier one as a retry, which succeeds with `isDuplicate`. By default, a repeat
   *  of an unsigned message fails with `duplicate`, because it may be a new event. */
  readonly repeatsAreRetries?: boolean
  /** Whether proofs include validator set changes, so that they verify with only the genesis file. Defaults to true,
   *  except in `NamespaceSequencer`. Verifiers from release 0.1.0 need false once the validator set has changed. */
  readonly withSets?: boolean
  /** Called once for each cause when the client retries or skips a node. By default it prints a warning: at once if the
   *  cause cannot heal by itself, and otherwise after 30 s. An error with `ids` names acknowledged messages that
   *  may never become final, and that no call is waiting for. */
  readonly onFailure?: ((error: ClientError) => void) | undefined
}

/** What travels with a call: its nodes and their state, its deadline and its signal. */
export interface CallContext extends RequestOptions {
  /** The nodes to ask: base URLs without credentials or a trailing slash, such as `http://127.0.0.1:8080`. */
  readonly nodes: readonly string[]
  readonly endpoints: Endpoints
  /** The only node that may respond. Any other behind the address, or the same after a restart, refuses with 412. */
  readonly nodeId?: string | undefined
  /** Ends the call's requests and pauses. */
  readonly signal?: AbortSignal | undefined
  /** When the call ends, on the `now` clock. */
  readonly deadline?: number | undefined
  /** Called for each part of a successful response's body. */
  readonly onBytes?: ((sizeBytes: number) => void) | undefined
}

/** A call's context, narrowed to one node. */
export interface OneNode extends CallContext {
  readonly node: string
}

export function forNode(context: CallContext, node: string, signal = context.signal): OneNode {
  return { ...context, nodes: [node], node, signal }
}

export const clientOptionNames: OptionNames<ClientOptions> = {
  nodes: true,
  genesisHash: true,
  trust: true,
  fanout: true,
  isSpread: true,
  repeatsAreRetries: true,
  withSets: true,
  onFailure: true,
  fetch: true,
  timeoutMs: true,
  busyTimeoutMs: true,
  catchUpTimeoutMs: true,
  sleep: true,
  now: true,
}

/** An internal option: the `writtenHeight` of the connection that a consumer belongs to. */
export const writtenHeightKey = Symbol('writtenHeight')

/** Applies the defaults. @throws TypeError for a missing or invalid address, RangeError for any other invalid option. */
export function callContextOf(options: ClientOptions): CallContext {
  const { fetch, timeoutMs = 30_000, busyTimeoutMs = 60_000, catchUpTimeoutMs } = options
  // With an empty list, the client would wait forever.
  if (!Array.isArray(options.nodes) || options.nodes.length === 0)
    throw new TypeError('nodes: expected a list of at least one address')
  if (requireDuration('timeoutMs', timeoutMs) === 0)
    throw new RangeError('timeoutMs: must not be 0; use Infinity for no limit')
  const parsed = options.nodes.map(parseNode)
  const nodes = parsed.map(({ url }) => url.replace(/\/+$/, ''))
  const reports = new FailureReports(options.onFailure)
  const endpoints = new Endpoints(nodes, genesisHashOf(options), reports)
  endpoints.writtenHeight = Reflect.get(options, writtenHeightKey) ?? 0
  return {
    nodes,
    fetch: withCredentials(fetch ?? ((input, init) => globalThis.fetch(input, init)), parsed, reports),
    timeoutMs,
    busyTimeoutMs: requireDuration('busyTimeoutMs', busyTimeoutMs),
    catchUpTimeoutMs:
      catchUpTimeoutMs === undefined ? undefined : requireDuration('catchUpTimeoutMs', catchUpTimeoutMs),
    sleep: options.sleep ?? sleep,
    now: options.now ?? (() => performance.now()),
    endpoints,
  }
}

/** @throws RangeError */
function genesisHashOf({ genesisHash, trust }: ClientOptions): string | undefined {
  const trusted = trust?.genesis?.hash
  if (genesisHash === undefined || genesisHash === null) return trusted
  const hash = String(genesisHash).trim().toLowerCase().replace(/^0x/, '')
  if (!/^[\da-f]{64}$/.test(hash)) throw new RangeError('genesisHash: expected 64 hex digits')
  if (hash !== (trusted ?? hash)) throw new RangeError(`genesisHash: trust is for another chain, ${trusted}`)
  return hash
}
