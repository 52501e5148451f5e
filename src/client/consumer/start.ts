// Where a consumer without a cursor starts: at a height, after the latest block, or at a time.
import { workAround } from '../transport/attempts.ts'
import { ClientError, isPermanent } from '../transport/errors.ts'
import { type CallContext, callContextOf } from '../transport/options.ts'
import { type Cancellable, retry, withSignal } from '../transport/retries.ts'
import { CatchUp, survey } from '../reading/latest.ts'
import { checkpointAt, trustCheckpoint } from '../../proofs/index.ts'
import { type Cursor, knownBlockOf, type Position } from './cursor.ts'
import { anchorBefore, anchorOf, provenLatest } from './heights.ts'
import type { FollowerOptions } from './options.ts'
import type { Page } from './pages.ts'

const retryMs = 500

/** The position before the first block to read. For a time it may be earlier, and `cursorSince` skips the rest. Retries while
 *  nodes are down, as the consumer does. Undefined if the signal aborts.
 *  @param startAt the position before a height. @throws ClientError, RangeError */
export async function firstPosition(
  options: FollowerOptions & Cancellable & { readonly to?: number | 'latest' | undefined },
  { from, since }: { readonly from: number | 'latest'; readonly since: number },
  startAt: (height: number) => Position,
): Promise<Position | undefined> {
  const first = startAt(from === 'latest' ? 1 : from)
  if (from !== 'latest' && since === 0) return first
  const context = withSignal(callContextOf({ busyTimeoutMs: 2_000, ...options }), options)
  const catchUp = new CatchUp()
  const search = async (): Promise<Position> => {
    const { trust } = options
    const known = knownBlockOf(trust)
    const height =
      from === 'latest'
        ? (await provenLatest(context, anchorOf(trust), known, catchUp)).height + 1
        : first.cursor.from
    const start = startAt(height)
    // A later checkpoint is no anchor for the search, but the consumer links the result to it.
    const anchor = anchorOf((trust.checkpoint?.time ?? Infinity) < since ? trust : start.trust)
    const found = await anchorBefore(context, anchor, { from: height, since })
    const next = Math.max(height, found.block.height + 1)
    if (found.block.height <= start.cursor.checkpoint.height) return start
    const checkpoint = checkpointAt(found.trust, found.block)
    const cursor = { ...startingAt(start.cursor, next), checkpoint }
    const verdict = trustCheckpoint({ trust, checkpoint })
    return verdict.ok ? { cursor, trust: verdict.trust } : start
  }
  const pauseAfter = (error: ClientError) => (isHopeless(error) ? undefined : retryMs)
  const attempt = () =>
    search().catch(async (error: unknown) => Promise.reject(await mildest(context, error)))
  return (options.to === 'latest' ? search() : retry(context, attempt, pauseAfter, Infinity)).catch(
    (error: unknown) =>
      error instanceof ClientError && context.signal?.aborted ? undefined : Promise.reject(error),
  )
}

function isHopeless(error: ClientError): boolean {
  return isPermanent(error) || error.code === 'bad-proof'
}

/** One faulty node must not stop a consumer while the others are down, so the error of one of those takes its place. */
async function mildest(context: CallContext, error: unknown): Promise<unknown> {
  if (!(error instanceof ClientError) || !isHopeless(error)) return error
  const down = (await survey(context)).errors.find((each) => !isHopeless(each))
  if (down !== undefined) workAround(context, error)
  return down ?? error
}

/** Moves a cursor's start past a page's blocks from before its `since`. */
export function cursorSince(cursor: Cursor, { blocks }: Page): Cursor {
  const { since } = cursor
  const early = since === undefined ? undefined : blocks.findLast(({ time }) => time < since)
  return early === undefined || early.height < cursor.from ? cursor : startingAt(cursor, early.height + 1)
}

function startingAt(cursor: Cursor, height: number): Cursor {
  return { ...cursor, from: height, next: { height, index: 0 } }
}
