// Trie proofs as plain JSON values, in the shape that serde_json produced in the original DISEQ. Portable.

/** Bytes in JSON: a list of numbers from 0 to 255. */
export type JsonBytes = readonly number[]

export interface ProofRoot {
  readonly hash: JsonBytes | null
  readonly left: JsonBytes | null
  readonly right: JsonBytes | null
}
export interface ProofBranch {
  /** One entry: the bit index. In a forest, a join has no entries and a head has sixteen. */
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
  { readonly Root: ProofRoot } | { readonly Branch: ProofBranch } | { readonly Leaf: ProofLeaf }

/** A node and which child of the previous node it is: true for right. False for the root. */
export type ProofStep = readonly [boolean, ProofNode]

/** Inclusion proof: the nodes from the root down to a message's leaf. */
export interface MerkleProof {
  readonly nodes: readonly ProofStep[]
}

/** Proves that no leaf has `key`: the nodes on the path to where that leaf would be (README.md). */
export interface AbsenceProof {
  readonly absent: true
  /** 256 entries of 0 or 1. */
  readonly key: JsonBytes
  /** The path in the newest of the tries. */
  readonly nodes: readonly ProofStep[]
  /** In a forest, the paths in the tries before that one, oldest first. */
  readonly earlier?: readonly (readonly ProofStep[])[]
}

/** A path has the root, at most 255 branches (bits 1 to 255, each once) and a leaf. Finding keys for a path anywhere
 *  near that long is infeasible, which leaves room for a forest's nodes. */
export const PROOF_NODES_MAX = 257
/** Maximum number of tries in an absence proof. */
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

/** The exact response body of `POST /merkle_proof`: fields in the original DISEQ's order, no whitespace. Also
 *  serializes absence proofs. */
export function proofToJsonText(proof: MerkleProof | AbsenceProof): string {
  return toJsonText(proof)
}

/** Serializes a proof or root as JSON, with a fixed field order. */
export function toJsonText(value: MerkleProof | AbsenceProof | ProofRoot): string {
  return JSON.stringify(value, FIELD_ORDER)
}
