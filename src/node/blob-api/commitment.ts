// Computes blob commitments according to Celestia's specifications (shares, namespaces, data square layout), version
// 0. A blob is split into 512-byte shares, which are hashed with the namespace into subtrees whose width depends on
// the blob's size. The commitment is the Merkle root of the subtree roots. Clients compute it too, and compare.
import { sha256 } from '../../core/crypto/native/index.ts'
import { atOnce, endsStep, type Steps } from '../../util/steps.ts'

const shareBytes = 512
/** Version (1 byte) and id. */
export const namespaceBytes = 29
/** Namespace, info byte, length of the data. */
const firstHeaderBytes = namespaceBytes + 1 + 4
const headerBytes = namespaceBytes + 1
/** Maximum number of subtrees; larger blobs get wider subtrees. */
const subtreeRootThreshold = 64

/** Returns the 32-byte commitment. @param data must not be empty. */
export function commitmentOf(namespace: Uint8Array, data: Uint8Array): Uint8Array {
  return atOnce(commitmentSteps(namespace, data))
}

/** `commitmentOf`, in steps. */
export function* commitmentSteps(namespace: Uint8Array, data: Uint8Array): Steps<Uint8Array> {
  const leaves: Uint8Array[] = []
  for (const share of sharesOf(namespace, data)) if (endsStep(leaves.push(leafHash(namespace, share)))) yield
  const roots: Uint8Array[] = []
  let size = subtreeWidth(leaves.length)
  for (let at = 0; at < leaves.length; at += size) {
    while (size > leaves.length - at) size /= 2
    roots.push(subtreeRoot(namespace, leaves.slice(at, at + size)))
    yield
  }
  return merkleRoot(roots.map((root) => sha256(Buffer.concat([zero, root]))))
}

const zero = Uint8Array.of(0)
const one = Uint8Array.of(1)

function* sharesOf(namespace: Uint8Array, data: Uint8Array): Generator<Uint8Array, void> {
  for (let at = 0, isFirst = true; isFirst || at < data.length; isFirst = false) {
    const share = new Uint8Array(shareBytes)
    share.set(namespace)
    share[namespaceBytes] = isFirst ? 1 : 0
    if (isFirst) new DataView(share.buffer).setUint32(headerBytes, data.length)
    const start = isFirst ? firstHeaderBytes : headerBytes
    const part = data.subarray(at, at + shareBytes - start)
    share.set(part, start)
    yield share
    at += part.length
  }
}

/** Leaves in the widest subtree: a power of two such that at most 64 subtrees cover the blob, capped at the width of
 *  the smallest square that holds it. */
function subtreeWidth(shareCount: number): number {
  const wanted = powerOfTwoFrom(Math.ceil(shareCount / subtreeRootThreshold))
  return Math.min(wanted, powerOfTwoFrom(Math.ceil(Math.sqrt(shareCount))))
}

function powerOfTwoFrom(least: number): number {
  let power = 1
  while (power < least) power *= 2
  return power
}

/** A share's hash, prefixed with its minimum and maximum namespace, which are both the blob's. */
function leafHash(namespace: Uint8Array, share: Uint8Array): Uint8Array {
  return Buffer.concat([namespace, namespace, sha256(Buffer.concat([zero, namespace, share]))])
}

/** @param nodes their count must be a power of two. */
function subtreeRoot(namespace: Uint8Array, nodes: readonly Uint8Array[]): Uint8Array {
  let level = nodes
  while (level.length > 1) {
    const above: Uint8Array[] = []
    for (let at = 0; at < level.length; at += 2) {
      const hash = sha256(Buffer.concat([one, level[at] ?? zero, level[at + 1] ?? zero]))
      above.push(Buffer.concat([namespace, namespace, hash]))
    }
    level = above
  }
  return level[0] ?? zero
}

/** The RFC 6962 Merkle root of leaf hashes. */
function merkleRoot(hashes: readonly Uint8Array[]): Uint8Array {
  const [only] = hashes
  if (only !== undefined && hashes.length === 1) return only
  const left = powerOfTwoFrom(hashes.length) / 2
  return sha256(Buffer.concat([one, merkleRoot(hashes.slice(0, left)), merkleRoot(hashes.slice(left))]))
}
