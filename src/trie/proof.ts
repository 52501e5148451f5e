// Proofs as plain JSON values, in the shape the original's serde_json gave them. Portable.

/** Bytes in JSON: a list of numbers from 0 to 255. */
export type JsonBytes = readonly number[]

export interface ProofRoot {
  readonly hash: JsonBytes | null
  readonly left: JsonBytes | null
  readonly right: JsonBytes | null
}
export interface ProofBranch {
  /** One entry, the index of the bit. In a forest also none for a join, and sixteen for a head. */
  readonly key: JsonBytes
  readonly hash: JsonBytes | null
  readonly left: JsonBytes | null
  readonly right: JsonBytes | null
}
export interface ProofLeaf {
  readonly prefix: JsonBytes | null
  /** 256 entries of 0 or 1. */
  readonly key: JsonBytes
  readonly hash: JsonBytes | null
  readonly data: JsonBytes | null
}
export type ProofNode =
  | { readonly Root: ProofRoot }
  | { readonly Branch: ProofBranch }
  | { readonly Leaf: ProofLeaf }

/** A node, and the side on which the node before it refers to it: true for right. False at the root. */
export type ProofStep = readonly [boolean, ProofNode]

/** Proves that the trie has a message: the nodes from the root down to its leaf. */
export interface MerkleProof {
  readonly nodes: readonly ProofStep[]
}

/** Proves that no leaf has `key`: the nodes on the way to the place of such a leaf (README.md). */
export interface AbsenceProof {
  readonly absent: true
  /** 256 entries of 0 or 1. */
  readonly key: JsonBytes
  /** The path in the newest of the tries. */
  readonly nodes: readonly ProofStep[]
  /** In a forest, the paths in the tries before that one, oldest first. */
  readonly earlier?: readonly (readonly ProofStep[])[]
}

/** A path has the root, at most 255 branches (bits 1 to 255, each once) and a leaf. Nobody can find keys for a path that
 *  is nearly so long, which leaves room for the nodes of a forest. */
export const PROOF_NODES_MAX = 257
/** Most tries in one absence proof. */
export const PROOF_TRIES_MAX = 128

/** All fields, in the order of the original's structs. */
const FIELD_ORDER = [
  'absent',
  'prefix',
  'key',
  'hash',
  'left',
  'right',
  'data',
  'nodes',
  'earlier',
  'Root',
  'Branch',
  'Leaf',
]

/** Exact reply of `POST /merkle_proof`: fields in the original's order, no blanks. Also writes absence proofs. */
export function proofToJsonText(proof: MerkleProof | AbsenceProof): string {
  return toJsonText(proof)
}

/** JSON text of a proof or root. The order in which its fields were set does not matter. */
export function toJsonText(value: MerkleProof | AbsenceProof | ProofRoot): string {
  return JSON.stringify(value, FIELD_ORDER)
}
