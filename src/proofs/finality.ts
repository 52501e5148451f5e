// Verifies finality proofs, which prove a message's position from the genesis file alone.
import { decodeMessage, decodingLimits } from '../core/codec/index.ts'
import { verifySequencePath } from '../core/sequencing/roots.ts'
import type { Hash, MessageId, ReceivedMessage } from '../core/types/index.ts'
import { idOfEncoded } from './hashes.ts'
import { verdictOn } from './carried-sets.ts'
import { type FinalBlockHeader, finalised, readHeader } from './final-header.ts'
import { proofTypes } from './formats.ts'
import { base64Of, fieldsOf, hasField, hexOf, listOf, u32Of } from './json.ts'
import { ensure, type Verdict } from './refusals.ts'
import { dataKey, type ProvenKey, readTrieProof } from './trie.ts'
import type { Trust } from './trust.ts'

/** Longer than any path, which has one level for each bit of an index. */
export const maxPath = 64

export interface ProvenMessage {
  readonly kind: 'finality'
  readonly id: MessageId
  readonly message: ReceivedMessage
  readonly index: number
  readonly block: FinalBlockHeader
  /** The trie proof for the message's data, if the proof includes one. */
  readonly trie?: ProvenKey
}

/** Verifies that a message is final, and returns its position. `proof` may be text or parsed. With `id`, it must be for
 *  that message. Checks at most a quorum of signatures, and never throws on JSON input. */
export function verifyFinality({
  trust,
  proof,
  id,
}: {
  readonly trust: Trust
  readonly proof: unknown
  readonly id?: string
}): Verdict<ProvenMessage> {
  return verdictOn(trust, proof, (known, value) => {
    const proven = readFinalityProof(known, value)
    // Ids read from files end in a newline, and some languages print hex in upper case.
    ensure(id === undefined || id.trim().toLowerCase() === proven.id, 'other-message', proven.id)
    return proven
  })
}

export function readFinalityProof(trust: Trust, value: unknown): ProvenMessage {
  const names = ['type', 'header', 'finalization', 'message', 'index', 'path'] as const
  const withTrie = hasField(value, 'trie')
  const fields = fieldsOf(value, withTrie ? [...names, 'trie'] : names, 'the proof')
  ensure(fields.type === proofTypes.finality, 'other-type')
  const index = u32Of(fields.index, 'index')
  const path = pathOf(fields.path, 'path')
  const { id, message } = readMessage(trust, fields.message, 'message')
  const proven = readHeader(trust, fields.header)
  const { sequenceRoot: root, messageCount: count } = proven.header
  const isThere = verifySequencePath({ root, messageId: id, index, count, path, sha256: trust.sha256 })
  ensure(isThere, 'not-in-sequence')
  const block = finalised(trust, proven, fields.finalization)
  const inclusion = { kind: 'finality', id, message, index, block } as const
  if (!withTrie) return inclusion
  const trie = readTrieProof(trust, (value as { trie: unknown }).trie)
  ensure(trie.key === dataKey(message.data), 'other-key', 'the trie proof is for other data')
  ensure(trie.data !== undefined, 'not-in-trie', "the message's data is absent from it")
  return { ...inclusion, trie }
}

/** For the encoding of a small message, of which only a copy of the data is kept. */
const scratch = new Uint8Array(1_024)

/** Reads a message from its exact bytes. */
export function readMessage(
  trust: Trust,
  value: unknown,
  at: string,
): { readonly id: MessageId; readonly message: ReceivedMessage } {
  const { limits } = decodingLimits(trust.genesis)
  const bytes = base64Of(value, limits.maxMessageBytes, at, scratch)
  const decoded = decodeMessage(bytes, limits)
  ensure(decoded.ok, 'bad-message', decoded.ok ? at : decoded.reason)
  const message = Object.assign(decoded.value, { data: decoded.value.data.slice() })
  return { id: idOfEncoded(trust, bytes), message }
}

export function pathOf(value: unknown, at: string): Hash[] {
  return listOf(value, maxPath, at).map((node, index) => hexOf<Hash>(node, 32, `${at}[${index}]`))
}
