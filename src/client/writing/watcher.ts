// A link's watcher finds out which of the node's entries are final, have expired, or were rejected. It never resends. If the
// node has lost an entry, the link ends, and the next link starts at the head of the queue.
import { ClientError, isPruned } from '../transport/errors.ts'
import { pollMs } from '../transport/retries.ts'
import type { MessageState } from '../json/replies.ts'
import { tipOf } from './anchor.ts'
import { type Entry, idsOf, type Part } from './entry.ts'
import type { Link } from './link.ts'
import {
  isFinal,
  isRejected,
  type KnownState,
  lookUp,
  maxMessagesPerRequest,
  rejectionOf,
  type Watermark,
} from './lookup.ts'

/** A sweep asks again at once only after a lookup of more ids than this. A smaller backlog can wait for the next sweep. */
const backlogIdsMin = 100

/** A node's states for an entry's messages, by their index. */
type StatesByIndex = ReadonlyMap<number, KnownState>

/** Maximum time for which a node holds a lookup open (a long poll). It is short, because entries that are acknowledged
 *  meanwhile are looked up only after it returns. */
const holdMs = 1_000
/** Bounds on the interval between sweeps, which check the entries that no caller waits for. The interval is a quarter
 *  of the time for which the oldest entry has been at the head. */
const sweepMs = { min: 150, max: 2_000 } as const

/** Runs until the link ends. The sender wakes it at every tick. @throws ClientError if the node fails. */
export async function watch(link: Link): Promise<undefined> {
  const { now } = link.sending.context
  let [sweptAtMs, isWatermarkLate] = [performance.now(), false]
  while (!link.signal.aborted) {
    const [askedAtMs, { activeAtMs }] = [performance.now(), link]
    const awaited = partsOf(link.held.keys(), (entry) => link.isAwaited(entry))
    const hasProgress = awaited.length > 0 && (await ask(link, awaited, { isAwaited: true, waitMs: holdMs }))
    const intervalMs = Math.min(Math.max((now() - link.headSinceMs) / 4, sweepMs.min), sweepMs.max)
    if (link.held.size > 0 && performance.now() - sweptAtMs >= intervalMs) {
      isWatermarkLate = await sweep(link, isWatermarkLate)
      sweptAtMs = performance.now()
    }
    // An overloaded node answers a long poll at once. If that answer brought nothing new, wait for the next tick, to
    // avoid a busy loop.
    const isHeld = performance.now() - askedAtMs >= pollMs
    const isNews = hasProgress || link.activeAtMs !== activeAtMs || awaited.length === 0
    const isAwaited = firstOf(link, (entry) => link.isAwaited(entry)) !== undefined
    if (!link.signal.aborted && !(isAwaited && (isHeld || isNews))) await link.watcherBell.wait()
  }
  return undefined
}

/** Before a new link resends anything, looks up the acknowledged entries that callers wait for. Final ones need no
 *  resend. */
export async function askAboutAwaited(link: Link): Promise<void> {
  const parts = partsOf(link.due, (entry) => entry.state === 'acknowledged' && link.isAwaited(entry))
  if (parts.length > 0) await ask(link, parts, { isAwaited: true })
}

/** Retires the final entries that no caller waits for. Without a genesis file, the node's watermark shows which are
 *  final, with no lookup. But the watermark covers all of the node's clients, so another client's pending message can
 *  hold it back.
 *  @returns whether the watermark is lagging in that way, so that the next sweep should look entries up by id. */
