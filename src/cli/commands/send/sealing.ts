// `diseq send --opens-at` and `--seller`: seals each group of messages just before it is sent, and checks afterwards
// that they count.
import {
  ClientError,
  type MessageState,
  type OutgoingMessage,
  VerifiedClient,
} from '../../../client/index.ts'
import { type ConsumeOptions, consume } from '../../../client/consumer/index.ts'
import { idOf, isSealed } from '../../../client/json/outgoing.ts'
import { escapeName } from '../../../client/core/names.ts'
import { nativeCrypto } from '../../../home/senders.ts'
import { learnSetOf, rejectionOf, requireAdmission, type Terms } from '../../../sealed/bidding.ts'
import { BidError, seal } from '../../../sealed/index.ts'
import type { MessageId } from '../../../types/index.ts'
import { Failure, UsageError } from '../../errors.ts'
import { formatText } from '../../format.ts'
import { loadSealingTrust, readAnnouncement } from '../../sealing.ts'
import type { Terminal } from '../../terminal.ts'
import { RejectedMessage } from './message-input.ts'
import { type SigningOptions, signingOf } from './signing.ts'

interface SealingOptions extends Omit<SigningOptions, 'sign'> {
  readonly opensAt?: number
  readonly seller?: string
  readonly from?: number
  readonly namespace?: string
  readonly checkpoint?: string
  readonly sign?: string
  readonly unique?: true
}

type Signing = ReturnType<typeof signingOf>

/** Takes the terms from `--opens-at`, or from the announcement of `--seller`.
 *  @throws UsageError; Failure if the announced auction would ignore the messages. */
export async function sealingOf(options: SealingOptions, terminal: Terminal): Promise<Sealing> {
  const { nodes, namespace, opensAt = Infinity, seller, from, sign } = options
  if (opensAt <= Date.now()) throw new UsageError(`--opens-at: ${new Date(opensAt).toISOString()} has passed`)
  if (namespace === undefined)
    throw new UsageError('sealing requires --namespace, because bids are opened by namespace')
  const trust = loadSealingTrust(options)
  const client = new VerifiedClient({ nodes, trust })
  const signing = sign === undefined ? undefined : signingOf({ ...options, sign })
  if (seller === undefined) return new Sealing(client, { opensAt, bidders: undefined }, signing)
  try {
    const terms = await readAnnouncement(
      { nodes, trust, namespace: escapeName(namespace) },
      { seller, from },
      terminal,
    )
    if (opensAt !== Infinity && opensAt !== terms.opensAt)
      throw new Failure(`--opens-at: ${new Date(opensAt).toISOString()} is not the announced deadline`)
    await requireAdmission(terms, signing?.sender, { nodes, trust })
    await learnSetOf(terms, client)
    if (signing !== undefined && options.unique !== true)
      await refuseSecondBid(
        { nodes, trust, namespace: escapeName(namespace), from: terms.height + 1 },
        signing.sender.publicKey,
      )
    return new Sealing(client, terms, signing)
  } catch (error) {
    if (!(error instanceof BidError || error instanceof RangeError)) throw error
    const hint = error instanceof BidError && error.code === 'not-signed' ? ' (--sign)' : ''
    throw new Failure(`${error.message}${hint}; nothing was sent`)
  }
}

/** Sealing is randomized, so the nodes cannot recognize a repeated command. @throws Failure */
async function refuseSecondBid(range: ConsumeOptions, bidder: string): Promise<void> {
  for await (const item of consume({ ...range, to: 'latest' }))
    if (item.kind === 'message' && item.sender === bidder && isSealed(item.data))
      throw new Failure(
        `this key has bid already, with message ${item.id} in block ${item.height}; pass --unique to add another bid`,
      )
}

class Sealing {
  readonly #client: VerifiedClient
  readonly #terms: Terms
  readonly #signing: Signing | undefined
  /** The ids of the sealed messages that `check` has not had yet, in order. */
  readonly #unchecked: MessageId[] = []

  constructor(client: VerifiedClient, terms: Terms, signing: Signing | undefined) {
    this.#client = client
    this.#terms = terms
    this.#signing = signing
  }

  async *groups(
    groups: AsyncIterable<readonly OutgoingMessage[]>,
  ): AsyncGenerator<readonly OutgoingMessage[]> {
    for await (const group of groups) {
      const trust = { ...(await this.#client.updateTrust()), ...nativeCrypto }
      const expiry = this.#signing && { expiresAt: await this.#signing.expiry() }
      const terms = { trust, opensAt: this.#terms.opensAt, sender: this.#signing?.sender }
      const sealed: OutgoingMessage[] = []
      try {
        for (const message of group) sealed.push(await seal({ ...terms, message: { ...message, ...expiry } }))
      } catch (error) {
        if (!(error instanceof RangeError)) throw error
        throw new RejectedMessage(new UsageError(`cannot seal: ${error.message}`))
      } finally {
        for (const message of sealed) this.#unchecked.push(idOf(message) as MessageId)
        if (sealed.length > 0) yield sealed
      }
    }
  }

  /** Replaces what a node claims about the next sealed message with what its proof shows, and explains why the message
   *  does not count if it does not. Call it for each message, in order.
   *  @throws Failure if there is no proof, although the node reports neither a pending nor a lost message. */
  async check(
    claimed: MessageState,
  ): Promise<{ state: MessageState; placement?: string; problem?: string | undefined }> {
    const id = this.#unchecked.shift() as MessageId
    if (claimed.state === 'pending') return { state: { ...claimed, id } }
    const proven = await this.#client.message(id).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error
      throw new Failure(
        `message ${id} may count, so check it with "diseq proof" before you send it again: ${formatText(error.message)}`,
      )
    })
    if (proven === undefined) {
      if (claimed.state === 'expired' || claimed.state === 'refused') return { state: { ...claimed, id } }
      throw new Failure(`no node proves that message ${id} is final`)
    }
    const rejection = rejectionOf(this.#client.trust, this.#terms, proven)
    return {
      state: { ...claimed, id, state: 'final', height: proven.block.header.height, index: proven.index },
      placement: rejection?.code ?? 'placed',
      problem: rejection?.message,
    }
  }
}
