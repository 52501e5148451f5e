// The downloads of state sync and repair: runs a caller's attempt against peers that core/sync/race.ts chooses, and retries
// in rounds. The attempt verifies each response, and throws `WrongAnswer` to have the peer penalized.
import { Race, Sources, Transfer } from '../../../core/sync/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import { mark } from '../../../util/marks.ts'
import { askPeer } from '../peers/asking.ts'
import type { Clock, Log, Transport } from '../ports.ts'
import { type Attempt, Attempts, type ChainRequest } from './attempts.ts'

/** Thrown after `stop`, or when no peer has the requested data any more. */
export class SourceEnded extends Error {}

/** Resolves to undefined instead of rejecting with `SourceEnded`. */
export function unlessEnded<T>(download: Promise<T>): Promise<T | undefined> {
  return download.catch((error: unknown) => {
    if (error instanceof SourceEnded) return undefined
    throw error
  })
}

/** Pseudo peer id for the local disk. */
export const localDisk = 'disk' as PeerId

export interface PeerSourceOptions {
  readonly transport: Pick<Transport<ChainRequest>, 'peers' | 'ask' | 'reportPeer' | 'roundTripMs'>
  /** Without `elapsedMs`, nothing is measured or hedged, as suits a check that reads only the disk. */
  readonly clock: Pick<Clock, 'schedule'> & Partial<Pick<Clock, 'elapsedMs'>>
  readonly log: Log
  /** Number of rounds through all peers before giving up. By then the chain has advanced, so the caller starts over. */
  readonly roundsMax?: number
  /** Whether the chain has advanced so far that a download which no peer serves is not worth another round. */
  readonly isOutdated?: () => boolean
}

/** Delay between rounds. */
const pauseMs = 1_000
const defaultRounds = 60

const stoppedClock = { elapsedMs: () => 0, schedule: () => () => undefined }

export class PeerSource {
  /** While set, no peer is asked. */
  isPaused = false
  readonly #options: PeerSourceOptions
  readonly #sources: Sources
  /** Connected peers, in the order of preference. */
  #known: readonly PeerId[] = []
  /** The last peer that delivered. */
  #last: PeerId | undefined
  /** Ends a download in progress. */
  readonly #interrupts = new Set<() => void>()
  #isStopped = false

  constructor(options: PeerSourceOptions) {
    const { clock, transport } = options
    this.#options = options
    this.#sources = new Sources({
      clock: isTimed(clock) ? clock : stoppedClock,
      roundTripMs: (peer) => transport.roundTripMs?.(peer),
    })
  }

  stop(): void {
    this.#isStopped = true
    for (const interrupt of this.#interrupts) interrupt()
  }

  /** Resolves to the result of the first attempt that has one. Several may be in progress, but only one runs between
   *  two of its waits for a peer, and none runs after the result.
   *  @param attempt returns undefined if the peer did not complete the download. That peer is asked again in this
   *  round only if the download has advanced.
   *  @param rounds lowers `roundsMax`.
   *  @throws SourceEnded */
  async ask<T>(what: string, attempt: Attempt<T>, rounds = Number.POSITIVE_INFINITY): Promise<T> {
    const { clock, roundsMax = defaultRounds } = this.#options
    for (let left = Math.min(roundsMax, rounds); !this.#isStopped;) {
      const attempts = new Attempts(this.#options.transport)
      const result = this.isPaused ? undefined : await this.#round(what, attempt, attempts)
      if (result !== undefined) return result
      left = attempts.progress > 0 ? Math.min(roundsMax, rounds) - 1 : left - 1
      if (left <= 0 || this.#isStopped || this.#options.isOutdated?.()) break
      await new Promise<void>((resolve) => {
        clock.schedule(pauseMs, resolve)
      })
    }
    throw new SourceEnded(this.#isStopped ? 'stopped' : `no peer has ${what}`)
  }

  /** Asks all peers at once, for what any of them may lack or withhold. Waits only as long as a healthy peer at a typical
   *  distance needs, or while some peer makes progress. */
  async askAll(what: string, attempt: Attempt<unknown>): Promise<void> {
    const sources = this.#sources
    const peers = this.#connected()
    const patiences = peers.map((peer) => sources.patienceMs(peer)).sort((a, b) => a - b)
    const waitMs = 2 * (patiences[Math.floor(peers.length / 2)] ?? 0)
    const attempts = new Attempts(this.#options.transport)
    const transfers = peers.map((peer) => new Transfer(sources, peer))
    const asked = transfers.map((transfer) =>
      askPeer(this.#options, { peer: transfer.peer, what }, () => attempts.run(transfer, attempt)),
    )
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    Promise.all(asked).then(resolve, reject)
    let cancelTimer = () => {}
    const wait = (before: number) => {
      const check = () => (attempts.progress > before ? wait(attempts.progress) : resolve(undefined))
      cancelTimer = sources.clock.schedule(waitMs, check)
    }
    wait(0)
    try {
      await promise
    } finally {
      cancelTimer()
      for (const transfer of transfers) transfer.cancel()
      await attempts.settled
    }
  }

  /** Asks peers until one completes the download, or all have failed since it last advanced. */
  async #round<T>(what: string, attempt: Attempt<T>, attempts: Attempts): Promise<T | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
    /** The download's progress when each peer last failed. */
    const failedAt = new Map<PeerId, number>()
    const request = async (transfer: Transfer) => {
      const { peer, signal } = transfer
      const before = attempts.progress
      const completing: Attempt<true> = async (_, line) => {
        const result = await attempt(peer, line)
        if (result === undefined) return true
        line.onProgress()
        race.end(transfer)
        resolve(result)
        return true
      }
      const hasReplied = await askPeer(this.#options, { peer, what }, () =>
        attempts.run(transfer, completing),
      )
      if (transfer.progressMs !== undefined) this.#noteDelivery(peer)
      // A peer that sent only duplicates has not failed.
      const isHelpful = hasReplied === true && transfer.hasRecords && attempts.progress > before
      if (!isHelpful && !signal.aborted) failedAt.set(peer, attempts.progress)
    }
    const endIfIdle = () => (race.isRunning ? undefined : resolve(undefined))
    const race: Race = new Race(this.#sources, {
      candidates: () => this.#connected().filter((peer) => failedAt.get(peer) !== attempts.progress),
      request: (transfer) =>
        request(transfer).catch((error: unknown) => {
          race.end()
          reject(error)
        }),
      onEnded: endIfIdle,
    })
    const interrupt = () => resolve(undefined)
    this.#interrupts.add(interrupt)
    race.advance()
    endIfIdle()
    try {
      return await promise
    } finally {
      this.#interrupts.delete(interrupt)
      race.end()
      await attempts.settled
    }
  }

  #noteDelivery(peer: PeerId): void {
    if (peer !== (this.#last ?? peer)) mark('a joining node asked another peer for the rest')
    this.#last = peer
  }

  /** The disk and validators first, and new peers last, because anyone can create them. */
  #connected(): readonly PeerId[] {
    const peers = this.#options.transport.peers()
    const connected = new Set(peers.map(({ peerId }) => peerId))
    const first = peers.filter(({ peerId, validator }) => validator !== null || peerId === localDisk)
    const older = this.#known.filter((peer) => connected.has(peer))
    this.#known = [...new Set([...first.map(({ peerId }) => peerId), ...older, ...connected])]
    return this.#known
  }
}

function isTimed(clock: PeerSourceOptions['clock']): clock is Pick<Clock, 'schedule' | 'elapsedMs'> {
  return clock.elapsedMs !== undefined
}
