// Client errors. Programs should branch on `code`; the message is a human-readable sentence.

import type { MessageId } from '../../types/index.ts'

export type ClientErrorCode =
  /** No response: nothing is listening, or the connection broke. */
  | 'unreachable'
  /** No response within the timeout. */
  | 'timeout'
  /** The node refused the request, and retrying will not help (4xx). 401 and 403 concern the credentials. */
  | 'refused'
  /** The node stayed full or not ready until the retries timed out (503, 429). */
  | 'busy'
  /** The node failed (5xx). */
  | 'failed'
  /** A response that does not conform to the API. The address is probably not a DISEQ node. */
  | 'bad-reply'
  /** An invalid proof: the node is faulty or belongs to another network. */
  | 'bad-proof'
  /** The node is on a different chain than the one being followed. */
  | 'other-chain'

export class ClientError extends Error {
  readonly code: ClientErrorCode
  /** The node's address. */
  readonly node: string
  /** The HTTP status, if there was a response. */
  readonly status: number | undefined
  /** Messages that a node accepted before the wait for finality failed. They may still become final. */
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

/** A `busy` error: the quota will not cover the request within `busyTimeoutMs`, but may cover a smaller one. */
export class OverQuota extends ClientError {
  /** When to try again. */
  readonly waitMs: number

  constructor({ message, node }: ClientError, waitMs: number) {
    super('busy', message, { node, status: 429 })
    this.waitMs = waitMs
  }
}

/** A node's refusal while its disk has stalled. Another node may accept the request, and so may this one later. */
export class DiskStalled extends ClientError {}

/** Whether the error means that a node has pruned the requested blocks. Another node may have them. */
export function isPruned(error: Pick<ClientError, 'status'>): boolean {
  return error.status === 410
}

/** Whether a node, or its proxy, refused the client's credentials or rights. Another node may accept them. */
export function isDenied({ status }: ClientError): boolean {
  return status === 401 || status === 403
}

/** Whether this node will never serve the request, although another may. */
export function isWithheld(error: ClientError): boolean {
  return isPruned(error) || isDenied(error)
}

/** Whether asking this node again is pointless. */
export function isPermanent(error: ClientError): boolean {
  return error.code === 'other-chain' || isWithheld(error)
}

/** Whether every node would refuse the request, so that failover does not help. */
export function isInvalid(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'refused' && !isWithheld(error)
}

/** The error to report for several nodes. `other-chain` is permanent, so it takes precedence. A withheld block ranks
 *  last, because a node that failed may still serve it. */
export function worstOf(errors: readonly ClientError[]): ClientError | undefined {
  return (
    errors.find(({ code }) => code === 'other-chain') ??
    errors.findLast((error) => !isWithheld(error)) ??
    errors.findLast(isPruned) ??
    errors[0]
  )
}

/** @throws ClientError if a node is on another chain. Nodes too old to report their genesis hash are not checked. */
export function requireChain(node: string, own: string | undefined, wanted: string | undefined): void {
  if (own === undefined || wanted === undefined || own === wanted) return
  throw new ClientError(
    'other-chain',
    `${node} belongs to another network: it has genesis ${own}, but the chain being followed has genesis ${wanted}`,
    { node },
  )
}
