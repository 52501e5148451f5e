// Verifies an atomic group: messages that are adjacent in one block. Its proof is the list of their finality proofs.
import {
  type FinalBlockHeader,
  type ProvenMessage,
  type Trust,
  type Verdict,
  verifyFinality,
} from '../../proofs/index.ts'

export interface ProvenGroup {
  readonly block: FinalBlockHeader
  /** In block order. */
  readonly messages: readonly ProvenMessage[]
}

/** Verifies that the messages `ids` are adjacent and in this order in one final block. Proofs may be text or parsed;
 *  the signatures of each are checked. */
export function verifyGroup({
  trust,
  proofs,
  ids,
}: {
  readonly trust: Trust
  readonly proofs: readonly unknown[]
  readonly ids: readonly string[]
}): Verdict<ProvenGroup> {
  if (!Array.isArray(ids) || !Array.isArray(proofs))
    return { ok: false, reason: 'malformed', detail: 'expected `ids` and `proofs` to be arrays' }
  const messages: ProvenMessage[] = []
  for (const [at, id] of ids.entries()) {
    const verdict = verifyFinality({ trust, proof: proofs[at], id })
    if (!verdict.ok) return verdict
    const { index, block } = verdict
    const first = messages[0] ?? verdict
    if (block.id !== first.block.id)
      return { ok: false, reason: 'other-block', detail: `message ${at} is in block ${block.header.height}` }
    if (index !== first.index + at)
      return { ok: false, reason: 'not-in-sequence', detail: `message ${at} has index ${index}` }
    messages.push(verdict)
  }
  const [first] = messages
  if (first === undefined || proofs.length !== ids.length)
    return { ok: false, reason: 'malformed', detail: 'expected at least one message, and one proof for each' }
  return { ok: true, block: first.block, messages }
}
