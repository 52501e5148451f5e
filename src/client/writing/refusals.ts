// What a node's refusal of a request means for its entries (protocol CL9): a pause, a smaller request, another node's turn,
// or the end of a call.
import {
  Busy,
  ClientError,
  isInvalid,
  isPruned,
  OverQuota,
  TooOldToResend,
  withOutcome,
} from '../core/errors.ts'
import type { OneNode } from '../core/options.ts'
import { pollMs } from '../core/retries.ts'
import type { Entry, OrderKey } from './entry.ts'
import { type Link, patienceMs, type Sending } from './link.ts'
import { type KnownState, lookUp, lookUpEverywhere, maxMessagesPerRequest } from './lookup.ts'
import { confirmed, idsOf, type Part, settleAll } from './verdicts.ts'

/** @returns `stale` if the link needs a newer anchor. @throws the error, if it is a failure of the node. */
export async function onRefusal(
  context: OneNode,
  link: Link,
  parts: readonly Part[],
  error: ClientError,
): Promise<'stale' | undefined> {
  if (error instanceof Busy) return void onThrottled(context, link, parts, error)
  if (error instanceof TooOldToResend) return onTooOld(link, error)
  if (error.code !== 'refused' || [401, 408, 412].includes(error.status ?? 0)) throw error
  const [blamed, index] = blame(parts, error.index)
  if (blamed === undefined) return void halve(link, parts)
  const { entry } = blamed
  const own = withOutcome(error, { index }) as ClientError
  if (error.status === 403) link.refuse(alike(link, entry, index), withOutcome(error, {}) as ClientError)
  if (!isInvalid(error)) return void link.refuse([entry], own)
  if (link.isProving) link.isDoubted = true
  const isExpiry = entry.isAcknowledged && error.problemCode === 'expired' && index !== undefined
  if (isExpiry) await dropExpired(context, link, entry.fieldsOf(index).expiresAt ?? Infinity)
  // A request that still has the message would get the same refusal. With a genesis file, one node's word also does not undo
  // another's acknowledgement, or its own.
  if (isExpiry ? entry.toSend.includes(index) : entry.isAcknowledged && link.isDoubted)
    link.refuse([entry], own)
  else if (!isExpiry) await giveUp(link.sending, new Map([[entry, own]]))
  return undefined
}

/** The part that has caused a refusal, if that is known, and the index of the message in its entry. */
function blame(parts: readonly Part[], index: number | undefined): [Part?, (number | undefined)?] {
  let start = 0
  for (const part of index === undefined ? [] : parts) {
    const at = part.indexes[(index as number) - start]
    if (at !== undefined) return [part, at]
    start += part.indexes.length
  }
  return parts.length === 1 ? [parts[0] as Part] : []
}

function halve(link: Link, parts: readonly Part[]): void {
  link.requestBytes = parts.reduce((sum, { entry }) => sum + entry.sizeBytes, 0) / 2
}

/** The due entries that would get the same refusal as a message, because they have its namespace. */
function alike(link: Link, entry: Entry, index: number | undefined): Entry[] {
  const namespaces = entry.keys.filter((key) => typeof key !== 'object')
  if (index === undefined && namespaces.length !== 1) return [entry]
  const namespace = index === undefined ? namespaces[0] : (entry.fieldsOf(index).namespace ?? undefined)
  return [...link.due].filter(({ keys }) => keys.includes(namespace))
}

/** The node lacks room or quota, perhaps only for one namespace. The largest in the request waits, and the others go on. */
function onThrottled({ now, busyTimeoutMs }: OneNode, link: Link, parts: readonly Part[], error: Busy): void {
  const groups = Map.groupBy(parts, ({ entry }) => entry.keys.at(-1)).values()
  const sizeOf = (group: readonly Part[]) => group.reduce((sum, { entry }) => sum + entry.sizeBytes, 0)
  const group = [...groups].reduce((largest, each) => (sizeOf(each) > sizeOf(largest) ? each : largest))
  const [{ entry: first }, nowMs] = [group[0] as Part, now()]
  for (const { entry } of group) entry.stuckSinceMs ??= nowMs
  const waitedMs = nowMs - Math.max(first.stuckSinceMs ?? nowMs, link.startedAtMs)
  const isTooLong = waitedMs + error.askedMs > busyTimeoutMs
  // The quota may cover a smaller request now.
  if (isTooLong && error instanceof OverQuota && parts.length > 1) {
    halve(link, parts)
    return
  }
  for (const { entry } of group) entry.pause(link.node, nowMs + error.waitMs)
  link.activeAtMs = nowMs + error.waitMs
  if (isTooLong) link.refuse(alike(link, first, undefined), error)
}

