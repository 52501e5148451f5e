// Checks FIFO order: messages sent to one node in one namespace become final in the order in which the node
// acknowledged them, and in request order within a request. The protocol guarantees this only while no validator is
// Byzantine.
import type { Height, MessageId } from '../../core/types/index.ts'
import type { CheckContext, FinalEvent } from './context.ts'
import type { ClientRequest } from './requests.ts'

/** The acknowledged messages of one node and namespace that are not final yet. */
type Lane = Map<MessageId, Copy & { readonly acknowledgedAt: number }>

/** One occurrence of a message in a request. Times are logical, counting requests and responses, because many share a
 *  millisecond. */
interface Copy {
  readonly node: number
  readonly lane: Lane
  readonly sentAt: number
  readonly index: number
}

export class OrderCheck {
  readonly #context: CheckContext
  /** By node and namespace. */
  readonly #lanes = new Map<number, Map<string | undefined, Lane>>()
  readonly #copies = new Map<MessageId, Copy[]>()
  readonly #final = new Set<MessageId>()
  /** Pending messages that a successor has overtaken. This is only a gap, not a violation, as long as they stay out of
   *  the chain. */
  readonly #overtaken = new Map<MessageId, { by: MessageId; height: Height; node: number; lane: Lane }>()
  readonly #lostLanes = new Set<Lane>()
  /** Messages that were pending on a node when it joined by state sync. The node may have dropped them (E6). */
  readonly #droppable = new Set<MessageId>()
  #time = 0
  #checkedCount = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  /** Number of messages that were sent while a predecessor was pending. */
  get checkedCount(): number {
    return this.#checkedCount
  }

  /** Call with every request. @returns the function to call when the node acknowledges it. */
  onRequest({ node, messages }: ClientRequest): () => void {
    const sentAt = this.#time++
    const lanes = this.#lanes.get(node) ?? new Map<string | undefined, Lane>()
    this.#lanes.set(node, lanes)
    const copies = messages.map(({ id, message: { namespace } }, index) => {
      const lane: Lane = lanes.get(namespace) ?? new Map()
      lanes.set(namespace, lane)
      const copy = { node, lane, sentAt, index }
      if (!this.#final.has(id)) this.#copies.set(id, [...(this.#copies.get(id) ?? []), copy])
      return { id, copy }
    })
    return () => {
      const acknowledgedAt = this.#time++
      for (const { id, copy } of copies) {
        if (this.#final.has(id) || copy.lane.has(id)) continue
        if (copy.lane.size > 0) this.#checkedCount += 1
        copy.lane.set(id, { ...copy, acknowledgedAt })
      }
    }
  }

  /** A node that lost its database counts as a new one. */
  onDiskLost(node: number): void {
    for (const lane of this.#lanes.get(node)?.values() ?? []) this.#lostLanes.add(lane)
    this.#lanes.delete(node)
  }

  onJoined(node: number): void {
    for (const lane of this.#lanes.get(node)?.values() ?? [])
      for (const id of lane.keys()) this.#droppable.add(id)
  }

  onBlock({ height, messageIds }: FinalEvent, { hasByzantine }: { readonly hasByzantine: boolean }): void {
    for (const id of messageIds) {
      const copies = this.#copies.get(id) ?? []
      if (!hasByzantine) this.#checkNotOvertaken(id, { height, isResent: copies.length > 1 })
      this.#overtaken.delete(id)
      this.#copies.delete(id)
      this.#final.add(id)
      for (const { lane } of copies) lane.delete(id)
      // A duplicate takes the position of whichever copy comes first, so it follows only what all copies follow.
      const [first] = copies
      if (first === undefined) continue
      for (const pending of first.lane.keys())
        if (copies.every((copy) => follows(copy, pending)))
          this.#overtaken.set(pending, { ...first, by: id, height })
    }
  }

  #checkNotOvertaken(id: MessageId, { height, isResent }: { height: Height; isResent: boolean }): void {
    const overtaken = this.#overtaken.get(id)
    if (overtaken === undefined) return
    // A message that was lost with a database, or dropped by state sync, may come back late through another request.
    if (isResent && (this.#lostLanes.has(overtaken.lane) || this.#droppable.has(id))) return
    this.#context.report(
      'message order',
      `node ${overtaken.node} acknowledged ${id.slice(0, 8)} (block ${height}) before ${overtaken.by.slice(0, 8)} (block ${overtaken.height}), which precedes it in the chain`,
    )
  }
}

/** Whether a pending message was acknowledged before this copy was sent, or precedes it in an acknowledged request. */
function follows({ lane, sentAt, index }: Copy, pending: MessageId): boolean {
  const earlier = lane.get(pending)
  if (earlier === undefined) return false
  return earlier.acknowledgedAt < sentAt || (earlier.sentAt === sentAt && earlier.index < index)
}
