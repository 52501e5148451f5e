// Sends the rows of an import, each once and in order, wherever an earlier run has stopped. Its invariants:
//
// 1. A row's message is a function of the row, its number and the state. No message is sent before that state is on disk.
// 2. One batch is open at a time. It has one expiry, so no row can expire while a later one may still become final.
// 3. A row gets another expiry, and so another id, only once proofs show that it will never be final with the old one.
// 4. A row counts as final only at a proven position, after that of the row before it.
// 5. The anchor separates the final rows from the others. No batch is sent unless the chain still has it, and every
//    write says that its rows may be in any later block, so that a node that has pruned one of those refuses.
// 6. The state may be an old copy. So a run opens no batch before the nodes have confirmed that its first row was never sent.
import type { OutgoingMessage } from '../../../client/index.ts'
import { Failure } from '../../errors.ts'
import type { Line } from '../../text-lines.ts'
import { wasSent } from './earlier-import.ts'
import { expiryOfBatch } from './expiries.ts'
import { timestampOf } from './nonces.ts'
import type { Chain, Position } from './ports.ts'
import { type BlockRef, RowDigest, type State } from './state.ts'

/** A batch takes a round of finality and two synced writes, and must fit into a signature's life. */
const batchMax = { rows: 5_000, length: 2 * 1024 * 1024 } as const

interface Transfer {
  readonly chain: Chain
  readonly save: (state: State) => void
  /** Called with the number of rows that are final. */
  readonly onProgress: (rows: number) => void
  /** Called with the number of rows that are signed again. */
  readonly onExpired: (rows: number) => void
  readonly batchRows?: number
}

/** Resolves with the last state once every row is final. @param rows all of the file's, including the final ones. */
export async function transfer(rows: AsyncIterable<Line>, start: State, options: Transfer): Promise<State> {
  const { chain, batchRows = batchMax.rows } = options
  await chain.requireBlock(start.anchor)
  const digest = new RowDigest()
  let state = start
  let batch: Line[] = []
  let length = 0
  let isStateCurrent = false
  const settleBatch = async () => {
    while (batch.length > 0) {
      if (state.sent === undefined) {
        const latest = await chain.latest(state.anchor)
        if (!isStateCurrent) await requireUnsent(batch[0] as Line, state, latest, chain)
        isStateCurrent = true
        state = opened(batch, state, digest, latest)
        options.save(state)
      }
      const before = state.final.rows
      state = await settle(batch, state, digest, options)
      batch = batch.slice(state.final.rows - before)
      if (batch.length > 0) options.onExpired(batch.length)
    }
    length = 0
  }
  for await (const row of rows) {
    if (digest.rows < start.final.rows) {
      digest.add(row.text)
      continue
    }
    batch.push(row)
    length += row.text.length
    const isFull =
      state.sent === undefined
        ? batch.length >= batchRows || length >= batchMax.length
        : state.final.rows + batch.length === state.sent.rows
    if (isFull) await settleBatch()
  }
  await settleBatch()
  return state
}

/** Rows are sent in order, so the first one after the final rows speaks for all.
 *  @throws Failure if a run has sent it that the state does not know of. */
async function requireUnsent(row: Line, state: State, latest: BlockRef, chain: Chain): Promise<void> {
  const timestamps = [timestampOf(state, state.final.rows)]
  const range = { from: state.anchor.height + 1, to: latest.height }
  if (await wasSent(chain, { text: row.text, timestamps, isSigned: state.sender !== null }, range))
    throw new Failure(
      `the state file is outdated: line ${row.line} was sent after it was written; restore the latest one, or find the last row with "diseq follow", and import the later ones from a file of their own, with the header if there is one`,
    )
}

function opened(batch: readonly Line[], closed: State, digest: RowDigest, latest: BlockRef): State {
  const expiry =
    closed.sender === null ? {} : { expiresAt: expiryOfBatch(closed.anchor.height, latest.height) }
  return { ...closed, anchor: latest, sent: { ...digest.prefix(batch.map(({ text }) => text)), ...expiry } }
}

/** Closes the open batch once each row is final or never will be. Adds the final rows to `digest`. */
async function settle(
  batch: readonly Line[],
  state: State,
  digest: RowDigest,
  options: Transfer,
): Promise<State> {
  const { chain, save, onProgress } = options
  const texts = batch.map(({ text }) => text)
  const { sent, ...closed } = state
  const messages = await Promise.all(
    texts.map((text, at) => chain.messageOf(text, timestampOf(state, digest.rows + at), sent?.expiresAt)),
  )
  const positions = await positionsOf(messages, state, options)
  const count = orderedCount(batch, positions, state.anchor.height)
  // After an expiry, the anchor is the block that proves it.
  const anchor = await chain.blockAt(positions.at(-1)?.height ?? (sent?.expiresAt as number))
  await chain.requireBlock(state.anchor)
  for (const text of texts.slice(0, count)) digest.add(text)
  const after = { ...closed, anchor, final: digest.prefix() }
  save(after)
  onProgress(digest.rows)
  return after
}

/** Each message's position, or undefined if it will never be final. */
async function positionsOf(
  messages: readonly OutgoingMessage[],
  { anchor, final, sent }: State,
  { chain, onProgress }: Transfer,
): Promise<readonly (Position | undefined)[]> {
  const positions: Position[] = []
  try {
    for await (const some of chain.send(messages, anchor.height + 1)) {
      positions.push(...some)
      onProgress(final.rows + positions.length)
    }
    return positions
  } catch (error) {
    // No error proves anything, because a faulty node may keep what it refuses. After the expiry, the blocks do.
    const expiresAt = sent?.expiresAt
    const latest = expiresAt === undefined ? anchor : await chain.latest(anchor).catch(() => anchor)
    if (expiresAt !== undefined && latest.height >= expiresAt)
      return chain.search(messages, { from: anchor.height + 1, to: expiresAt })
    throw error
  }
}

/** The number of final rows. @throws Failure unless they are the first, in order, and above the anchor's height. */
function orderedCount(
  batch: readonly Line[],
  positions: readonly (Position | undefined)[],
  anchorHeight: number,
): number {
  let previous: Position | undefined = { height: anchorHeight, index: Infinity }
  for (const [at, position] of positions.entries()) {
    if (position !== undefined && (previous === undefined || !isBefore(previous, position)))
      throw new Failure(
        `line ${batch[at]?.line} is final out of order, in block ${position.height}: a faulty node or another sender has submitted it early; import the file into another namespace, with another --state`,
      )
    previous = position
  }
  return positions.filter((position) => position !== undefined).length
}

function isBefore(a: Position, b: Position): boolean {
  return a.height < b.height || (a.height === b.height && a.index < b.index)
}
