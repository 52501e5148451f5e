// Block sync: fetches final blocks from peers and applies them in order (protocol §4). It downloads from several peers
// in parallel and verifies every block before storing it, so a Byzantine peer can waste a request but never corrupt the
// chain. Block sync runs alongside consensus and resumes from the tip, this node's last final block.
import type { Block, Height, PeerId } from '../types/index.ts'
import type { ReceivedBlock, SyncPorts } from './ports.ts'

/** Maximum blocks in a range: the consecutive blocks requested from one peer at a time. */
const rangeBlocks = 32
/** Maximum number of parallel range downloads, each from a different peer. */
const rangesAhead = 3
/** Limit on blocks waiting to be applied, in bytes as estimated by `sizeOf`. Above the limit, backpressure applies: the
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
/** Download timeout. The blocks received so far are used, and another peer gets the rest of the range. */
const rangeMaxMs = 30_000
/** Stall timeout: after waiting this long for the next blocks to apply, the node requests them from another idle peer
 *  that has delivered before. Anyone can create peer ids, so without a stall timeout each new peer could hold up the
 *  sync for a full download timeout. The stall timeout doubles with each change of peer, because the next peer may be
 *  just as slow and both downloads share this node's link. */
const stallTimeoutMinMs = 2_000
const stallTimeoutMaxMs = 300_000
/** After a stall this long, any idle peer is tried, even one that has never delivered, because the current peer can
 *  keep a request open by trickling data. A full block takes 35 s at 500 kbit/s. */
const anyPeerAfterMs = 60_000
/** 200 kbit/s. If a block takes long but arrives at least this fast, the delay is blamed on the link, not the peer. */
const slowLinkBytesPerMs = 25

interface Source {
  readonly peer: PeerId
  finalHeight: Height
  isBusy: boolean
  notBeforeMs: number
  /** The peer has delivered blocks, and none of them was rejected. */
  isProven: boolean
}

interface WaitingBlock {
  readonly received: ReceivedBlock
  /** The previous block, if it came in the same range. */
  readonly previous: Block | undefined
  /** Resolves when pre-verification has finished; undefined until it starts. */
  verified: Promise<void> | undefined
}

/** Consecutive blocks requested from one peer. A block leaves the range when it is applied. */
interface Range {
  /** Height of the first block that is not applied. */
  from: Height
  /** Height after the last block. */
  end: Height
  readonly waiting: WaitingBlock[]
  /** The last block that arrived. */
  last: Block | undefined
  state: 'waiting' | 'downloading' | 'downloaded'
  peer: PeerId | undefined
  /** Total time that this range has stalled the sync, by being first in line while its next block was missing. */
  heldUpMs: number
  /** Start of the current stall, if any. */
  heldUpSinceMs: number | undefined
  /** How long this range may stall the sync before another peer is asked. */
  stallTimeoutMs: number
}

export class BlockSync {
  readonly #ports: SyncPorts
  readonly #sources = new Map<PeerId, Source>()
  #ranges: Range[] = []
  #waitingBytes = 0
  /** Called when waiting blocks were applied or dropped. */
  readonly #onRoom = new Set<() => void>()
  /** Minimum stall timeout for every range. It grows when this node's own link seems slow, because on a slow link a
   *  second download would only compete with the first. */
  #stallTimeoutMs = stallTimeoutMinMs
  #aheadCount = 0
  #isApplying = false
  #isStopped = false

  constructor(ports: SyncPorts) {
    this.#ports = ports
  }

