// Checks delivery (invariant 4). Every message that an honest node accepted with 202 becomes final, unless its
// client's expiry has passed. No message is final more often than clients sent it. At the end, all live nodes have the
// same chain.
import type { Height, Message, MessageId } from '../../types/index.ts'
import type { CheckContext, FinalEvent } from './judge.ts'
import { type ClientRequest, isExpired } from './requests.ts'

interface Promised {
  readonly message: Message
  /** When each node accepted it, in run time and on the node's clock. */
  readonly nodes: Map<number, { readonly atMs: number; readonly clockMs: number }>
}

export class PromiseCheck {
  readonly #context: CheckContext
  /** Accepted messages that are not final yet. */
  readonly #promised = new Map<MessageId, Promised>()
  readonly #counts = new Map<MessageId, { sent: number; final: number }>()
  #height: Height = 0
  #promisedCount = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  get promisedCount(): number {
    return this.#promisedCount
  }

  onRequest({ messages }: ClientRequest): void {
    for (const { id } of messages) {
      const { sent, final } = this.#counts.get(id) ?? { sent: 0, final: 0 }
      this.#counts.set(id, { sent: sent + 1, final })
    }
  }

  onAccepted({ node, clockMs, messages }: ClientRequest): void {
    for (const { id, message } of messages) {
      this.#promisedCount += 1
      if (this.#counts.get(id)?.final !== 0) continue
      const promised = this.#promised.get(id) ?? { message, nodes: new Map() }
      this.#promised.set(id, promised)
      if (!promised.nodes.has(node)) promised.nodes.set(node, { atMs: this.#context.nowMs(), clockMs })
    }
  }

  /** With eras, the chain accepts an id again after an era, so duplicates can only be detected by counting requests. */
  onBlock({ height, messageIds }: FinalEvent): void {
    this.#height = height
    for (const id of messageIds) {
      this.#promised.delete(id)
      const counts = this.#counts.get(id)
      if (counts === undefined) continue
      counts.final += 1
      if (counts.final > counts.sent)
        this.#context.report(
          'exactly once',
          `message ${id.slice(0, 8)} is final again in block ${height}, and no client sent it again`,
        )
    }
    for (const [id, { message }] of this.#promised) if (isExpired(message, height)) this.#promised.delete(id)
  }

  /** Call when a node loses its disk or goes down permanently. Messages that only this node accepted are no longer
   *  required to become final.
   *  @param untilClockMs applies only to messages that it accepted up to this time on its clock. */
  voidPromisesOf(node: number, untilClockMs = Number.POSITIVE_INFINITY): void {
    for (const [id, { nodes }] of this.#promised) {
      if ((nodes.get(node)?.clockMs ?? untilClockMs) <= untilClockMs) nodes.delete(node)
      if (nodes.size === 0) this.#promised.delete(id)
    }
  }

  /** Accepted messages that are neither final nor expired. Called on every event at the end of a run. */
  *open(): Generator<{ id: MessageId; node: number; atMs: number }> {
    for (const [id, { message, nodes }] of this.#promised) {
      const [first] = nodes
      if (first !== undefined && !isExpired(message, this.#height))
        yield { id, node: first[0], atMs: first[1].atMs }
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
        `message ${first.id.slice(0, 8)}, accepted by node ${first.node} at ${Math.round(first.atMs)} ms, is not final (${open.length} such; heights ${heights.map(({ height }) => height ?? 'down').join(' ')})`,
      )
    }
    for (const { node, height } of heights) {
      if (height === undefined || height < chainHeight)
        report('liveness', `node ${node} is at height ${height ?? 'none'} of ${chainHeight}`)
    }
  }
}
