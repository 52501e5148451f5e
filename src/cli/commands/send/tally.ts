// Counts how far `diseq send` has got, for a run that stops early. It names no line at which to resume: a node may hold
// later lines, which another run would send a second time.
import { ClientError } from '../../../client/index.ts'
import { exitCodes, explain, Failure, UsageError } from '../../errors.ts'
import { plural } from '../../format.ts'
import { RejectedMessage } from './message-input.ts'

/** Maximum number of ids or positions listed in one note. */
const namedMax = 5

interface Options {
  /** Whether the messages are the lines of standard input. */
  readonly isOfLines: boolean
  /** Whether the command has chosen the messages' nonces. */
  readonly isUnique: boolean
  readonly goal: 'accepted' | 'final'
}

export class Tally {
  readonly #options: Options
  /** The numbers of messages that were passed to the client, whose result is printed, and that have succeeded. */
  readonly #counts = { passed: 0, reported: 0, done: 0 }
  #hasInputEnded = false

  constructor(options: Options) {
    this.#options = options
  }

  /** Whether every message of the input has succeeded. */
  get isComplete(): boolean {
    return this.#hasInputEnded && this.#counts.done === this.#counts.passed
  }

  /** Undefined if no message has a result. */
  get summary(): string | undefined {
    const { passed, reported, done } = this.#counts
    if (reported === 0) return undefined
    const others = passed > done ? ', and others may become final' : ''
    return `${plural(done, 'message')} ${this.#options.goal}${others}; unlike this command, "diseq import FILE" can be resumed`
  }

  /** Counts the groups on their way to the client, which sends them before the earlier ones are reported. */
  async *passing<T>(groups: AsyncIterable<readonly T[]>): AsyncGenerator<readonly T[]> {
    for await (const group of groups) {
      this.#counts.passed += group.length
      yield group
    }
    this.#hasInputEnded = true
  }

  /** Call for each message, once its result is printed. @param isDone false if the command fails for it. */
  noteResult({ isDone }: { readonly isDone: boolean }): void {
    this.#counts.reported += 1
    if (isDone) this.#counts.done += 1
  }

  /** Adds the line at fault, and the summary, to the error that stopped the run. */
  explain(error: unknown): unknown {
    if (error instanceof ClientError && error.code === 'duplicate') return this.#explainRepeats(error)
    const cause = error instanceof RejectedMessage ? error.cause : error
    const hasLine = error instanceof RejectedMessage && this.#options.isOfLines
    const { summary } = this
    if (summary === undefined && !hasLine) return cause
    const { exitCode, line: why = '' } = explain(cause)
    const located = hasLine ? `standard input, line ${this.#counts.reported + 1}: ${why}` : why
    const text = summary === undefined ? located : `${located.replace(/\.$/, '')}. ${summary}`
    return new (exitCode === exitCodes.wrongUsage ? UsageError : Failure)(text, { cause })
  }

  /** The client counts from 0, and from the first message that has no result. */
  #explainRepeats(cause: ClientError): Failure {
    const { reported } = this.#counts
    const noun = this.#options.isOfLines ? 'line' : 'message'
    const list = (indexes: readonly number[]) => {
      const named = new Named()
      for (const index of indexes) named.add(String(reported + index + 1))
      return `${noun}${named.count === 1 ? '' : 's'} ${named}`
    }
    const { duplicates = [], stored = [] } = cause
    const parts = [
      ...(reported > 0 ? [`the first ${plural(reported, noun)}`] : []),
      ...(stored.length > 0 ? [list(stored)] : []),
    ]
    const outcome = parts.length === 0 ? 'Nothing was stored' : `Stored only ${parts.join(', and ')}`
    const remedy = this.#options.isUnique
      ? 'The nonce that --unique chose was used before: give each event an id in its data, and send what was not stored'
      : 'If it is a new event, give it an id in its data, or pass --unique; if it is a retry, pass --repeats-are-retries'
    return new Failure(
      `duplicate: ${list(duplicates)} ${duplicates.length === 1 ? 'is' : 'are'} identical to an earlier message. ${outcome}. ${remedy}`,
      { cause },
    )
  }
}

/** Counts names and keeps the first few, for a summary such as "a, b and 7 others". */
export class Named {
  readonly #names: string[] = []
  #count = 0

  get count(): number {
    return this.#count
  }

  add(name: string): void {
    this.#count += 1
    if (this.#names.length < namedMax) this.#names.push(name)
  }

  toString(): string {
    const more = this.#count - this.#names.length
    return `${this.#names.join(', ')}${more > 0 ? ` and ${plural(more, 'other')}` : ''}`
  }
}
