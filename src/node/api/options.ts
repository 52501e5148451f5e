// Options of the HTTP server, with their defaults and rationale.
import type { FastifyBaseLogger } from 'fastify'
import type { Accounts } from '../../state/accounts/index.ts'
import type { ReadBudget } from './budget/read-budget.ts'
import type { WriteBudget } from './budget/write-budget.ts'
import { keepAliveTimeoutMs } from './idle-time.ts'
import type { HostCheck } from './page-guard.ts'
import type { PageFile } from './page.ts'

/** Which routes a server exposes. `public`: all except `/commit` and `/propose`, which are then served on an internal
 *  address. `internal`: the original DISEQ's routes and the health checks. */
export type RouteSurface = 'all' | 'public' | 'internal'

export interface RateLimit {
  /** Sustained requests/s per address. Every 16 KiB of body counts as one more request. */
  readonly requestsPerSecond: number
  /** Requests allowed in a burst after an idle period. */
  readonly burst: number
  /** Sustained small writes/s per address, if that is more than `requestsPerSecond`. Such a write counts as a fraction of
   *  a request, but never as less than its share of 16 KiB. */
  readonly smallWritesPerSecond?: number
}

export interface ReplyTime {
  readonly method: string
  /** The route's pattern, which keeps cardinality bounded; `unmatched` if no route matched. */
  readonly route: string
  readonly status: number
  readonly seconds: number
}

export interface ApiOptions {
  readonly surface: RouteSurface
  /** Software version, shown in the OpenAPI document. */
  readonly version: string
  /** The original DISEQ's body size limit. It also applies to `/v1`, except for NDJSON. */
  readonly maxBodyBytes: number
  /** Maximum number of messages in one JSON array. */
  readonly maxMessagesPerRequest: number
  /** Maximum lines per `application/x-ndjson` request. Their ids stay in memory until the request ends. */
  readonly maxStreamedMessages: number
  readonly maxStreamedBytes: number
  /** Total time that an NDJSON request may wait for mempool capacity or quota once some of its lines were accepted. */
  readonly streamedWaitMaxMs: number
  /** Memory budget for all request bodies. Requests beyond it are asked to retry. */
  readonly maxBodyBytesInFlight: number
  /** Timeout for the next NDJSON line. A client that sends steadily has no overall time limit. */
  readonly streamedPauseMs: number
  /** Timeout after which `wait=final` responds with 202. It is below 30 seconds, the shortest timeout among common
   *  reverse proxies. */
  readonly waitFinalTimeoutMs: number
  /** How long `/merkle_proof` waits for a pending message, since the original DISEQ's clients neither retry nor
   *  poll. */
  readonly merkleProofTimeoutMs: number
  /** Maximum number of concurrently waiting requests, and of the messages that they wait for. */
  readonly maxWaiting: number
  readonly maxWaitedMessages: number
  /** Maximum concurrent stream clients; well below `maxConnections`. */
  readonly maxStreamReaders: number
  /** Maximum concurrent `/v1/live` clients. */
  readonly maxLiveClients: number
  /** Buffer limit per stream client before backpressure applies. */
  readonly streamReaderBufferBytes: number
  /** A stream client that reads nothing for this long is disconnected. */
  readonly streamStallTimeoutMs: number
  readonly streamHeartbeatMs: number
  /** False disables rate limiting. Loopback addresses are exempt, so set `trustProxy` behind a local reverse proxy. */
  readonly rateLimit: RateLimit | false
  /** Addresses and ranges of reverse proxies whose `X-Forwarded-For` is trusted; true trusts every direct peer. */
  readonly trustProxy: boolean | string | readonly string[]
  /** Whether a request for a foreign host name is refused, unless it comes from a trusted proxy. */
  readonly checkHost: HostCheck
  /** Called once, with a hint for the operator, on detecting a proxy that hides its clients. */
  readonly onAdvice: (sentence: string) => void
  /** Origins allowed to call the API; `*` for all. None by default, because otherwise any web page that the operator
   *  opens could reach a node that listens only on loopback. */
  readonly corsOrigins: readonly string[]
  /** Timeouts for receiving the headers, and a body that is read whole. */
  readonly headersTimeoutMs: number
  readonly requestTimeoutMs: number
  readonly keepAliveTimeoutMs: number
  /** Inactivity timeout for a connection with a request in progress. It is longer than any long poll. */
  readonly idleSocketTimeoutMs: number
  readonly maxConnections: number
  /** How long `close` waits for in-flight requests. */
  readonly closeGraceMs: number
  /** Shared by all servers of a node. Absent: the server has its own. */
  readonly readBudget?: ReadBudget
  readonly writeBudget?: WriteBudget
  /** Absent: everybody may read everything. */
  readonly accounts?: Accounts
  /** The explorer's files (`readPage`); absent if it was not built. */
  readonly page?: ReadonlyMap<string, PageFile>
  /** Called for each response, for metrics. */
  readonly onReply: (reply: ReplyTime) => void
  /** Clock for the rate limiter, in milliseconds. */
  readonly now: () => number
  readonly logger?: FastifyBaseLogger
}

export const defaultRateLimit: RateLimit = {
  requestsPerSecond: 200,
  burst: 1_000,
  smallWritesPerSecond: 2_000,
}

export const defaultApiOptions: ApiOptions = {
  surface: 'all',
  version: '0.0.0',
  maxBodyBytes: 10_000_000,
  maxMessagesPerRequest: 10_000,
  maxStreamedMessages: 100_000,
  maxStreamedBytes: 64 * 1024 * 1024,
  streamedWaitMaxMs: 20_000,
  maxBodyBytesInFlight: 128 * 1024 * 1024,
  streamedPauseMs: 30_000,
  waitFinalTimeoutMs: 25_000,
  merkleProofTimeoutMs: 10_000,
  maxWaiting: 1_000,
  maxWaitedMessages: 200_000,
  maxStreamReaders: 1_500,
  maxLiveClients: 200,
  streamReaderBufferBytes: 256 * 1024,
  streamStallTimeoutMs: 30_000,
  streamHeartbeatMs: 15_000,
  rateLimit: defaultRateLimit,
  trustProxy: false,
  checkHost: 'auto',
  onAdvice: () => undefined,
  corsOrigins: [],
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 60_000,
  keepAliveTimeoutMs,
  idleSocketTimeoutMs: 120_000,
  maxConnections: 2_000,
  closeGraceMs: 5_000,
  onReply: () => undefined,
  now: () => performance.now(),
}
