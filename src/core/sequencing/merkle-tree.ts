// The tree of merkle.ts for a node that serves proofs: it is built in steps, and keeps all levels, so that each path
// costs no hashing.
import type { Sha256 } from '../codec/index.ts'
import { endsStep, type Steps } from '../../util/steps.ts'
import { indexRange, proofLevels } from './merkle.ts'

const nodeBytes = 32

export class MerkleTree {
  /** Each level's hashes in a row, from the leaves up. */
  readonly #levels: readonly Uint8Array[]

  private constructor(levels: readonly Uint8Array[]) {
    this.#levels = levels
  }

  /** @param bytesOf returns an item's leaf. It may return the same buffer each time. */
  static *of<T>(items: readonly T[], bytesOf: (item: T) => Uint8Array, sha256: Sha256): Steps<MerkleTree> {
    if (items.length === 0) return new MerkleTree([sha256(new Uint8Array(0))])
    let level = new Uint8Array(items.length * nodeBytes)
    let input = new Uint8Array(0)
    let at = 0
    for (const item of items) {
      const leaf = bytesOf(item)
      if (input.length !== 1 + leaf.length) input = new Uint8Array(1 + leaf.length)
      input.set(leaf, 1)
      level.set(sha256(input), at * nodeBytes)
      if (endsStep(at++)) yield
    }
    const levels = [level]
    while (level.length > nodeBytes) {
      level = yield* levelAbove(level, sha256)
      levels.push(level)
    }
    return new MerkleTree(levels)
  }

  get root(): Uint8Array {
    return this.#levels.at(-1) ?? new Uint8Array(0)
  }

  /** Equals `merkleRangePath` for leaves `index` to `index + count − 1`, which must exist. */
  path(index: number, count = 1): Uint8Array[] {
    return this.multiproof(indexRange(index, count))
  }

  /** The path that `verifyMerkleLeaves` needs for these leaves, which must exist and ascend strictly. */
  multiproof(indexes: readonly number[]): Uint8Array[] {
    const size = (this.#levels[0]?.length ?? 0) / nodeBytes
    return [...proofLevels(indexes, size)].flatMap((nodes, depth) =>
      nodes
        .filter(({ isInPath }) => isInPath)
        .map(({ index }) => nodeAt(this.#levels[depth] as Uint8Array, index)),
    )
  }
}

function* levelAbove(level: Uint8Array, sha256: Sha256): Steps<Uint8Array<ArrayBuffer>> {
  const count = level.length / nodeBytes
  const above = new Uint8Array(Math.ceil(count / 2) * nodeBytes)
  const input = new Uint8Array(1 + 2 * nodeBytes).fill(1, 0, 1)
  for (let at = 0; 2 * at + 1 < count; at += 1) {
    input.set(level.subarray(2 * at * nodeBytes, (2 * at + 2) * nodeBytes), 1)
    above.set(sha256(input), at * nodeBytes)
    if (endsStep(at)) yield
  }
  if (count % 2 === 1) above.set(nodeAt(level, count - 1), above.length - nodeBytes)
  return above
}

function nodeAt(level: Uint8Array, index: number): Uint8Array {
  return level.subarray(index * nodeBytes, (index + 1) * nodeBytes)
}
