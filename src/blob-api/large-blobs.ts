// Large blobs in the form of earlier releases: a message lists the ids of pieces, without data of its own. Nobody writes it
// any more (cut-blobs.ts has today's form), and such blobs stay as they were.
import type { Height, MessageId } from '../types/index.ts'
import { belowTail } from './errors.ts'
import type { BlobPorts } from './ports.ts'

/** Most bytes of a blob, as of Celestia's. */
export const maxBlobBytes = 8 * 1024 * 1024
/** Pieces stand in the block of the message that names them, or in so many before it. A node that pruned older blocks can
 *  then read all blobs but those of its first blocks. */
export const pieceWindowBlocks = 1_024
/** Most bytes that readers put together for one block and namespace. Later lists count for nothing, because a few small
 *  messages could otherwise make every reader handle gigabytes. */
export const joinedBytesMax = 32 * 1024 * 1024
/** Part of it that each block with pieces uses up, beside their bytes. */
const blockCostBytes = 512 * 1024
const maxPieces = 1_000
const idBytes = 32

export function pieceNamespaceOf(namespace: string): string {
  return `${namespace}/p`
}

/** Namespace of the messages that list pieces. */
export function listNamespaceOf(namespace: string): string {
  return `${namespace}/l`
}

/** Data of such a message. */
export function listOfPieces(ids: readonly MessageId[]): Uint8Array {
  return new Uint8Array(Buffer.from(ids.join(''), 'hex'))
}

export interface ListOptions {
  readonly ports: Pick<BlobPorts, 'block' | 'firstHeight' | 'messagePositions' | 'validatorSet'>
  /** DISEQ's namespace of the blob. */
  readonly namespace: string
  /** Block of the list. */
  readonly height: Height
  /** Shared by the lists of the namespace in that block, in their order; at first `joinedBytesMax`. */
  readonly budget: { leftBytes: number }
}

/** Data of the blob whose pieces a message lists; undefined if it lists none, or too much.
 *  @throws RpcError if this node has pruned a piece. */
export async function joinListed(list: Uint8Array, options: ListOptions): Promise<Uint8Array | undefined> {
  const { ports, namespace, height, budget } = options
  const count = list.length / idBytes
  if (!Number.isInteger(count) || count > maxPieces) return undefined
  const text = Buffer.from(list).toString('hex')
  const ids = Array.from({ length: count }, (_, at) => text.slice(64 * at, 64 * (at + 1)) as MessageId)
  const oldest = await oldestPiece(ports, height)
  const pieces: Uint8Array[] = []
  let blockHeight = 0
  let view: Awaited<ReturnType<BlobPorts['block']>>
  for (const place of await ports.messagePositions(ids, height)) {
    // Before the first era a piece may stand in any block, also in one whose ids this node has pruned.
    const first = ports.firstHeight()
    if (place === undefined && oldest === undefined && first > 1) throw belowTail(first - 1, first)
    if (place === undefined || place.height < (oldest ?? 1)) return undefined
    if (blockHeight !== place.height) {
      budget.leftBytes -= blockCostBytes
      if (budget.leftBytes < 0) return undefined
      blockHeight = place.height
      view = await ports.block(blockHeight)
      if (view === undefined) throw belowTail(blockHeight, ports.firstHeight())
    }
    const piece = view?.kind === 'final' ? view.messages[place.index]?.message : undefined
    if (piece?.namespace !== pieceNamespaceOf(namespace)) return undefined
    budget.leftBytes -= piece.data.length
    if (budget.leftBytes < 0) return undefined
    pieces.push(piece.data)
  }
  const data = Buffer.concat(pieces)
  return data.length > maxBlobBytes ? undefined : data
}

/** With eras some nodes do not know older messages. Those that made lists sent them right after the pieces. Undefined
 *  before the first era. */
async function oldestPiece(
  ports: Pick<BlobPorts, 'validatorSet'>,
  height: Height,
): Promise<Height | undefined> {
  const { eraBlocks, firstEra } = (await ports.validatorSet(height))?.set ?? { eraBlocks: 0, firstEra: 0 }
  return eraBlocks === 0 || height < firstEra ? undefined : height - pieceWindowBlocks
}
