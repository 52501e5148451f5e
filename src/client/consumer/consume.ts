// The verified consumer (protocol N1 to N6): a namespace as a sequence of numbered items, each with its own cursor.
import { ClientError, cancelled, isPruned } from '../transport/errors.ts'
import { parseNode } from '../transport/credentials.ts'
import { guarded } from '../transport/iteration.ts'
import { type OptionNames, requireKnownOptions } from '../transport/option-names.ts'
import { warn } from '../transport/reports.ts'
import { timeOf } from '../reading/stream-options.ts'
import { type SenderVerdict, verifySignedMessages } from '../signing/sender-verdict.ts'
import { listedVerdictOf, parseSenders, type Senders, type SkipReason } from '../signing/senders.ts'
import { isBytes } from '../../core/codec/index.ts'
import {
  checkpointAt,
  type NamespaceMessage,
  type SpanBlock,
  type Trust,
  type TrustedBlock,
} from '../../proofs/index.ts'
import type { MessageId, PublicKey } from '../../core/types/index.ts'
import { mayBeSplitBlob, withoutRequestHeader } from './content.ts'
import { type Cursor, positionOf, startOf, subjectOf, withPin } from './cursor.ts'
import { cursorSince, firstPosition } from './start.ts'
import { type FollowerOptions, followerOptionNames } from './options.ts'
import { type Page, stepsAfter } from './pages.ts'
import { typoWarnings } from './typos.ts'
import { firstBlockAt, requireBefore } from './until.ts'

export interface ConsumeOptions extends FollowerOptions {
  /** The namespace to read. Write a `*` or a comma in its name as `[*]` or `[,]`. */
  readonly namespace: string
  /** Resumes after the item that had this cursor, given as text or parsed. */
  readonly cursor?: Cursor | string | null | undefined
  /** Without a cursor: the first block, 1 by default. `'latest'` starts after the latest block that any node can prove,
   *  and yields a `progress` item even if the range is empty. */
  readonly from?: number | 'latest' | undefined
  /** Without a cursor: starts at the first block at or after this time, given as in `Client.stream`. */
  readonly since?: Date | number | string | undefined
  /** Ends after this block, or after the `'latest'` that any node can prove at the start. By default it waits for new
   *  blocks indefinitely. */
  readonly to?: number | 'latest' | undefined
  /** Instead of `to`: ends before the first block at or after this time. That block proves the end, so the consumer throws
   *  a ClientError `busy` if there is none yet. */
  readonly until?: Date | number | string | undefined
  /** A list of senders, as text, bytes or from `parseSenders`. All other messages become `skipped` items. A function is
   *  called for each page, and returns the current list from `parseSenders`. */
  readonly senders?: Senders | string | Uint8Array | (() => Senders) | undefined
  /** Ends the iteration. Before the end of a range with `to` or `until`, it throws a ClientError `aborted`. */
  readonly signal?: AbortSignal | undefined
  /** Called before the items of each page with the validator sets proven so far, for `isOutgrown`. */
  readonly onTrust?: (trust: Trust) => void
  /** Called with true when a node responds, is ready and is not behind, and with false while none does. The last `lag` may then be
   *  outdated. It costs a status request for each response without a block. */
  readonly onContact?: (hasNode: boolean) => void
}

/** The options of `consume` for several namespaces. */
export interface SelectionOptions extends Omit<ConsumeOptions, 'namespace'> {
  /** Instead of `namespace`: up to 32 names, in which a final `*` matches any rest. `*` alone is every namespace. */
  readonly namespaces: readonly string[]
}

