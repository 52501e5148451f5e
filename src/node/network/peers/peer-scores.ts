// Peer scoring: per-peer rate limits, penalty points for invalid data, and bans. Decides when to disconnect a peer and
// leaves the disconnecting to the caller. The clock is injected.
import type { PeerId } from '../../../core/types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { TokenBucket } from '../../../util/token-bucket.ts'

export interface PeerScoreRules {
  readonly framesPerSecond: number
  readonly bytesPerSecond: number
  readonly banMs: number
  readonly trustedBanMs: number
}

export interface PeerScoresOptions {
  readonly rules: PeerScoreRules
  /** Whether a peer is a validator or listed. */
  readonly isTrusted: (peer: PeerId) => boolean
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
  /** Called when a peer reaches the penalty limit and is banned. */
  readonly onBanned: (peer: PeerId, reason: string) => void
}

/** A peer is disconnected at this many points, reached by ten faults in quick succession. Points halve every minute, so
 *  rare faults are forgiven. That decay also keeps ten faults slightly below ten points, which is why the limit is
 *  lower. */
export const pointsMax = 9.5
const pointsHalfLifeMs = 60_000
/** Frames over the rate limit are dropped. Only a sustained flood of 2,000 disconnects a peer. */
const overRatePoints = pointsMax / 2_000
/** A peer may send this many seconds' worth of its rate limit in one burst, because a stalled process sends its
 *  backlog all at once. */
const burstSeconds = 4
/** Per-message overhead, charged as bytes: decoding, hashing and lookups take 1 to 2 µs. At 64 MiB/s this limits a peer
 *  to a quarter of a core instead of more than a whole one. */
const messageCostBytes = 512
/** Per-peer limit in requests/s, across all protocols. */
const requestsPerSecond = 100
/** Maximum peers tracked, at 1 KB each. The least recently active are evicted first. */
const recordsMax = 2_000
/** Maximum concurrent bans. Beyond that, the oldest is lifted early. */
const bansMax = 10_000

/** Batches, which anyone can create, have a separate rate limit so that they cannot crowd out votes. */
export type RateClass = 'batches' | 'votes'

interface Rate {
  readonly frames: TokenBucket
  readonly bytes: TokenBucket
}

interface Record extends Readonly<globalThis.Record<RateClass, Rate>> {
  readonly requests: TokenBucket
  points: number
  pointsAt: number
  invalidCount: number
}

export class PeerScores {
  readonly #options: PeerScoresOptions
  /** Least recently active peer first. */
  readonly #records = new BoundedMap<PeerId, Record>(recordsMax)
  /** Expiry time of each ban. */
  readonly #bans = new BoundedMap<PeerId, number>(bansMax)

  constructor(options: PeerScoresOptions) {
    this.#options = options
  }

  /** Whether a frame of this size is within the peer's rate limit. A sustained flood disconnects an untrusted peer. */
  allowFrame(peer: PeerId, sizeBytes: number, rateClass: RateClass): boolean {
    const record = this.#recordOf(peer)
    const now = this.#options.now()
    const { frames, bytes } = record[rateClass]
    if (frames.take(1, now) && bytes.take(sizeBytes, now)) return true
    this.#onFlood(peer, record, 'a flood of frames')
    return false
  }

  /** Like `allowFrame`, for the number of messages in a batch, before the batch is decoded. Messages are charged
   *  separately, because tiny ones cost far more CPU time than their size suggests. */
  allowMessages(peer: PeerId, count: number): boolean {
    const record = this.#recordOf(peer)
    if (record.batches.bytes.take(count * messageCostBytes, this.#options.now())) return true
    this.#onFlood(peer, record, 'a flood of messages')
    return false
  }

  /** Like `allowFrame`, for a request. */
  allowRequest(peer: PeerId): boolean {
    const record = this.#recordOf(peer)
    if (record.requests.take(1, this.#options.now())) return true
    this.#onFlood(peer, record, 'a flood of requests')
    return false
  }

  /** Penalizes a peer for data that no honest peer sends. */
  penalize(peer: PeerId, reason: string, points = 1): void {
    const record = this.#recordOf(peer)
    record.invalidCount += 1
    this.#addPoints(peer, record, { points, reason })
  }

  /** Bans a peer for a given time. */
  ban(peer: PeerId, durationMs: number): void {
    this.#bans.set(peer, this.#options.now() + durationMs)
  }

  isBanned(peer: PeerId): boolean {
    const until = this.#bans.get(peer)
    if (until === undefined) return false
    if (until > this.#options.now()) return true
    this.#bans.delete(peer)
    return false
  }

  /** Current penalty points: 0 is good, and `pointsMax` disconnects. */
  pointsOf(peer: PeerId): number {
    const record = this.#records.get(peer)
    return record === undefined ? 0 : this.#decayed(record)
  }

  invalidCountOf(peer: PeerId): number {
    return this.#records.get(peer)?.invalidCount ?? 0
  }

  /** An honest validator or sentry may relay other peers' floods, so its excess frames are dropped without penalty. */
  #onFlood(peer: PeerId, record: Record, reason: string): void {
    if (!this.#options.isTrusted(peer)) this.#addPoints(peer, record, { points: overRatePoints, reason })
  }

  #addPoints(peer: PeerId, record: Record, { points, reason }: { points: number; reason: string }): void {
    record.points = this.#decayed(record) + points
    record.pointsAt = this.#options.now()
    if (record.points < pointsMax || this.isBanned(peer)) return

    // The peer starts with zero points after the ban.
    record.points = 0
    const { banMs, trustedBanMs } = this.#options.rules
    this.ban(peer, this.#options.isTrusted(peer) ? trustedBanMs : banMs)
    this.#options.onBanned(peer, reason)
  }

  #decayed({ points, pointsAt }: Record): number {
    return points * 0.5 ** ((this.#options.now() - pointsAt) / pointsHalfLifeMs)
  }

  #recordOf(peer: PeerId): Record {
    const record = this.#records.get(peer) ?? this.#newRecord()
    this.#records.set(peer, record)
    return record
  }

  #newRecord(): Record {
    const { framesPerSecond, bytesPerSecond } = this.#options.rules
    const rate = () => ({ frames: this.#bucket(framesPerSecond), bytes: this.#bucket(bytesPerSecond) })
    return {
      batches: rate(),
      votes: rate(),
      requests: this.#bucket(requestsPerSecond),
      points: 0,
      pointsAt: this.#options.now(),
      invalidCount: 0,
    }
  }

  #bucket(perSecond: number): TokenBucket {
    return new TokenBucket({ perSecond, capacity: perSecond * burstSeconds }, this.#options.now())
  }
}
