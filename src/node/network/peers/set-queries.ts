// Asks validators that are ahead whether they know a later set (protocol C7), so that a closed node passes on its
// clients' messages during a long block sync. The replica follows the links themselves (node/replica/peers/set-links.ts).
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

/** A peer can send its status at any rate. */
const pauseMs = 1_000

export class SetQueries {
  readonly #options: SetQueriesOptions
  /** When each peer may be asked again. A peer answers one such request at a time. */
  readonly #notBefore = new Map<PeerId, number>()

  constructor(options: SetQueriesOptions) {
    this.#options = options
  }

  /** Call with every status, after the replica has had the chance to ask. */
  onStatus(peer: PeerId): void {
    const { confirmation, now } = this.#options
    for (const [each, time] of this.#notBefore) if (time <= now()) this.#notBefore.delete(each)
    if (this.#notBefore.has(peer) || !confirmation.awaits(peer)) return
    const after = this.#knownUpTo
    this.observe(peer, after, this.#options.ask(peer, 'sets', after)).catch((error: unknown) => {
      if (!(error instanceof RequestFailed)) throw error
    })
  }

  /** Takes note of the reply to a request for the links above a height, and returns it. */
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

  /** No link up to this height leads to a set that this node does not know. */
  get #knownUpTo(): Height {
    const { sets, handler } = this.#options
    return Math.max(sets.newestFrom - 1, handler.heightWindow().final + 1)
  }
}
