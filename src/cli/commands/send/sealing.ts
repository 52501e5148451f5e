// `diseq send --opens-at` and `--seller`: seals each group of messages just before it is sent, and checks afterwards
// that they count.
import { hash } from 'node:crypto'
import {
  ClientError,
  isDenied,
  type MessageSender,
  type MessageState,
  type OutgoingMessage,
  signedLifeBlocks,
  VerifiedClient,
} from '../../../client/index.ts'
import { type ConsumeOptions, consume } from '../../../client/consumer/index.ts'
import { isPruned } from '../../../client/transport/errors.ts'
import { idOf } from '../../../client/json/outgoing.ts'
import { escapeName } from '../../../client/transport/names.ts'
import { nativeCrypto } from '../../../state/home/senders.ts'
import type { Trust } from '../../../proofs/index.ts'
import { type Announcement, announcementOf } from '../../../client/sealed/announcement.ts'
import { learnSetOf, rejectionOf, requireAdmission, type Terms } from '../../../client/sealed/bidding.ts'
import { BidError, seal } from '../../../client/sealed/index.ts'
import { peekSealed } from '../../../client/sealed/scheme.ts'
import { sealWith } from '../../../client/sealed/seal.ts'
import type { MessageId } from '../../../core/types/index.ts'
import { Failure, UsageError } from '../../errors.ts'
import { formatText } from '../../format.ts'
import { loadSealingTrust, readAnnouncement } from '../../sealing.ts'
import type { Terminal } from '../../terminal.ts'
import { RejectedMessage } from './message-input.ts'
import { type SigningOptions, signingOf } from './signing.ts'

interface SealingOptions extends Omit<SigningOptions, 'sign'> {
  readonly opensAt?: number
  readonly seller?: string
  readonly allowEarlyOpening?: true
  readonly from?: number
  readonly namespace?: string
  readonly checkpoint?: string
  readonly sign?: string
  readonly unique?: true
  readonly wait?: true
}

type Signing = ReturnType<typeof signingOf>

/** Expiries are multiples of this, so that a repeated command chooses the same. */
const expiryStep = signedLifeBlocks / 4

/** Takes the terms from `--opens-at`, or from the announcement of `--seller`.
 *  @throws UsageError; Failure if an announced auction would ignore the messages, or the key has bid already. */
export async function sealingOf(options: SealingOptions, terminal: Terminal): Promise<Sealing> {
  const { nodes, namespace, opensAt = Infinity, seller, from, sign } = options
  if (opensAt <= Date.now()) throw new UsageError(`--opens-at: ${new Date(opensAt).toISOString()} has passed`)
  if (namespace === undefined)
    throw new UsageError('sealing requires --namespace, because bids are opened by namespace')
  const trust = loadSealingTrust(options)
  const client = new VerifiedClient({ nodes, trust })
  const signing = sign === undefined ? undefined : signingOf({ ...options, sign })
  const range = { nodes, trust, namespace: escapeName(namespace) }
  const bidder = options.unique ? undefined : signing?.sender.publicKey
  try {
    const named = seller === undefined ? undefined : await readAnnouncement(range, { seller, from }, terminal)
    if (named !== undefined && opensAt !== Infinity && opensAt !== named.opensAt)
      throw new Failure(`--opens-at: ${new Date(opensAt).toISOString()} is not the announced deadline`)
    const start = named === undefined ? (from ?? trust.sets[0]?.from) : named.height + 1
    const found =
      named === undefined || bidder !== undefined
        ? await survey({ ...range, from: start }, { bidder, opensAt: named?.opensAt ?? opensAt }).catch(
            (error: unknown) => unlessWriteOnly(error, options),
          )
        : []
    const terms = named ?? announcementFor(opensAt, found, signing?.sender.publicKey)
    if (terms === undefined) return new Sealing(client, { opensAt, bidders: undefined }, signing, options)
    await requireAdmission(terms, signing?.sender, { nodes, trust })
    await learnSetOf(terms, client)
    return new Sealing(client, terms, signing, options)
  } catch (error) {
    if (!(error instanceof BidError || error instanceof RangeError)) throw error
    const hint = error instanceof BidError && error.code === 'not-signed' ? ' (--sign)' : ''
    throw new Failure(`${error.message}${hint}; nothing was sent`)
  }
}

/** Reads the namespace, and returns each seller's first announcement. @throws Failure at a bid of `bidder`. */
async function survey(
  range: ConsumeOptions,
  { bidder, opensAt }: { readonly bidder: string | undefined; readonly opensAt: number },
): Promise<Announcement[]> {
  const bySeller = new Map<string, Announcement>()
  for await (const item of consume({ ...range, to: 'latest' })) {
    if (item.kind !== 'message' || item.sender === undefined) continue
    const { sender, id, height } = item
    if (sender === bidder && peekSealed(item)?.opensAt === opensAt)
      throw new Failure(
        `this key has bid already, with message ${id} in block ${height}; pass --unique to add another bid`,
      )
    const found = announcementOf(range.trust, { seller: sender, message: item, height })
    if (found?.ok && !bySeller.has(sender)) bySeller.set(sender, found.value)
  }
  return [...bySeller.values()]
}

