// Cuts a reply into the pieces in which it crosses a link.

export interface ReplyPiece {
  readonly sizeBytes: number
  readonly records: readonly Uint8Array[]
  readonly isLast: boolean
}

/** How a Byzantine node sends a reply. */
export interface ReplyPace {
  /** The pieces leave at even intervals over this time. */
  readonly spreadMs: number
  /** Bytes before the first record that the requester drops, like batches that it did not ask for. */
  readonly paddingBytes: number
  readonly pieceBytes: number
  /** Called if the requester gives up before the last piece has left. */
  readonly onCancelled?: () => void
}

/** The largest frame of Noise and of Yamux. */
export const frameBytes = 64 * 1024

/** At least one piece, so that even an empty reply ends. */
export function piecesOf(records: readonly Uint8Array[], pace?: ReplyPace): ReplyPiece[] {
  const { paddingBytes = 0, pieceBytes = frameBytes } = pace ?? {}
  const totalBytes = records.reduce((sum, { length }) => sum + length, paddingBytes)
  const count = Math.max(1, Math.ceil(totalBytes / pieceBytes))
  const pieces = Array.from({ length: count }, (_, at) => ({
    sizeBytes: Math.min(pieceBytes, totalBytes - at * pieceBytes),
    records: [] as Uint8Array[],
    isLast: at === count - 1,
  }))
  let endBytes = paddingBytes
  for (const record of records) {
    endBytes += record.length
    pieces[Math.max(0, Math.ceil(endBytes / pieceBytes) - 1)]?.records.push(record)
  }
  return pieces
}
