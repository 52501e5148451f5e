// A system as a program sees it through its own client library.
import type { MeasuredProcess } from '../../src/cli/load/index.ts'

export interface System {
  readonly name: string
  readonly processes: readonly MeasuredProcess[]
  /** For a client in another process: the genesis file's text, then the nodes. Only DISEQ has them. */
  readonly clientArguments?: readonly string[]
  /** A client with default settings and all nodes. */
  connect(): Promise<Connection>
  stop(): Promise<void>
}

export interface Connection {
  /** Resolves when the message is acknowledged. */
  send(topic: string, data: Uint8Array): Promise<unknown>
  /** Sends a stream of groups in order, and resolves when all are acknowledged. */
  sendMany(topic: string, groups: Iterable<readonly Uint8Array[]>): Promise<void>
  /** Like `sendMany`, but with the genesis file, and resolves when all are proven final. Only DISEQ has it. */
  sendFinal?(topic: string, groups: Iterable<readonly Uint8Array[]>): Promise<void>
  /** Resolves when everything that was sent to the topic can be read. */
  drain(topic: string): Promise<unknown>
  /** Yields the topic's messages from the first on, verified if the system can do that. */
  consume(topic: string): AsyncIterable<Uint8Array>
  /** Applies the topic to a new SQLite file with a trivial rule, until it has caught up. Only DISEQ has it.
   *  @param onMessage is called with each message's number. */
  replicate?(topic: string, onMessage: (number: number) => void): Promise<void>
  /** Absent if messages cannot be signed. @returns a function that sends the signed messages. */
  sign?(topic: string, data: readonly Uint8Array[]): Promise<() => Promise<unknown>>
}
