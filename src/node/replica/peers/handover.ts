// Handover: retransmits overdue batches to this node's peers, because gossip may have lost them (protocol K4). Every
// node does so for every batch in its pool, and in the end to every peer, so a batch reaches the validators over any
// number of hops.
import { type CoreState, hasQuorumCommitted } from '../../../core/consensus/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import { inTurn, validatorsPerRound } from '../../../util/in-turn.ts'
import { weightOf } from '../../../core/sequencing/index.ts'
import type { Batch, BatchId } from '../../../core/types/index.ts'
import type { BlockInterval, Clock, ConnectedPeer, Log, Transport } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import { hasDirectQuorum } from './direct-quorum.ts'
import { hasRoomFor, OfferQueues } from './offer-queues.ts'

export interface HandoverOptions {
  readonly transport: Pick<Transport<'batches'>, 'peers' | 'ask'>
  readonly clock: Clock
  readonly log: Log
  readonly core: Pick<CoreState, 'context' | 'commitments'>
  readonly mempool: Pick<Mempool, 'inOrder' | 'get'>
  readonly sets: Pick<ValidatorSets, 'next'>
  readonly blockPace: BlockInterval
}

const roundMs = 500
/** A batch is overdue after this many milliseconds or blocks, whichever is longer. The wait doubles with each offer,
 *  up to `repeatMaxMs`, which a batch may thus still wait when a cut has healed. */
const firstWait = { ms: 1_000, blocks: 4 } as const
const repeatMaxMs = 4_000
/** The wait for other nodes' batches while blocks are full: every node has those, and they are merely queued. */
const longestWaitMs = 10_000
/** A batch is offered this often to a few validators, which may all be Byzantine, and from then on to all. */
const offersToFew = 2
/** After this many offers, the connected validators no longer count as a quorum: they may not be receiving. */
const offersToQuorum = 4
/** Maximum number of non-validator peers that get an offer. They take turns. */
const otherPeersMax = 8

interface Wait {
  sinceMs: number
  offers: number
  /** The round of its last offer, or of its arrival. */
  readonly round: number
  /** Whether the batch or a predecessor has become overdue since its last offer. */
  isOverdue: boolean
}

export class Handover {
  readonly #options: HandoverOptions
  /** One entry per batch in the pool. */
  #waits = new Map<BatchId, Wait>()
  /** Separate, so that a node's own batches never wait behind those of others. */
  readonly #queues: { readonly own: OfferQueues; readonly foreign: OfferQueues }
  #roundCount = 0
  #height = 0
  #roundsAtHeight = 0
  #fullBlockMs = Number.NEGATIVE_INFINITY
  /** Whether some overdue batches did not fit in the last round. */
  #hasMore = false
  #cancelRound: (() => void) | undefined

  constructor(options: HandoverOptions) {
    this.#options = options
    const { transport, log, mempool } = options
    const queues = () => new OfferQueues({ transport, log, batchOf: (id) => mempool.get(id) })
    this.#queues = { own: queues(), foreign: queues() }
  }

