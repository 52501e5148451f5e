// Handles a node's refusal of a write (protocol CL9). The entries are paused, sent in smaller requests, or offered to another
// node. Only a call whose messages no request can have stored fails here.
import {
  Busy,
  type ClientError,
  isInvalid,
  OverQuota,
  TooOldToResend,
  withOutcome,
} from '../transport/errors.ts'
import type { OneNode } from '../transport/options.ts'
import type { Entry, Part } from './entry.ts'
import type { Link } from './link.ts'
import { reconcile } from './watcher.ts'

/** @returns `stale` if the link needs a newer anchor. @throws the error, if it is a failure of the node. */
export async function onRefusal(
  context: OneNode,
  link: Link,
  parts: readonly Part[],
  error: ClientError,
): Promise<'stale' | undefined> {
  // Before waiting for quota, check whether the resent messages are already final, in which case they need none.
  const isResend = parts.some(({ entry }) => entry.mayBeStored)
  if (error instanceof OverQuota && isResend && (await reconcile(link, link.due))) return undefined
  if (error instanceof Busy) return void onThrottled(context, link, parts, error)
  if (error instanceof TooOldToResend) return onTooOld(link, error)
  if (error.code !== 'refused' || [401, 408, 412].includes(error.status ?? 0)) throw error
  const [blamed, index] = blame(parts, error.index)
  if (blamed === undefined) return void halve(link, parts)
  const { entry } = blamed
  // The refused message may already be final, or have expired. It then leaves the queue, and the node may accept the
  // rest.
  if (entry.mayBeStored && (await reconcile(link, link.due))) return undefined
  const own = withOutcome(error, { index }) as ClientError
  if (error.status === 403)
    link.refuse(inSameNamespace(link, entry, index), withOutcome(error, {}) as ClientError)
  if (isInvalid(error) && link.isProving) link.hasUnprovenRejection = true
  if (isInvalid(error) && entry.state === 'queued') link.sending.queue.fail(entry, own)
  else link.refuse([entry], own)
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
function inSameNamespace(link: Link, entry: Entry, index: number | undefined): Entry[] {
  const namespaces = entry.keys.filter((key) => typeof key !== 'object')
  if (index === undefined && namespaces.length !== 1) return [entry]
  const namespace = index === undefined ? namespaces[0] : entry.namespaceOf(index)
  return [...link.due].filter(({ keys }) => keys.includes(namespace))
}

/** The entry, and the due entries that must not overtake it. */
function withEntriesBehind(link: Link, first: Entry): Entry[] {
  const [keys, entries] = [new Set(first.keys), [] as Entry[]]
  for (const entry of link.due) {
    if (!entry.keys.some((key) => keys.has(key))) continue
    for (const key of entry.keys) keys.add(key)
    entries.push(entry)
  }
  return entries
}

/** Handles a node that lacks pool space or quota, perhaps only for one namespace. Only one namespace of the request is
 *  paused, and the others continue: that of the message that the node's error names, or else the one with the most
 *  bytes. */
function onThrottled({ now, busyTimeoutMs }: OneNode, link: Link, parts: readonly Part[], error: Busy): void {
  const groups = [...Map.groupBy(parts, ({ entry }) => entry.keys.at(-1)).values()]
  const [blamed] = blame(parts, error.index)
  const sizeOf = (group: readonly Part[]) => group.reduce((sum, { entry }) => sum + entry.sizeBytes, 0)
  const group =
    groups.find((each) => blamed !== undefined && each.includes(blamed)) ??
    groups.reduce((largest, each) => (sizeOf(each) > sizeOf(largest) ? each : largest))
  const [{ entry: first }, nowMs] = [group[0] as Part, now()]
  for (const { entry } of group) entry.stuckSinceMs ??= nowMs
  const waitedMs = nowMs - Math.max(first.stuckSinceMs ?? nowMs, link.startedAtMs)
  const isTooLong = waitedMs + error.askedMs > busyTimeoutMs
  // Rather than give up on a long wait, try a smaller request, which the remaining quota may cover.
  if (isTooLong && error instanceof OverQuota && parts.length > 1) {
    halve(link, parts)
    return
  }
  for (const { entry } of group) entry.pause(link.node, nowMs + error.waitMs)
  link.activeAtMs = nowMs + error.waitMs
  if (!isTooLong) return
  // Remove the error's index: it refers to the combined request, not to any caller's array.
  const refusal = error.index === undefined ? error : new Busy(withOutcome(error, {}) as ClientError, error)
  // An entry that may be stored stays in the queue after its call fails, and blocks the entries behind it. So those are
  // refused too, or their calls would wait without an error.
  link.refuse(
    first.mayBeStored ? withEntriesBehind(link, first) : inSameNamespace(link, first, undefined),
    refusal,
  )
}

/** Handles a 410: the node has pruned blocks that the request's `since` covers, so it cannot rule out duplicates.
 *  Entries that may have a copy in those blocks are refused. If there are none, the anchor was just too old, and the
 *  link is renewed. */
async function onTooOld(link: Link, error: TooOldToResend): Promise<'stale' | undefined> {
  const isOld = (entry: Entry) => (entry.copies > 0 ? entry.since : entry.earlierSince) < error.minSince
  const old = [...link.due].filter(isOld)
  if (old.some(({ mayBeStored }) => mayBeStored) && (await reconcile(link, link.due))) return undefined
  if (old.length > 0) return void link.refuse(old, error)
  if (link.hasAcknowledged) return 'stale'
  throw error
}
