// The JSON formats of proofs, as nodes write them and verifiers read them. docs/reference/proofs.md specifies them for other
// languages. Fixed-length values (hashes, keys, signatures) are lower-case hex; all other bytes are base64.
import type { AbsenceProof, MerkleProof } from '../core/trie/verify.ts'

export const proofTypes = {
  finality: 'diseq/1/finality-proof',
  namespace: 'diseq/1/namespace-proof',
  trie: 'diseq/1/trie-proof',
  trieRange: 'diseq/1/trie-range-proof',
  headers: 'diseq/1/header-chain',
  receipt: 'diseq/1/receipt',
  fork: 'diseq/1/fork',
  evidence: 'diseq/1/evidence',
  sets: 'diseq/1/set-chain',
} as const

/** Type of a span proof. It is not in `proofTypes`, because `verifyProof` refuses it: only `verifySpans` accepts it. */
export const spanProofType = 'diseq/1/span-proof'

/** Type of a selection proof, which only `verifySelection` accepts. */
export const selectionProofType = 'diseq/1/selection-proof'

/** Type of a checkpoint, which proves nothing: it is trusted, like a genesis file. */
export const checkpointType = 'diseq/1/checkpoint'

/** Maximum number of set links in a proof. */
export const maxCarriedLinks = 10_000

export type ProofKind = keyof typeof proofTypes

/** A proof that may embed the validator set changes, so that it verifies with the genesis file alone. */
interface CarriesSets {
  /** The links from genesis to the set of the proof's newest header. */
  readonly sets?: readonly SetLinkJson[]
}

/** A header, and the finalization of its block. */
export interface FinalHeaderJson {
  /** Base64 of the header's encoding; its SHA-256 is the block's id. */
  readonly header: string
  /** Base64 of the encoding of a finalization of that block. */
  readonly finalization: string
}

/** Proves a message's position in the chain. */
export interface FinalityProofJson extends FinalHeaderJson, CarriesSets {
  readonly type: typeof proofTypes.finality
  /** Base64 of the message's encoding; its SHA-256 is its id. */
  readonly message: string
  /** The message's index in the block, from 0. */
  readonly index: number
  /** RFC 9162 inclusion path in `sequenceRoot`, hex. */
  readonly path: readonly string[]
  /** Proves that the trie has the message's data, after the same block or another one. */
  readonly trie?: TrieProofJson
}

export interface NamespaceMessageJson {
  readonly index: number
  /** Base64 of the message's encoding. */
  readonly message: string
}

/** All messages of the namespace in one block, in order. */
export interface NamespacePresentJson {
  /** Index of the namespace's leaf. */
  readonly position: number
  readonly messages: readonly NamespaceMessageJson[]
  readonly path: readonly string[]
}

export interface NamespaceLeafJson {
  readonly namespace: string
  readonly count: number
  readonly root: string
}

/** Proves that the block has no message in the namespace, by showing the leaves on either side of where its leaf would
 *  be. */
export interface NamespaceAbsentJson {
  /** The index that its leaf would have. */
  readonly position: number
  /** The leaves at `position` − 1 and `position`, where they exist. */
  readonly neighbours: readonly NamespaceLeafJson[]
  /** The combined Merkle path of both neighbours. */
  readonly path: readonly string[]
}

/** Proves all messages of a namespace in a range of blocks. */
export interface NamespaceProofJson extends CarriesSets {
  readonly type: typeof proofTypes.namespace
  readonly namespace: string
  /** Base64 of consecutive headers, each the parent of the next. */
  readonly headers: readonly string[]
  /** Finalization of the last header, which makes all blocks before it final too. */
  readonly finalization: string
  /** One for each header. */
  readonly blocks: readonly (NamespacePresentJson | NamespaceAbsentJson)[]
}

/** Proves that the next header commits to a table of the span that starts with the jump's own header. */
export interface SpanSummaryJson {
  /** From 1 to 5. */
  readonly level: number
  /** The number of rows in the table. */
  readonly size: number
  /** The table's Merkle root. */
  readonly root: string
  /** Index of the leaf `diseq/span/LEVEL` in the next header's `namespacesRoot`, and its path. */
  readonly position: number
  readonly path: readonly string[]
}

/** All messages of the namespace in one block of a span, or a list of 2 to 16 such values, nested at most five deep
 *  as the span's parts are. */
export type SpanEntriesJson =
  | { readonly height: number; readonly time: number; readonly messages: readonly NamespaceMessageJson[] }
  | readonly SpanEntriesJson[]

/** Covers the blocks from its own header up to, but excluding, the next header. `position` and `path` locate the
 *  namespace's row in the table, or its neighbours. */
