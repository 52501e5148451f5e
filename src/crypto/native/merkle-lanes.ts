// Computes the RFC 9162 Merkle root of 32-byte leaves, four hashes at a time (sha256-lanes.ts). Equivalent to
// `merkleRoot` in sequencing/merkle.ts, which is portable and also builds and verifies paths.
import { sha256 } from './hash.ts'
import { blocksOf, createSha256Lanes, LANES, padInto, type Sha256Lanes } from './sha256-lanes.ts'

const hashBytes = 32
const leafTag = 0
const nodeTag = 1

/** The 32-byte root over ids of 64 hex digits, in order. The root of an empty list is SHA-256 of the empty string.
 *  @throws RangeError for a malformed id. */
export function merkleRootOfIds(ids: readonly string[]): Uint8Array {
  if (ids.length === 0) return sha256(new Uint8Array())
  const level = Buffer.allocUnsafeSlow(ids.length * hashBytes)
  let end = 0
  for (const id of ids) {
    if (id.length !== 2 * hashBytes || level.write(id, end, 'hex') !== hashBytes)
      throw new RangeError('an id has 64 hex digits')
    end += hashBytes
  }
  leaves ??= lanesFor(leafTag, hashBytes)
  nodes ??= lanesFor(nodeTag, 2 * hashBytes)
  hashRows(leaves, level, { count: ids.length, rowBytes: hashBytes })
  // Pairs neighbours on every level and moves an odd last node up.
  for (let count = ids.length; count > 1; ) {
    const pairs = count >> 1
    hashRows(nodes, level, { count: pairs, rowBytes: 2 * hashBytes })
    if (count % 2 === 1) level.copyWithin(pairs * hashBytes, (count - 1) * hashBytes, count * hashBytes)
    count = pairs + (count % 2)
  }
  return new Uint8Array(level.subarray(0, hashBytes))
}

/** Created on first use, because generating their code is a tenth of a command's startup time. */
let leaves: Sha256Lanes | undefined
let nodes: Sha256Lanes | undefined

/** Creates lanes for inputs of one tag byte plus `rowBytes` bytes. */
function lanesFor(tag: number, rowBytes: number): Sha256Lanes {
  const lanes = createSha256Lanes(blocksOf(1 + rowBytes))
  for (const input of lanes.inputs) {
    input[0] = tag
    padInto(input, 1 + rowBytes)
  }
  return lanes
}

/** Hashes the rows of `bytes` in place. Digests are written from the start, so they never overwrite an unhashed row. */
function hashRows(
  { inputs, digests, run }: Sha256Lanes,
  bytes: Uint8Array,
  { count, rowBytes }: { readonly count: number; readonly rowBytes: number },
): void {
  for (let first = 0; first < count; first += LANES) {
    const rows = Math.min(LANES, count - first)
    for (let lane = 0; lane < rows; lane += 1) {
      const start = (first + lane) * rowBytes
      inputs[lane]?.set(bytes.subarray(start, start + rowBytes), 1)
    }
    run()
    bytes.set(digests.subarray(0, rows * hashBytes), first * hashBytes)
  }
}
