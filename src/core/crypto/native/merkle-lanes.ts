// Computes the RFC 9162 Merkle roots over a block's message ids, four hashes at a time (sha256-lanes.ts). Equivalent to
// `merkleRoot` in core/sequencing/merkle.ts, which is portable and also builds and verifies paths.
import type { Hash } from '../../types/index.ts'
import { copyHashWords, withView } from '../../../util/bytes.ts'
import { sha256Hex } from './hash.ts'
import { packIds, toHex } from './hex.ts'
import { sha256Many } from './sha256-lanes.ts'

const hashBytes = 32
const leafTag = 0
const nodeTag = 1

/** The root over ids of 64 hex digits, in order. The root of an empty list is SHA-256 of the empty string.
 *  @param indexes if given, each leaf is a u32 from this list followed by its id, as in the tree of a namespace.
 *  @throws RangeError for a malformed id. */
export function merkleRootOfIds(ids: readonly string[], indexes?: readonly number[]): Hash {
  if (ids.length === 0) return sha256Hex(new Uint8Array())
  // Each level overwrites the one below it from the start, so a digest never replaces a node that is still needed.
  const { bytes, view: level } = withView(packIds(ids))
  const idAt = indexes === undefined ? 1 : 5
  sha256Many((add) => {
    for (let at = 0; at < ids.length; at += 1) {
      const input = add(idAt + hashBytes, level, at * hashBytes).view
      input.setUint8(0, leafTag)
      if (indexes !== undefined) input.setUint32(1, indexes[at] ?? 0)
      copyHashWords(level, at * hashBytes, input, idAt)
    }
  })
  for (let count = ids.length; count > 1; count = Math.ceil(count / 2)) hashPairs(level, count)
  return toHex(bytes.subarray(0, hashBytes)) as Hash
}

/** Replaces `count` nodes by the level above them, to which an odd last node moves unchanged. */
function hashPairs(level: DataView, count: number): void {
  const pairs = count >> 1
  sha256Many((add) => {
    for (let at = 0; at < pairs; at += 1) {
      const input = add(1 + 2 * hashBytes, level, at * hashBytes).view
      input.setUint8(0, nodeTag)
      copyHashWords(level, 2 * at * hashBytes, input, 1)
      copyHashWords(level, (2 * at + 1) * hashBytes, input, 1 + hashBytes)
    }
  })
  if (count % 2 === 1) copyHashWords(level, (count - 1) * hashBytes, level, pairs * hashBytes)
}
