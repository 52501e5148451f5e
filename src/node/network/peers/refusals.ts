// Records the peers that this node has refused, so that its operator can see which to add to the allowlist.
// Peer ids are free to create, so both the record and the logging are bounded.
import type { PeerId, TimeMs } from '../../../core/types/index.ts'
import { BoundedSet } from '../../../util/bounded-set.ts'
import type { NetworkLogger, RefusedPeer } from '../ports.ts'

const keptMax = 16
const loggedIdsMax = 1_000
const linesPerMinute = 10

export class Refusals {
  readonly #log: NetworkLogger
  readonly #logged = new BoundedSet(loggedIdsMax)
  #lineTimes: TimeMs[] = []
  #latest: readonly RefusedPeer[] = []

  constructor(log: NetworkLogger) {
    this.#log = log
  }

  /** The most recently refused peers, newest first, each listed once. */
  get latest(): readonly RefusedPeer[] {
    return this.#latest
  }

  note(peer: PeerId, host: string, time: TimeMs, isDenied = false): void {
    const others = this.#latest.filter((each) => each.peer !== peer)
    this.#latest = [{ peer, host, time }, ...others].slice(0, keptMax)
    this.#lineTimes = this.#lineTimes.filter((each) => Math.abs(time - each) < 60_000)
    if (this.#logged.has(peer) || this.#lineTimes.length >= linesPerMinute) return
    this.#logged.add(peer)
    this.#lineTimes.push(time)
    const why = isDenied ? 'on the denylist' : 'neither a validator nor on the allowlist'
    this.#log.info({ peer, host }, `refused a peer that is ${why}`)
  }
}