export async function sweep(link: Link, isWatermarkLate = false): Promise<boolean> {
  const { context } = link.sending
  const isUnawaited = (entry: Entry) => !link.isAwaited(entry)
  let wasLate = false
  if (link.watermark === undefined || context.now() - link.headSinceMs > holdMs) {
    const oldest = firstOf(link, isUnawaited)
    const ticket = oldest && link.held.get(oldest)
    if (ticket !== undefined && ticket < Infinity) {
      await ask(link, partsOf([oldest as Entry], isUnawaited), { isAwaited: false })
      wasLate = !link.held.has(oldest as Entry) && ticket > (link.watermark?.ticket ?? -1)
    }
  }
  const { watermark } = link
  link.watermark = undefined
  const { ticket: settled = -1, dropped = -1 } = watermark ?? {}
  const isCovering = (link.held.get(firstOf(link, isUnawaited) as Entry) ?? Infinity) <= settled
  if (watermark !== undefined && !link.isProving) await retireCovered(link, watermark)
  const isLate = wasLate || (isWatermarkLate && !isCovering)
  // If proofs are needed, the watermark only says which entries are worth asking about.
  const lookUpTo = link.isProving ? settled : Math.min(settled, dropped)
  const needsId = (entry: Entry) => {
    const ticket = link.held.get(entry) ?? 0
    return isUnawaited(entry) && (isLate || ticket === Infinity || ticket <= lookUpTo)
  }
  for (let hasMore = true; hasMore;) {
    const parts = partsOf(link.held.keys(), needsId)
    const hasProgress = parts.length > 0 && (await ask(link, parts, { isAwaited: false }))
    const isCallerWaiting = firstOf(link, (entry) => link.isAwaited(entry)) !== undefined
    hasMore = hasProgress && !isCallerWaiting && idsOf(parts).length > backlogIdsMin
  }
  return isLate
}

async function retireCovered(link: Link, watermark: Watermark): Promise<void> {
  const { held, node } = link
  const { queue, anchor } = link.sending
  const covered: Entry[] = []
  for (const [entry, ticket] of held)
    if (ticket > watermark.dropped && ticket <= watermark.ticket && !link.isAwaited(entry))
      covered.push(entry)
  if (covered.length === 0) return
  await link.ask((context) => anchor.reach(context, watermark))
  noteProgress(link, () => {
    for (const entry of covered) if (held.has(entry) && !link.isAwaited(entry)) queue.retire(entry, node)
  })
}

function firstOf({ held }: Link, isWanted: (entry: Entry) => boolean): Entry | undefined {
  for (const entry of held.keys()) if (isWanted(entry)) return entry
  return undefined
}

/** The pending messages of the first wanted entries, as many as fit into one lookup. */
function partsOf(entries: Iterable<Entry>, isWanted: (entry: Entry) => boolean): Part[] {
  const parts: Part[] = []
  let room = maxMessagesPerRequest
  for (const entry of entries) {
    if (!isWanted(entry)) continue
    const indexes = entry.open.slice(0, maxMessagesPerRequest)
    room -= indexes.length
    if (room < 0) break
    parts.push({ entry, indexes })
  }
  return parts
}

/** Looks entries up by id, and records the final messages. @returns whether any message has left the queue. */
async function ask(
  link: Link,
  parts: readonly Part[],
  { isAwaited, waitMs = 0 }: { readonly isAwaited: boolean; readonly waitMs?: number },
): Promise<boolean> {
  const { queue, anchor, context } = link.sending
  const isProven = isAwaited || link.isProving
  const query = { ids: idsOf(parts), isProven, waitMs }
  const lookup = await link.ask((own) => lookUp(own, anchor, query)).catch(returnIfPruned)
  if (lookup instanceof ClientError)
    return reconcile(
      link,
      parts.map(({ entry }) => entry),
    )
  link.watermark = lookup.watermark
  const [rejected, missing] = [[] as Entry[], [] as Entry[]]
  let hasProgress = false
  noteProgress(link, () => {
    for (const [entry, states] of byEntry(parts, lookup.states)) {
      const finals = finalsOf(states)
      const others = finals.size === states.size ? [] : [...states].filter(([at]) => !finals.has(at))
      if (others.some(([at, known]) => isRejected(known) || entry.isExpired(at, anchor.height)))
        rejected.push(entry)
      if (others.some(([, { state }]) => state === 'unknown')) missing.push(entry)
      // Unproven positions must never reach a caller, and one may start waiting at any time. So they are recorded only
      // if they retire the whole entry while nobody waits for it.
      if (finals.size === 0 || (!isProven && (others.length > 0 || link.isAwaited(entry)))) continue
      if (entry === link.held.keys().next().value && others.length > 0) link.headSinceMs = context.now()
      hasProgress = true
      queue.settle(entry, link.node, finals)
    }
  })
  if (rejected.length > 0 && (await reconcile(link, rejected))) return true
  const lost = missing.find((entry) => link.held.has(entry))
  if (lost !== undefined) throw lossOf(link, lost)
  return hasProgress
}

