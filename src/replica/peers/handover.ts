// Handover: retransmits overdue batches to this node's peers, because gossip may have lost them (protocol K4). Every
// node does so for every batch in its pool, and in the end to every peer, so a batch reaches the validators over any
// number of hops.
import { encodeFrame } from '../../codec/index.ts'
import { type CoreState, hasQuorumCommitted } from '../../consensus/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import { inTurn, validatorsPerRound } from '../../util/in-turn.ts'
import { mark } from '../../util/marks.ts'
import { weightOf } from '../../sequencing/index.ts'
import type { Batch, BatchId, PeerId } from '../../types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { BlockInterval, Clock, ConnectedPeer, Log, Transport } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import { hasDirectQuorum } from './direct-quorum.ts'

export interface HandoverOptions {
  readonly transport: Pick<Transport<'batches'>, 'peers' | 'ask'>
  readonly clock: Clock
  readonly log: Log
  readonly core: Pick<CoreState, 'context' | 'commitments'>
  readonly mempool: Pick<Mempool, 'inOrder'>
  readonly sets: Pick<ValidatorSets, 'next'>
  readonly blockPace: BlockInterval
}

/** Limits of one request. Without them, handover would consume most of the capacity under overload. */
const requestMax = { batches: 64, bytes: 256 * 1024 } as const
/** Backpressure: a peer with more unacknowledged bytes gets no more offers, which would pile up on a slow link. */
const unansweredMaxBytes = 2 * requestMax.bytes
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
  /** Unacknowledged offer bytes per peer. Zero entries are removed. */
  readonly #unanswered = new Map<PeerId, number>()
  #roundCount = 0
  #height = 0
  #roundsAtHeight = 0
  #fullBlockMs = Number.NEGATIVE_INFINITY
  /** Whether some overdue batches did not fit in the last round. */
  #hasMore = false
  #cancelRound: (() => void) | undefined

  constructor(options: HandoverOptions) {
    this.#options = options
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
    this.#offer(own, (offers) => {
      if (offers >= offersToValidators) return everyone(offers)
      return offers < offersToFew ? few : validators
    })
    this.#offer(foreign, (offers) => (offers >= offersToValidators ? everyone(offers) : one))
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
  #offer(overdue: readonly Batch[], peersFor: (offers: number) => readonly ConnectedPeer[]): void {
    const roundOf = ({ id }: Batch) => this.#waits.get(id)?.round ?? 0
    const batches = this.#roundCount % 2 === 0 ? overdue : overdue.toSorted((a, b) => roundOf(a) - roundOf(b))
    const sinceMs = this.#options.clock.elapsedMs()
    const requests = new Map<PeerId, Uint8Array[]>()
    const size = { batches: 0, bytes: 0 }
    for (const batch of batches) {
      const offers = this.#waits.get(batch.id)?.offers ?? 0
      const peers = peersFor(offers)
      if (peers.length > 0) {
        size.batches += 1
        size.bytes += batch.bytes.length
        if (size.batches > requestMax.batches || (size.batches > 1 && size.bytes > requestMax.bytes)) {
          this.#hasMore = true
          break
        }
        const frame = encodeFrame({ kind: 'batch', batch })
        for (const { peerId } of peers) requests.set(peerId, [...(requests.get(peerId) ?? []), frame])
      }
      this.#waits.set(batch.id, { sinceMs, offers: offers + 1, round: this.#roundCount, isOverdue: false })
    }
    if (requests.size > 0) mark('an overdue batch was handed over')
    for (const [peer, pushed] of requests) this.#push(peer, pushed)
  }

  #push(peer: PeerId, pushed: readonly Uint8Array[]): void {
    const { transport, log } = this.#options
    if ((this.#unanswered.get(peer) ?? 0) > unansweredMaxBytes) return
    const sizeBytes = pushed.reduce((sum, { length }) => sum + length, 0)
    const count = (change: number) => {
      const unanswered = (this.#unanswered.get(peer) ?? 0) + change
      if (unanswered === 0) this.#unanswered.delete(peer)
      else this.#unanswered.set(peer, unanswered)
    }
    count(sizeBytes)
    transport
      .ask(peer, 'batches', { wanted: [], pushed })
      .catch((error: unknown) => logFailure(log, { peer, error }, 'batches could not be handed over'))
      .finally(() => count(-sizeBytes))
  }
}
