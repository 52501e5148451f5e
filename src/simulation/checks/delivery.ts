// Checks delivery (invariant 4). Every message that an honest node accepted with 202 becomes final, unless its
// client's expiry has passed. No message is final more often than clients sent it. At the end, all live nodes have the
// same chain.
import type { Height, Message, MessageId } from '../../core/types/index.ts'
import type { CheckContext, FinalEvent } from './context.ts'
import { type ClientRequest, isExpired } from './requests.ts'

interface Accepted {
  readonly message: Message
  /** When each node accepted it, in run time. */
  readonly nodes: Map<number, number>
}

export class DeliveryCheck {
  readonly #context: CheckContext
  /** Accepted messages that are not final yet. */
  readonly #pending = new Map<MessageId, Accepted>()
  readonly #counts = new Map<MessageId, { sent: number; final: number }>()
  #height: Height = 0
  #acceptedCount = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  get acceptedCount(): number {
    return this.#acceptedCount
  }

  onRequest({ messages }: ClientRequest): void {
    for (const { id } of messages) {
      const { sent, final } = this.#counts.get(id) ?? { sent: 0, final: 0 }
      this.#counts.set(id, { sent: sent + 1, final })
    }
  }

  onAccepted({ node, messages }: ClientRequest): void {
    for (const { id, message } of messages) {
      this.#acceptedCount += 1
      if (this.#counts.get(id)?.final !== 0) continue
      const accepted = this.#pending.get(id) ?? { message, nodes: new Map() }
      this.#pending.set(id, accepted)
      if (!accepted.nodes.has(node)) accepted.nodes.set(node, this.#context.nowMs())
    }
  }

  /** With eras, the chain accepts an id again after an era, so duplicates can only be detected by counting requests. */
  onBlock({ height, messageIds }: FinalEvent): void {
    this.#height = height
    for (const id of messageIds) {
      this.#pending.delete(id)
      const counts = this.#counts.get(id)
      if (counts === undefined) continue
      counts.final += 1
      if (counts.final > counts.sent)
        this.#context.report(
          'exactly once',
          `message ${id.slice(0, 8)} is final again in block ${height}, although no client resent it`,
        )
    }
    for (const [id, { message }] of this.#pending) if (isExpired(message, height)) this.#pending.delete(id)
  }

  /** Call when a node loses its disk, skips blocks or goes down permanently. Messages that only this node accepted are no
   *  longer required to become final. */
  waiveMessagesOf(node: number): void {
    for (const [id, { nodes }] of this.#pending) {
      nodes.delete(node)
      if (nodes.size === 0) this.#pending.delete(id)
    }
  }

  /** Accepted messages that are neither final nor expired. Called on every event at the end of a run. */
  *open(): Generator<{ id: MessageId; node: number; atMs: number }> {
    for (const [id, { message, nodes }] of this.#pending) {
      const [first] = nodes
      if (first !== undefined && !isExpired(message, this.#height))
        yield { id, node: first[0], atMs: first[1] }
    }
  }

  /** Call when the settling time is over. @param chainHeight the height that every node must have reached. */
  checkSettled(heights: readonly { node: number; height: number | undefined }[], chainHeight: Height): void {
    const { report } = this.#context
    const open = [...this.open()]
    const [first] = open
    if (first !== undefined) {
      report(
        'liveness',
        `message ${first.id.slice(0, 8)}, accepted by node ${first.node} at ${Math.round(first.atMs)} ms, is not final (${open.length} pending; heights ${heights.map(({ height }) => height ?? 'down').join(' ')})`,
      )
    }
    for (const { node, height } of heights) {
      if (height === undefined || height < chainHeight)
        report('liveness', `node ${node} is at height ${height ?? 'none'} of ${chainHeight}`)
    }
  }
}
