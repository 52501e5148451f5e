// The BFT consensus state machine: Simplex (Chan & Pass, ePrint 2023/463), one height at a time. Pure and
// deterministic: it consumes verified inputs and timer events, mutates only the given state, and returns outputs.
// node/replica/voting/driver.ts and the simulator feed it one input at a time. Rule numbers refer to docs/protocol.md.
//
// A step has two phases. First, the function `note` records the input. A certificate takes effect in this phase,
// regardless of how this validator voted: it is forwarded, and may advance the view or end the height (V6, V7, V8).
// Second, the rules below act on the recorded state.
import { noteAnswer } from './answers.ts'
import { noteCertificate, noteVote } from './certificates.ts'
import { commitEarly, commitPool, noteCommitment, notePool } from './collecting.ts'
import { heightOf, type Input } from './input.ts'
import { deferToNextHeight } from './next-height.ts'
import type { Output } from './output.ts'
import { noteProposal } from './proposals.ts'
import { propose } from './proposing.ts'
import { noteRestored } from './restoring.ts'
import { beginHeight, type CoreState, isSynchronous } from './state.ts'
import { stepSynchronous } from './synchronous/step.ts'
import { armTimers } from './timers.ts'
import { finalize, notarize, nullify } from './voting.ts'

/** Performs at most one pending action. Returns whether the state changed. */
type Rule = (state: CoreState, outputs: Output[]) => boolean

/** In protocol order. When a rule fires, evaluation restarts from the top. */
const rules: readonly Rule[] = [
  commitEarly, // K3: a validator that was absent sends its pool commitment early, to show that it is back
  commitPool, // K1, K3: one pool commitment per height, once triggered
  propose, // P1, P2, P3: the leader re-proposes a notarized block, or builds a new one
  notarize, // V1, P4, P5: the first proposal of the view, if justified and valid
  finalize, // V2: once a block is notarized, unless this validator voted to nullify that view
  nullify, // V3, V4: when the view yields no block; never after finalize
  armTimers, // V9
]

/** Applies one input, mutating `state`, and returns the outputs in order. Throws (assert) only on a bug or if Byzantine
 *  power exceeds the fault model's bound.
 *  @param nowMs monotonic time. Used only by the synchronous model, which needs every input delivered immediately. */
export function step(state: CoreState, input: Input, nowMs = 0): Output[] {
  if (isSynchronous(state)) return stepSynchronous(state, input, nowMs)
  const outputs: Output[] = []
  if (!note(state, input, outputs)) return outputs
  // A finalization ends the height, so later inputs have no effect.
  let isActing = state.context.height > 0
  while (isActing && state.finalization === undefined) isActing = rules.some((rule) => rule(state, outputs))
  return outputs
}

/** Records an input. Returns false for one that does not belong to the current height. */
function note(state: CoreState, input: Input, outputs: Output[]): boolean {
  if (input.kind === 'start-height') {
    startHeight(state, input, outputs)
    return true
  }
  if (input.kind === 'pool') {
    notePool(state, input.hasWork)
    return true
  }
  const height = heightOf(input) ?? state.context.height
  if (height === state.context.height + 1) deferToNextHeight(state, input)
  if (height !== state.context.height || state.finalization !== undefined) return false
  switch (input.kind) {
    case 'pool-commitment':
      noteCommitment(state, input.commitment, outputs)
      break
    case 'proposal':
      noteProposal(state, input.proposal, outputs)
      break
    case 'vote':
      noteVote(state, input.vote, outputs)
      break
    case 'certificate':
      noteCertificate(state, input.certificate, outputs)
      break
    default:
      noteAnswer(state, input)
  }
  return true
}

function startHeight(
  state: CoreState,
  { context, restored }: Extract<Input, { kind: 'start-height' }>,
  outputs: Output[],
): void {
  beginHeight(state, context, outputs)
  if (restored !== undefined) noteRestored(state, restored, outputs)
  const deferred = [...state.next.values()].flat()
  state.next.clear()
  for (const input of deferred) note(state, input, outputs)
}