/** A message of the namespace. It has `sender` and `content` if it is validly signed, and `senderName` with a list. */
export interface MessageItem {
  /** Tells the kinds of item apart. */
  readonly kind: 'message'
  /** Counts all messages of the namespace or selection since block `from`, including skipped ones. The first is 1. */
  readonly number: number
  /** The height of the message's block. */
  readonly height: number
  /** The message's index in that block. */
  readonly index: number
  /** The block's time, in milliseconds since the Unix epoch. */
  readonly time: number
  /** The hash of the message. */
  readonly id: MessageId
  /** The message's namespace. */
  readonly namespace: string
  /** The sender's 32-bit nonce, 0 by default. It is not a time. */
  readonly timestamp: number
  /** The last block height that could include the message, if the sender set one. */
  readonly expiresAt?: number
  /** The bytes that were sent, including the envelope of a signed message. */
  readonly data: Uint8Array
  /** The public key that signed the message, in hex. */
  readonly sender?: PublicKey
  /** That key's name in `senders`. */
  readonly senderName?: string
  /** What the sender signed: `data` without the envelope, and without the header of a replica's request. */
  readonly content?: Uint8Array
  /** For a request from `Replica.submit`: the SHA-256 of its key, in hex. A retry can put a request into the log twice, so
   *  skip a message whose sender and hash you have already seen. */
  readonly requestKeyHash?: string
  /** Set on an empty message in a rollup's namespace. It may stand for a blob that the blob API has split, whose data only
   *  `blob.GetAll` returns. */
  readonly mayBeSplitBlob?: true
  /** Resumes after this item. Store it in the same transaction as the item's effects. */
  readonly cursor: Cursor
}

/** A message that is not from a listed sender. */
export interface SkippedItem {
  /** Tells the kinds of item apart. */
  readonly kind: 'skipped'
  /** The message's number, counted as in `MessageItem`. */
  readonly number: number
  /** The height of the message's block. */
  readonly height: number
  /** The message's index in that block. */
  readonly index: number
  /** The hash of the message. */
  readonly id: MessageId
  /** The public key that signed the message, if its signature is valid. */
  readonly sender?: PublicKey
  /** The message's namespace. */
  readonly namespace: string
  /** `not-signed`, `bad-expiry`, `bad-signature`, `unlisted` or `outside-validity`. */
  readonly reason: SkipReason
  /** Resumes after this item. */
  readonly cursor: Cursor
}

/** Every message up to this block has been yielded. Store its cursor too, or a quiet namespace falls behind pruning. */
export interface ProgressItem {
  /** Tells the kinds of item apart. */
  readonly kind: 'progress'
  /** The last block that has been read in full. */
  readonly height: number
  /** That block's time, in milliseconds since the Unix epoch. */
  readonly time: number
  /** How many later blocks the nodes have, or are catching up to. It is 0 when the consumer has caught up with all that
   *  respond, and absent if no node has reported its height. */
  readonly lag?: number
  /** Resumes after that block. */
  readonly cursor: Cursor
}

export type Item = MessageItem | SkippedItem | ProgressItem

/** No node that this client may read from has the next block any more. `isPruned` is true for it. */
export class PrunedError extends Error {
  override readonly name = 'PrunedError'
  readonly code = 'pruned'
  readonly status = 410

  constructor(height: number, cause: ClientError) {
    const remedy =
      'to do without it, start later with "from" or "since" and no cursor; otherwise add a node that keeps all history'
    super(`every node has pruned block ${height}; ${remedy} (${cause.message})`, {
      cause,
    })
  }
}

const optionNames: OptionNames<ConsumeOptions & SelectionOptions> = {
  ...followerOptionNames,
  namespace: true,
  namespaces: true,
  cursor: true,
  from: true,
  since: true,
  to: true,
  until: true,
  senders: true,
  signal: true,
  onTrust: true,
  onContact: true,
}

/** Yields every message of a namespace, or of several, in the chain's order, verified and without gaps. A program that
 *  stores each item's cursor in the same transaction as its effects processes every message exactly once. Retries
 *  indefinitely while nodes are down.
 *  @throws TypeError, RangeError for an invalid option or cursor; PrunedError; ForkError; ClientError if every node is on another
 *  chain, denies access, or sends only invalid proofs for 30 s; with `to: 'latest'`, also
 *  if none responds, or all are behind the cursor or the checkpoint. */
export function consume(options: ConsumeOptions | SelectionOptions): AsyncGenerator<Item, void> {
  return guarded(readItems(options))
}

