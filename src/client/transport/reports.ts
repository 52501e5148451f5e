// Reports the failures that a client works around, so that none is retried in silence (protocol CL5).
import type { MessageId } from '../../core/types/index.ts'
import { ClientError, isDenied, isPruned } from './errors.ts'
import { isMisconfigured } from './unreachable.ts'

/** Without a callback, a failure that may heal gets a warning only once it has lasted this long. */
const outageMs = 30_000
const idsPerReport = 1_000

export class FailureReports {
  readonly #onFailure: ((error: ClientError) => void) | undefined
  /** The lasting failures that have been reported. */
  readonly #lasting = new Set<string>()
  /** The nodes that have only failed since their last success. */
  readonly #outages = new Map<string, { readonly sinceMs: number; isReported: boolean }>()

  constructor(onFailure: ((error: ClientError) => void) | undefined) {
    this.#onFailure = onFailure
  }

  /** Reports a failure unless it has been reported before. One that does not heal by itself, such as a refused token, is
   *  reported once, and any other once per outage of its node. `Attempts` decides which failures get here. */
  noteFailure(error: ClientError): void {
    if (this.#isDue(error)) (this.#onFailure ?? warn)(error)
  }

  /** The outcome of these acknowledged messages has become unknown, and no call is waiting for them. Every id is reported. */
  noteUnknown(node: string, all: readonly MessageId[], why: string): void {
    const report = this.#onFailure ?? warn
    for (let at = 0; at < all.length; at += idsPerReport) {
      const ids = all.slice(at, at + idsPerReport)
      const sentence = `the outcome of acknowledged messages is unknown at ${node} (${why})`
      report(new ClientError('outcome-unknown', `${sentence}: ${ids.join(' ')}`, { node, ids }))
    }
  }

  recovered(node: string): void {
    this.#outages.delete(node)
  }

  #isDue(error: ClientError): boolean {
    const { node, code, status } = error
    if (isLasting(error)) {
      // A node of another chain responds with varying statuses, but is reported only once.
      const key = `${node} ${code === 'other-chain' ? code : `${code} ${status}`}`
      return !this.#lasting.has(key) && this.#lasting.add(key).has(key)
    }
    const outage = this.#outages.get(node) ?? { sinceMs: performance.now(), isReported: false }
    this.#outages.set(node, outage)
    const isWorthWarning = !isPruned(error) && performance.now() - outage.sinceMs >= outageMs
    if (outage.isReported || (this.#onFailure === undefined && !isWorthWarning)) return false
    outage.isReported = true
    return true
  }
}

/** Whether somebody has to change something before the node can serve this client. */
function isLasting(error: ClientError): boolean {
  return (
    ['other-chain', 'bad-reply', 'bad-proof'].includes(error.code) ||
    isDenied(error) ||
    isMisconfigured(error)
  )
}

/** Prints a warning. Its text may quote a node's response, so control characters must not reach the terminal. */
export function warn({ message }: Pick<Error, 'message'>): void {
  console.warn(`diseq: ${message.replace(/\p{C}/gu, ' ')}`)
}
