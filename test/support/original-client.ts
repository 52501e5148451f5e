// What a client of the original DISEQ does, in code that shares nothing with this project.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import type { NodeProcess } from './processes.ts'
import { waitFor } from './wait.ts'

type Bytes = readonly number[]
type OriginalNode = {
  readonly Root?: { readonly left: Bytes | null; readonly right: Bytes | null }
  readonly Branch?: { readonly key: Bytes; readonly left: Bytes | null; readonly right: Bytes | null }
  readonly Leaf?: {
    readonly prefix: Bytes | null
    readonly key: Bytes
    readonly hash: Bytes | null
    readonly data: Bytes | null
  }
}
export interface OriginalProof {
  readonly nodes: readonly (readonly [boolean, OriginalNode])[]
}

export function pollRoot(node: NodeProcess): Promise<Bytes> {
  return waitFor(
    'there is a root',
    async () => JSON.parse((await node.get('/get/state_root_hash')).text).hash,
  )
}

/** The original's `verify_merkle_proof`, step by step. @throws where the original panics or returns an error. */
export function verifyMerkleProof(nodes: OriginalProof['nodes'], trustedRoot: Bytes): void {
  const [last, ...upwards] = nodes.toReversed()
  assert.ok(last?.[1].Leaf?.hash, 'Failed to unwrap as Leaf')
  let isRight = last[0]
  let hash: Bytes = last[1].Leaf.hash
  for (const [isNodeRight, node] of upwards) {
    const inner = node.Branch ?? node.Root
    assert.ok(inner, 'Invalid Node variant in Merkle Proof')
    const left = isRight ? inner.left : hash
    const right = isRight ? hash : inner.right
    const key = node.Branch === undefined ? [] : vectorOf(node.Branch.key)
    // bincode: the key of a branch, the hash (absent while it is computed), the children.
    hash = sha256([...key, 0, ...optionOf(left), ...optionOf(right)])
    if (node.Root !== undefined) {
      assert.deepEqual(hash, trustedRoot)
      return
    }
    isRight = isNodeRight
  }
  assert.fail('no root in the proof')
}

/** Bits of the hash of a leaf without key, which are the message's key in the trie. */
export function keyBitsOf(data: Bytes): number[] {
  const digest = sha256([0, ...vectorOf([]), 0, ...optionOf(data)])
  return digest.flatMap((byte) => Array.from({ length: 8 }, (_, bit) => (byte >> (7 - bit)) & 1))
}

function optionOf(value: Bytes | null): number[] {
  return value === null ? [0] : [1, ...vectorOf(value)]
}

/** bincode's vector of bytes: its length in 8 bytes, little-endian, and the bytes. */
function vectorOf(bytes: Bytes): number[] {
  const length = Buffer.alloc(8)
  length.writeBigUInt64LE(BigInt(bytes.length))
  return [...length, ...bytes]
}

function sha256(bytes: Bytes): number[] {
  return [...createHash('sha256').update(Uint8Array.from(bytes)).digest()]
}
