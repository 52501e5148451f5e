// Block sync: fetches final blocks from peers and applies them in order (protocol §4). It downloads several ranges in
// parallel, each by the rule of race.ts, and verifies every block before storing it, so a Byzantine peer can waste a
// request but never corrupt the chain. Block sync runs alongside consensus and resumes from the tip, this node's last
// final block.
import type { Height, PeerId } from '../types/index.ts'
import type { ReceivedBlock, SyncPorts } from './ports.ts'
import { lateFactor, Race } from './race.ts'
import { Sources } from './sources.ts'
import type { Transfer } from './transfer.ts'

/** A range is the consecutive blocks of one request. Ranges of small blocks are longer, up to what peers accept, so that
 *  a distant peer sends enough per round trip. */
const rangeBlocks = { min: 32, max: 256 }
const rangeBytes = 4 * 1024 * 1024
/** Maximum number of ranges that are downloaded or wait to be applied. */
const rangesAhead = 3
/** Limit on blocks waiting to be applied, in bytes as estimated by `sizeOfBlock`. Above the limit, backpressure applies: the
 *  earliest unfinished download is read only as fast as blocks are applied, and all other downloads are cut off and
 *  requested again. Each download in progress may exceed the limit by one block. */
export const waitingMaxBytes = 32 * 1024 * 1024
/** Memory overhead of a decoded message, batch and signature, measured and rounded up. */
const messageBytes = 300
const batchBytes = 1_000
const signatureBytes = 150
/** Maximum number of blocks being verified ahead of their turn (pre-verified). Kept small, so that the next block to
 *  apply never queues behind many others, and little work is lost when blocks are dropped. */
const aheadMax = 4
/** Backoff for a peer whose download failed. */
const penaltyMs = 2_000
/** Backoff for a peer that sent an invalid block. */
const penaltyMaxMs = 10 * penaltyMs

interface Claim {
  finalHeight: Height
  notBeforeMs: number
}

interface WaitingBlock {
  readonly received: ReceivedBlock
  readonly peer: PeerId
  /** Resolves when pre-verification has finished; undefined until it starts. */
  verified: Promise<void> | undefined
}

/** Consecutive blocks. A block leaves the range when it is applied. */
interface Range {
  /** Height of the first block that has not arrived. */
  next: Height
  /** Height after the last block. */
  readonly end: Height
  readonly waiting: WaitingBlock[]
  readonly race: Race
}

export class BlockSync {
  readonly #ports: SyncPorts
  readonly #sources: Sources
  readonly #claims = new Map<PeerId, Claim>()
  #ranges: Range[] = []
  #waitingBytes = 0
  /** Moving average of the size of a block. */
  #blockBytes: number | undefined
  /** Called when waiting blocks were applied or dropped. */
  readonly #onRoom = new Set<() => void>()
  #aheadCount = 0
  #isApplying = false
  #isStopped = false

  constructor(ports: SyncPorts) {
    this.#ports = ports
    this.#sources = new Sources(ports)
  }

