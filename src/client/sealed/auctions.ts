// A reader's state: the bids of one namespace by deadline, and the calls that they still need (docs/protocol.md, Z8 and
// Z9). It does no I/O and reads no clock.
import { signedLifeBlocks, verifySignedMessage } from '../index.ts'
import {
  decodeAnswer,
  decodeCall,
  decodeEnvelope,
  encodeCall,
  messageIdOf,
  sealedKindOf,
} from '../../core/codec/index.ts'
import type { NamespaceMessage, SpanBlock, Trust } from '../../proofs/index.ts'
import type { Message, MessageId, TimeMs } from '../../core/types/index.ts'
import { callOverheadBytes, peekSealed, type SealingTrust } from './scheme.ts'
import { type Outcome, type Tally, tallyOf } from './tally.ts'

/** A sealed message that became final before its deadline. */
export type Bid = Outcome & {
  readonly id: MessageId
  readonly height: number
  readonly index: number
  /** Public key; absent unless it is a valid signed message. */
  readonly sender?: string
}

/** All bids with one deadline, in chain order. */
export interface Round {
  /** The deadline, in milliseconds since the Unix epoch. */
  readonly opensAt: number
  /** A `Bid` has `id`, `height`, `index` and `verdict` (`opened`, `invalid` or `pending`); `content` if it is opened, and
   *  `sender` if it is validly signed. */
  readonly bids: readonly Bid[]
}

/** A message of the auction's namespace that is not a bid. Calls and answers are not reported. */
export interface SkippedMessage extends NamespaceMessage {
  readonly height: number
  /** `too-early`: before its round's window. `duplicate`: a replay of a bid. `unlisted`: `senders` refused its key. */
  readonly reason:
    | 'not-sealed'
    | 'other-deadline'
    | 'too-early'
    | 'duplicate'
    | 'not-signed'
    | 'bad-expiry'
    | 'bad-signature'
    | 'unlisted'
    | 'late'
    | 'other-validators'
    | 'invalid'
    | 'before-announcement'
    | 'bad-announcement'
  /** The deadline that a sealed message claims. */
  readonly opensAt?: number | undefined
  /** What is wrong with a `bad-announcement`. */
  readonly detail?: string
}

export interface AuctionRules {
  /** Whether bids for this deadline count. */
  readonly counts: (opensAt: TimeMs) => boolean
  /** In rounds: how long before its deadline a round's window starts. */
  readonly windowMs?: number
  readonly senders?: ((key: string, height: number) => boolean) | undefined
  readonly onSkip?: ((skipped: SkippedMessage) => void) | undefined
}

interface Callable {
  /** Monotonic time of the next call; undefined before the first. */
  callAtMs?: number
}

interface HeldBid extends Callable {
  readonly origin: Omit<Bid, keyof Outcome>
  readonly message: NamespaceMessage['message']
  readonly sizeBytes: number
  readonly tally: Tally
  readonly auction: Auction
  /** Whether a block at or after the deadline has its call, so that validators owe an answer. */
  isCalled?: boolean
}

/** An auction has a call of its own: the empty call, which makes an idle chain produce a block past the deadline. */
interface Auction extends Callable {
  readonly opensAt: TimeMs
  readonly bids: HeldBid[]
  /** Monotonic time at which this reader first saw that the deadline had passed. */
  dueAtMs?: number
}

/** A bid also counts in this many blocks before the first one that reaches its window (Z8). A block may be dated long
 *  before its messages were sent, because a returning validator signs its commitments for two heights in advance (K3),
 *  and with one Byzantine time these can make up the median. Every honest commitment for the second block after a bid is
 *  signed when the bid is final, so that block's time is no earlier than the slowest honest clock was then. */
export const blocksBeforeWindow = 2

const callAgainMs = 5_000
/** Limits of one request. As base64 it stays below the 1 MiB that proxies allow by default. */
const callsMax = 256
const callsMaxBytes = 640 * 1024
/** Memory limit for held bids. Each bid is charged its size plus `bookkeepingBytes`. */
const heldMaxBytes = 256 * 1024 * 1024
const bookkeepingBytes = 2_048

export class Auctions {
  readonly #rules: AuctionRules
  readonly #auctions = new Map<TimeMs, Auction>()
  readonly #bids = new Map<MessageId, HeldBid>()
  /** The bids of the last blocks whose window no block has reached yet, in chain order. */
  readonly #early: HeldBid[] = []
  /** A cache for `#earliest`, which every empty call needs. */
  #knownEarliest: Auction | undefined
  #heldBytes = 0
  /** The time of the last block that was added. */
  #time: TimeMs

