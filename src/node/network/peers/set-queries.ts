// Asks validators whether they know a later validator set than this node (protocol C7). Their answers confirm the set
// during a long block sync, when this node has no recent block, so that a closed node can still forward its clients'
// messages. If an answer has later sets, the replica fetches and verifies them (node/replica/peers/set-links.ts).
import type { Ask, SetsReply } from '../../../core/codec/index.ts'
import type { Height, PeerId } from '../../../core/types/index.ts'
import { RequestFailed } from '../../../util/errors.ts'
import type { NetworkHandler, NetworkSets } from '../ports.ts'
import type { Confirmation } from './confirmation.ts'

interface SetQueriesOptions {
  readonly ask: Ask<'sets'>
  readonly confirmation: Pick<Confirmation, 'awaits' | 'noteNoLaterSet'>
  readonly sets: Pick<NetworkSets, 'newestFrom'>
  readonly handler: Pick<NetworkHandler, 'heightWindow'>
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
}

/** Minimum pause between queries to one peer. Each status may trigger a query, and a peer can send its status at any
 *  rate. */
const pauseMs = 1_000

export class SetQueries {
  readonly #options: SetQueriesOptions
  /** When each peer may be asked again. A peer answers one such request at a time. */
  readonly #notBefore = new Map<PeerId, number>()

  constructor(options: SetQueriesOptions) {
    this.#options = options
  }

  /** Call with every status, after the replica has handled it. If the replica has sent the same query, none is sent
   *  here. */
  onStatus(peer: PeerId): void {
    const { confirmation, now } = this.#options
    for (const [each, time] of this.#notBefore) if (time <= now()) this.#notBefore.delete(each)
    if (this.#notBefore.has(peer) || !confirmation.awaits(peer)) return
    const after = this.#knownUpTo
    this.observe(peer, after, this.#options.ask(peer, 'sets', after)).catch((error: unknown) => {
      if (!(error instanceof RequestFailed)) throw error
    })
  }

  /** Waits for a peer's reply to a request for the set changes above height `after`, and returns it. A reply without
   *  any counts as the peer's report that there is no later set. */
  async observe(peer: PeerId, after: Height, asked: Promise<SetsReply>): Promise<SetsReply> {
    const { confirmation, now } = this.#options
    this.#notBefore.set(peer, Number.POSITIVE_INFINITY)
    try {
      const reply = await asked
      if (reply.links.length === 0 && after <= this.#knownUpTo) confirmation.noteNoLaterSet(peer)
      return reply
    } finally {
      this.#notBefore.set(peer, now() + pauseMs)
    }
  }

  /** The height up to which this node knows every change of the validator set. */
  get #knownUpTo(): Height {
    const { sets, handler } = this.#options
    return Math.max(sets.newestFrom - 1, handler.heightWindow().final + 1)
  }
}
