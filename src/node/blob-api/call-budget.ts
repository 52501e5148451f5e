// Applies the node's read budget to calls. They wait for as long as their client does, because Celestia's clients do
// not retry.
import type { Lane, ReadBudget, Reader, Turn } from '../api/budget/read-budget.ts'
import { bytesOf } from '../api/pieces.ts'
import type { Height } from '../../core/types/index.ts'
import { type Pace, unpaced } from '../../util/steps.ts'
import type { Reading } from './calls.ts'
import { RpcError, tooManyRequests } from './errors.ts'

/** The budget, and the share of one request or batch. */
export interface Reads {
  readonly budget: ReadBudget
  readonly reader: Reader
}

/** The call of each request or batch that has a large read. */
const largeCalls = new WeakMap<Reader, CallBudget>()

export class CallBudget implements Reading {
  readonly #reads: Reads
  #turn: Turn | undefined

  constructor(reads: Reads) {
    this.#reads = reads
  }

  async begin(lane: Lane): Promise<Pace> {
    this.end()
    if (lane === 'large') {
      // A batch is sent as a whole, so its second large read would wait for the first one's reply for ever.
      if ((largeCalls.get(this.#reads.reader) ?? this) !== this) throw new RpcError(tooManyRequests)
      largeCalls.set(this.#reads.reader, this)
    }
    this.#turn = await this.#reads.reader.begin(lane, 'stream')
    // A batch is sent as a whole, so it would otherwise wait for memory that only it can release.
    if (this.#reads.reader.isFull()) throw new RpcError(tooManyRequests)
    return this.#turn
  }

  laneFrom(from: Height, tipHeight: Height): Lane {
    return this.#reads.budget.laneFrom(from, tipHeight)
  }

  /** Serializes a result and ends the turn. The bytes count as memory until they are released or the reader closes. */
  async finish(pieces: Iterable<string>): Promise<{ readonly bytes: Buffer; readonly release: () => void }> {
    const bytes = await bytesOf(pieces, this.#turn ?? unpaced)
    const release = this.#reads.reader.hold(bytes)
    this.end()
    return { bytes, release }
  }

  end(): void {
    this.#turn?.end()
    this.#turn = undefined
  }
}
