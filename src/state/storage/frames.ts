// Persists consensus frames (blocks, pool commitments, proposals, votes and certificates) until their height is final,
// because the node may need to use or resend them. Their keys are indexed in memory, so that the frames of a final
// height can be deleted without scanning LevelDB's tombstones.
import { createHash } from 'node:crypto'
import { decodeFrame, encodeFrame, type Frame, type FrameContext } from '../../core/codec/index.ts'
import type { BlockId, Height } from '../../core/types/index.ts'
import { putChecksummed, stripChecksum } from './checksummed.ts'
import { corrupted } from './errors.ts'
import type { WriteOperation } from './key-value.ts'
import { type FramePosition, frameKey, heightOfKey } from './keys.ts'

/** Frames that are stored by height. Batches and evidence are stored separately. */
export type HeightFrame = Exclude<Frame, { readonly kind: 'batch' } | { readonly kind: 'evidence' }>

/** The `kind` byte of a frame's key, which determines the order in which a height's frames are loaded. */
const frameKinds = {
  block: 1,
  'pool-commitment': 2,
  notarization: 3,
  nullification: 4,
  finalization: 5,
  proposal: 6,
  notarize: 7,
  nullify: 8,
  finalize: 9,
} as const

const noSubject = '00'.repeat(32)

/** A frame's key fields. Frames with equal keys are equivalent, apart from the signatures in a certificate. Conflicting
 *  frames have different keys, so neither a block that was voted for nor proof of equivocation is overwritten. */
export function positionOf(frame: HeightFrame): FramePosition {
  switch (frame.kind) {
    case 'block':
      return positionOfBlock(frame.block.header.height, frame.block.id)
    case 'pool-commitment': {
      const { height, validator, bytes } = frame.commitment
      const subject = createHash('sha256').update(bytes).digest('hex')
      return { height, kind: frameKinds['pool-commitment'], view: 0, validator, subject }
    }
    case 'proposal': {
      const { height, view, leader, blockId } = frame.proposal
      return { height, kind: frameKinds.proposal, view, validator: leader, subject: blockId }
    }
    case 'vote': {
      const { vote } = frame
      const subject = vote.kind === 'nullify' ? noSubject : vote.blockId
      const { height, view, validator } = vote
      return { height, kind: frameKinds[vote.kind], view, validator, subject }
    }
    case 'certificate': {
      const { certificate } = frame
      const subject = certificate.kind === 'nullification' ? noSubject : certificate.blockId
      const { height, view } = certificate
      return { height, kind: frameKinds[certificate.kind], view, validator: 0, subject }
    }
  }
}

function positionOfBlock(height: Height, id: BlockId): FramePosition {
  return { height, kind: frameKinds.block, view: 0, validator: 0, subject: id }
}

export function keyOfFrame(frame: HeightFrame): Uint8Array {
  return frameKey(positionOf(frame))
}

/** Key of a block that is not final yet. */
export function keyOfBlock(height: Height, id: BlockId): Uint8Array {
  return frameKey(positionOfBlock(height, id))
}

/** The operation that stores a frame. */
export function putFrame(frame: HeightFrame): WriteOperation {
  return putChecksummed(keyOfFrame(frame), encodeFrame(frame))
}

/** Decodes the frame of a stored value. @throws StorageError `corrupted`. */
export function openFrame(key: Uint8Array, checksummed: Uint8Array, context: FrameContext): HeightFrame {
  const decoded = decodeFrame(stripChecksum('frame', key, checksummed), context)
  if (!decoded.ok) throw corrupted('frame', decoded.reason)
  const frame = decoded.value
  if (frame.kind === 'batch' || frame.kind === 'evidence')
    throw corrupted('frame', `it is of kind ${frame.kind}`)
  return frame
}

/** Keys of all stored frames, by height. Callers must limit the number of frames. */
export class FrameIndex {
  readonly #keys = new Map<Height, Map<string, Uint8Array>>()

  /** @param key a key from `frameKey`. */
  add(key: Uint8Array): void {
    const height = heightOfKey(key)
    const keys = this.#keys.get(height) ?? new Map<string, Uint8Array>()
    keys.set(Buffer.from(key).toString('latin1'), key)
    this.#keys.set(height, keys)
  }

  /** Keys of the frames at or below `height`. */
  upTo(height: Height): Uint8Array[] {
    const found: Uint8Array[] = []
    for (const [at, keys] of this.#keys) if (at <= height) found.push(...keys.values())
    return found
  }

  /** Removes keys returned by `upTo`, once they have been deleted from the store. */
  remove(deleted: readonly Uint8Array[]): void {
    for (const key of deleted) {
      const height = heightOfKey(key)
      const keys = this.#keys.get(height)
      keys?.delete(Buffer.from(key).toString('latin1'))
      if (keys?.size === 0) this.#keys.delete(height)
    }
  }
}