/** Looks up entries that may be stored, after a refusal or an expiry has suggested that they will not become final
 *  (protocol CL13). Final messages are recorded, and expired ones leave the queue with an unknown outcome. If the node
 *  reports any other message as rejected, that counts as its refusal of the entry.
 *  @returns whether any message has left the queue. @throws ClientError if the node fails. */
export async function reconcile(link: Link, entries: Iterable<Entry>): Promise<boolean> {
  const { queue, anchor } = link.sending
  // The height is read before the lookup, so that the lookup covers every block up to it.
  const tip = tipOf(await link.ask((own) => anchor.update(own)))
  const parts = partsOf(entries, (entry) => entry.mayBeStored && queue.has(entry))
  if (parts.length === 0) return false
  const query = (isProven: boolean) => link.ask((own) => lookUp(own, anchor, { ids: idsOf(parts), isProven }))
  // A node keeps ids for longer than blocks, so it may report messages as final that it can no longer prove.
  const proven = await query(true).catch(returnIfPruned)
  const pruned = proven instanceof ClientError ? proven : undefined
  const { states } = proven instanceof ClientError ? await query(false) : proven
  if (pruned && !states.some(isFinal)) throw pruned
  let hasProgress = false
  noteProgress(link, () => {
    for (const [entry, own] of byEntry(parts, states)) {
      const openCount = entry.open.length
      if (!pruned) queue.settle(entry, link.node, finalsOf(own))
      const isExpired = (at: number) => entry.isExpired(at, tip.height) && own.get(at)?.state !== 'unproven'
      queue.expire(entry, link.node, [...own.keys()].filter(isExpired))
      hasProgress ||= entry.open.length < openCount
      revokeIfRejected(link, entry, own, pruned)
    }
  })
  return hasProgress
}

/** Marks the entry as refused by this node, if the node rejects one of its pending messages or cannot prove one to be
 *  final.
 *  @param pruned the node's error, if it has pruned the blocks that it would need for that proof. */
function revokeIfRejected(link: Link, entry: Entry, states: StatesByIndex, pruned?: ClientError): void {
  for (const [at, known] of states) {
    if (!entry.isOpen(at) || !(isRejected(known) || isFinal(known))) continue
    // The original of a duplicate predates this call, and may be in any block. So resends must say `since=1`. Otherwise
    // a node that has also pruned the original's id would sequence the message again.
    if (pruned && link.hasPruned && entry.states[at]?.isDuplicate) entry.noteEarlierCopy(at, 1)
    link.revoke(entry, pruned ?? rejectionOf(link.node, known, at))
  }
}

function returnIfPruned(error: unknown): ClientError {
  if (error instanceof ClientError && isPruned(error)) return error
  throw error
}

/** @param states in the order of the parts' messages. */
function byEntry(parts: readonly Part[], states: readonly KnownState[]): [Entry, StatesByIndex][] {
  let position = 0
  return parts.map(({ entry, indexes }) => [
    entry,
    new Map(indexes.map((at) => [at, states[position++] as KnownState])),
  ])
}

function finalsOf(states: StatesByIndex): Map<number, MessageState> {
  const finals = new Map<number, MessageState>()
  for (const [at, known] of states) if (isFinal(known)) finals.set(at, known)
  return finals
}

/** Runs `retire`, and restarts the link's stall timer if its oldest entry has gone. */
function noteProgress(link: Link, retire: () => void): void {
  const [head] = link.held.keys()
  retire()
  if (head === undefined || link.held.has(head)) return
  link.headSinceMs = link.activeAtMs = link.sending.context.now()
  link.hasSettled = true
}

/** The error for an entry that a node acknowledged and then lost. At first it is transient, so the entry is resent.
 *  Once the losses reach twice the number of nodes, it is a refusal, so that the waiting calls fail. */
function lossOf({ node, sending }: Link, entry: Entry): ClientError {
  const isRepeated = ++entry.lossCount >= 2 * sending.context.nodes.length
  return new ClientError(
    isRepeated ? 'refused' : 'busy',
    `${node} has lost messages that it had acknowledged`,
    { node },
  )
}
