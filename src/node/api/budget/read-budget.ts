// The budget of memory and main-thread time that all expensive reads of a node share (docs/run/overload.md). A read waits for
// a turn in its lane, works in slices, and its reply counts as memory until it has been sent.
import type { Height } from '../../../core/types/index.ts'
import type { Pace } from '../../../util/steps.ts'
import { FairQueue } from './fair-queue.ts'
import { Slices } from './slices.ts'
import { type Hold, type Payload, Unsent } from './unsent.ts'

/** Reads queue only behind others of their kind.
 *  - `single`: one block, message or key, or a short list.
 *  - `blob`: the blobs of one block, which a writer can make far larger than the block.
 *  - `large`: the same, once they have turned out to be large. One runs at a time, and none starts while a reply that is too
 *    large to be counted in full is unsent.
 *  - `live`: a range that starts at a recent block.
 *  - `backlog`: any other range. */
export type Lane = (typeof lanes)[number]
const lanes = ['single', 'blob', 'large', 'live', 'backlog'] as const

export interface ReadLimits {
  /** No read starts while unsent replies take this much. Backlog reads stop at three quarters. */
  readonly memoryBytes: number
  /** Concurrent reads in each lane. This bounds the memory of replies that are being built. */
  readonly turnsPerLane: number
  /** Waiting reads in each lane. A client with less than an equal share of them may still add one. */
  readonly waitingMax: number
  /** A request that has waited this long is refused. Clients and proxies commonly give up after 30 seconds. */
  readonly waitMaxMs: number
  /** While reads wait for memory, replies that have been unsent for this long may keep only a quarter of it. */
  readonly slowMs: number
  /** Monotonic clock, in milliseconds. */
  readonly now: () => number
}

/** The default for `memoryBytes`. */
export const readMemoryBytes = 128 * 1024 * 1024

const defaultLimits: ReadLimits = {
  memoryBytes: readMemoryBytes,
  turnsPerLane: 2,
  waitingMax: 4_000,
  waitMaxMs: 15_000,
  slowMs: 2_000,
  now: () => performance.now(),
}

/** A block is recent, and the chain is active, for this long after the block became final. */
const recentMs = 2_000
/** Pages are this much of their size while others wait, so that a round of 200 readers takes seconds. */
const contendedPageShare = 1 / 8
const sweepMs = 250
/** While `large` reads wait, a reply that holds them up has this long to leave. */
const oversizedSlowMs = 60_000

export interface ReadFigures {
  readonly waiting: Readonly<Record<Lane, number>>
  readonly unsentBytes: number
  readonly usedSeconds: number
  readonly refusedCount: number
  readonly disconnectedCount: number
}

/** The read was not served: the node is too busy, or its reader has left. */
export class ReadRefused extends Error {
  override readonly name = 'ReadRefused'
}

/** The part of a socket that the budget uses. */
export interface Connection {
  readonly destroyed?: boolean
  once(event: 'close', listener: () => void): unknown
  destroy?(): unknown
}

export interface Turn extends Pace {
  /** Charges for work on another thread. */
  spend(costMs: number): void
  /** Lets the next read start. Idempotent. */
  end(): void
}

/** The reads and replies of one request or stream. */
export interface Reader {
  /** Waits for a turn. A `request` is refused after `waitMaxMs`, whereas a `stream` waits on. @throws ReadRefused */
  begin(lane: Lane, kind?: 'request' | 'stream'): Promise<Turn>
  /** Counts a reply's memory until the returned function is called or the reader is closed. */
  hold(payload: Payload): () => void
  /** Whether its replies take half of the memory. */
  isFull(): boolean
  /** Gives up its turns, its position in any queue, and its memory. Closing the connection does the same. */
  close(): void
}

/** Does `work` in one turn. @throws ReadRefused */
export async function inTurn<T>(begun: Promise<Turn>, work: (pace: Pace) => Promise<T>): Promise<T> {
  const turn = await begun
  try {
    return await work(turn)
  } finally {
    turn.end()
  }
}

interface ConnectionState {
  readonly readers: Set<ReaderState>
  lastCostMs: number
}

interface ReaderState {
  readonly client: string
  readonly socket: Connection
  readonly connection: ConnectionState
  /** Waiting or running. */
  readonly reads: Set<Read>
  readonly holds: Set<Hold<ReaderState>>
}

