// Failures between a client and a node. Branch on `code`; the message is one sentence for people.

import type { MessageId } from '../types/index.ts'

export type ClientErrorCode =
  /** No answer: nothing listens there, or the connection broke. */
  | 'unreachable'
  /** No answer in time. */
  | 'timeout'
  /** The node refused the request and will refuse it again (4xx). */
  | 'refused'
  /** The node stayed full or not ready for the whole waiting time (503, 429). */
  | 'busy'
  /** The node failed (5xx). */
  | 'failed'
  /** An answer that the API does not describe. The address is probably not a node of this software. */
  | 'bad-reply'
  /** An invalid proof: the node lies, or belongs to another network. */
  | 'bad-proof'
  /** The node has another chain than the followed one: another network runs there now, or always did. */
  | 'other-chain'

export class ClientError extends Error {
  readonly code: ClientErrorCode
  /** The node's address. */
  readonly node: string
  /** HTTP status, if there was a reply. */
  readonly status: number | undefined
  /** Messages that a node accepted before the wait for them failed. They may become final later. */
  readonly ids: readonly MessageId[] | undefined

  constructor(
    code: ClientErrorCode,
    message: string,
    {
      node,
      status,
      cause,
      ids,
    }: { node: string; status?: number; cause?: unknown; ids?: readonly MessageId[] },
  ) {
    super(message, { cause })
    this.name = 'ClientError'
    this.code = code
    this.node = node
    this.status = status
    this.ids = ids
  }
}

/** Whether the error means that a node has pruned the requested blocks. Another node may have them. */
export function isPruned(error: ClientError): boolean {
  return error.status === 410
}

/** @throws ClientError if a node has another chain. Nodes that are too old to name theirs are not checked. */
export function demandChain(node: string, own: string | undefined, wanted: string | undefined): void {
  if (own === undefined || wanted === undefined || own === wanted) return
  throw new ClientError(
    'other-chain',
    `${node} belongs to another network: it has genesis ${own}, but the chain being followed has genesis ${wanted}`,
    { node },
  )
}
