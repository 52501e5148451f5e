// Decides which messages a `blob.Submit` becomes, before any is sent. Pieces are stored first and cannot be taken back,
// so the atomic group that follows them, with one message per blob and a marker per split blob, must be known to fit in a batch.
import { batchOverheadBytes, minMessageBytes } from '../../core/codec/index.ts'
import type { ProtocolLimits } from '../../core/types/index.ts'
import { type CutData, cutBlob, lastMessageBytes, lastNamespaceOf, splitBlob } from './cut-blobs.ts'
import { finalFailure, overSizeLimit, RpcError } from './errors.ts'
import { maxBlobBytes } from './large-blobs.ts'

interface Blob {
  readonly namespace: string
  readonly data: Uint8Array
}

export interface Cut extends CutData {
  readonly blob: Blob
}

interface Room {
  readonly limits: ProtocolLimits
  readonly hasEras: boolean
  /** Whether the caller may write pieces and last messages for a namespace. */
  readonly maySplit: (namespace: string) => boolean
}

/** What eras add to each message of a batch (protocol E3). */
const lastHeightBytes = 8

export function isSplit({ pieces }: CutData): boolean {
  return pieces.length > 0
}

/** Splits the blobs that are larger than a message. @throws RpcError if they exceed a limit. */
export function cutAll(blobs: readonly Blob[], limits: ProtocolLimits): Cut[] {
  const cuts = blobs.map((blob) => {
    const cut = blob.data.length > maxBlobBytes ? undefined : cutBlob(blob.data, limits)
    if (cut === undefined) throw finalFailure(overSizeLimit)
    return { blob, ...cut }
  })
  const smallBytes = cuts.reduce((sum, cut) => sum + (isSplit(cut) ? 0 : cut.rest.length), 0)
  if (smallBytes > limits.maxBatchBytes) throw finalFailure(overSizeLimit)
  return cuts
}

/** Makes room for the last messages of large blobs by splitting as few small ones as possible.
 *  @throws RpcError if that is not enough. */
export function fitGroup(cuts: readonly Cut[], { limits, hasEras, maySplit }: Room): Cut[] {
  const bytesInGroup = (cut: Cut) => encodedBytes(cut, hasEras)
  let sizeBytes = cuts.reduce((sum, cut) => sum + bytesInGroup(cut), batchOverheadBytes)
  const fitted = [...cuts]
  for (const [at, cut] of [...cuts.entries()].sort(([, a], [, b]) => b.rest.length - a.rest.length)) {
    if (sizeBytes <= limits.maxBatchBytes) break
    const { blob } = cut
    const split = { ...cut, ...splitBlob(blob.data, limits) }
    const savedBytes = bytesInGroup(cut) - bytesInGroup(split)
    if (savedBytes <= 0 || !maySplit(blob.namespace)) continue
    fitted[at] = split
    sizeBytes -= savedBytes
  }
  const count = fitted.length + fitted.filter(isSplit).length
  if (sizeBytes <= limits.maxBatchBytes && count <= limits.maxBatchMessages) return fitted
  // The caller may have more rights at another node.
  throw cuts.every(({ blob }) => maySplit(blob.namespace))
    ? finalFailure(overSizeLimit)
    : new RpcError(overSizeLimit)
}

/** Groups the split blobs into steps, whose pieces are sent together. Each step takes at least a block, so blobs
 *  share one up to the size of a batch. */
export function stepsOf(cuts: readonly Cut[], { maxBatchBytes }: ProtocolLimits): Cut[][] {
  const steps: Cut[][] = []
  let leftBytes = 0
  for (const cut of cuts.filter(isSplit)) {
    if (cut.blob.data.length > leftBytes) {
      steps.push([])
      leftBytes = maxBatchBytes
    }
    steps.at(-1)?.push(cut)
    leftBytes -= cut.blob.data.length
  }
  return steps
}

/** The encoded size of a blob's messages in the group. Their namespaces are ASCII, with a length of one byte. */
function encodedBytes(cut: Cut, hasEras: boolean): number {
  const { namespace, data } = cut.blob
  const emptyBytes = (name: string) => minMessageBytes + 1 + name.length + (hasEras ? lastHeightBytes : 0)
  if (!isSplit(cut)) return emptyBytes(namespace) + data.length
  const lastBytes = emptyBytes(lastNamespaceOf(namespace)) + lastMessageBytes(cut.pieces.length, cut.rest)
  return lastBytes + emptyBytes(namespace)
}