  /** The highest final height that a peer claims. */
  get bestHeight(): Height {
    return Math.max(0, ...[...this.#claims.values()].map(({ finalHeight }) => finalHeight))
  }

  /** Call for every status message from a peer. Records the peer's final height, and starts or continues syncing. */
  onPeerHeight(peer: PeerId, finalHeight: Height): void {
    const claim = this.#claims.get(peer)
    if (claim === undefined) {
      this.#dropDisconnected()
      this.#claims.set(peer, { finalHeight, notBeforeMs: 0 })
    } else {
      claim.finalHeight = finalHeight
    }
    this.#advance()
  }

  /** Number of peers with a known height. */
  get sourceCount(): number {
    return this.#claims.size
  }

  stop(): void {
    this.#isStopped = true
    this.#claims.clear()
    this.#keepRanges([])
  }

  #advance(): void {
    if (this.#isStopped) return
    this.#planRanges()
    for (const { race } of this.#ranges) race.advance()
    this.#verifyAhead()
    if (!this.#isApplying && (this.#ranges[0]?.waiting.length ?? 0) > 0) {
      // On a local failure, `applyBlock` has already told the node to stop.
      this.#applyReady().catch(() => this.stop())
    }
  }

  /** Drops disconnected peers: anyone can create peer ids, so keeping them all could exhaust memory. */
  #dropDisconnected(): void {
    const connected = new Set(this.#ports.connectedPeers())
    for (const peer of this.#claims.keys()) if (!connected.has(peer)) this.#claims.delete(peer)
  }

  #planRanges(): void {
    const tip = this.#ports.tipHeight()
    if (this.#ranges.some(({ end }) => end <= tip + 1))
      this.#keepRanges(this.#ranges.filter(({ end }) => end > tip + 1))
    const [front] = this.#ranges
    // Consensus may have finalized some of its blocks.
    if (front !== undefined) front.next = Math.max(front.next, tip + 1)
    let from = this.#ranges.at(-1)?.end ?? tip + 1
    const best = this.bestHeight
    const fitting = Math.floor(rangeBytes / (this.#blockBytes ?? rangeBytes))
    const count = Math.min(rangeBlocks.max, Math.max(rangeBlocks.min, fitting))
    // A range is planned only when a peer can start on it, because its length depends on the blocks seen so far.
    while (this.#ranges.length < rangesAhead && from <= best && this.#ranges.every(isStarted)) {
      const range = this.#rangeOf(from, Math.min(from + count, best + 1))
      this.#ranges.push(range)
      range.race.advance()
      from = range.end
    }
  }

  #rangeOf(next: Height, end: Height): Range {
    const race = new Race(this.#sources, {
      candidates: () => this.#candidatesFor(range),
      request: (transfer) => this.#download(range, transfer),
      onEnded: () => this.#advance(),
      need: () => {
        const [front] = this.#ranges
        if (front?.waiting.length !== 0) return 'none'
        return range === front ? 'now' : 'later'
      },
    })
    const range: Range = { next, end, waiting: [], race }
    return range
  }

  /** Keeps only these ranges. The others are dropped with their waiting blocks. */
  #keepRanges(ranges: Range[]): void {
    for (const range of this.#ranges) if (!ranges.includes(range)) range.race.end()
    this.#ranges = ranges
    const waiting = ranges.flatMap((range) => range.waiting)
    this.#waitingBytes = waiting.reduce((sum, { received }) => sum + sizeOfBlock(received), 0)
    this.#notifyOfRoom()
  }

  #notifyOfRoom(): void {
    for (const notify of this.#onRoom) notify()
    this.#onRoom.clear()
  }

  /** The peers that have the range's next block. They need not have the whole range. Ranges extend to the highest
   *  height that any peer claims, so requiring the whole range would make a peer that overstates its height the only
   *  candidate. */
  #candidatesFor(range: Range): PeerId[] {
    if (range.next >= range.end || !this.#hasRoomFor(range, this.#isNextToCome(range) ? 1 : 0.5)) return []
    const nowMs = this.#ports.clock.elapsedMs()
    const peers = [...this.#claims]
      .filter(([, { finalHeight, notBeforeMs }]) => finalHeight >= range.next && notBeforeMs <= nowMs)
      .map(([peer]) => peer)
    if (range === this.#ranges[0]) return peers
    // A peer that would be late anyway gets no range ahead of the first.
    const leastBytesPerMs = (this.#sources.bestOf(peers)?.bytesPerMs ?? 0) / lateFactor.later
    return peers.filter(
      (peer) => (this.#sources.measureOf(peer)?.bytesPerMs ?? leastBytesPerMs) >= leastBytesPerMs,
    )
  }

  async #download(range: Range, transfer: Transfer): Promise<void> {
    const { peer, signal } = transfer
    const from = range.next
    // Request only the blocks that this peer has. Another peer gets the rest of the range.
    const end = Math.min(range.end, (this.#claims.get(peer)?.finalHeight ?? from) + 1)
    let next = from
    try {
      for await (const received of this.#ports.downloadBlocks(peer, { from, count: end - from }, transfer)) {
        if (signal.aborted) return
        if (received.block.header.height !== next || next === end) {
          this.#ports.reportPeer(peer, 'sent blocks that were not requested')
          break
        }
        transfer.onRecord(sizeOfBlock(received))
        // Another peer may have been faster.
        if (next === range.next) this.#arrived(range, transfer, received)
        next += 1
        if (next < end && !(await transfer.excusing(this.#roomFor(range)))) return
      }
    } catch (error) {
      // The blocks received so far are used, and another peer gets the rest.
      if (!signal.aborted) this.#ports.onDownloadFailed?.(peer, error)
    }
    if (next < end && !signal.aborted) this.#penalize(peer, penaltyMs)
  }

  #arrived(range: Range, transfer: Transfer, received: ReceivedBlock): void {
    const sizeBytes = sizeOfBlock(received)
    transfer.onProgress()
    range.waiting.push({ received, peer: transfer.peer, verified: undefined })
    range.next += 1
    if (range.next === range.end) range.race.end(transfer)
    this.#waitingBytes += sizeBytes
    this.#blockBytes = 0.9 * (this.#blockBytes ?? sizeBytes) + 0.1 * sizeBytes
    this.#advance()
  }

  #penalize(peer: PeerId, forMs: number): void {
    const claim = this.#claims.get(peer)
    if (claim !== undefined)
      claim.notBeforeMs = Math.max(claim.notBeforeMs, this.#ports.clock.elapsedMs() + forMs)
    this.#sources.note(peer, { bytesPerMs: 0 })
  }

  /** Pre-verifies waiting blocks in height order if this node is far behind. Dropped blocks are skipped. */
  #verifyAhead(): void {
    if (this.#ports.verifyAhead === undefined) return
    if (this.bestHeight - this.#ports.tipHeight() <= rangeBlocks.min) return
    // Skip the first block: `applyBlock` is verifying it or is about to.
    for (const block of this.#ranges.flatMap(({ waiting }) => waiting).slice(1)) {
      if (this.#aheadCount >= aheadMax) return
      if (block.verified !== undefined) continue
      this.#aheadCount += 1
      const done = () => {
        this.#aheadCount -= 1
        if (!this.#isStopped) this.#verifyAhead()
      }
      // A block that fails here is verified again when it is applied.
      block.verified = this.#ports.verifyAhead(block.received).then(done, done)
    }
  }

  /** Waits until the range may receive its next block. Returns false if the buffer is full and the range is not next in
   *  line. */
  async #roomFor(range: Range): Promise<boolean> {
    while (this.#isNextToCome(range) && !this.#hasRoomFor(range))
      await new Promise<void>((resolve) => this.#onRoom.add(resolve))
    return this.#ranges.includes(range) && this.#hasRoomFor(range)
  }

  #isNextToCome(range: Range): boolean {
    return range === this.#ranges.find(({ next, end }) => next < end)
  }

  /** Whether the range may receive another block before the waiting ones are applied. Always true if nothing can be
   *  applied until that block arrives.
   *  @param part the fraction of `waitingMaxBytes` to use as the limit. A range that is not next in line starts only
   *  below a lower limit, so that a full buffer is less likely to cut its download off. */
  #hasRoomFor(range: Range, part = 1): boolean {
    if (range === this.#ranges[0] && range.waiting.length === 0) return true
    return this.#waitingBytes < waitingMaxBytes * part
  }

  /** Applies the blocks that arrived, in order and one at a time. */
  async #applyReady(): Promise<void> {
    this.#isApplying = true
    try {
      for (;;) {
        const [front] = this.#ranges
        const next = front?.waiting[0]
        if (this.#isStopped || front === undefined || next === undefined) break
        await next.verified
        if (this.#isStopped) break
        const result = await this.#ports.applyBlock(next.received)
        if (typeof result === 'object') {
          this.#refuse(next.peer, result.refused)
          continue
        }
        this.#applied(front)
        this.#advance()
      }
    } finally {
      this.#isApplying = false
    }
    // Failed peers are retried when the next status arrives from any peer.
    this.#advance()
  }

  /** Call when the range's first block has been appended. */
  #applied(range: Range): void {
    // The range may be gone, because the tip has passed it.
    if (!this.#ranges.includes(range)) return
    const done = range.waiting.shift()
    if (done !== undefined) this.#waitingBytes -= sizeOfBlock(done.received)
    this.#notifyOfRoom()
  }

  /** Drops all downloaded blocks and penalizes the peer. Sync restarts at the tip, from another peer. */
  #refuse(peer: PeerId, reason: string): void {
    this.#keepRanges([])
    this.#ports.reportPeer(peer, `a block that cannot be final: ${reason}`)
    this.#penalize(peer, penaltyMaxMs)
  }
}

function isStarted({ next, end, race }: Range): boolean {
  return next >= end || race.isRunning
}

/** Approximate memory use of a block. Small messages and signatures take far more than their encoded size. */
export function sizeOfBlock({ block, finalization, batches }: ReceivedBlock): number {
  let size = finalization.signatures.length * signatureBytes
  for (const { bytes, entries } of block.commitments) size += bytes.length + entries.length * signatureBytes
  for (const { bytes, messages } of batches)
    size += bytes.length + batchBytes + messages.length * messageBytes
  return size
}
