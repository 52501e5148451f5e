// Verifies a proof of any type.

import { verdictOn } from './carried-sets.ts'
import { type ProvenEvidence, readEvidence } from './evidence.ts'
import { type ProvenMessage, readFinalityProof } from './finality.ts'
import type { ProofKind } from './formats.ts'
import { proofTypes, selectionProofType, spanProofType } from './formats.ts'
import { type ProvenFork, type ProvenHeaders, readFork, readHeaderChain } from './headers.ts'
import { hasField } from './json.ts'
import { type ProvenNamespace, readNamespaceProof } from './namespace.ts'
import { type ProvenReceipt, readReceipt } from './receipt.ts'
import { ensure, ProofRefused, type Verdict } from './refusals.ts'
import { type ProvenSets, readSetChain } from './sets.ts'
import { type ProvenKey, type ProvenKeyInRange, readTrieProof, readTrieRangeProof } from './trie.ts'
import type { Trust } from './trust.ts'

/** Result of a proof, by its type. */
export type Proven =
  | ProvenMessage
  | ProvenNamespace
  | ProvenKey
  | ProvenKeyInRange
  | ProvenHeaders
  | ProvenReceipt
  | ProvenFork
  | ProvenEvidence
  | ProvenSets

const readers: { readonly [kind in ProofKind]: (trust: Trust, value: unknown) => Proven } = {
  finality: readFinalityProof,
  namespace: readNamespaceProof,
  trie: readTrieProof,
  trieRange: readTrieRangeProof,
  headers: readHeaderChain,
  receipt: readReceipt,
  fork: readFork,
  evidence: readEvidence,
  sets: readSetChain,
}
const kinds = Object.keys(readers) as readonly ProofKind[]

/** Verifies a proof of any kind (text or parsed) against the trusted genesis, and returns what it proves or the check
 *  that failed. Never throws on JSON input. Its work is bounded by the proof's size and one quorum of signatures per
 *  final header. */
export function verifyProof({
  trust,
  proof,
}: {
  readonly trust: Trust
  readonly proof: unknown
}): Verdict<Proven> {
  return verdictOn(trust, proof, (known, value) => {
    ensure(hasField(value, 'type'), 'malformed', 'the proof has no type')
    const { type } = value as { readonly type: unknown }
    ensure(type !== spanProofType, 'other-type', 'a span proof needs verifySpans, or "diseq verify"')
    ensure(type !== selectionProofType, 'other-type', 'a selection proof needs verifySelection')
    const kind = kinds.find((known) => proofTypes[known] === type)
    if (kind === undefined) throw new ProofRefused('other-type', 'unknown to this verifier')
    return readers[kind](known, value)
  })
}
