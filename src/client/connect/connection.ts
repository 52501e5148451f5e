// The interface of the object that `connect` returns.
/// <reference lib="esnext.disposable" preserve="true" />
import type { Client } from '../client.ts'
import type { ClientError } from '../transport/errors.ts'
import type { MessageSender } from '../signing/signing.ts'
import type { Delivery } from '../consumer/delivery.ts'
import type { ConsumeOptions, FollowerOptions } from '../consumer/index.ts'
import type { Trust } from '../../proofs/index.ts'
import type { ConsumedItem, MessageInput, MessagePosition, Sent, SignedMessage } from './messages.ts'

export interface CallLimits {
  /** Ends the call with a ClientError `aborted`. */
  readonly signal?: AbortSignal | undefined
  /** Covers the whole call, including retries; in `sendMany`, each message. Unlimited by default, except in `wait`. */
  readonly timeoutMs?: number | undefined
}

export interface SubmitOptions extends CallLimits {
  /** Resolves when the messages are final, instead of when they are on a node's disk. */
  readonly wait?: 'final' | undefined
  /** For `send`: sequences the messages atomically, adjacent and in this order in one block, or not at all, unless one
   *  of them is also sent outside the group. `wait: 'final'` then throws. */
  readonly isGroup?: boolean
  /** Waits for an account's quota however long it takes, and is called before each pause. Throw to give up. */
  readonly onOverQuota?: (error: ClientError) => void
}

type FinalOptions = SubmitOptions & { readonly wait: 'final' }
type Range = Pick<
  ConsumeOptions,
  'cursor' | 'from' | 'since' | 'to' | 'until' | 'senders' | 'signal' | 'onTrust' | 'onContact'
>

export type ConsumerOptions = Range & { readonly sendersFile?: string | URL | undefined } & (
    | { readonly namespace: string }
    | { readonly namespaces: readonly string[] }
  )

export interface Connection {
  /** With `wait: 'final'`, resolves with the message's position once it is final; with a genesis file, it is proven.
   *  @throws ClientError, such as `not-placed` for a sealed message that does not count, or `outcome-unknown` */
  send(message: MessageInput, options: FinalOptions): Promise<Sent & MessagePosition>
  /** Resolves once the message is on a node's disk. The messages of a namespace become final in the order of the calls,
   *  awaited or not. @throws ClientError with `mayBecomeFinal`; `duplicate` if it is unsigned and repeats an
   *  earlier message. */
  send(message: MessageInput, options?: SubmitOptions): Promise<Sent>
  /** Sends up to 10,000 messages, and resolves once all are final. @throws as for one; the others may be final. */
  send(messages: readonly MessageInput[], options: FinalOptions): Promise<(Sent & MessagePosition)[]>
  /** Sends up to 10,000 messages, which one invalid message fails together. */
  send(messages: readonly MessageInput[], options?: SubmitOptions): Promise<Sent[]>
  /** Sends any number of messages, and resolves once all are final. */
  sendMany(
    messages: Iterable<MessageInput> | AsyncIterable<MessageInput>,
    options: FinalOptions,
  ): Promise<(Sent & MessagePosition)[]>
  /** Sends any number of messages as they come, in order within each namespace. It slows down to an account's quota, and stops at the first
   *  failure. */
  sendMany(
    messages: Iterable<MessageInput> | AsyncIterable<MessageInput>,
    options?: SubmitOptions,
  ): Promise<Sent[]>
  /** Signs a message with `sender`, by default the connection's. Unless it has them, it gets a nonce and an expiry. To
   *  retry, send the result again: signing again makes a second message. The calls of a namespace resolve in the order in
   *  which they were made, so tasks that sign and then send keep their order. */
  sign(
    message: MessageInput,
    options?: CallLimits & { readonly sender?: MessageSender },
  ): Promise<SignedMessage>
  /** Resolves once the message is final, by default within 60 s. With a genesis file, its position is proven.
   *  @throws ClientError, such as `not-placed` for one of the connection's last 200,000 sealed messages that does not
   *  count; `outcome-unknown` */
  wait(message: string | { readonly id: string }, options?: CallLimits): Promise<MessagePosition>
  /** The verified proof of a final message, as JSON that anybody can check with the genesis file. Given a position, it
   *  proves that one. @throws ClientError `refused` if no node has the message as final. */
  proof(
    message: string | { readonly id: string; readonly height?: number },
    options?: CallLimits,
  ): Promise<object>
  /** Proves whether a signed message is `final`, is still `pending`, will `never` be final, or cannot be judged because
   *  its blocks are `pruned`. It sends nothing, and trusts no node. Only `never` permits signing again. The result has
   *  `state` and `id`, and for `final` also `height` and `index`.
   *  @throws RangeError without a namespace or a valid signature, or while the message is final too early to
   *  count; ClientError */
  checkDelivery(message: MessageInput, options?: CallLimits): Promise<Delivery>
  /** The same for several messages. Those of one namespace share a search of the blocks. */
  checkDelivery(messages: readonly MessageInput[], options?: CallLimits): Promise<Delivery[]>
  /** Yields the verified items of `namespace` or `namespaces`. It takes `cursor`, `from`, `since`, `to`, `until`, `senders` (or
   *  `sendersFile`, which is reread for each page), `signal`, `onTrust` and `onContact` of [ConsumeOptions](#consumeoptions), and throws as
   *  `consume` does. */
  consume(options: ConsumerOptions): AsyncGenerator<ConsumedItem, void>
  /** Fetches the validator set changes that the nodes can prove, and resolves with the updated `trust`. */
  updateTrust(options?: CallLimits): Promise<Trust>
  /** Delivers every queued message, and waits until it is final, as `Client.flush` does. Running calls of `send`,
   *  `sign` and a replica's `submit` finish, and a signed result can still be sent at once. `sendMany` finishes an array, but
   *  takes nothing more from another iterable. Other running and later calls end with ClientError `aborted`, and a
   *  consumer without `to` ends without an error. `await using` calls it.
   *  @throws ClientError with the `ids` that are not final. */
  close(options?: CallLimits): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
  /** The genesis file, the checkpoint and the validator sets proven since, for `verifyProof`. @throws TypeError if there is none. */
  readonly trust: Trust
  /** The key with which `sign` signs. */
  readonly sender: MessageSender | undefined
  /** The other routes, such as `status`, `block` and `stream`, with the same nodes and tokens. `close` does not end their
   *  calls. */
  readonly client: Client
  /** The nodes, tokens and trust, for `VerifiedClient`, `LightClient`, `NamespaceSequencer` and `diseq/sealed`. */
  readonly options: FollowerOptions
}
