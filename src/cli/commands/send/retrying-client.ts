// A client that does not lose message ids when the wait for finality fails: accepted messages that are not final in
// time are returned as pending.
import { Client, ClientError, type MessageState, type OutgoingMessage } from '../../../client/index.ts'
import { plural } from '../../format.ts'

type SendOptions = NonNullable<Parameters<Client['send']>[1]>

/** Maximum number of ids or positions listed in one note. */
const namedMax = 5

export class RetryingClient extends Client {
  /** The error of the first failed wait. From then on the client still sends messages, but no longer waits for
   *  finality. */
  failure: ClientError | undefined

  override async send(
    messages: readonly OutgoingMessage[] | OutgoingMessage,
    options: SendOptions = {},
  ): Promise<readonly MessageState[]> {
    try {
      return await super.send(messages, this.failure === undefined ? options : {})
    } catch (error) {
      if (!(error instanceof ClientError) || error.ids === undefined) throw error
      this.failure ??= error
      return error.ids.map((id) => ({ id, state: 'pending' }))
    }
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
