// The blocks that `diseq follow --light` reads: where it starts for `--from` and `--since`, and which is the latest.
import type { CallContext } from '../../../client/transport/options.ts'
import { retry } from '../../../client/transport/retries.ts'
import { highestOf, survey } from '../../../client/reading/latest.ts'
import { ClientError } from '../../../client/index.ts'
import {
  anchorAt,
  type Cursor,
  knownBlockOf,
  positionOf,
  startOf,
  subjectOf,
} from '../../../client/consumer/cursor.ts'
import { type ReaderAnchor, anchorBefore, anchorOf, provenLatest } from '../../../client/consumer/heights.ts'
import { checkpointAt, type Trust } from '../../../proofs/index.ts'
import type { Selected } from '../../namespaces.ts'
import { noteDoubts } from '../../read-nodes.ts'
import type { Terminal } from '../../terminal.ts'
import type { Start } from './position-file.ts'

interface Reader {
  readonly http: CallContext
  readonly start: Start
  readonly from: number
  readonly since: number
  readonly to: number
  readonly terminal: Terminal
  readonly onFailure: (error: ClientError) => void
}

const retryMs = 1_000

/** @throws ClientError if the nodes are behind the position or the checkpoint; RangeError for an invalid cursor. */
export async function latestHeight(
  { http, start, terminal }: Omit<Reader, 'to'>,
  selected: Selected | undefined,
): Promise<number> {
  const { trust, block, cursor } = start
  const position = cursor === undefined ? undefined : positionOf(trust, subjectOf(selected ?? {}), cursor)
  const own = position === undefined ? anchorOf(trust) : anchorAt(position, trust)
  const anchor = { trust: own.trust, block: block ?? own.block }
  const known = knownBlockOf({ ...trust, ...(block && { checkpoint: block }) }, position?.cursor)
  return noteDoubts(await provenLatest(http, anchor, known), terminal).height
}

/** The last block before the first one to print, or an earlier one. */
export async function blockBeforeStart(reader: Reader, anchor: ReaderAnchor): Promise<ReaderAnchor> {
  return (await whenUp(reader, () => anchorBefore(reader.http, anchor, reader))) ?? anchor
}

/** The cursor of a reader that has none. With `--since`, it skips the earlier blocks.
 *  @param options.isNumbered whether the output has numbers. They count from block `from`, so it skips blocks only if
 *  the nodes have pruned that one. */
export async function firstCursor(
  reader: Reader,
  trust: Trust,
  {
    selected,
    from,
    isNumbered,
  }: { readonly selected: Selected; readonly from: number; readonly isNumbered: boolean },
): Promise<Cursor> {
  const first = startOf(trust, subjectOf(selected), from)
  if (reader.since === 0) return first.cursor
  if (isNumbered) {
    const oldest = await whenUp(reader, async () => highestOf(await survey(reader.http)).oldestHeight)
    if ((oldest ?? 1) <= first.cursor.from) return first.cursor
  }
  // The search needs no later checkpoint, because the consumer then links the result to that one.
  const anchor = anchorOf((trust.checkpoint?.time ?? Infinity) < reader.since ? trust : first.trust)
  const found = await blockBeforeStart(reader, anchor)
  const height = found.block.height + 1
  if (height <= first.cursor.from) return first.cursor
  if (isNumbered) reader.terminal.note(`Numbering starts at block ${height}: earlier blocks are pruned.`)
  const checkpoint = checkpointAt(found.trust, found.block)
  return { ...first.cursor, from: height, next: { height, index: 0 }, checkpoint }
}

/** Retries while the nodes are down, as the reader itself does. Undefined after any other failure, which the reader
 *  then meets and reports. */
async function whenUp<T>({ http, onFailure }: Reader, ask: () => Promise<T>): Promise<T | undefined> {
  const pauseAfter = (error: ClientError) => {
    if (!['unreachable', 'timeout', 'busy', 'failed'].includes(error.code)) return undefined
    onFailure(error)
    return retryMs
  }
  return retry(http, ask, pauseAfter, Infinity).catch((error: unknown) =>
    error instanceof ClientError ? undefined : Promise.reject(error),
  )
}
