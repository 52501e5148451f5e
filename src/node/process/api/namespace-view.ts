// Implements the API's ports on the namespace index: namespaces as logs, and their usage. Positions come from the index,
// messages from their blocks.
import type { LogMessage, LogQuery, NamespacePort, UsagePort, UsageQuery } from '../../api/index.ts'
import { canEndPeriod, messageIdOf } from '../../../core/codec/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import {
  type ChainStore,
  comparePositions,
  corrupted,
  findPositions,
  findUsage,
  lastPosition,
  listNamespaces,
  type MessagePosition,
  type NamespaceIndex,
  sumOf,
} from '../../../state/storage/index.ts'
import type { Height, TimeMs } from '../../../core/types/index.ts'
import { type Pace, unpaced } from '../../../util/steps.ts'

export interface Sources {
  readonly store: Pick<ChainStore, 'firstHeight' | 'readHeader' | 'checkedMessagesAt'>
  readonly index: NamespaceIndex
  readonly tipHeight: () => Height
}

/** A page ends with the message that exceeds either limit: data returned, or bytes read from disk (reading a message
 *  reads its whole batch). */
const pageBytesMax = { data: 4 * 1024 * 1024, read: 16 * 1024 * 1024 }

export function namespacePorts(sources: Sources): NamespacePort {
  const { index, tipHeight } = sources
  return {
    indexedHeight: () => index.height,
    heightAt: (time) => heightAt(sources, time),
    readLog: (query, pace = unpaced) => readLog(sources, query, pace),
    namespaces: (query) =>
      index.query(async (view) =>
        view.height < tipHeight()
          ? undefined
          : { ...(await listNamespaces(view, query)), height: view.height },
      ),
    nextHeightWith: async (namespaces, from) => {
      const found = await index.query(async (view) => {
        if (from < view.firstHeight) return from
        let next = view.height + 1
        for (const namespace of namespaces) {
          const range = { low: { height: from, index: 0 }, high: { height: next, index: 0 } }
          const [position] = await findPositions(view, { namespace, ...range, isReverse: false, limit: 1 })
          next = position?.height ?? next
        }
        return next
      })
      return Math.max(from, found ?? from)
    },
  }
}

async function readLog(sources: Sources, query: LogQuery, pace: Pace): ReturnType<NamespacePort['readLog']> {
  const { namespace, low, isReverse, limit } = query
  const tip = sources.tipHeight()
  const found = await sources.index.query(async (view) => {
    const isComplete = view.height >= Math.min(tip, query.high.height)
    const end = { height: view.height, index: lastPosition.index }
    const high = comparePositions(query.high, end) < 0 ? query.high : end
    if (isReverse && !isComplete) return undefined
    const search = { namespace, low, high, isReverse, limit: limit + 1 }
    const positions = comparePositions(low, high) > 0 ? [] : await findPositions(view, search)
    return positions.length > 0 || isComplete ? { positions, isComplete, height: high.height } : undefined
  })
  if (found === undefined) return undefined
  const { positions, isComplete, height } = found
  const messages = await messagesAt(sources, positions.slice(0, limit), pace)
  if (messages === undefined) return undefined
  const following = positions[messages.length]
  const beyond = low.height > height ? low : { height: height + 1, index: 0 }
  const next = following ?? (isReverse ? undefined : beyond)
  return { messages, next, isEnd: following === undefined && isComplete, height }
}

/** Reads as many of these messages as fit in a page; undefined if a block was pruned in the meantime. */
async function messagesAt({ store }: Sources, positions: readonly MessagePosition[], pace: Pace) {
  const messages: LogMessage[] = []
  const left = { data: pageBytesMax.data * pace.pageShare, read: pageBytesMax.read * pace.pageShare }
  for (const [height, ofBlock] of Map.groupBy(positions, (position) => position.height)) {
    const indexes = ofBlock.map(({ index }) => index)
    const read = await store.checkedMessagesAt(height, indexes, { maxBytes: left.read, pace })
    const time = (await store.readHeader(height))?.header.time
    if (read === undefined || time === undefined) return undefined
    if (read.messages.length === 0) throw corrupted(`block ${height}`, 'an indexed message is missing')
    left.read -= read.readBytes
    for (const [at, message] of read.messages.entries()) {
      if (pace.isDue()) await pace.pause()
      messages.push({ height, index: indexes[at] ?? 0, id: messageIdOf(message, sha256), time, message })
      left.data -= message.data.length
      if (left.data <= 0) return messages
    }
    if (left.read <= 0 || read.messages.length < indexes.length) break
  }
  return messages
}

/** Binary search over the increasing block times. Includes the last pruned block, whose header is retained. */
async function heightAt({ store, tipHeight }: Sources, time: TimeMs): Promise<Height> {
  let [low, high] = [Math.max(1, store.firstHeight - 1), tipHeight() + 1]
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    const found = await store.readHeader(middle)
    if (found !== undefined && found.header.time < time) low = middle + 1
    else high = middle
  }
  return low
}

/** Serves usage: turns a period into a range of blocks, and looks that up in the index. */
export function usagePorts(sources: Sources): UsagePort {
  const { index, tipHeight } = sources
  return {
    countedHeight: () => index.totalsHeight,
    usage: (query, pace) =>
      index.queryTotals(async (view) => {
        const tip = tipHeight()
        const { first, last, endTime } = await blocksOf({ ...sources, tipHeight: () => tip }, query)
        // The block after the period counts too, because its time is what ends the period.
        if (view.height < Math.min(tip, last + 1)) return undefined
        const range = { from: Math.max(first, view.firstHeight), to: Math.min(last, tip) }
        const { namespaces, next } = await findUsage(view, { ...query, ...range }, pace)
        const isOpen = last > tip || (endTime !== undefined && !canEndPeriod(endTime, Date.now()))
        const ends = { isPruned: first < view.firstHeight, isOpen, ...(endTime !== undefined && { endTime }) }
        return { namespaces, total: sumOf(namespaces), next, ...range, ...ends }
      }),
  }
}

/** The first and last block of a period. `last` is above the tip if later blocks may belong to it. `endTime` is that of
 *  the block after `last`, if `until` ends the period there. */
async function blocksOf(
  sources: Sources,
  { from = 1, to = Infinity, since, until }: UsageQuery,
): Promise<{ first: Height; last: Height; endTime?: TimeMs | undefined }> {
  const start = since === undefined ? 1 : await heightAt(sources, since)
  const end = until === undefined ? Infinity : await heightAt(sources, until)
  const first = Math.max(from, start)
  if (end > Math.min(sources.tipHeight(), to)) return { first, last: to }
  return { first, last: end - 1, endTime: (await sources.store.readHeader(end))?.header.time }
}