/** The option `to`, or the height that `until` stands for. @throws RangeError, ClientError */
async function lastBlockOf(
  options: ConsumeOptions | SelectionOptions,
  until: number | undefined,
): Promise<number | 'latest'> {
  const { to } = options
  if (until === undefined) return to ?? Infinity
  if (to !== undefined) throw new RangeError('until: give either this option or to')
  if (until < (timeOf(options.since) ?? 0)) throw new RangeError('until: it is before since')
  return (await firstBlockAt(options, subjectOf(options), until)).height - 1
}

/** It is a single generator, because each level of delegation costs several promises per item. */
async function* readItems(given: ConsumeOptions | SelectionOptions): AsyncGenerator<Item, void> {
  requireKnownOptions('consume', given, optionNames)
  const until = timeOf(given.until ?? undefined, 'until')
  const options = { ...given, to: await lastBlockOf(given, until) }
  const { trust, from = 1, to, signal } = options
  const subject = subjectOf(options)
  requireEnd(to)
  const senders = sendersOf(options.senders)
  const stored = options.cursor ?? undefined
  const since = sinceOf(options)
  const position =
    stored === undefined
      ? await firstPosition(options, { from, since }, (height) => startOf(trust, subject, height))
      : positionOf(trust, subject, stored)
  if (position === undefined) return requireNotCutShort(options)
  let cursor = withPin({ since, ...position.cursor }, position.cursor.pin)
  // Such a start may be later at the next run, so the caller needs a cursor even if the range is empty.
  const needsCursor = stored === undefined && (from === 'latest' || since > 0)
  let isFirst = true
  try {
    for await (const { page, lag, isLast } of stepsAfter(position, options, needsCursor)) {
      if (isFirst) warnOfTypos(cursor, page, options)
      isFirst = false
      if (page !== undefined) {
        requireBefore(until, page.last, page.servedBy)
        options.onTrust?.(page.trust)
        cursor = cursorSince(cursor, page)
        for (const item of itemsOf(page, cursor, senders())) {
          if (signal?.aborted) return requireNotCutShort(options)
          cursor = item.cursor
          yield item
        }
        cursor = cursorAfter(page, cursor)
      }
      const progress = progressAt(cursor, await lag())
      if (signal?.aborted) return requireNotCutShort(options)
      if (!isBeforeStart(cursor, since)) yield progress
      if (isLast) return
    }
    requireNotCutShort(options)
  } catch (error) {
    throw errorAt(cursor, error)
  }
}

/** Call when a consumer ends early. A quiet end at the signal would pass for the whole of a range. @throws ClientError */
function requireNotCutShort({ nodes, to, signal }: Pick<ConsumeOptions, 'nodes' | 'to' | 'signal'>): void {
  if (signal?.aborted && to !== Infinity) throw cancelled(parseNode(nodes[0] ?? '').url, signal)
}

/** A stored cursor overrides `since`. @throws RangeError */
function sinceOf({ cursor, since }: Pick<ConsumeOptions, 'cursor' | 'since'>): number {
  return cursor === undefined || cursor === null ? Math.ceil(timeOf(since) ?? 0) : 0
}

function warnOfTypos(cursor: Cursor, page: Page | undefined, { onFailure = warn }: FollowerOptions): void {
  if (cursor.number > 1) return
  const seen = () =>
    page?.blocks.flatMap(({ messages }) => messages.map(({ message }) => message.namespace ?? '')) ?? []
  for (const sentence of typoWarnings(cursor, seen))
    onFailure(new ClientError('refused', sentence, { node: page?.servedBy ?? '' }))
}

function errorAt({ from, checkpoint }: Cursor, error: unknown): unknown {
  const isGone = error instanceof ClientError && isPruned(error)
  return isGone ? new PrunedError(Math.max(from, checkpoint.height + 1), error) : error
}

/** There is no progress before a start that is still to come. */
function isBeforeStart({ number }: Cursor, since: number): boolean {
  return number === 1 && since > Date.now()
}

/** @throws RangeError */
function requireEnd(to: ConsumeOptions['to']): void {
  if (to !== Infinity && to !== 'latest' && !(Number.isSafeInteger(to) && Number(to) >= 0))
    throw new RangeError(`to: expected a height, got ${String(to)}`)
}

