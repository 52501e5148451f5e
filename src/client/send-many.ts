// Sends a stream of message groups through a bounded window. To preserve order, only one request is unacknowledged at
// a time; groups that arrive in the meantime are merged into the next request.
import { isBytes } from '../codec/index.ts'
import { ClientError } from './errors.ts'
import type { MessageState, OutgoingMessage } from './replies.ts'
import { listOf, maxMessagesPerRequest, mergedBytesMax } from './submission.ts'

export interface SendOptions {
  /** Resolve when all messages are final (or can no longer become final), instead of when they are on the node's disk. */
  readonly isFinalAwaited?: boolean
  /** Timeout for that wait, in milliseconds. Unlimited by default. */
  readonly waitTimeoutMs?: number
  /** Sequence the messages atomically: adjacent and in this order in one block, or not at all. `VerifiedClient.group`
   *  proves it. */
  readonly isGroup?: boolean
  /** Called when a node has acknowledged a request, before waiting for finality. Messages sent afterwards are ordered
   *  after it. */
  readonly onAccepted?: () => void
  /** The HTTP API's name for `isFinalAwaited`. */
  readonly wait?: boolean | 'final'
  /** The HTTP API's name for `isGroup`. */
  readonly group?: boolean
}

/** Resolves the aliases of the two flags. */
export function flagsOf({ wait, group, isFinalAwaited, isGroup }: SendOptions) {
  return {
    isFinalAwaited: (isFinalAwaited ?? (wait === true || wait === 'final')) === true,
    isGroup: (isGroup ?? group) === true,
  }
}

type Group = readonly OutgoingMessage[]
type States = readonly MessageState[]

/** The part of `Client` that this uses. */
interface Sender {
  readonly nodeCount: number
  send(messages: Group, options: SendOptions): Promise<States>
}

/** Window size per node, in groups read but not yet yielded. The window is larger if finality is awaited, which takes
 *  several block times, and in ordered mode, where groups queue for the next request while one is in flight. */
const windowPerNode = { spread: 1, spreadAwaited: 4, ordered: 8 } as const
/** Maximum JSON overhead per message, excluding its data and namespace. */
const fieldBytes = 80

/** See `Client.sendMany`. */
export async function* sendMany(
  client: Sender,
  groups: AsyncIterable<Group> | Iterable<Group>,
  { isSpread, options }: { readonly isSpread: boolean; readonly options: SendOptions },
): AsyncGenerator<States> {
  const spread = flagsOf(options).isFinalAwaited ? windowPerNode.spreadAwaited : windowPerNode.spread
  const underWayMax = client.nodeCount * (isSpread ? spread : windowPerNode.ordered)
  const underWay: Promise<States>[] = []
  const queue = new GroupQueue(client, options)
  const iterator = Symbol.asyncIterator in groups ? groups[Symbol.asyncIterator]() : groups[Symbol.iterator]()
  /** Resolves to whether there may be more groups. */
  const read = async (): Promise<boolean> => {
    let sent: Promise<States>
    let hasMore = true
    try {
      const { done, value } = await iterator.next()
      if (done === true || queue.isClosed) return false
      sent = isSpread ? client.send(listOf(value), options) : queue.add(listOf(value))
    } catch (error) {
      sent = Promise.reject(error)
      hasMore = false
    }
    // The loop below throws a failure only after yielding all earlier groups. Until then the failure must not count as
    // an unhandled rejection.
    sent.catch(() => undefined)
    underWay.push(sent)
    return hasMore
  }
  let reading: Promise<boolean> | undefined
  let hasMore = true
  try {
    while (hasMore || underWay.length > 0) {
      if (hasMore && underWay.length < underWayMax) reading ??= read()
      const event = await Promise.race([...(reading === undefined ? [] : [reading]), ...underWay.slice(0, 1)])
      if (typeof event === 'boolean') {
        hasMore = event
        reading = undefined
      } else {
        void underWay.shift()
        yield event
      }
    }
  } finally {
    queue.close()
  }
}

interface Queued {
  readonly messages: Group
  readonly sizeBytes: number
  readonly resolve: (states: States) => void
  readonly reject: (error: unknown) => void
}

class GroupQueue {
  readonly #client: Sender
  readonly #options: SendOptions
  #queued: Queued[] = []
  #isSending = false
  #isClosed = false

  constructor(client: Sender, options: SendOptions) {
    this.#client = client
    this.#options = options
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Never settles if the queue is closed before the group is sent. */
  add(group: Group): Promise<States> {
    // The source may reuse its buffers once it is asked for the next group.
    const messages = this.#isSending ? group.map(copyOf) : group
    const sizeBytes = group.reduce(
      (sum, { data, namespace }) => sum + (data?.length * 4) / 3 + (namespace?.length ?? 0) + fieldBytes,
      0,
    )
    return new Promise((resolve, reject) => {
      this.#queued.push({ messages, sizeBytes, resolve, reject })
      if (!this.#isSending) void this.#sendAll()
    })
  }

  /** Stops sending and drops the queued groups. */
  close(): void {
    this.#isClosed = true
    this.#queued = []
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    while (this.#queued.length > 0) await this.#send(this.#queued.splice(0, this.#mergeCount()))
    this.#isSending = false
  }

  /** The number of queued groups that fit in the next request. */
  #mergeCount(): number {
    if (flagsOf(this.#options).isGroup) return 1
    let count = 0
    let sizeBytes = 0
    const over = this.#queued.findIndex((group) => {
      count += group.messages.length
      sizeBytes += group.sizeBytes
      return count > maxMessagesPerRequest || !(sizeBytes <= mergedBytesMax)
    })
    return over < 0 ? this.#queued.length : Math.max(1, over)
  }

  /** Resolves once the groups are acknowledged. Closes the queue if one of them fails. */
  async #send(groups: readonly Queued[]): Promise<void> {
    let onAccepted = () => {}
    const accepted = new Promise<void>((resolve) => {
      onAccepted = () => {
        resolve()
        this.#options.onAccepted?.()
      }
    })
    const messages = groups.flatMap((group) => group.messages)
    const sent = this.#client.send(messages, { ...this.#options, onAccepted })
    try {
      await Promise.race([accepted, sent])
    } catch (error) {
      const isInvalid = !(error instanceof ClientError) || error.code === 'refused'
      if (isInvalid && groups.length > 1) {
        // Retry one by one, so that groups before the invalid one are sent and the error's index is relative to that
        // group.
        for (const group of groups) if (!this.#isClosed) await this.#send([group])
        return
      }
      this.close()
    }
    let at = 0
    for (const { messages, resolve, reject } of groups) {
      const start = at
      at += messages.length
      sent.then((states) => resolve(states.slice(start, start + messages.length)), reject)
    }
  }
}

function copyOf(message: OutgoingMessage): OutgoingMessage {
  const { data, namespace, timestamp, expiresAt } = message
  return {
    data: isBytes(data) ? new Uint8Array(data) : data,
    namespace,
    timestamp,
    expiresAt,
  } as OutgoingMessage
}
