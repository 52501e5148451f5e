// Reads large blobs in the legacy format, in which a message lists the ids of the pieces and has no data of its own.
// New blobs use the format in cut-blobs.ts; existing ones stay readable.
import type { Height, MessageId } from '../../core/types/index.ts'
import type { Pace } from '../../util/steps.ts'
import { belowTail } from './errors.ts'
import type { BlobPorts } from './ports.ts'

/** Maximum blob size, the same as Celestia's. */
export const maxBlobBytes = 8 * 1024 * 1024
/** Pieces must be in the referencing message's block, or at most this many blocks earlier. A pruning node can then read
 *  all blobs except those in its oldest blocks. */
export const pieceWindowBlocks = 1_024
/** Reassembly budget per block and namespace. Lists beyond it are ignored, because a few small messages could otherwise
 *  make every reader process gigabytes. */
export const joinedBytesMax = 32 * 1024 * 1024
/** What one call may spend of its namespaces' budgets. It may name 100, which would exhaust a node's memory, or keep
 *  the other readers waiting for minutes. */
export const listedBytesMax = 4 * joinedBytesMax
/** Charged to a namespace's budget for each block with pieces, in addition to their bytes. */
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

/** Encodes a list message's data. */
export function listOfPieces(ids: readonly MessageId[]): Uint8Array {
  return new Uint8Array(Buffer.from(ids.join(''), 'hex'))
}

export interface ListOptions {
  readonly ports: Pick<BlobPorts, 'block' | 'firstHeight' | 'messagePositions'>
  /** The blob's DISEQ namespace. */
  readonly namespace: string
  /** Block of the list. */
  readonly height: Height
  /** The result of `oldestPiece` for that block. */
  readonly oldest: Height | undefined
  /** Shared by the namespace's lists in that block, in order; initially `joinedBytesMax`. */
  readonly budget: { leftBytes: number }
  readonly pace?: Pace
}

/** Reassembles the blob whose pieces a message lists; undefined if the list is invalid or exceeds a limit.
 *  @throws RpcError if a piece has been pruned. */
export async function joinListed(list: Uint8Array, options: ListOptions): Promise<Uint8Array | undefined> {
  const { ports, namespace, height, oldest, budget } = options
  const count = list.length / idBytes
  if (!Number.isInteger(count) || count > maxPieces) return undefined
  const text = Buffer.from(list).toString('hex')
  const ids = Array.from({ length: count }, (_, at) => text.slice(64 * at, 64 * (at + 1)) as MessageId)
  const pieces: Uint8Array[] = []
  let blockHeight = 0
  let view: Awaited<ReturnType<BlobPorts['block']>>
  for (const place of await ports.messagePositions(ids, height)) {
    // Before the first era, a piece may be in any block, including one whose ids this node has pruned.
    const first = ports.firstHeight()
    if (place === undefined && oldest === undefined && first > 1) throw belowTail(first - 1, first)
    if (place === undefined || place.height < (oldest ?? 1)) return undefined
    if (blockHeight !== place.height) {
      budget.leftBytes -= blockCostBytes
      if (budget.leftBytes < 0) return undefined
      blockHeight = place.height
      view = await ports.block(blockHeight, options.pace)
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

/** The lowest height allowed for a piece, or undefined before the first era. With eras, some nodes lack older messages;
 *  lists were always sent right after their pieces. */
export async function oldestPiece(
  ports: Pick<BlobPorts, 'validatorSet'>,
  height: Height,
): Promise<Height | undefined> {
  const { eraBlocks, firstEra } = (await ports.validatorSet(height))?.set ?? { eraBlocks: 0, firstEra: 0 }
  return eraBlocks === 0 || height < firstEra ? undefined : height - pieceWindowBlocks
}
