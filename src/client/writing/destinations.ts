// The current destination of each address. A new one starts when a node fails, or the address leads to another.
import { ClientError } from '../core/errors.ts'
import type { CallContext, OneNode } from '../core/options.ts'
import { retry } from '../core/retries.ts'
import { Destination, type DestinationStart } from './destination.ts'
import type { Entry, SentLog } from './sent-log.ts'

export class Destinations {
  readonly #context: CallContext
  readonly #log: SentLog
  readonly #isSpread: boolean
  readonly #byAddress = new Map<string, Destination>()

  constructor(context: CallContext, log: SentLog, { isSpread }: { readonly isSpread: boolean }) {
    this.#context = context
    this.#log = log
    this.#isSpread = isSpread
  }

  of(node: string): Destination {
    return this.#byAddress.get(node) ?? this.renew(node)
  }

  /** The destination of one node at an address. @param lacked an entry that the node has said it does not know. */
  at(node: string, nodeId: string | undefined, lacked: Entry | undefined): Destination {
    if (this.#isSpread) return new Destination(this.#log, { isOrdered: false, nodeId })
    const current = this.of(node)
    const isRight = current.nodeId === nodeId && (lacked === undefined || !current.has(lacked))
    return isRight ? current : this.renew(node, { nodeId })
  }

  renew(node: string, start: DestinationStart = {}): Destination {
    const destination = new Destination(this.#log, { isOrdered: !this.#isSpread, ...start })
    this.#byAddress.set(node, destination)
    return destination
  }

  /** Uses an address's destination, and a new one whenever the address turns out to lead to another node. */
  use<T>(context: OneNode, use: (destination: Destination) => Promise<T>): Promise<T> {
    const { node } = context
    const attempt = async (): Promise<T> => {
      const destination = this.of(node)
      try {
        return await use(destination)
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'refused' || error.status !== 412) throw error
        if (this.of(node) === destination) this.renew(node)
        throw new ClientError('busy', `${node} leads to another node at each request`, { node, status: 412 })
      }
    }
    return retry(context, attempt, ({ code, status }) => (code === 'busy' && status === 412 ? 0 : undefined))
  }

  /** Moves a node that has failed to the end of the order, unless a concurrent call already has. It may have lost its
   *  messages, and it misses those that now go to another node, so its destination starts anew. */
  demote(node: string, destination: Destination | undefined): void {
    const { endpoints } = this.#context
    if (destination !== this.of(node)) return
    this.renew(node, this.#isSpread ? {} : { failedAtMs: this.#context.now() })
    if (!this.#isSpread) endpoints.moveWrites(node, 'last')
  }
}
