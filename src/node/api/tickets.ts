// Tells writers which of their requests have settled, so that they need not ask for each message (protocol CL10). Every
// acknowledgement gets a ticket, and one header names the ticket up to which nothing is pending.
//
// A message counts as final only if a block was seen to contain it, or the store says so. Every other way to leave the
// pool therefore counts as a drop, without being listed here.
import type { FastifyReply } from 'fastify'
import type { MessageId } from '../../core/types/index.ts'
import type { ApiPorts } from './ports.ts'

type TicketPorts = Pick<ApiPorts, 'tip' | 'isPending' | 'messageStates' | 'onFinalBlock'>

/** Open tickets form a linked list, because a long-lived map that changes with each request slows garbage collection. */
interface Ticket {
  readonly number: number
  readonly ids: readonly MessageId[]
  /** The ids before this index have left the pool. */
  at: number
  next: Ticket | undefined
}

/** A message that has left the pool, but was not seen in a block. */
interface Doubt {
  readonly ticket: number
  readonly id: MessageId
}

/** About 25 MB, most of which the pool holds anyway while the messages are pending. */
const defaultIdsMax = 250_000
const idsPerLookup = 500

export class Tickets {
  readonly #ports: TicketPorts
  readonly #idsMax: number
  #oldest: Ticket | undefined
  #newest: Ticket | undefined
  #openIdCount = 0
  #lastNumber = 0
  #droppedNumber = 0
  /** Ascending by ticket. They are being looked up whenever there are any. */
  readonly #doubts: Doubt[] = []
  #unsubscribe: (() => void) | undefined

  /** @param idsMax a request that would exceed this many tracked ids gets no ticket. */
  constructor(ports: TicketPorts, idsMax = defaultIdsMax) {
    this.#ports = ports
    this.#idsMax = idsMax
  }

  start(): void {
    this.#unsubscribe ??= this.#ports.onFinalBlock(({ messageIds }) => {
      if (this.#oldest !== undefined) this.#advance(new Set(messageIds))
    })
  }

  stop(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
  }

  /** Gives accepted messages a ticket, unless too many are open. */
  issue(reply: Pick<FastifyReply, 'header'>, ids: readonly MessageId[]): void {
    if (this.#openIdCount + this.#doubts.length + ids.length > this.#idsMax) return
    const ticket: Ticket = { number: ++this.#lastNumber, ids, at: 0, next: undefined }
    reply.header('diseq-ticket', String(ticket.number))
    this.#openIdCount += ids.length
    if (this.#newest !== undefined) this.#newest.next = ticket
    this.#newest = ticket
    if (this.#oldest !== undefined) return
    this.#oldest = ticket
    // The messages may all be final already, and an idle chain makes no further block.
    this.#advance()
  }

  /** Call after reading the states for the response, so that the named block is not below any of them. */
  nameSettled(reply: Pick<FastifyReply, 'header'>): void {
    const firstOpen = this.#doubts[0]?.ticket ?? this.#oldest?.number ?? this.#lastNumber + 1
    const { height, blockId } = this.#ports.tip()
    reply.header('diseq-settled', `${firstOpen - 1}/${height}/${blockId}/${this.#droppedNumber}`)
  }

  /** Closes tickets up to the first pending message. */
  #advance(inBlock?: ReadonlySet<MessageId>): void {
    const isLookingUp = this.#doubts.length > 0
    for (let ticket = this.#oldest; ticket !== undefined && this.#hasLeftPool(ticket, inBlock);) {
      this.#openIdCount -= ticket.ids.length
      this.#oldest = ticket.next
      // A dead ticket in the old generation would keep all later ones alive.
      ticket.next = undefined
      ticket = this.#oldest
    }
    if (this.#oldest === undefined) this.#newest = undefined
    if (!isLookingUp && this.#doubts.length > 0) void this.#resolveDoubts()
  }

  #hasLeftPool(ticket: Ticket, inBlock: ReadonlySet<MessageId> | undefined): boolean {
    for (; ticket.at < ticket.ids.length; ticket.at++) {
      const id = ticket.ids[ticket.at] as MessageId
      if (inBlock?.has(id) === true) continue
      if (this.#ports.isPending(id)) return false
      this.#doubts.push({ ticket: ticket.number, id })
    }
    return true
  }

  async #resolveDoubts(): Promise<void> {
    while (this.#doubts.length > 0) {
      const doubts = this.#doubts.slice(0, idsPerLookup)
      // After a failed read the tickets count as dropped, so their clients ask by id and get the error.
      const states = await this.#ports.messageStates(doubts.map(({ id }) => id)).catch(() => [])
      const dropped = doubts.findLast((_, at) => states[at]?.state !== 'final')
      this.#droppedNumber = dropped?.ticket ?? this.#droppedNumber
      this.#doubts.splice(0, doubts.length)
    }
  }
}
