// Tracks how far `diseq send -` has got in its input, so that a run that stops can say where to resume.
import { ClientError } from '../../../client/index.ts'
import { exitCodes, explain, Failure, UsageError } from '../../errors.ts'

export class InputPosition {
  /** Lines that were skipped because they hold only whitespace. */
  emptyCount = 0
  /** Line numbers of the messages that were read but not yet accepted, in order. */
  readonly #waiting: number[] = []
  #lastRead = 0
  #hasAccepted = false
  readonly #isUnique: boolean

  /** @param isUnique whether each run makes new messages of the same lines, so that a node cannot recognise a repeat. */
  constructor({ isUnique = false } = {}) {
    this.#isUnique = isUnique
  }

  noteRead(line: number, { isEmpty }: { readonly isEmpty: boolean }): void {
    this.#lastRead = line
    if (isEmpty) this.emptyCount += 1
    else this.#waiting.push(line)
  }

  noteAccepted(count: number): void {
    if (this.#waiting.splice(0, count).length > 0) this.#hasAccepted = true
  }

  /** Undefined if no line has been accepted. @param isCertain whether it is known that no later line was. */
  resumeHint({ isCertain }: { readonly isCertain: boolean }): string | undefined {
    if (!this.#hasAccepted) return undefined
    const line = this.#waiting[0] ?? this.#lastRead + 1
    const resume = `resume at line ${line} ("tail -n +${line}")`
    if (isCertain || this.#waiting.length === 0)
      return `Sent up to line ${line - 1}, and none after; ${resume}`
    const caution = this.#isUnique
      ? ', but first leave out those that "diseq follow" shows, or they count twice'
      : ''
    return `Sent up to line ${line - 1}, and perhaps some after; ${resume}${caution}`
  }

  /** Adds the line at fault, and where to resume, to the error that stopped the run. */
  explain(error: unknown, { isOrdered }: { readonly isOrdered: boolean }): unknown {
    const isOfMessage = error instanceof RejectedMessage
    const cause = isOfMessage ? error.cause : error
    // A request without a response may have been accepted, even if another node has then refused it.
    const isInDoubt =
      cause instanceof ClientError && (cause.code !== 'refused' || cause.mayBecomeFinal === true)
    const isCertain = isOrdered && !isInDoubt
    const hint = this.resumeHint({ isCertain })
    const [line] = isOfMessage ? this.#waiting : []
    if (hint === undefined && line === undefined) return cause
    const { exitCode, line: why = '' } = explain(cause)
    const located = line === undefined ? why : `standard input, line ${line}: ${why}`
    const text = hint === undefined ? located : `${located.replace(/\.$/, '')}. ${hint}`
    return new (exitCode === exitCodes.wrongUsage ? UsageError : Failure)(text, { cause })
  }
}

/** Wraps an error that concerns the first message that has not been accepted. */
export class RejectedMessage extends Error {
  constructor(cause: unknown) {
    super('a message was rejected', { cause })
  }
}
