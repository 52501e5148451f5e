// Namespace summaries, as far as nodes and verifiers share them. A span is a range of blocks, and its table has a row
// for each namespace with messages in it: a leaf of roots.ts with count 0, whose root is a digest of those messages.
// The block after a span commits to the table. Also runs in browsers.
import { ByteWriter, bytesToHex, type Sha256 } from '../codec/index.ts'
import type { BlockId, Hash, Height, TimeMs } from '../types/index.ts'

/** The protocol version from which blocks commit to summaries. */
export const protocolOfSpans = 4

/** The length in blocks of a full span of levels 1 to 5. */
export const spanLengths = [16, 256, 4_096, 65_536, 1_048_576] as const

/** The name of the leaf that commits to a table of this level. */
export function spanNamespace(level: number): string {
  return `diseq/span/${level}`
}

/** Digest of a namespace's messages in one block. `count` and `root` are those of its leaf in that block. */
export function blockDigest(
  block: { readonly height: Height; readonly time: TimeMs; readonly count: number; readonly root: Hash },
  sha256: Sha256,
): Hash {
  const { height, time, count, root } = block
  return hashOf(new ByteWriter(53).u8(0).u64(height).u64(time).u32(count).hex(root, 32), sha256)
}

/** Extends a namespace's digest in a span with that of the span's next part. */
export function foldDigest(digest: Hash, part: Hash, sha256: Sha256): Hash {
  return hashOf(new ByteWriter(65).u8(1).hex(digest, 32).hex(part, 32), sha256)
}

/** The leaf of `namespacesRoot` that commits to a table with `size` rows and this `root`. `firstId` is the id of the
 *  span's first block, so the leaf is also a hash link to that block. */
export function spanLeaf(
  span: { readonly level: number; readonly firstId: BlockId; readonly size: number; readonly root: Hash },
  sha256: Sha256,
): { readonly namespace: string; readonly count: 0; readonly root: Hash } {
  const root = hashOf(new ByteWriter(68).hex(span.firstId, 32).u32(span.size).hex(span.root, 32), sha256)
  return { namespace: spanNamespace(span.level), count: 0, root }
}

function hashOf(writer: ByteWriter, sha256: Sha256): Hash {
  return bytesToHex(sha256(writer.finish())) as Hash
}
