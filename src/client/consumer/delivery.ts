// Decides from proofs alone what has become of a signed message, so that its sender knows whether to send it again, to sign it
// again, or neither (protocol N9). python/diseq/_proofs/delivery.py has the same rules.
import { cancelled, isPruned } from '../transport/errors.ts'
import { escapeName } from '../transport/names.ts'
import type { OutgoingMessage } from '../json/replies.ts'
import { signedLifeBlocks, verifySignedMessage } from '../signing/sender-verdict.ts'
import type { VerifiedClient } from '../verified.ts'
import { checkMessage, idOf, mapMessages } from '../json/outgoing.ts'
import type { Message, MessageId } from '../../core/types/index.ts'
import { consume, type Item, type MessageItem } from './consume.ts'
import type { FollowerOptions } from './options.ts'

/** What has become of a signed message. `final` has its position. A `pending` one may still become final, so send it
 *  again. Only `never` permits signing its content again. `pruned` means that it may be final in a block that no node
 *  has any more. */
export type Delivery =
  | { readonly state: 'final'; readonly id: MessageId; readonly height: number; readonly index: number }
  | { readonly state: 'pending' | 'never' | 'pruned'; readonly id: MessageId }

/** The messages that a search has found, by id. */
type Found = Map<string, Pick<MessageItem, 'height' | 'index'>>

interface Signed {
  readonly id: MessageId
  /** As a reader spells it. */
  readonly namespace: string
  readonly expiresAt: number
}

type Options = FollowerOptions & { readonly signal: AbortSignal }

/** How many proofs of single messages are requested at a time. */
const lookupsMax = 16

/** The first block in which a signature with this expiry counts. */
export function firstValidBlock(expiresAt: number): number {
  return Math.max(1, expiresAt - signedLifeBlocks + 1)
}

/** Reads a consumer until it has shown all of `ids`, or every block up to `last`. So a message that is missing from the
 *  result is in none of those blocks. Undefined if the consumer ends before that. */
export async function searchBlocks(
  items: AsyncIterable<Item>,
  ids: ReadonlySet<string>,
  last: number,
): Promise<Found | 'pruned' | undefined> {
  const found: Found = new Map()
  try {
    for await (const item of items) {
      if (item.kind !== 'progress' && ids.has(item.id)) found.set(item.id, item)
      if (found.size === ids.size || (item.kind === 'progress' && item.height >= last)) return found
    }
  } catch (error) {
    if (isPruned(Object(error))) return 'pruned'
    throw error
  }
  return undefined
}

/** See `Connection.checkDelivery`. */
export async function checkDeliveries(
  verified: VerifiedClient,
  options: Options,
  given: readonly OutgoingMessage[],
): Promise<Delivery[]> {
  const { signal } = options
  const messages = mapMessages(given, (message) => signedOf(verified, message))
  const found = await lookUp(verified, messages, signal)
  // A node may deny that it has a message, so the blocks that could hold the others are read.
  let open = messages.filter((each) => !isFinalIn(found, each)).sort((a, b) => a.expiresAt - b.expiresAt)
  const latest = open[0] === undefined ? 0 : await latestHeight(options, open[0].namespace)
  const pruned = new Set<string>()
  for (let oldest = open[0]; oldest !== undefined; oldest = open[0]) {
    const { namespace, expiresAt } = oldest
    // Messages whose windows overlap share one search, or a backlog would cost thousands of blocks for each.
    const shared = open.filter(
      (each) => each.namespace === namespace && firstValidBlock(each.expiresAt) <= expiresAt,
    )
    const [from, to] = [firstValidBlock(expiresAt), Math.min((shared.at(-1) as Signed).expiresAt, latest)]
    const result =
      to < from
        ? new Map()
        : await searchBlocks(consume({ ...options, namespace, from, to }), idsOf(shared), to)
    if (result === undefined || signal.aborted) throw cancelled(verified.nodes[0] ?? '', signal)
    // A later window needs a search of its own if this one met pruned blocks, or ended at a copy before that window.
    const isJudged = (each: Signed) =>
      result === 'pruned' ? each.expiresAt === expiresAt : !result.has(each.id) || isFinalIn(result, each)
    const judged = idsOf(shared.filter(isJudged))
    if (result === 'pruned') for (const id of judged) pruned.add(id)
    else for (const [id, position] of result) found.set(id, position)
    open = open.filter(({ id }) => !judged.has(id))
  }
  return mapMessages(messages, (message): Delivery => {
    const { id, expiresAt } = message
    const position = found.get(id)
    if (position && isFinalIn(found, message))
      return { state: 'final', id, height: position.height, index: position.index }
    if (latest >= expiresAt) return { state: pruned.has(id) ? 'pruned' : 'never', id }
    if (position === undefined) return { state: 'pending', id }
    // Nodes take a resend for a duplicate, so `pending` would stall the sender in silence. `never` has no proof yet.
    throw new RangeError(
      `message ${id} is final in block ${position.height}, but readers ignore its signature, because its expiresAt was ${signedLifeBlocks} or more blocks ahead, as after a rollback of the chain; ask again after block ${expiresAt}, or sign its content again now and have readers skip repeats`,
    )
  })
}

/** Whether the message was found in its window. In an earlier block, its signature does not count. */
function isFinalIn(found: Found, { id, expiresAt }: Signed): boolean {
  return (found.get(id)?.height ?? 0) >= firstValidBlock(expiresAt)
}

/** A message that has changed since it was signed has another id, which no block has. Calling it `never` would make the
 *  sender sign a second copy of one that may be final. @throws TypeError, RangeError */
function signedOf({ trust }: VerifiedClient, message: OutgoingMessage): Signed {
  checkMessage(message)
  const { data, namespace, timestamp = 0, expiresAt = 0 } = message
  if (typeof namespace !== 'string')
    throw new RangeError('namespace: only in a namespace can the absence of a message be proven')
  const [id, fields] = [idOf(message), { data, namespace, timestamp, expiresAt } as Message]
  if (id === undefined || !verifySignedMessage({ trust, message: fields, height: expiresAt }).ok)
    throw new RangeError('message: it is not signed, has changed since, or was signed for another network')
  return { id, namespace: escapeName(namespace), expiresAt }
}

/** The positions that nodes prove for single messages, which is much cheaper than reading thousands of blocks. */
async function lookUp(
  verified: VerifiedClient,
  messages: readonly Signed[],
  signal: AbortSignal,
): Promise<Found> {
  const found: Found = new Map()
  const lookUpOne = async ({ id }: Signed) => {
    const proven = await verified
      .message(id, { signal })
      .catch((error: unknown) => (isPruned(Object(error)) ? undefined : Promise.reject(error)))
    if (proven !== undefined) found.set(id, { height: proven.block.header.height, index: proven.index })
  }
  for (let at = 0; at < messages.length; at += lookupsMax)
    await Promise.all(messages.slice(at, at + lookupsMax).map(lookUpOne))
  return found
}

function idsOf(messages: readonly Signed[]): Set<string> {
  return new Set(messages.map(({ id }) => id))
}

/** The latest block that any node can prove. */
async function latestHeight(options: Options, namespace: string): Promise<number> {
  let height = 0
  for await (const item of consume({ ...options, namespace, from: 'latest', to: 'latest' }))
    height = item.height
  return height
}
