// A bidder's side of an announced auction: checks a bid before it is sent, and afterwards whether it counts.
import { requireDuration } from '../transport/durations.ts'
import { nameOf } from '../transport/names.ts'
import { only, requireKnownOptions } from '../transport/option-names.ts'
import { callContextOf, clientOptionNames } from '../transport/options.ts'
import { withSignal } from '../transport/retries.ts'
import {
  ClientError,
  type MessageSender,
  senderAt,
  VerifiedClient,
  type VerifiedClientOptions,
} from '../index.ts'
import { dataOf } from '../json/outgoing.ts'
import { messageIdOf } from '../../core/codec/index.ts'
import { anchorOf, provenLatest } from '../consumer/heights.ts'
import type { ProvenMessage, Trust } from '../../proofs/index.ts'
import type { Message, MessageId } from '../../core/types/index.ts'
import type { Announcement } from './announcement.ts'
import { Auctions, type SkippedMessage } from './auctions.ts'
import { findAnnouncement } from './reader.ts'
import { seal } from './seal.ts'

export interface BidOptions extends VerifiedClientOptions {
  /** The auction's namespace. */
  readonly namespace: string
  /** The public key of the seller, whose first announcement sets the terms. */
  readonly seller: string
  /** The block at which the search for the announcement starts, 1 by default. Use the same as the readers. */
  readonly from?: number | undefined
  /** The bid. Text is sent as UTF-8. */
  readonly data: string | Uint8Array
  /** Signs the bid. It is required unless anyone may bid. */
  readonly sender?: MessageSender | undefined
  /** Bids even if one of several validators could open the bid alone before the deadline, as among three. */
  readonly allowEarlyOpening?: boolean | undefined
  /** How long to wait for finality, by default 60 s. */
  readonly waitTimeoutMs?: number | undefined
  /** Cancels the call. */
  readonly signal?: AbortSignal | undefined
}

/** A bid does not count. Only with the code `unconfirmed` may it still count, so that bidding again could make two bids. */
export class BidError extends Error {
  override readonly name = 'BidError'
  /** `no-announcement`, `unconfirmed`, or the reason that readers would give, such as `unlisted` or `late`. */
  readonly code: 'no-announcement' | 'unconfirmed' | SkippedMessage['reason']
  /** The bid's message id, if it was sent. */
  readonly id: MessageId | undefined

  constructor(code: BidError['code'], message: string, details: ErrorOptions & { id?: MessageId } = {}) {
    super(message, details)
    this.code = code
    this.id = details.id
  }
}

export type Terms = Pick<Announcement, 'opensAt' | 'bidders'>

/** Reads the seller's announcement, checks the bidder's key, and seals, signs and sends one bid. Resolves once a proof
 *  shows that the bid counts.
 *  @throws BidError; ClientError or RangeError if no node has stored the bid. */
