// Buffers inputs for the next height that arrive before the current one ends, so that faster nodes need not resend
// them. Peers retransmit any that overflow the buffer.
import { equalBytes } from '../../util/bytes.ts'
import { blockOf } from './certificates.ts'
import { noteOwnCommitment } from './collecting.ts'
import type { Input } from './input.ts'
import { type CoreState, certificateSender, nextHeightInputsPerValidator } from './state.ts'

/** Buffers an input until the next height starts, subject to a per-validator limit. */
export function deferToNextHeight(state: CoreState, input: Input): void {
  const sender = senderOf(input)
  if (sender === undefined) return
  if (input.kind === 'pool-commitment' && sender === state.context.nextVoters.self)
    noteOwnCommitment(state, input.commitment)
  const kept = state.next.get(sender) ?? []
  // Peers retransmit, so the same input may arrive again. Duplicates must not crowd out later inputs.
  if (kept.length >= nextHeightInputsPerValidator || kept.some((other) => isSame(other, input))) return
  state.next.set(sender, [...kept, input])
}

/** Whether two inputs from the same sender have the same content. */
function isSame(a: Input, b: Input): boolean {
  if (a.kind === 'pool-commitment' && b.kind === 'pool-commitment')
    return equalBytes(a.commitment.bytes, b.commitment.bytes)
  if (a.kind === 'vote' && b.kind === 'vote')
    return a.vote.kind === b.vote.kind && a.vote.view === b.vote.view && blockOf(a.vote) === blockOf(b.vote)
  if (a.kind === 'certificate' && b.kind === 'certificate')
    return a.certificate.kind === b.certificate.kind && a.certificate.view === b.certificate.view
  return (
    a.kind === 'proposal' &&
    b.kind === 'proposal' &&
    a.proposal.view === b.proposal.view &&
    a.proposal.blockId === b.proposal.blockId &&
    (a.proposal.block === undefined) === (b.proposal.block === undefined)
  )
}

function senderOf(input: Input): number | undefined {
  if (input.kind === 'pool-commitment') return input.commitment.validator
  if (input.kind === 'vote') return input.vote.validator
  if (input.kind === 'proposal') return input.proposal.leader
  return input.kind === 'certificate' ? certificateSender : undefined
}
