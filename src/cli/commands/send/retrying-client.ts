// A client that does not lose message ids when the wait for finality fails: accepted messages that are not final in
// time are returned as pending.
import { Client, ClientError, type MessageState, type OutgoingMessage } from '../../../client/index.ts'
import { RejectedMessage } from './message-input.ts'

type Group = readonly OutgoingMessage[]
type SendOptions = NonNullable<Parameters<Client['send']>[1]>

export class RetryingClient extends Client {
  /** The error of the first failed wait. From then on the client still sends messages, but no longer waits for
   *  finality. */
  failure: ClientError | undefined

  override async send(
    messages: readonly OutgoingMessage[] | OutgoingMessage,
    options: SendOptions = {},
  ): Promise<readonly MessageState[]> {
    try {
      return await super.send(
        messages,
        this.failure === undefined ? options : { ...options, isFinalAwaited: false },
      )
    } catch (error) {
      if (!(error instanceof ClientError) || error.ids === undefined) throw error
      if (error.code === 'duplicate' || error.code === 'outcome-unknown') throw error
      this.failure ??= error
      return error.ids.map((id) => ({ id, state: 'pending' }))
    }
  }

  /** Like `sendMany`, but a node rejects a whole request for one message that is too large, so that group is sent
   *  again message by message. @throws RejectedMessage for that message, after yielding all before it. */
  async *sendUntilRejected(
    groups: AsyncIterable<Group> | Iterable<Group>,
    options: SendOptions,
  ): AsyncGenerator<readonly MessageState[]> {
    const unanswered: Group[] = []
    async function* recorded(): AsyncGenerator<Group> {
      for await (const group of groups) {
        unanswered.push(group)
        yield group
      }
    }
    try {
      for await (const states of this.sendMany(recorded(), options)) {
        unanswered.shift()
        yield states
      }
    } catch (error) {
      const [group = []] = unanswered
      // If another node may have stored the group, the errors of its single messages would not say so.
      if (!(error instanceof ClientError) || error.status !== 413 || error.mayBecomeFinal) throw error
      if (group.length === 1) throw new RejectedMessage(error)
      yield* this.sendUntilRejected(
        group.map((message) => [message]),
        options,
      )
      // Only the request was too large, for a proxy.
      throw error
    }
  }
}
