// A link's watcher: finds out which of the entries that the node holds are settled. It never resends. If the node has lost
// an entry, the link ends, and the next one starts at the head of the queue.
import { ClientError } from '../core/errors.ts'
import { pollMs } from '../core/retries.ts'
import type { Entry } from './entry.ts'
import type { Link } from './link.ts'
import { lookUp, maxMessagesPerRequest, singleProofsMax, type Watermark } from './lookup.ts'
import { confirmed, idsOf, type Part, settleAll, settleUnprovable } from './verdicts.ts'

/** A lookup of awaited entries is held this long at most, because entries that are acknowledged meanwhile wait for its end. */
const holdMs = 1_000
/** Entries that nobody awaits are checked after a quarter of the oldest one's age, within these limits. */
const sweepMs = { min: 150, max: 2_000 } as const

/** Runs until the link ends. The sender rings its bell at every tick. @throws ClientError if the node fails. */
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
    // A node that has no room to hold a request responds at once.
    const isHeld = performance.now() - askedAtMs >= pollMs
    const isNews = hasProgress || link.activeAtMs !== activeAtMs || awaited.length === 0
    const isAwaited = firstOf(link, (entry) => link.isAwaited(entry)) !== undefined
    if (!link.signal.aborted && !(isAwaited && (isHeld || isNews))) await link.watcherBell.wait()
  }
  return undefined
}

/** Asks a new link's node about the entries that callers await, which need no resend if they are final. */
export async function askAboutAwaited(link: Link): Promise<void> {
  const parts = partsOf(link.due, (entry) => entry.isAcknowledged && link.isAwaited(entry))
  if (parts.length > 0) await ask(link, parts, { isAwaited: true })
}

/** Retires the entries that nobody awaits. Without a genesis file, the watermark covers them at no cost. It is shared by
 *  all of the node's clients, so another's message can hold it back.
 *  @returns whether it is late in that way, so that the next sweep should ask by id. */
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
  const doubtedUpTo = link.isProving ? settled : Math.min(settled, dropped)
  const needsId = (entry: Entry) => {
    const ticket = link.held.get(entry) ?? 0
    return isUnawaited(entry) && (isLate || ticket === Infinity || ticket <= doubtedUpTo)
  }
  for (let hasMore = true; hasMore;) {
    const parts = partsOf(link.held.keys(), needsId)
    const hasProgress = parts.length > 0 && (await ask(link, parts, { isAwaited: false }))
    const isCallerWaiting = firstOf(link, (entry) => link.isAwaited(entry)) !== undefined
    hasMore = hasProgress && !isCallerWaiting && idsOf(parts).length > singleProofsMax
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

/** The open messages of the first entries that fit into one lookup. */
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

/** Looks entries up by id, and records what is settled. @returns whether anything is. */
async function ask(
  link: Link,
  parts: readonly Part[],
  { isAwaited, waitMs = 0 }: { readonly isAwaited: boolean; readonly waitMs?: number },
): Promise<boolean> {
  const { queue, anchor } = link.sending
  const isProven = isAwaited || link.isProving
  const query = { ids: idsOf(parts), isProven, waitMs }
  const lookup = await link
    .ask((context) => lookUp(context, anchor, query))
    .catch((error: unknown) => settleUnprovable(link, parts, error))
  if (lookup === undefined) return parts.some(({ entry }) => !link.held.has(entry))
  link.watermark = lookup.watermark
  const states = await confirmed(link, parts, lookup.states)
  let [position, hasProgress, lost] = [0, false, undefined as Entry | undefined]
  noteProgress(link, () => {
    for (const part of parts) {
      const { entry, indexes } = part
      const own = states.slice(position, position + indexes.length)
      position += indexes.length
      const openCount = own.filter(({ state }) => state === 'pending' || state === 'unknown').length
      if (link.held.has(entry) && own.some(({ state }) => state === 'unknown')) lost ??= entry
      // Positions without a proof must never reach a caller, who may begin to wait at any time.
      if (openCount === own.length || (!isProven && (openCount > 0 || link.isAwaited(entry)))) continue
      if (entry === link.held.keys().next().value && openCount > 0)
        link.headSinceMs = link.sending.context.now()
      hasProgress = true
      settleAll({ queue, node: link.node }, [part], own)
    }
  })
  if (lost !== undefined) throw lossOf(link, lost)
  return hasProgress
}

/** Runs `retire`, and restarts the link's stall timer if its oldest entry has gone. */
function noteProgress(link: Link, retire: () => void): void {
  const [head] = link.held.keys()
  retire()
  if (head === undefined || link.held.has(head)) return
  link.headSinceMs = link.activeAtMs = link.sending.context.now()
  link.hasSettled = true
}

/** A resend repairs a single loss. Once every node has had two chances, callers should not wait for more. */
function lossOf({ node, sending }: Link, entry: Entry): ClientError {
  const isHopeless = ++entry.lossCount >= 2 * sending.context.nodes.length
  return new ClientError(
    isHopeless ? 'refused' : 'busy',
    `${node} has lost messages that it had acknowledged`,
    { node },
  )
}
