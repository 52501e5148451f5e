// Decides when a node with a retention period may use state sync, which deletes its blocks (protocol E8): if it is new,
// or if no peer serves its next block. Only a verified block counts, never a peer's claim to have or to lack it.
import type { PeerId, TimeMs } from '../../../core/types/index.ts'
import { askForBlock, askPeer, requireWhole } from '../peers/asking.ts'
import type { Clock } from '../ports.ts'
import type { ChainReplica } from '../replica.ts'
import type { EraJoinOptions } from '../sync/era-join.ts'
import { Pauses } from './pauses.ts'

interface LastResortOptions extends Pick<EraJoinOptions, 'transport' | 'verifier' | 'log'> {
  readonly replica: Pick<ChainReplica, 'head' | 'anchor' | 'statusOf'>
  readonly clock: Clock
  /** Whether the node's blocks are in a damaged database, from which it is rebuilding. */
  readonly isRepairing: boolean
  /** Only the simulator sets it. */
  readonly patienceMs?: number
}

/** Time to find a peer that has the next block, or for that peer to restart. */
const defaultPatienceMs = 60_000

export class LastResort {
  readonly #options: LastResortOptions
  readonly #patienceMs: number
  readonly #pauses: Pauses
  readonly #startedAt: TimeMs
  /** Positive while the node counts as new. Block sync may fetch some blocks before it learns how far behind it is. */
  #newForMs: number
  #progress = ''
  #stalledMs = 0
  #wasBehind = false

  constructor(options: LastResortOptions) {
    const { replica, clock, isRepairing, patienceMs = defaultPatienceMs } = options
    this.#options = options
    this.#patienceMs = patienceMs
    this.#pauses = new Pauses(clock)
    this.#startedAt = clock.nowMs()
    this.#newForMs = replica.head.state.height === 0 && !isRepairing ? patienceMs : 0
  }

  stop(): void {
    this.#pauses.stop()
  }

  /** Whether state sync should start. Time is counted in calls, so a suspended process loses no patience.
   *  @param isBehind whether the node is far enough behind for state sync.
   *  @param intervalMs the nominal time since the last call. */
  async isDue(isBehind: boolean, intervalMs: number): Promise<boolean> {
    const { replica, log, isRepairing } = this.#options
    const { height, time } = replica.head.state
    if (!isBehind && height > 0) this.#newForMs = time < this.#startedAt ? this.#newForMs - intervalMs : 0
    if (this.#newForMs > 0) return isBehind
    if (isBehind && !this.#wasBehind && !isRepairing)
      log.info(
        { height },
        'replaying blocks to keep the retained ones; "history: eras" would skip ahead and delete them',
      )
    this.#wasBehind = isBehind
    const isStalled = isBehind && this.#progress === this.#currentProgress && this.#peersAhead.length > 0
    this.#stalledMs = isStalled ? this.#stalledMs + intervalMs : 0
    this.#progress = this.#currentProgress
    if (this.#stalledMs < this.#patienceMs || !(await this.isStillDue())) return false
    log.warn(
      { height },
      `no peer serves block ${height + 1}; state sync will delete the retained blocks, unless a peer that has it connects first`,
    )
    return true
  }

  /** Asks the peers for the next block. Call it again just before state sync becomes irreversible. */
  async isStillDue(): Promise<boolean> {
    if (this.#newForMs > 0) return true
    let isServed = false
    const requests = this.#peersAhead.map(async (peer) => {
      if (await this.#servesNext(peer)) isServed = true
    })
    const timeout = this.#pauses.pause(this.#patienceMs / 2)
    await Promise.race([Promise.all(requests), timeout]).finally(() => this.#pauses.interrupt())
    const isDue = !isServed && !this.#pauses.isStopped && this.#progress === this.#currentProgress
    if (!isDue) this.#stalledMs = 0
    return isDue
  }

  #servesNext(peer: PeerId): Promise<boolean | undefined> {
    const { height, blockId } = this.#options.replica.head.state
    return askPeer(this.#options, { peer, what: `block ${height + 1}` }, async () => {
      const final = await askForBlock(this.#options, { peer, height: height + 1 })
      if (final !== undefined) requireWhole(final)
      return final?.block.header.previousBlockId === blockId
    })
  }

  /** Below a checkpoint, a node fetches headers before it appends any block. */
  get #currentProgress(): string {
    const { head, anchor } = this.#options.replica
    return `${head.state.height} ${anchor.reachedHeight}`
  }

  /** A peer below the checkpoint cannot tie its blocks to it. */
  get #peersAhead(): PeerId[] {
    const { replica, transport } = this.#options
    const needed = Math.max(
      replica.head.state.height + 1,
      replica.anchor.isTied ? 0 : replica.anchor.reachedHeight,
    )
    const peers = transport.peers().map(({ peerId }) => peerId)
    return peers.filter((peer) => (replica.statusOf(peer)?.finalHeight ?? 0) >= needed)
  }
}