interface Read {
  readonly reader: ReaderState
  readonly lane: Lane
  readonly deadlineMs: number
  /** Resolves with whether the read may start. */
  readonly decide: (isAdmitted: boolean) => void
}

export class ReadBudget {
  readonly #limits: ReadLimits
  readonly #slices: Slices
  readonly #unsent: Unsent<ReaderState>
  readonly #lanes = {
    single: newLane(),
    blob: newLane(),
    large: newLane(),
    live: newLane(),
    backlog: newLane(),
  }
  readonly #waiting = new Set<Read>()
  readonly #connections = new WeakMap<Connection, ConnectionState>()
  /** Oldest first. */
  readonly #recent: { readonly height: Height; readonly atMs: number }[] = []
  #sweeper: NodeJS.Timeout | undefined
  #refusedCount = 0
  #disconnectedCount = 0

  constructor(limits: Partial<ReadLimits> = {}) {
    this.#limits = { ...defaultLimits, ...limits }
    this.#slices = new Slices(this.#limits.now, () => this.#firstRecent() !== undefined)
    this.#unsent = new Unsent(this.#limits.memoryBytes / 4)
  }

  /** Call it for each final block. */
  noteBlock(height: Height): void {
    this.#firstRecent()
    this.#recent.push({ height, atMs: this.#limits.now() })
  }

  /** The lane of a range that starts at block `from`. */
  laneFrom(from: Height, tipHeight: Height): Lane {
    return from >= (this.#firstRecent() ?? tipHeight) ? 'live' : 'backlog'
  }

  /** @param client an account or an address. */
  open(client: string, socket: Connection): Reader {
    const connection = this.#connectionOf(socket)
    const reader: ReaderState = { client, socket, connection, reads: new Set(), holds: new Set() }
    if (socket.destroyed !== true) connection.readers.add(reader)
    return {
      begin: (lane, kind = 'request') =>
        this.#begin(reader, lane, kind === 'request' ? this.#limits.waitMaxMs : Number.POSITIVE_INFINITY),
      hold: (payload) => this.#hold(reader, payload),
      isFull: () =>
        [...reader.holds].reduce((sum, { payload }) => sum + payload.length, 0) >=
        this.#limits.memoryBytes / 2,
      close: () => this.#close([reader]),
    }
  }

  figures(): ReadFigures {
    const { single, blob, large, live, backlog } = this.#lanes
    return {
      waiting: {
        single: single.queue.size,
        blob: blob.queue.size,
        large: large.queue.size,
        live: live.queue.size,
        backlog: backlog.queue.size,
      },
      unsentBytes: this.#unsent.sizeBytes,
      usedSeconds: this.#slices.usedMs / 1000,
      refusedCount: this.#refusedCount,
      disconnectedCount: this.#disconnectedCount,
    }
  }

  #firstRecent(): Height | undefined {
    const oldestMs = this.#limits.now() - recentMs
    while ((this.#recent[0]?.atMs ?? oldestMs) < oldestMs) this.#recent.shift()
    return this.#recent[0]?.height
  }

  #connectionOf(socket: Connection): ConnectionState {
    const known = this.#connections.get(socket)
    if (known !== undefined) return known
    const connection: ConnectionState = { readers: new Set(), lastCostMs: 0 }
    this.#connections.set(socket, connection)
    // A pipelined response is not told that its connection has closed.
    socket.once('close', () => this.#close([...connection.readers]))
    return connection
  }

  async #begin(reader: ReaderState, lane: Lane, patienceMs: number): Promise<Turn> {
    const { queue } = this.#lanes[lane]
    const { now, waitingMax } = this.#limits
    if (!isOpen(reader)) throw readerLeft()
    if (queue.size >= waitingMax && queue.hasShare(reader.client)) throw this.#busy()
    const { promise: isAdmitted, resolve: decide } = Promise.withResolvers<boolean>()
    const read: Read = { reader, lane, deadlineMs: now() + patienceMs, decide }
    reader.reads.add(read)
    queue.push(reader.client, read, reader.connection.lastCostMs)
    this.#waiting.add(read)
    this.#admit()
    if (!(await isAdmitted)) throw isOpen(reader) ? this.#busy() : readerLeft()
    const turn = this.#turnOf(read)
    await turn.pause()
    return turn
  }

  #admit(): void {
    for (const lane of lanes) {
      const { queue, running } = this.#lanes[lane]
      while (this.#hasTurn(lane, running.size) && this.#hasMemory(lane)) {
        const read = queue.shift()
        if (read === undefined) break
        this.#waiting.delete(read)
        running.add(read)
        read.decide(true)
      }
    }
    if (this.#waiting.size > 0) this.#sweeper ??= setTimeout(() => this.#sweep(), sweepMs).unref()
  }

  #hasTurn(lane: Lane, runningCount: number): boolean {
    if (lane !== 'large') return runningCount < this.#limits.turnsPerLane
    return runningCount === 0 && this.#unsent.oversized.size === 0
  }

  #hasMemory(lane: Lane): boolean {
    return this.#unsent.sizeBytes < this.#limits.memoryBytes * (lane === 'backlog' ? 3 / 4 : 1)
  }

  #turnOf(read: Read): Turn {
    const { client, connection } = read.reader
    const { queue } = this.#lanes[read.lane]
    const isContended = queue.size > 0 || this.#unsent.sizeBytes > this.#limits.memoryBytes / 4
    let usedMs = 0
    const sliced = {
      isUrgent: read.lane !== 'backlog',
      charge: (costMs: number) => {
        usedMs += costMs
        connection.lastCostMs = usedMs
        queue.charge(client, costMs)
      },
    }
    return {
      pageShare: isContended ? contendedPageShare : 1,
      isDue: () => !this.#slices.mayRun(sliced),
      pause: async () => {
        if (!this.#slices.mayRun(sliced)) await this.#slices.next(sliced)
        if (!isOpen(read.reader)) throw readerLeft()
      },
      spend: (costMs) => this.#slices.charge(sliced, costMs),
      end: () => this.#end(read),
    }
  }

  #end(read: Read): void {
    this.#remove(read)
    this.#admit()
  }

  #remove(read: Read): void {
    const { queue, running } = this.#lanes[read.lane]
    read.reader.reads.delete(read)
    running.delete(read)
    if (!this.#waiting.delete(read)) return
    queue.remove(read.reader.client, read)
    read.decide(false)
  }

  #hold(reader: ReaderState, payload: Payload): () => void {
    if (!isOpen(reader)) return () => undefined
    const hold = { holder: reader, payload, sinceMs: this.#limits.now() }
    reader.holds.add(hold)
    this.#unsent.add(hold)
    return () => {
      reader.holds.delete(hold)
      this.#unsent.delete(hold)
      this.#admit()
    }
  }

  #close(readers: Iterable<ReaderState>): void {
    for (const reader of readers) {
      reader.connection.readers.delete(reader)
      for (const read of reader.reads) this.#remove(read)
      for (const hold of reader.holds) this.#unsent.delete(hold)
      reader.holds.clear()
    }
    this.#admit()
  }

  /** Refuses the reads that have waited too long, and takes memory back from slow readers if others need it. */
  #sweep(): void {
    const { now, slowMs, memoryBytes } = this.#limits
    const nowMs = now()
    this.#sweeper = undefined
    for (const read of this.#waiting) if (read.deadlineMs <= nowMs) this.#remove(read)
    const isShort = lanes.some((lane) => this.#lanes[lane].queue.size > 0 && !this.#hasMemory(lane))
    const slow = isShort ? [...this.#unsent.excess(nowMs - slowMs, memoryBytes / 4)] : []
    for (const { holder, sinceMs } of this.#lanes.large.queue.size > 0 ? this.#unsent.oversized : [])
      if (sinceMs <= nowMs - oversizedSlowMs) slow.push(holder)
    for (const socket of new Set(slow.map((reader) => reader.socket))) {
      this.#disconnectedCount += 1
      socket.destroy?.()
    }
    this.#close(slow.flatMap(({ connection }) => [...connection.readers]))
  }

  #busy(): ReadRefused {
    this.#refusedCount += 1
    return new ReadRefused('This node has too many reads to serve; try another node, or retry shortly.')
  }
}

function newLane(): { readonly queue: FairQueue<Read>; readonly running: Set<Read> } {
  return { queue: new FairQueue(), running: new Set() }
}

function isOpen(reader: ReaderState): boolean {
  return reader.connection.readers.has(reader)
}

function readerLeft(): ReadRefused {
  return new ReadRefused('The connection was closed.')
}
