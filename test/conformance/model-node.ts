// The state of a model node. Cases set and compare its fields.

export interface Refusal {
  readonly status: number
  readonly code?: string
  readonly detail?: string
  readonly reasonCode?: string
  readonly minSince?: number
  readonly index?: number
  readonly nothingStored?: boolean
  readonly retryAfter?: number
  /** Instead of a node's problem document: a proxy's response, which names no node. */
  readonly body?: string
  readonly isJson?: boolean
}

export type Fault =
  /** Closes connections. */
  | 'down'
  | 'frozen'
  /** Responds to every request with 503. */
  | 'overloaded'
  /** Responds to reads, but is not ready and holds every write. */
  | 'stalled'
  /** Stores messages, and acknowledges them after two seconds. */
  | 'slow'
  /** Stores messages, and acknowledges them when the fault ends. */
  | 'holds'
  | 'denies'
  /** Redirects to another origin, which wants the token. */
  | 'redirects'
  /** Acknowledges messages, and keeps none. */
  | 'drops'
  /** Keeps messages, and closes the connection. */
  | 'loses-reply'
  /** Keeps messages, but a load balancer repeats the request at another node, and returns that one's 412. */
  | 'reposted'
  /** Keeps messages, but a proxy loses the response, and repeats the request there. */
  | 'retried'
  /** Keeps no message, and repeats its last acknowledgement, as a cache would. */
  | 'repeats'
  /** The response to every write. */
  | Refusal

/** The false claim of a Byzantine node. */
export type Claim =
  /** Every message is final, in a real block that does not have it. */
  | 'position'
  /** It has a thousand blocks more, whose headers it forges. */
  | 'tip'
  /** Every ticket has settled. Asked by id, it reports each message as pending. */
  | 'watermark'
  /** The same, but asked by id, it tells the truth. */
  | 'settled'
  | 'expired'
  | 'refused'
  /** It responds to every lookup with 412, as if it had restarted. */
  | 'restart'
  /** Every message of a write is a duplicate, or none is. */
  | 'duplicate'
  | 'new'

export class ModelNode {
  readonly name: string
  id: string
  /** Changes when it restarts. */
  instance = 'first'
  /** A node with too many open tickets gives no more (protocol CL10). */
  hasTickets = true
  fault: Fault | null = null
  claims: Claim | null = null
  /** If positive, it serves this many blocks of model-blocks.ts to consumers, up to 9, instead of the senders' chain. */
  height = 0
  /** Its last block, if it lags. */
  tip: number | null = null
  /** It has pruned the blocks below this one, with their ids. */
  minSince = 1
  /** It has pruned the blocks below this one, but may still have their ids. */
  minProven = 1
  isForeign = false
  /** A proxy refuses `/v1/status`. */
  isStatusClosed = false
  /** A proxy refuses a write of more messages. */
  maxMessages = Infinity
  /** It responds to `/v1/status` only once this is false. */
  holdsStatus = false
  /** A block takes its messages whenever any node is asked for states. */
  isFinalizing = false
  /** Acknowledged messages that are not final, oldest first. */
  queue: string[] = []
  /** Messages of other nodes' batches. */
  heard: readonly string[] = []
  /** Messages that it refuses with 422. */
  invalid: readonly string[] = ['invalid']
  /** The response to a write that has a message of this namespace. */
  namespaces: Readonly<Record<string, Refusal>> = {}
  status: object = {}
  /** It refuses to report a message as unknown. */
  saysBehind = false
  /** It may skip blocks, and is not near the tip: it also refuses writes. */
  isBehind = false
  /** The messages of each accepted request. */
  readonly requests: string[][] = []
  /** The last group that it has accepted. */
  lastGroup: readonly string[] = []
  /** For each message, the `since` of the first request in which it accepted it. */
  readonly sinces: Record<string, number | null> = {}
  /** For each instance, the ids of each ticket. */
  readonly tickets: Record<string, string[][]> = {}
  /** Messages that have expired in its queue. */
  readonly expired: string[] = []
  /** Requests that it holds, and that their client has not given up. */
  openCount = 0
  hasRefused = false
  lastAcknowledgement: object = { ids: [] }

  constructor(name: string) {
    this.name = this.id = name
  }

  /** Every message that it has accepted, once, by name. */
  get stored(): string[] {
    return [...new Set(this.requests.flat())].sort()
  }

  get oldest(): string | null {
    return this.queue[0] ?? null
  }

  get largestRequest(): number {
    return Math.max(...this.requests.map((names) => names.length))
  }
}
