// Client errors. Programs should branch on `code`; the message is a human-readable sentence.

import type { MessageId } from '../../core/types/index.ts'

export type ClientErrorCode =
  /** No response: nothing is listening, or the connection broke. */
  | 'unreachable'
  /** No response within the timeout, or no result by the call's deadline. */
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
  /** The node is on a different chain than the client. */
  | 'other-chain'
  /** An unsigned message repeats an earlier one, so it is not sequenced again. */
  | 'duplicate'
  /** The messages of `ids` may be final, but the client can neither deliver them nor prove that. */
  | 'outcome-unknown'
  /** A sealed message is final, but does not count: it is late, or was sealed for another validator set. */
  | 'not-placed'
  /** The call's signal has aborted. Its reason is the error's `cause`. */
  | 'aborted'

interface Details {
  readonly node: string
  readonly status?: number | undefined
  readonly problemCode?: string | undefined
  readonly index?: number | undefined
  readonly cause?: unknown
  readonly ids?: readonly MessageId[] | undefined
  readonly mayBecomeFinal?: boolean | undefined
  readonly duplicates?: readonly number[] | undefined
  readonly stored?: readonly number[] | undefined
}

export class ClientError extends Error {
  readonly code: ClientErrorCode
  /** The node's address. */
  readonly node: string
  /** The HTTP status, if there was a response. */
  readonly status: number | undefined
  /** The `code` of the node's [problem](http.md#problem), such as `expired`. It is that node's word, and proves nothing. */
  readonly problemCode: string | undefined
  /** Which message of the call the node refused, counted from 0, if it named one. */
  readonly index: number | undefined
  /** Messages that a node accepted before the wait for finality failed, or whose outcome is unknown. For a call in a
   *  stopped namespace, these are the earlier messages that stop it. They may be final, or still become so. */
  readonly ids: readonly MessageId[] | undefined
  /** For a call that sends or awaits messages: whether they may still become final. If false, no node has stored them
   *  for this call, and none will. */
  readonly mayBecomeFinal: boolean | undefined
  /** For `duplicate`: the call's messages that were repeats, counted from 0. */
  declare readonly duplicates?: readonly number[]
  /** For `duplicate`: those that a node has stored, and whose `ids` the error has. The rest was not sent. */
  declare readonly stored?: readonly number[]

  constructor(code: ClientErrorCode, message: string, details: Details) {
    const { node, status, problemCode, index, cause, ids, mayBecomeFinal } = details
    super(message, { cause })
    this.name = 'ClientError'
    this.code = code
    this.node = node
    this.status = status
    this.problemCode = problemCode
    this.index = index
    this.ids = ids
    this.mayBecomeFinal = mayBecomeFinal ?? (ids && true)
    if (code === 'duplicate') Object.assign(this, { duplicates: details.duplicates, stored: details.stored })
  }
}

/** The same error, with what it means for one call's messages. Any other kind of error is returned as it is. */
export function withOutcome(
  error: unknown,
  outcome: Pick<Details, 'ids' | 'mayBecomeFinal' | 'index'>,
): unknown {
  if (!(error instanceof ClientError)) return error
  const { code, message, node, status, problemCode, cause } = error
  return new ClientError(code, message, { node, status, problemCode, cause, ...outcome })
}

/** The reason with which a call's signal aborts at its deadline. */
export const deadlinePassed = Symbol('deadline')

/** The end of a request or a pause that its call no longer wants. It says nothing about the node. */
export class Cancelled extends ClientError {}

export function cancelled(node: string, signal: AbortSignal | undefined): Cancelled {
  const reason: unknown = signal?.reason
  return reason === deadlinePassed
    ? new Cancelled('timeout', `the call to ${node} did not finish in time`, { node })
    : new Cancelled('aborted', `the call to ${node} was aborted`, { node, cause: reason })
}

/** Silence or a reset at an address that has just worked. Only that connection may be dead. */
export class DeadConnection extends ClientError {}

/** The client has left a silent node before its timeout, because another node responds. It may still recover. */
export class Frozen extends ClientError {}

const retryAfterMaxMs = 30_000

/** A node's 503 or 429. */
export class Busy extends ClientError {
  /** The pause that the node asks for. */
  readonly askedMs: number
  /** Whether the node lacks room or quota for this request's content, and may accept other requests. */
  readonly isThrottled: boolean
  /** Whether it is a proxy's response, which may have passed the request on. */
  readonly isOfProxy: boolean

  constructor(
    error: ClientError,
    { askedMs, isThrottled, isOfProxy }: Pick<Busy, 'askedMs' | 'isThrottled' | 'isOfProxy'>,
  ) {
    super('busy', error.message, error)
    this.askedMs = askedMs
    this.isThrottled = isThrottled
    this.isOfProxy = isOfProxy
  }

