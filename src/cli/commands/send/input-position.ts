// Tracks how far `diseq send` has got in its input, so that a run that stops can say where to resume.
import { ClientError } from '../../../client/index.ts'
import { exitCodes, explain, Failure, UsageError } from '../../errors.ts'
import { plural } from '../../format.ts'

export class InputPosition {
  /** Lines that were skipped because they hold only whitespace. */
  emptyCount = 0
  /** Line numbers of the messages that were read but have no result yet, in order. */
  readonly #waiting: number[] = []
  /** 0 unless the input is read as lines. */
  #lastRead = 0
  #hasOtherLineEnds = false
  /** The numbers of messages that were passed to the client, and whose result is printed. */
  readonly #counts = { passed: 0, reported: 0 }
  #firstFailed: { readonly line: number | undefined; readonly number: number } | undefined
  #hasInputEnded = false
  readonly #isUnique: boolean

  /** @param isUnique whether another run may make new messages of the same input, so that a node cannot recognise a repeat. */
  constructor({ isUnique = false } = {}) {
    this.#isUnique = isUnique
  }

  /** Whether every message of the input has succeeded. */
  get isComplete(): boolean {
    return (
      this.#hasInputEnded && this.#counts.reported === this.#counts.passed && this.#firstFailed === undefined
    )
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

  /** Call for each message in order, once its result is printed. @param isDone false if the command fails for it. */
  noteResult({ isDone }: { readonly isDone: boolean }): void {
    const line = this.#waiting.shift()
    this.#counts.reported += 1
    if (!isDone) this.#firstFailed ??= { line, number: this.#counts.reported }
  }

  /** Names the first message that is not known to have succeeded. Undefined if no message has a result.
   *  @param isRestRefused whether it is known that no node has stored the messages that have no result. */
  resumeHint({ isRestRefused = false } = {}): string | undefined {
    const { passed, reported } = this.#counts
    if (reported === 0) return undefined
    const { line = this.#lastRead + 1, number } = this.#firstFailed ?? {
      line: this.#waiting[0],
      number: reported + 1,
    }
    const [sent, resume] =
      this.#lastRead > 0 && !this.#hasOtherLineEnds
        ? [`up to line ${line - 1}`, `at line ${line} ("tail -n +${line}")`]
        : [`the first ${plural(number - 1, 'message')}`, `with message ${number}`]
    if (this.#firstFailed === undefined && (isRestRefused || passed === reported))
      return `Sent ${sent}, and none after; resume ${resume}`
    const caution = this.#isUnique
      ? '. They could count twice, so first start every node that you sent to, wait until their pools are empty, and leave out those that "diseq follow" shows'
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

/** Wraps an error that concerns the first message that has no result. */
export class RejectedMessage extends Error {
  constructor(cause: unknown) {
    super('a message was rejected', { cause })
  }
}