  constructor(rules: AuctionRules, time: TimeMs) {
    this.#rules = rules
    this.#time = time
  }

  /** The earliest auction so far, complete or not. */
  get first(): (Round & { readonly dueAtMs: number | undefined }) | undefined {
    const auction = this.#earliest()
    return auction && { ...roundOf(auction), dueAtMs: auction.dueAtMs }
  }

  /** The tallies of the earliest auction's bids that are pending despite a call. */
  get unanswered(): Tally[] {
    const bids = this.#earliest()?.bids ?? []
    return bids.filter((bid) => bid.isCalled && isPending(bid)).map(({ tally }) => tally)
  }

  /** Makes an auction exist even if nobody bids. */
  expect(opensAt: TimeMs): Auction {
    const auction = this.#auctions.get(opensAt) ?? { opensAt, bids: [] }
    this.#auctions.set(opensAt, auction)
    if (opensAt < (this.#knownEarliest?.opensAt ?? -Infinity)) this.#knownEarliest = auction
    return auction
  }

  /** A block that has been left out before this one, but whose time decides whether a bid counts. */
  heightNeededBefore(block: Pick<SpanBlock, 'height' | 'time'>): number | undefined {
    const bid = this.#early.find((each) => this.#isInWindow(each.auction.opensAt, block.time))
    const height = (bid?.origin.height ?? Infinity) + blocksBeforeWindow
    return height < block.height ? height : undefined
  }

  /** Processes a later block. Blocks without messages may be left out, except that of `heightNeededBefore`.
   *  @param trust must include the block's validator set.
   *  @throws RangeError if too many bids are held. */
  add(trust: Trust & SealingTrust, block: SpanBlock, nowMs: number): void {
    this.#time = block.time
    for (const bid of this.#early.splice(0)) {
      if (this.#isInWindow(bid.auction.opensAt, block.time)) continue
      if (block.height < bid.origin.height + blocksBeforeWindow) this.#early.push(bid)
      else this.#dropEarly(bid)
    }
    for (const each of block.messages) {
      const { data } = each.message
      const answer = decodeAnswer(data)
      if (answer !== undefined) {
        const bid = this.#bids.get(answer.id)
        if (bid !== undefined && bid.origin.height < block.height) bid.tally.add(answer)
      } else if (sealedKindOf(data) === 'call') this.#noteCall(trust, decodeCall(data), nowMs)
      else {
        const opensAt = peekSealed(each.message)?.opensAt
        const reason = opensAt === undefined ? 'not-sealed' : this.#addBid(trust, { ...each, opensAt }, block)
        if (reason !== undefined) this.#rules.onSkip?.({ ...each, height: block.height, reason, opensAt })
      }
    }
  }

  /** Removes and returns the earliest auction if no bid can be added to it and all are decided. */
  takeComplete(): Round | undefined {
    return this.#earliest()?.bids.some(isPending) ? undefined : this.takeClosed()
  }

  /** Like `takeComplete`, even if bids are pending. */
  takeClosed(): Round | undefined {
    const auction = this.#earliest()
    if (auction === undefined || auction.opensAt > this.#time) return undefined
    this.#remove(auction)
    for (const bid of auction.bids) this.#release(bid)
    return roundOf(auction)
  }

  /** The data of the calls to send now, the longest waiting first.
   *  @param maxMessageBytes the chain's current limit. One call above it would get the whole request refused. */
  takeCalls({
    wallMs,
    nowMs,
    maxMessageBytes,
  }: {
    wallMs: TimeMs
    nowMs: number
    maxMessageBytes: number
  }): Uint8Array[] {
    const wanted: (Auction | HeldBid)[] = []
    for (const auction of this.#inOrder()) {
      if (auction.opensAt > Math.max(wallMs, this.#time)) break
      auction.dueAtMs ??= nowMs
      const bids = auction.bids.filter(
        (bid) => isPending(bid) && bid.sizeBytes + callOverheadBytes <= maxMessageBytes,
      )
      for (const bid of bids) wanted.push(bid)
      if (bids.length === 0 && auction.opensAt > this.#time) wanted.push(auction)
    }
    const ready = wanted.filter(({ callAtMs = nowMs }) => callAtMs <= nowMs)
    const calls: Uint8Array[] = []
    let sizeBytes = 0
    for (const each of ready.sort((a, b) => (a.callAtMs ?? 0) - (b.callAtMs ?? 0)).slice(0, callsMax)) {
      const call = encodeCall('message' in each ? each.message : undefined)
      sizeBytes += call.length
      if (sizeBytes > callsMaxBytes) break
      each.callAtMs = nowMs + callAgainMs
      calls.push(call)
    }
    return calls
  }

  /** Returns the reason if the sealed message is not a bid. */
  #addBid(
    trust: Trust & SealingTrust,
    { id, index, message, opensAt }: NamespaceMessage & { readonly opensAt: TimeMs },
    block: SpanBlock,
  ): SkippedMessage['reason'] | undefined {
    const { counts, senders } = this.#rules
    const { height, time } = block
    if (!counts(opensAt)) return 'other-deadline'
    // In a chain with eras anybody can replay an unsigned bid. It still counts once.
    if (this.#bids.has(id)) return 'duplicate'
    // A signed message needs a valid signature, which `tallyOf` checks below, and a valid expiry, checked here.
    const blocksLeft = (message.expiresAt ?? -1) - height
    const claimed = decodeEnvelope(message.data)?.sender
    const sender = blocksLeft >= 0 && blocksLeft < signedLifeBlocks ? claimed : undefined
    if (senders !== undefined) {
      if (sender === undefined) return claimed === undefined ? 'not-signed' : 'bad-expiry'
      if (!senders(sender, height)) return 'unlisted'
    }
    const tally = tallyOf(trust, message, block)
    if (tally === 'invalid' && sender !== undefined && !verifySignedMessage({ trust, message, height }).ok)
      return 'bad-signature'
    if (typeof tally === 'string') return tally
    const { sizeBytes } = tally
    this.#heldBytes += sizeBytes + bookkeepingBytes
    if (this.#heldBytes > heldMaxBytes)
      throw new RangeError(
        'more than 256 MiB of sealed messages wait to be opened: accept only listed senders',
      )
    const auction = this.expect(opensAt)
    const origin = { id, height, index, ...(sender === undefined ? {} : { sender }) }
    const bid = { origin, message, sizeBytes, auction, tally }
    auction.bids.push(bid)
    this.#bids.set(id, bid)
    if (!this.#isInWindow(opensAt, time)) this.#early.push(bid)
    return undefined
  }

  #isInWindow(opensAt: TimeMs, time: TimeMs): boolean {
    return opensAt - time <= (this.#rules.windowMs ?? Infinity)
  }

  #dropEarly(bid: HeldBid): void {
    const { auction, message, origin } = bid
    const { opensAt, bids } = auction
    bids.splice(bids.indexOf(bid), 1)
    if (bids.length === 0) this.#remove(auction)
    this.#release(bid)
    const { id, height, index } = origin
    this.#rules.onSkip?.({ id, height, index, message, opensAt, reason: 'too-early' })
  }

  #release({ origin, sizeBytes }: HeldBid): void {
    this.#bids.delete(origin.id)
    this.#heldBytes -= sizeBytes + bookkeepingBytes
  }

  #noteCall(trust: Trust, called: Message | undefined, nowMs: number): void {
    const bid = called && this.#bids.get(messageIdOf(called, trust.sha256))
    const auction = called === undefined ? this.#earliest() : bid?.auction
    if (auction === undefined) return
    if (bid !== undefined && this.#time >= auction.opensAt) bid.isCalled = true
    const target: Callable = bid ?? auction
    // Another reader has already sent this call, so postpone ours. It is postponed only once, so that other readers'
    // calls cannot suppress it indefinitely.
    if (this.#time >= auction.opensAt) target.callAtMs ??= nowMs + callAgainMs
    // The call landed in a block before the deadline, because the local clock is ahead of block time. Retry with
    // exponential backoff: each wait is as long as all earlier waits together.
    else if (target.callAtMs !== undefined)
      target.callAtMs = Math.min(target.callAtMs, 2 * nowMs - (auction.dueAtMs ?? nowMs))
  }

  #remove(auction: Auction): void {
    this.#auctions.delete(auction.opensAt)
    if (auction === this.#knownEarliest) this.#knownEarliest = undefined
  }

  #earliest(): Auction | undefined {
    this.#knownEarliest ??= this.#inOrder()[0]
    return this.#knownEarliest
  }

  #inOrder(): Auction[] {
    return [...this.#auctions.values()].sort((a, b) => a.opensAt - b.opensAt)
  }
}

function isPending({ tally }: HeldBid): boolean {
  return tally.outcome.verdict === 'pending'
}

function roundOf({ opensAt, bids }: Auction): Round {
  return { opensAt, bids: bids.map(({ origin, tally }) => ({ ...origin, ...tally.outcome })) }
}