/** An account that may only write cannot survey the namespace. Without `--wait`, the command does not say that a bid counts. */
function unlessWriteOnly(error: unknown, { wait, seller }: SealingOptions): Announcement[] {
  if (!(error instanceof ClientError) || seller !== undefined) throw error
  if (isDenied(error) && wait === undefined) return []
  if (!isPruned(error)) throw error
  throw new Failure(
    `cannot look for an announcement: ${formatText(error.message)}; pass the auction's first block as --from`,
  )
}

/** Anybody can announce, so one announcement that admits the bid is enough. @throws Failure if all have other deadlines. */
function announcementFor(
  opensAt: number,
  all: readonly Announcement[],
  key: string | undefined,
): Announcement | undefined {
  const matching = all.filter((each) => each.opensAt === opensAt)
  const last = all.at(-1)
  if (last === undefined || matching.length > 0)
    return matching.find(({ bidders }) => bidders?.has(key ?? '') ?? true) ?? matching[0]
  throw new Failure(
    `--opens-at: block ${last.height} announces the deadline ${new Date(last.opensAt).toISOString()} for this namespace, so nothing was sent; pass --seller to bid in that auction, or a later --from to ignore it`,
  )
}

/** A pending bid is in no block yet, so only an equal id keeps a repeated command from doubling it. The secret is therefore
 *  derived from the message, through a signature that is deterministic and never published. */
async function secretOf(
  { trust, opensAt, sender }: { trust: Trust; opensAt: number; sender: MessageSender },
  message: OutgoingMessage,
): Promise<Uint8Array> {
  const input = [
    'diseq/1/sealing-secret',
    trust.genesis.hash,
    trust.sets.at(-1)?.set.number,
    opensAt,
    idOf(message),
  ]
  return hash('sha256', new Uint8Array(await sender.sign(Buffer.from(input.join('\n')))), 'buffer')
}

class Sealing {
  readonly #client: VerifiedClient
  readonly #terms: Terms
  readonly #signing: Signing | undefined
  readonly #expiresAt: number | undefined
  readonly #allowEarlyOpening: boolean | undefined
  /** The ids of the sealed messages that `check` has not had yet, in order. */
  readonly #unchecked: MessageId[] = []

  constructor(
    client: VerifiedClient,
    terms: Terms,
    signing: Signing | undefined,
    { expiresAt, allowEarlyOpening }: SealingOptions,
  ) {
    this.#expiresAt = expiresAt
    this.#allowEarlyOpening = allowEarlyOpening
    this.#client = client
    this.#terms = terms
    this.#signing = signing
  }

  async *groups(
    groups: AsyncIterable<readonly OutgoingMessage[]>,
  ): AsyncGenerator<readonly OutgoingMessage[]> {
    for await (const group of groups) {
      const trust = { ...(await this.#client.updateTrust()), ...nativeCrypto }
      const sealOne = await this.#sealerFor(trust)
      const sealed: OutgoingMessage[] = []
      try {
        for (const message of group) sealed.push(await sealOne(message))
      } catch (error) {
        if (!(error instanceof RangeError)) throw error
        throw new RejectedMessage(new UsageError(`cannot seal: ${error.message}`))
      } finally {
        for (const message of sealed) this.#unchecked.push(idOf(message) as MessageId)
        if (sealed.length > 0) yield sealed
      }
    }
  }

  async #sealerFor(trust: Trust): Promise<(message: OutgoingMessage) => Promise<OutgoingMessage>> {
    const common = { trust, opensAt: this.#terms.opensAt, allowEarlyOpening: this.#allowEarlyOpening }
    if (this.#signing === undefined) return (message) => seal({ ...common, message })
    const terms = { ...common, sender: this.#signing.sender }
    const usual = await this.#signing.expiry()
    const expiresAt = this.#expiresAt ?? usual - (usual % expiryStep)
    return async (unsigned) => {
      const message = { ...unsigned, expiresAt }
      return sealWith(await secretOf(terms, message), { ...terms, message })
    }
  }

  /** Replaces what a node claims about the next sealed message with what its proof shows, and explains why the message
   *  does not count if it does not. Call it for each message, in order.
   *  @throws Failure if there is no proof, although the node reports the message as final. */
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
    if (proven === undefined) throw new Failure(`no node proves that message ${id} is final`)
    const rejection = rejectionOf(this.#client.trust, this.#terms, proven)
    return {
      state: { ...claimed, id, state: 'final', height: proven.block.header.height, index: proven.index },
      placement: rejection?.code ?? 'placed',
      problem: rejection?.message,
    }
  }
}