  start(): void {
    this.#cancelRound = this.#options.clock.schedule(roundMs, () => {
      if (!this.#isHeightSlow()) this.#round()
      this.start()
    })
  }

  stop(): void {
    this.#cancelRound?.()
    this.#hasMore = false
  }

  /** Call with the batches of each final block. A block that is not full triggers an extra round if overdue batches
   *  were left over from the last one. */
  onFinal(batches: readonly Batch[]): void {
    const { limits, entriesMax } = this.#options.sets.next
    const sizeBytes = batches.reduce((sum, batch) => sum + weightOf(batch, limits), 0)
    const isFull =
      2 * sizeBytes > limits.maxBlockBytes ||
      2 * batches.length > Math.min(entriesMax, limits.maxBlockBatches)
    if (isFull) this.#fullBlockMs = this.#options.clock.elapsedMs()
    else if (this.#hasMore) this.#round()
  }

  #round(): void {
    this.#queueOverdue()
    this.#queues.own.send()
    this.#queues.foreign.send()
  }

  #queueOverdue(): void {
    const { own, foreign } = this.#overdue()
    this.#hasMore = false
    if (own.length + foreign.length === 0) return
    this.#roundCount += 1
    const { transport, core } = this.#options
    const peers = transport.peers()
    if (peers.length === 0) return
    const validators = peers.filter(({ validator }) => validator !== null)
    const others = peers.filter(({ validator }) => validator === null)
    const offersToValidators = hasDirectQuorum(core, peers) ? offersToQuorum : 0
    const everyone = (offers: number) => [...validators, ...inTurn(others, otherPeersMax, offers)]
    // One honest validator is enough, because the others fetch what it lists.
    const few = inTurn(validators, validatorsPerRound, this.#roundCount)
    const one = core.context.voters.self === undefined ? inTurn(validators, 1, this.#roundCount) : []
    this.#offer(own, this.#queues.own, (offers) => {
      if (offers >= offersToValidators) return everyone(offers)
      return offers < offersToFew ? few : validators
    })
    this.#offer(foreign, this.#queues.foreign, (offers) =>
      offers >= offersToValidators ? everyone(offers) : one,
    )
  }

  /** Whether the last round's height is still being decided although a quorum has committed. No offer can change its
   *  block, and offers would only add to the load that is slowing it. One round per `longestWaitMs` still runs,
   *  because this node may be the only one that cannot get the block. */
  #isHeightSlow(): boolean {
    const { core } = this.#options
    this.#roundsAtHeight = core.context.height === this.#height ? this.#roundsAtHeight + 1 : 0
    this.#height = core.context.height
    return this.#roundsAtHeight % (longestWaitMs / roundMs) > 0 && hasQuorumCommitted(core)
  }

  /** Oldest first. */
  #overdue(): { own: Batch[]; foreign: Batch[] } {
    const { mempool, clock, blockPace } = this.#options
    const nowMs = clock.elapsedMs()
    const firstWaitMs = Math.max(firstWait.ms, firstWait.blocks * blockPace.intervalMs)
    const isCongested = nowMs - this.#fullBlockMs < firstWaitMs
    const overdue = { own: [] as Batch[], foreign: [] as Batch[] }
    const waits = this.#waits
    this.#waits = new Map()
    const stalled = new Set<BatchId>()
    for (const { batch, isPinned, isWithheld, after } of mempool.inOrder()) {
      if (isWithheld) continue
      const wait = waits.get(batch.id) ?? {
        sinceMs: nowMs - roundMs / 2,
        offers: 0,
        round: this.#roundCount,
        isOverdue: false,
      }
      this.#waits.set(batch.id, wait)
      const waitMs =
        isCongested && !isPinned ? longestWaitMs : Math.min(firstWaitMs * 2 ** wait.offers, repeatMaxMs)
      // While blocks are full, a batch is expected to wait for its predecessors, and becomes overdue only in the same
      // round as one of them. If batches that arrive later also became overdue because a predecessor already is, a busy
      // node would send everything twice.
      const isQueued = isCongested && after.length > 0
      if (isQueued) wait.sinceMs = nowMs
      const isStalled = isQueued
        ? after.some((id) => stalled.has(id))
        : !wait.isOverdue && nowMs - wait.sinceMs >= waitMs
      if (isStalled) stalled.add(batch.id)
      wait.isOverdue ||= isStalled
      if (wait.isOverdue) overdue[isPinned ? 'own' : 'foreign'].push(batch)
    }
    return overdue
  }

  /** Offers as many batches as fit in a request. Even rounds start with the oldest, which their successors wait for. Odd
   *  rounds start with the least recently offered, so that batches which no peer takes hold up no others.
   *  @param peersFor the recipients of a batch that has had this many offers. */
  #offer(
    overdue: readonly Batch[],
    queues: OfferQueues,
    peersFor: (offers: number) => readonly ConnectedPeer[],
  ): void {
    const roundOf = ({ id }: Batch) => this.#waits.get(id)?.round ?? 0
    const batches = this.#roundCount % 2 === 0 ? overdue : overdue.toSorted((a, b) => roundOf(a) - roundOf(b))
    const sinceMs = this.#options.clock.elapsedMs()
    const request: Batch[] = []
    for (const batch of batches) {
      const offers = this.#waits.get(batch.id)?.offers ?? 0
      const peers = peersFor(offers)
      if (peers.length > 0) {
        if (!hasRoomFor(batch, request)) {
          this.#hasMore = true
          break
        }
        request.push(batch)
        for (const { peerId } of peers) queues.add(peerId, batch.id)
      }
      this.#waits.set(batch.id, { sinceMs, offers: offers + 1, round: this.#roundCount, isOverdue: false })
    }
  }
}
