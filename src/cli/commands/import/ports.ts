// What an import needs from a network. Every result is proven, except that of `knowsAny`.
import type { OutgoingMessage } from '../../../client/index.ts'
import type { BlockRef } from './state.ts'

export interface Position {
  readonly height: number
  readonly index: number
}

/** Heights of blocks, including both ends. */
export interface Range {
  readonly from: number
  readonly to: number
}

export interface Chain {
  /** The same arguments always give the same message. It is signed if it has an expiry. */
  messageOf(text: string, timestamp: number, expiresAt: number | undefined): Promise<OutgoingMessage>
  /** The latest block. @throws as `requireBlock` for `known`. */
  latest(known: BlockRef): Promise<BlockRef>
  blockAt(height: number): Promise<BlockRef>
  /** @throws if no node has reached this block, or the chain has another in its place. */
  requireBlock(anchor: BlockRef): Promise<void>
  /** Sends messages in order, and yields the positions of all of them, or throws. A message that is final already, in
   *  a block from `since` on, keeps its position. */
  send(messages: readonly OutgoingMessage[], since: number): AsyncIterable<readonly Position[]>
  /** Each message's position in these blocks, or undefined if none of them has it. @throws if that cannot be told. */
  search(messages: readonly OutgoingMessage[], range: Range): Promise<readonly (Position | undefined)[]>
  /** Whether any node says that one of up to 10,000 messages is final or pending.
   *  @throws instead of returning false, unless a node that says so is up to date, and has reached `height`. */
  knowsAny(messages: readonly OutgoingMessage[], height: number): Promise<boolean>
}