export type JumpJson = { readonly summary: SpanSummaryJson } & (
  | { readonly position: number; readonly path: readonly string[]; readonly entries: SpanEntriesJson }
  | NamespaceAbsentJson
)

/** Proves the same as a namespace proof, but jumps over blocks. Needs protocol 4. */
export interface SpanProofJson extends Omit<NamespaceProofJson, 'type' | 'blocks'> {
  readonly type: typeof spanProofType
  /** One for each header. The last is never a jump. */
  readonly blocks: readonly (NamespacePresentJson | NamespaceAbsentJson | JumpJson)[]
}

/** A leaf of a run. One that matches the pattern is open: it has its `messages` in a block, or its `entries` in a jump.
 *  A neighbor, or the leaf of a span, is closed. */
export type RunLeafJson =
  | NamespaceLeafJson
  | { readonly namespace: string; readonly messages: readonly NamespaceMessageJson[] }
  | { readonly namespace: string; readonly entries: SpanEntriesJson }

/** The consecutive leaves that match a pattern, with the leaf before them and the one after, where those exist. The leaf
 *  of an exact name has no neighbors. */
export interface RunJson {
  /** Index of the first leaf. */
  readonly position: number
  readonly leaves: readonly RunLeafJson[]
  /** The combined Merkle path of all the leaves. */
  readonly path: readonly string[]
}

/** A block of a selection proof or, with `summary`, a jump. */
export interface SelectionStepJson {
  readonly summary?: SpanSummaryJson
  /** One for each pattern. */
  readonly runs: readonly RunJson[]
}

/** Proves all messages of the namespaces that match some patterns, in a range of blocks. */
export interface SelectionProofJson extends Omit<NamespaceProofJson, 'type' | 'namespace' | 'blocks'> {
  readonly type: typeof selectionProofType
  /** Names, in which a final `*` matches any rest. They are sorted, and none covers another. */
  readonly namespaces: readonly string[]
  /** One for each header. The last is never a jump. */
  readonly blocks: readonly SelectionStepJson[]
}

/** Proves that a key is in the trie after a block, or that it is not. */
export interface TrieProofJson extends FinalHeaderJson, CarriesSets {
  readonly type: typeof proofTypes.trie
  readonly key: string
  /** An inclusion or absence proof in the original DISEQ's format. */
  readonly proof: MerkleProof | AbsenceProof
}

/** Proves that a range of blocks does or does not contain a key's data. */
export interface TrieRangeProofJson extends Omit<TrieProofJson, 'type'> {
  readonly type: typeof proofTypes.trieRange
}

/** Consecutive headers, of which the last has a finalization. */
export interface HeaderChainJson extends CarriesSets {
  readonly type: typeof proofTypes.headers
  readonly headers: readonly string[]
  readonly finalization: string
}

/** A node's signed promise that it has stored messages on disk. */
export interface ReceiptJson {
  readonly type: typeof proofTypes.receipt
  /** The node's key. */
  readonly node: string
  readonly time: number
  /** The node's final height at the time. */
  readonly finalHeight: number
  readonly ids: readonly string[]
  readonly signature: string
}

/** Two final blocks at one height: proof that Byzantine power exceeded what the network tolerates. */
export interface ForkJson extends CarriesSets {
  readonly type: typeof proofTypes.fork
  readonly first: FinalHeaderJson
  readonly second: FinalHeaderJson
}

/** Evidence of double-signing: two conflicting signatures from one validator. */
export interface EvidenceJson extends CarriesSets {
  readonly type: typeof proofTypes.evidence
  /** Base64 of the encoding of evidence: the data of a message in `diseq/evidence`. */
  readonly evidence: string
}

/** Proves a series of validator set changes, each signed by the preceding set. */
export interface SetChainJson {
  readonly type: typeof proofTypes.sets
  readonly links: readonly SetLinkJson[]
}

/** A set's last header with its finalization, and the set in effect from the next height. */
export interface SetLinkJson extends FinalHeaderJson {
  /** Base64 of the set's encoding; its SHA-256 is the header's `nextValidatorsHash`. */
  readonly set: string
}

/** A block and the validator set after it, as a root of trust instead of genesis. */
export interface CheckpointJson {
  readonly type: typeof checkpointType
  /** The genesis hash. */
  readonly genesis: string
  readonly height: number
  readonly id: string
  readonly time: number
  /** Height at which the set took effect; at most `height` + 1. */
  readonly from: number
  /** The encoded set, in base64. */
  readonly set: string
}

export type ProofJson =
  | FinalityProofJson
  | NamespaceProofJson
  | TrieProofJson
  | TrieRangeProofJson
  | HeaderChainJson
  | ReceiptJson
  | ForkJson
  | EvidenceJson
  | SetChainJson
