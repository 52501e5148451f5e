// Tracks how far `diseq send` has got in its input, so that a run that stops can say where to resume.
import { ClientError } from '../../../client/index.ts'
import { exitCodes, explain, Failure, UsageError } from '../../errors.ts'
import { plural } from '../../format.ts'

export class InputPosition {
  /** Lines that were skipped because they hold only whitespace. */
  emptyCount = 0
  /** Line numbers of the messages that were read but not yet accepted, in order. */
  readonly #waiting: number[] = []
  /** 0 unless the input is read as lines. */
  #lastRead = 0
  #hasOtherLineEnds = false
  /** The numbers of messages that were passed to the client, and that a node has accepted. */
  readonly #counts = { passed: 0, accepted: 0 }
  #hasInputEnded = false
  readonly #isUnique: boolean

  /** @param isUnique whether each run makes new messages of the same input, so that a node cannot recognise a repeat. */
  constructor({ isUnique = false } = {}) {
    this.#isUnique = isUnique
  }

  /** Whether a node has accepted the whole input. */
  get isComplete(): boolean {
    return this.#hasInputEnded && this.#counts.accepted === this.#counts.passed
  }

  noteRead(line: number, { isEmpty }: { readonly isEmpty: boolean }): void {
    this.#lastRead = line
    if (isEmpty) this.emptyCount += 1
    else this.#waiting.push(line)
  }

  /** `tail` would find other lines in this input, so the hint counts messages instead. */
  noteOtherLineEnd(): void {
    this.#hasOtherLineEnds = true
  }

  /** Counts the groups on their way to the client, which sends them before the earlier ones are reported. */
  async *passing<T>(groups: AsyncIterable<readonly T[]>): AsyncGenerator<readonly T[]> {
    for await (const group of groups) {
      this.#counts.passed += group.length
      yield group
    }
    this.#hasInputEnded = true
  }

  noteAccepted(count: number): void {
    this.#waiting.splice(0, count)
    this.#counts.accepted += count
  }

  /** Undefined if no message has been accepted. @param isRestRefused whether it is known that no node has stored the
   *  other messages that were passed to the client. */
  resumeHint({ isRestRefused = false } = {}): string | undefined {
    const { passed, accepted } = this.#counts
    if (accepted === 0) return undefined
    const isCertain = isRestRefused || passed === accepted
    const line = this.#waiting[0] ?? this.#lastRead + 1
    const [sent, resume] =
      this.#lastRead > 0 && !this.#hasOtherLineEnds
        ? [`up to line ${line - 1}`, `at line ${line} ("tail -n +${line}")`]
        : [`the first ${plural(accepted, 'message')}`, `with message ${accepted + 1}`]
    if (isCertain) return `Sent ${sent}, and none after; resume ${resume}`
    const caution = this.#isUnique
      ? '. They would count twice, so first start every node that you sent to, wait until their pools are empty, and leave out those that "diseq follow" shows'
      : ''
    return `Sent ${sent}, and perhaps some after; resume ${resume}${caution}`
  }

  /** Adds the line at fault, and where to resume, to the error that stopped the run. */
  explain(error: unknown, { isOrdered }: { readonly isOrdered: boolean }): unknown {
    const isOfMessage = error instanceof RejectedMessage
    const cause = isOfMessage ? error.cause : error
    // Even a refused request may have been accepted by a node that did not respond.
    const isRefused =
      cause instanceof ClientError && cause.code === 'refused' && cause.mayBecomeFinal === false
    const hint = this.resumeHint({ isRestRefused: isOrdered && isRefused })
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
