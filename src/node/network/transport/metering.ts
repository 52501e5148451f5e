// Measures the main-thread time spent on a connection's data, from decryption to the last handler, and pauses the
// socket until the peer's budget covers it (peers/time-budget.ts). TCP backpressure then slows the sender.
import type { MultiaddrConnection } from '@libp2p/interface'
import type { PeerId } from '../../../core/types/index.ts'
import type { TimeBudget } from '../peers/time-budget.ts'

type Connection = Pick<MultiaddrConnection, 'pause' | 'resume' | 'addEventListener'>

const readStatuses = ['readable', 'paused', 'closing', 'closed']

/** Private members of the library's TCP connection. */
interface Receiving {
  readonly readStatus: string
  /** Receives data from the socket. */
  onData(data: Uint8Array): void
}

/** @throws if this version of the library lacks the members. */
function receivingOf(connection: Connection): Receiving {
  const { readStatus = '', onData } = connection as Partial<Receiving>
  if (!readStatuses.includes(readStatus) || typeof onData !== 'function')
    throw new Error('the TCP connection has no readStatus or no method onData: see metering.ts')
  return connection as Connection & Receiving
}

/** Stops or resumes reading a connection's socket, unless it has closed. */
export function setReading(connection: Connection, isReading: boolean): void {
  const { readStatus } = receivingOf(connection)
  if (isReading && readStatus === 'paused') connection.resume()
  if (!isReading && readStatus === 'readable') connection.pause()
}

/** Meters a connection whenever its peer is untrusted.
 *  @param onPaused called each time the peer is throttled. */
export function meter(
  connection: Connection,
  {
    peer,
    budget,
    onPaused,
  }: { readonly peer: PeerId; readonly budget: TimeBudget; readonly onPaused: () => void },
): void {
  const receiving = receivingOf(connection)
  const onData = receiving.onData.bind(connection)
  connection.addEventListener('close', budget.connect(peer), { once: true })
  const pay = (timeMs: number) => {
    const turn = budget.pay(peer, timeMs)
    if (turn === undefined) return
    onPaused()
    setReading(connection, false)
    // In a separate task, so that chunks from several peers are not measured together.
    void turn.then(() => setImmediate(() => setReading(connection, true)))
  }
  let isMeasuring = false
  receiving.onData = (data) => {
    if (!isMeasuring && budget.isMetered(peer)) {
      isMeasuring = true
      const timeOfChunk = budget.startChunk(peer)
      afterMicrotasks(() => {
        isMeasuring = false
        pay(timeOfChunk())
      })
    }
    onData(data)
  }
  // While the budget is deep in debt, a new peer does not get its first chunk for free.
  pay(0)
}

/** Runs `action` after all pending microtasks, because most handlers of a chunk run in promise continuations. Node
 *  drains the microtask queue before it runs a `nextTick` callback that a microtask has queued. */
function afterMicrotasks(action: () => void): void {
  queueMicrotask(() => process.nextTick(action))
}