  /** When to try again. */
  get waitMs(): number {
    return Math.min(this.askedMs, retryAfterMaxMs)
  }
}

/** The quota does not cover the request, but may cover a smaller one. */
export class OverQuota extends Busy {}

/** A refusal at the end of a redirect, which has dropped the credentials. */
export class CredentialsDropped extends ClientError {}

/** A node's refusal while its disk has stalled. Another node may accept the request, and so may this one later. */
export class DiskStalled extends ClientError {}

/** A node has stored nothing, because it reaches no validator or may be behind. Another node may accept the request. */
export class NoValidator extends ClientError {}

/** A node has stored nothing because it is behind. It will accept the request once it has caught up. */
export class CatchingUp extends NoValidator {}

/** A node cannot tell whether messages that were sent before this height are final. */
export class TooOldToResend extends ClientError {
  readonly minSince: number

  constructor(node: string, minSince: number) {
    const sentence = `${node} cannot tell whether the messages are final in a pruned block; look them up at an archive node`
    super('failed', sentence, { node, status: 410, problemCode: 'pruned' })
    this.minSince = minSince
  }
}

/** A 4xx response that is not a node's, such as a proxy's 413. It holds only for that address. */
export class ProxyRefusal extends ClientError {}

/** Several nodes have failed. This error has the text and the fields of the one that explains most, but keeps them all,
 *  because a retry is worthwhile if any of the nodes may recover. */
class SeveralFailures extends ClientError {
  readonly #all: readonly ClientError[]

  constructor(shown: ClientError, all: readonly ClientError[]) {
    super(shown.code, shown.message, shown)
    this.#all = all
  }

  static failuresOf(error: ClientError): readonly ClientError[] {
    return #all in error ? error.#all : [error]
  }
}

/** The individual nodes' errors behind an error that was thrown. Decide on a retry by these, so that adding a node to
 *  `nodes` never turns a success into a failure (protocol CL9). */
export const { failuresOf } = SeveralFailures

/** An error that looks like `shown`, and stands for all of `errors`. */
function combined(shown: ClientError, errors: readonly ClientError[]): ClientError {
  return errors.length > 1 ? new SeveralFailures(shown, errors.flatMap(failuresOf)) : shown
}

/** Whether the error means that a node has pruned the requested blocks. Another node may have them. */
export function isPruned(error: Pick<ClientError, 'status'>): boolean {
  return error.status === 410
}

/** Whether a node, or its proxy, refused the client's credentials or rights. Another node may accept them. */
export function isDenied({ status }: Pick<ClientError, 'status'>): boolean {
  return status === 401 || status === 403
}

/** Throws `error`. If it is a proxy's 403, it then says what the proxy must let through. */
export function rethrowNamingRoutes(error: unknown, routes: string): never {
  if (!(error instanceof ClientError) || error.status !== 403 || error.problemCode !== undefined) throw error
  throw new ClientError(error.code, `${error.message}; a proxy must let ${routes}`, error)
}

/** Whether this node will never serve the request, although another may. */
export function isWithheld(error: ClientError): boolean {
  return isPruned(error) || isDenied(error)
}

/** Whether it is pointless to ask any of the failed nodes again. */
export function isPermanent(error: ClientError): boolean {
  return failuresOf(error).every((each) => each.code === 'other-chain' || isWithheld(each))
}

/** Whether every node would refuse the request, so that failover does not help. */
export function isInvalid(error: unknown): boolean {
  const isOfRequest = (each: ClientError) =>
    each.code === 'refused' && !isWithheld(each) && !(each instanceof ProxyRefusal)
  return error instanceof ClientError && failuresOf(error).some(isOfRequest)
}

/** The error to report for several nodes. `other-chain` needs the user, so it takes precedence. A withheld block ranks
 *  last, because a node that failed may still serve it. */
export function worstOf(errors: readonly ClientError[]): ClientError | undefined {
  const foreign = errors.find(({ code }) => code === 'other-chain')
  const shown =
    foreign ?? errors.findLast((error) => !isPermanent(error)) ?? errors.findLast(isPruned) ?? errors[0]
  return shown && combined(shown, errors)
}

/** @throws ClientError if a node is on another chain. Nodes too old to report their genesis hash are not checked. */
export function requireChain(
  node: string,
  own: string | undefined,
  wanted: string | undefined,
  status?: number,
): void {
  if (own === undefined || wanted === undefined || own === wanted) return
  throw new ClientError(
    'other-chain',
    `${node} belongs to another network: it has genesis ${own}, but this client's chain has genesis ${wanted}`,
    { node, status },
  )
}