/** The node has pruned blocks that may contain some of the entries. An entry that has no copy yet needs only a newer anchor. */
function onTooOld(link: Link, error: TooOldToResend): 'stale' | undefined {
  const isOld = (entry: Entry) => (entry.copies > 0 ? entry.since : entry.earlierSince) < error.minSince
  const old = [...link.due].filter(isOld)
  if (old.length > 0) return void link.refuse(old, error)
  if (link.hasAcknowledged) return 'stale'
  throw error
}

/** A node has refused the resend of a message that has expired. That also decides all later expiries up to its tip: those
 *  messages are final there, or never will be. The other messages of their entries keep their place. */
async function dropExpired(context: OneNode, link: Link, expiresAt: number): Promise<void> {
  const { queue, anchor } = link.sending
  const { node } = link
  await anchor.update(context)
  if (expiresAt > anchor.height)
    throw new ClientError('busy', `${node} does not accept the expiry of an acknowledged message yet`, {
      node,
    })
  const isExpired = (entry: Entry, at: number) => {
    const own = entry.fieldsOf(at).expiresAt ?? Infinity
    return own >= expiresAt && own <= anchor.height
  }
  let room = maxMessagesPerRequest
  const parts: Part[] = []
  for (const entry of link.due) {
    const indexes = entry.isAcknowledged ? entry.open.filter((at) => isExpired(entry, at)) : []
    room -= indexes.length
    if (room < 0) break
    if (indexes.length > 0) parts.push({ entry, indexes })
  }
  const ids = idsOf(parts)
  if (ids.length === 0) return
  const { states } = await lookUp(context, anchor, { ids, isProven: true })
  const assumed = states.map(
    (each): KnownState => (each.state === 'unknown' ? { ...each, state: 'expired' } : each),
  )
  settleAll({ queue, node }, parts, await confirmed(link, parts, assumed))
}

/** Ends entries that a node has refused for good. A node may have an earlier copy, so first all are asked: a final message
 *  counts as sent, and later messages must not overtake a pending one. */
export async function giveUp(
  { context, queue, anchor }: Sending,
  refused: ReadonlyMap<Entry, ClientError>,
): Promise<void> {
  const mayExist = (entry: Entry, error: ClientError) =>
    !entry.ids.includes(undefined) && (entry.copies > 0 || isPruned(error))
  const parts = [...refused].flatMap(([entry, error]) =>
    mayExist(entry, error) ? { entry, indexes: entry.open } : [],
  )
  const known = await lookUpEverywhere(context, anchor, idsOf(parts))
  for (const [entry, error] of refused) {
    const part = { entry, indexes: entry.open }
    const states = idsOf([part]).map((id): KnownState => known.get(id)?.best ?? { id, state: 'unknown' })
    const finals = states.map(
      (each): KnownState => (each.state === 'final' ? each : { ...each, state: 'unknown' }),
    )
    settleAll({ queue, node: error.node }, [part], finals)
    if (!states.some(({ state }) => state === 'pending')) {
      queue.drop(entry, error)
      continue
    }
    const nowMs = context.now()
    entry.refusals = undefined
    entry.stuckSinceMs ??= nowMs
    for (const node of context.nodes) entry.pause(node, nowMs + pollMs)
    // A node accepts a group again once the batch that holds it is final.
    const mayPass = error.problemCode === 'not-a-group' && nowMs - entry.stuckSinceMs < context.busyTimeoutMs
    if (!entry.isAcknowledged && !mayPass) queue.fail(entry, error)
  }
}

/** Later messages must not overtake one that no node takes, so their calls end instead of waiting without a limit. */
export function failCallsBehind({ context, queue }: Sending, stuck: ReadonlyMap<Entry, ClientError>): void {
  const [causes, nowMs] = [new Map<OrderKey, ClientError>(), context.now()]
  for (const entry of stuck.size > 0 ? queue.entries : []) {
    const own = stuck.get(entry)
    const cause = own ?? entry.keys.map((key) => causes.get(key)).find(Boolean)
    if (cause === undefined) continue
    for (const key of entry.keys) causes.set(key, cause)
    const awaitsQuota = cause instanceof OverQuota && entry.options.onOverQuota !== undefined
    if (own !== undefined || entry.isAcknowledged || entry.refusals?.size || awaitsQuota) continue
    entry.stuckSinceMs ??= nowMs
    if (nowMs - entry.stuckSinceMs <= Math.max(context.busyTimeoutMs, patienceMs)) continue
    const sentence = `an earlier message is not final, and ${cause.node} refuses it: ${cause.message}`
    queue.fail(entry, new ClientError('busy', sentence, { node: cause.node, cause }))
  }
}