  /** The highest final height that a peer claims. */
  get bestHeight(): Height {
    return Math.max(0, ...[...this.#sources.values()].map(({ finalHeight }) => finalHeight))
  }

  /** Call for every status message from a peer. Records the peer's final height, and starts or continues syncing. */
  onPeerHeight(peer: PeerId, finalHeight: Height): void {
    const source = this.#sources.get(peer)
    if (source === undefined) {
      this.#dropDisconnected()
      this.#sources.set(peer, { peer, finalHeight, isBusy: false, notBeforeMs: 0, isProven: false })
    } else {
      source.finalHeight = finalHeight
    }
    this.#advance()
  }

  /** Number of peers with a known height. */
  get sourceCount(): number {
    return this.#sources.size
  }

  stop(): void {
    this.#isStopped = true
    this.#sources.clear()
    this.#keepRanges([])
  }

  #advance(): void {
    if (this.#isStopped) return
    this.#planRanges()
    this.#noteFront()
    for (const range of this.#ranges) {
      if (range.state !== 'waiting' || !this.#hasRoomFor(range, this.#isNextToCome(range) ? 1 : 0.5)) continue
      const source = this.#sourceFor(range)
      if (source === undefined) continue
      source.isBusy = true
      range.state = 'downloading'
      range.peer = source.peer
      if (range === this.#ranges[0] && !this.#isApplying) range.heldUpSinceMs = this.#ports.elapsedMs()
      void this.#download(source, range)
    }
    this.#verifyAhead()
    if (!this.#isApplying && (this.#ranges[0]?.waiting.length ?? 0) > 0) {
      // On a local failure, `applyBlock` has already told the node to stop.
      this.#applyReady().catch(() => this.stop())
    }
  }

  /** Measures how long the first range has stalled the others. If the range's peer is too slow, reassigns the remaining
   *  blocks to a peer that has delivered before. */
  #noteFront(): void {
    const [front] = this.#ranges
    if (front === undefined) return
    const nowMs = this.#ports.elapsedMs()
    if (front.heldUpSinceMs !== undefined) front.heldUpMs += nowMs - front.heldUpSinceMs
    const isHeldUp = front.state === 'downloading' && front.waiting.length === 0 && !this.#isApplying
    front.heldUpSinceMs = isHeldUp ? nowMs : undefined
    const stallTimeoutMs = Math.max(front.stallTimeoutMs, this.#stallTimeoutMs)
    if (!isHeldUp || front.heldUpMs < stallTimeoutMs) return
    const other = this.#sourceFor(front)
    if (other === undefined || !(other.isProven || front.heldUpMs >= anyPeerAfterMs)) return
    const slow = front.peer === undefined ? undefined : this.#sources.get(front.peer)
    if (slow !== undefined) slow.notBeforeMs = nowMs + penaltyMs
    this.#ranges[0] = rangeOf(front.from, front.end, Math.min(2 * stallTimeoutMs, stallTimeoutMaxMs))
  }

  /** Gives the first range back to a peer that was replaced for stalling, if that peer delivers before its replacement
   *  does. Without this rule, peers on a slow link could replace each other forever. Returns undefined if the block at
   *  `height` is no longer needed. */
  #reclaim(peer: PeerId, height: Height, tookMs: number): Range | undefined {
    const [front] = this.#ranges
    if (front?.from !== height || front.waiting.length > 0) return undefined
    this.#stallTimeoutMs = Math.min(Math.max(stallTimeoutMinMs, 2 * tookMs), stallTimeoutMaxMs)
    this.#ranges[0] = { ...rangeOf(front.from, front.end), state: 'downloading', peer }
    return this.#ranges[0]
  }

  /** Drops disconnected peers: anyone can create peer ids, so keeping them all could exhaust memory. */
  #dropDisconnected(): void {
    const connected = new Set(this.#ports.connectedPeers())
    for (const peer of this.#sources.keys()) if (!connected.has(peer)) this.#sources.delete(peer)
  }

  #planRanges(): void {
    const tip = this.#ports.tipHeight()
    if (this.#ranges.some(({ end }) => end <= tip + 1))
      this.#keepRanges(this.#ranges.filter(({ end }) => end > tip + 1))
    let from = this.#ranges.at(-1)?.end ?? tip + 1
    const best = this.bestHeight
    while (this.#ranges.length < rangesAhead && from <= best) {
      const end = Math.min(from + rangeBlocks, best + 1)
      this.#ranges.push(rangeOf(from, end))
      from = end
    }
  }

  /** Keeps only these ranges. The others are dropped with their waiting blocks. */
  #keepRanges(ranges: Range[]): void {
    this.#ranges = ranges
    const waiting = ranges.flatMap((range) => range.waiting)
    this.#waitingBytes = waiting.reduce((sum, { received }) => sum + sizeOf(received), 0)
    this.#notifyOfRoom()
  }

  #notifyOfRoom(): void {
    for (const notify of this.#onRoom) notify()
    this.#onRoom.clear()
  }

  /** Selects the idle peer that has the start of the range and failed least recently. The peer need not have the whole
   *  range. Ranges extend to the highest height that any peer claims, so requiring the whole range would make a peer
   *  that overstates its height the only candidate. */
  #sourceFor(range: Range): Source | undefined {
    const nowMs = this.#ports.elapsedMs()
    const isFront = range === this.#ranges[0]
    return [...this.#sources.values()]
      .filter(({ isBusy, finalHeight }) => !isBusy && finalHeight >= range.from)
      .filter(({ notBeforeMs }) => notBeforeMs <= nowMs)
      .sort((a, b) => {
        const byProof = Number(b.isProven) - Number(a.isProven)
        const byRest = a.notBeforeMs - b.notBeforeMs
        return isFront ? byProof || byRest : byRest || byProof
      })[0]
  }

  async #download(source: Source, asked: Range): Promise<void> {
    let range = asked
    const { from } = range
    // Request only the blocks that this peer has. Another peer gets the rest of the range.
    const end = Math.min(range.end, source.finalHeight + 1)
    let startedMs = this.#ports.elapsedMs()
    let next = from
    let isCrowded = false
    try {
      for await (const received of this.#ports.downloadBlocks(source.peer, { from, count: end - from })) {
        if (received.block.header.height !== next || next === end) {
          this.#ports.reportPeer(source.peer, 'sent blocks that were not requested')
          break
        }
        // If the range is no longer in the list, another peer has taken it over or the tip has passed it.
        const current = this.#ranges.includes(range)
          ? range
          : this.#reclaim(source.peer, next, this.#ports.elapsedMs() - startedMs)
        if (current === undefined || next >= current.end) break
        range = current
        next += 1
        this.#arrived(source, range, received)
        const arrivedMs = this.#ports.elapsedMs()
        const linkMs = Math.min(
          (arrivedMs - startedMs) / (next - from),
          sizeOf(received) / slowLinkBytesPerMs,
        )
        if (linkMs > 5 * stallTimeoutMinMs) this.#stallTimeoutMs = Math.max(this.#stallTimeoutMs, 3 * linkMs)
        isCrowded = next < end && !(await this.#roomFor(range))
        // Time spent on local backpressure does not count against the peer.
        startedMs += this.#ports.elapsedMs() - arrivedMs
        if (isCrowded || this.#ports.elapsedMs() - startedMs > rangeMaxMs) break
      }
    } catch (error) {
      // The blocks received so far are used, and another peer gets the rest.
      this.#ports.onDownloadFailed?.(source.peer, error)
    }
    source.isBusy = false
    const isCurrent = this.#ranges.includes(range)
    if (next < end && !isCrowded && isCurrent) source.notBeforeMs = this.#ports.elapsedMs() + penaltyMs
    if (isCurrent) this.#ended(range, next)
    this.#advance()
  }

  #arrived(source: Source, range: Range, received: ReceivedBlock): void {
    source.isProven = true
    // The peer that replaced a stalled one delivered first, so this node's link did not cause the stall.
    if (range.stallTimeoutMs > stallTimeoutMinMs) this.#stallTimeoutMs = stallTimeoutMinMs
    range.waiting.push({ received, previous: range.last, verified: undefined })
    range.last = received.block
    this.#waitingBytes += sizeOf(received)
    this.#advance()
  }

  /** Pre-verifies waiting blocks in height order if this node is far behind. Dropped blocks are skipped. */
  #verifyAhead(): void {
    if (this.#ports.verifyAhead === undefined) return
    if (this.bestHeight - this.#ports.tipHeight() <= rangeBlocks) return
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
      block.verified = this.#ports.verifyAhead(block.received, block.previous).then(done, done)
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
    return range === this.#ranges.find(({ state }) => state !== 'downloaded')
  }

  /** Whether the range may receive another block before the waiting ones are applied. Always true if nothing can be
   *  applied until that block arrives.
   *  @param part the fraction of `waitingMaxBytes` to use as the limit. A range that is not next in line starts only
   *  below a lower limit, so that a full buffer is less likely to cut its download off. */
  #hasRoomFor(range: Range, part = 1): boolean {
    if (range === this.#ranges[0] && range.waiting.length === 0) return true
    return this.#waitingBytes < waitingMaxBytes * part
  }

  /** Ends the range before `next`, because no more blocks will come. */
  #ended(range: Range, next: Height): void {
    const at = this.#ranges.indexOf(range)
    if (next === range.from) {
      this.#ranges[at] = rangeOf(range.from, range.end)
      return
    }
    if (next < range.end) this.#ranges.splice(at + 1, 0, rangeOf(next, range.end))
    range.end = next
    range.state = 'downloaded'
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
          this.#refuse(front.peer, result.refused)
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
    if (done !== undefined) this.#waitingBytes -= sizeOf(done.received)
    range.from += 1
    this.#notifyOfRoom()
  }

  /** Drops all downloaded blocks and penalizes the peer. Sync restarts at the tip, from another peer. */
  #refuse(peer: PeerId | undefined, reason: string): void {
    this.#keepRanges([])
    if (peer === undefined) return
    this.#ports.reportPeer(peer, `a block that cannot be final: ${reason}`)
    const source = this.#sources.get(peer)
    if (source === undefined) return
    source.notBeforeMs = this.#ports.elapsedMs() + penaltyMaxMs
    source.isProven = false
  }
}

function rangeOf(from: Height, end: Height, stallTimeoutMs = stallTimeoutMinMs): Range {
  const heldUp = { heldUpMs: 0, heldUpSinceMs: undefined, stallTimeoutMs }
  return { from, end, waiting: [], last: undefined, state: 'waiting', peer: undefined, ...heldUp }
}

/** Approximate memory use of a block. Small messages and signatures take far more than their encoded size. */
function sizeOf({ block, finalization, batches }: ReceivedBlock): number {
  let size = finalization.signatures.length * signatureBytes
  for (const { bytes, entries } of block.commitments) size += bytes.length + entries.length * signatureBytes
  for (const { bytes, messages } of batches)
    size += bytes.length + batchBytes + messages.length * messageBytes
  return size
}
