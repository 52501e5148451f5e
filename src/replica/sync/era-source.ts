// Peer selection and retries for state sync: tries peers in turn until one has the requested data. The caller verifies
// each response and throws `WrongAnswer` to have the peer penalized.
import { mark } from '../../util/marks.ts'
import type { PeerId } from '../../types/index.ts'
import type { Clock, Log, Transport } from '../ports.ts'
import { askPeer } from '../peers/asking.ts'

/** Thrown after `stop`, or when no peer has the requested data any more. */
export class SourceEnded extends Error {}

export interface EraSourceOptions {
  readonly transport: Pick<Transport, 'peers' | 'reportPeer'>
  readonly clock: Pick<Clock, 'schedule'>
  readonly log: Log
  /** Number of rounds through all peers before giving up. By then the chain has advanced, so the caller starts over. */
  readonly roundsMax?: number
}

/** Delay between rounds. */
const pauseMs = 1_000
const defaultRounds = 60

export class EraSource {
  readonly #options: EraSourceOptions
  /** Peers that have delivered, most recent first. */
  #proven: readonly PeerId[] = []
  /** The last peer that delivered. */
  #last: PeerId | undefined
  #isStopped = false

  constructor(options: EraSourceOptions) {
    this.#options = options
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Tries peers in turn until one has the data.
   *  @param ask asks one peer; returns undefined if that peer does not have the data.
   *  @throws SourceEnded */
  ask<T>(what: string, ask: (peer: PeerId) => Promise<T | undefined>): Promise<T> {
    return this.#inRounds(what, async () => {
      for (const peer of this.#inOrder()) {
        const answer = await this.#try(what, peer, ask)
        if (answer === undefined) continue
        if (peer !== (this.#last ?? peer)) mark('a joining node asked another peer for the rest')
        this.#last = peer
        this.#proven = [peer, ...this.#proven.filter((other) => other !== peer)]
        return answer
      }
      return undefined
    })
  }

  /** Asks every peer, because each may have only part of the data.
   *  @throws SourceEnded if stopped, or if no peer responds. */
  async askAll(what: string, ask: (peer: PeerId) => Promise<true>): Promise<void> {
    await this.#inRounds(what, async () => {
      let hasAnswer: true | undefined
      for (const peer of this.#inOrder()) hasAnswer = (await this.#try(what, peer, ask)) ?? hasAnswer
      return hasAnswer
    })
  }

  async #inRounds<T>(what: string, round: () => Promise<T | undefined>): Promise<T> {
    const { clock, roundsMax = defaultRounds } = this.#options
    for (let rounds = 0; rounds < roundsMax; rounds += 1) {
      const answer = await round()
      if (answer !== undefined) return answer
      await new Promise<void>((resolve) => {
        clock.schedule(pauseMs, resolve)
      })
    }
    throw new SourceEnded(`no peer has ${what}`)
  }

  /** Asks one peer. Undefined if the peer does not have the data, or the request fails. */
  async #try<T>(
    what: string,
    peer: PeerId,
    ask: (peer: PeerId) => Promise<T | undefined>,
  ): Promise<T | undefined> {
    if (this.#isStopped) throw new SourceEnded('stopped')
    const answer = await askPeer(this.#options, { peer, what }, () => ask(peer))
    if (answer === undefined) this.#proven = this.#proven.filter((other) => other !== peer)
    return answer
  }

  #inOrder(): readonly PeerId[] {
    const connected = this.#options.transport.peers().map(({ peerId }) => peerId)
    const proven = this.#proven.filter((peer) => connected.includes(peer))
    return [...proven, ...connected.filter((peer) => !proven.includes(peer))]
  }
}