export async function placeBid(options: BidOptions): Promise<{
  readonly id: MessageId
  readonly height: number
  readonly index: number
  readonly opensAt: number
}> {
  const {
    namespace,
    seller,
    from = 1,
    data,
    sender,
    allowEarlyOpening,
    waitTimeoutMs = 60_000,
    signal,
    ...others
  } = options
  requireKnownOptions('placeBid', others, clientOptionNames)
  requireDuration('waitTimeoutMs', waitTimeoutMs)
  // The caller may reuse its buffer while the announcement is being read.
  const content = data instanceof Uint8Array ? new Uint8Array(data) : dataOf(data)
  const nodes = { ...only(options, clientOptionNames), signal }
  const terms = await findAnnouncement({ ...nodes, namespace, seller, from })
  if (terms === undefined) {
    const where = `in the namespace ${JSON.stringify(namespace)} from block ${from} on`
    throw new BidError('no-announcement', `this seller has no valid announcement ${where}`)
  }
  await requireAdmission(terms, sender, nodes)
  const { opensAt } = terms
  const client = new VerifiedClient(only(options, clientOptionNames))
  await learnSetOf(terms, client, signal)
  const bid = await seal({
    trust: await client.updateTrust({ signal }),
    opensAt,
    sender,
    allowEarlyOpening,
    message: {
      namespace: nameOf(namespace),
      data: content,
      ...(sender && { expiresAt: await client.expiry({ signal }) }),
    },
  })
  const id = messageIdOf(bid as Message, client.trust.sha256)
  const unconfirmed = (cause: Error) =>
    new BidError('unconfirmed', `bid ${id} may still count: ${cause.message}`, { id, cause })
  await client.send(bid, { signal }).catch((error: Error) => {
    throw error instanceof ClientError && error.mayBecomeFinal === false ? error : unconfirmed(error)
  })
  const proven = await client
    .wait(id, { signal, timeoutMs: waitTimeoutMs })
    .catch((error: Error) => Promise.reject(unconfirmed(error)))
  const rejection = rejectionOf(client.trust, terms, proven)
  if (rejection !== undefined) throw rejection
  return { id, height: proven.block.header.height, index: proven.index, opensAt }
}

/** Anybody can open a bid that does not count, so it is better not sent.
 *  @throws BidError unless a bid of this sender would count in the next block. */
export async function requireAdmission(
  { opensAt, bidders }: Terms,
  sender: MessageSender | undefined,
  options: VerifiedClientOptions & Pick<BidOptions, 'signal'>,
): Promise<void> {
  if (opensAt <= Date.now())
    throw new BidError('late', `the deadline ${new Date(opensAt).toISOString()} has passed`)
  if (bidders === undefined) return
  if (sender === undefined)
    throw new BidError('not-signed', 'the announcement lists its bidders, so the bid must be signed')
  const { height } = await provenLatest(withSignal(callContextOf(options), options), anchorOf(options.trust))
  if (senderAt(bidders, sender.publicKey, height + 1) !== undefined) return
  const when = bidders.has(sender.publicKey) ? ` for block ${height + 1}` : ''
  throw new BidError('unlisted', `the announcement does not list the key ${sender.publicKey}${when}`)
}

/** Adds the validator set of the announcement's block to the client's trust. `updateTrust` alone would let a node hide every
 *  change, and the bid would be sealed for the first validators, of whom a single one may be able to read it.
 *  @throws ClientError */
export async function learnSetOf(
  { height }: Announcement,
  client: VerifiedClient,
  signal?: AbortSignal,
): Promise<void> {
  if ((await client.headers({ from: height, to: height, signal })) === undefined)
    throw new ClientError('busy', `no node proves block ${height}`, { node: client.nodes[0] ?? '' })
}

const causes: Partial<Record<SkippedMessage['reason'], string>> = {
  late: 'became final after its deadline, so it does not count, and anybody can open it',
  'other-validators': 'does not count, because the validator set changed in the meantime: send it again',
  unlisted: 'does not count, because the announcement does not list its key for its block',
}

/** Why a final message does not count, by the readers' own rules; undefined if it does. */
export function rejectionOf(
  trust: Trust,
  { opensAt, bidders }: Terms,
  { id, index, message, block }: ProvenMessage,
): BidError | undefined {
  const skipped: SkippedMessage[] = []
  const auctions = new Auctions(
    {
      counts: (time) => time === opensAt,
      senders: bidders && ((key, height) => senderAt(bidders, key, height) !== undefined),
      onSkip: (each) => skipped.push(each),
    },
    0,
  )
  auctions.add(trust, { ...block.header, messages: [{ id, index, message }] }, 0)
  if (auctions.first !== undefined) return undefined
  const reason = skipped[0]?.reason ?? 'invalid'
  const cause =
    causes[reason] ?? "does not count, because it is not a valid sealed message for its block's validators"
  return new BidError(reason, `message ${id} ${cause}`, { id })
}