function progressAt(cursor: Cursor, lag: number | undefined): ProgressItem {
  const { height, time } = cursor.checkpoint
  return { kind: 'progress', height, time, ...(lag !== undefined && { lag }), cursor }
}

/** The cursor after a page whose messages have all been yielded. */
function cursorAfter({ trust, last }: Page, cursor: Cursor): Cursor {
  const next = cursor.next.height <= last.height ? { height: last.height + 1, index: 0 } : cursor.next
  return withPin({ ...cursor, next, checkpoint: checkpointAt(trust, last) }, cursor.pin)
}

/** The messages of a page that follow `start`. The page may begin earlier. */
function* itemsOf(
  { blocks, trust }: Page,
  start: Cursor,
  senders: Senders | undefined,
): Generator<MessageItem | SkippedItem> {
  let { number, next, checkpoint, pin } = start
  /** The last block with a header that has been yielded in full. */
  let anchor: TrustedBlock | undefined
  const cursor = (): Cursor => {
    if (anchor !== undefined && anchor.height !== checkpoint.height) checkpoint = checkpointAt(trust, anchor)
    return withPin({ ...start, number, next, checkpoint }, pin)
  }
  const unreadOf = ({ height, messages }: SpanBlock) =>
    messages.filter(
      ({ index }) =>
        !(height < start.next.height || (height === start.next.height && index < start.next.index)),
    )
  const verdicts = verifySignedMessages(
    trust,
    blocks.flatMap((block) => unreadOf(block).map(({ message }) => ({ message, height: block.height }))),
  )
  for (const block of blocks) {
    const { height, time, messages, trusted, provenBy } = block
    for (const entry of unreadOf(block)) {
      const isLast = entry === messages.at(-1)
      if (isLast) anchor = trusted ?? anchor
      next = isLast ? { height: height + 1, index: 0 } : { height, index: entry.index + 1 }
      number += 1
      if (provenBy.height > (pin?.height ?? 0)) pin = provenBy
      const place = { number: number - 1, height, time, cursor: cursor() }
      yield itemOf(entry, place, verdicts.next().value as SenderVerdict, senders)
    }
    anchor = trusted ?? anchor
  }
}

function itemOf(
  { index, id, message }: NamespaceMessage,
  { number, height, time, cursor }: Pick<MessageItem, 'number' | 'height' | 'time' | 'cursor'>,
  signed: SenderVerdict,
  senders: Senders | undefined,
): MessageItem | SkippedItem {
  const verdict = senders === undefined ? signed : listedVerdictOf(signed, senders, height)
  const namespace = message.namespace as string
  if (!verdict.ok && senders !== undefined)
    return {
      kind: 'skipped',
      number,
      height,
      index,
      id,
      namespace,
      ...(signed.ok && { sender: signed.sender }),
      reason: verdict.reason,
      cursor,
    }
  const { data, timestamp, expiresAt } = message
  // Spreading the message would take longer than the rest of this function.
  const item: MessageItem =
    expiresAt === undefined
      ? { kind: 'message', number, height, time, index, id, namespace, data, timestamp, cursor }
      : { kind: 'message', number, height, time, index, id, namespace, data, timestamp, expiresAt, cursor }
  if (!verdict.ok) return mayBeSplitBlob(item) ? { ...item, mayBeSplitBlob: true } : item
  const { ok: _, ...sender } = verdict
  return Object.assign(item, sender, withoutRequestHeader(verdict.content))
}

/** Only a missing option turns the filter off. @throws RangeError */
function sendersOf(given: ConsumeOptions['senders']): () => Senders | undefined {
  if (given === undefined) return () => undefined
  if (typeof given === 'function') return () => listOf(given())
  const list = listOf(given)
  return () => list
}

function listOf(given: Senders | string | Uint8Array): Senders {
  if (given instanceof Map) return given
  if (typeof given !== 'string' && !isBytes(given))
    throw new RangeError("senders: expected a list's text or bytes, or the value from parseSenders")
  const senders = parseSenders(given)
  if (!senders.ok) throw new RangeError(`senders: ${senders.reason}`)
  return senders.value
}
