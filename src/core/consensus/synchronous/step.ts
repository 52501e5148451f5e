// The consensus step for the synchronous fault model: more than half of the power is honest, and small messages travel
// between honest validators within a known delay D (protocol §8). This step works like ../step.ts, but has its own
// rules, whose labels end in `s`. Each wait is measured from the arrival of the event that starts it, and is checked
// against the clock when a rule is evaluated; timers only wake the core.
import { noteAnswer } from '../answers.ts'
import { commitPool, notePool } from '../collecting.ts'
import { heightOf, type Input } from '../input.ts'
import type { Output } from '../output.ts'
import { bindToOwn, resume } from '../restoring.ts'
import { beginHeight, type SynchronousCore } from '../state.ts'
import { noteAfterFinal, noteCertificate, noteVote } from './certificates.ts'
import { noteCommitment, noteProposal } from './forwarding.ts'
import { keepForLater, takeKept } from './later-heights.ts'
import { armTimer, finalize, leaveView, notarize, nullify, propose } from './rules.ts'
import { scheduleWakeUp, resetHeightTimes, comeOnline, goOffline, noteCollected, setClock } from './waits.ts'

const rules: readonly ((state: SynchronousCore, outputs: Output[]) => boolean)[] = [
  commitPool, // K1, K3s
  propose, // P1s, P2s
  notarize, // V1s, V1c
  finalize, // V2s
  nullify, // V4s
  leaveView, // V6s, after V2s (b)
  armTimer, // V9s
]

export function stepSynchronous(state: SynchronousCore, input: Input, nowMs: number): Output[] {
  const outputs: Output[] = []
  setClock(state.synchrony, nowMs, outputs)
  if (!note(state, input, outputs)) return outputs
  let isActing = state.context.height > 0
  while (isActing && state.finalization === undefined) {
    noteCollected(state)
    isActing = rules.some((rule) => rule(state, outputs))
  }
  scheduleWakeUp(state, outputs)
  return outputs
}

/** Records an input. Returns false for one that does not belong to the current height. */
function note(state: SynchronousCore, input: Input, outputs: Output[]): boolean {
  const { synchrony, context, finalization } = state
  switch (input.kind) {
    case 'start-height':
      startHeight(state, input, outputs)
      return true
    case 'pool':
      notePool(state, input.hasWork)
      return true
    case 'woken':
      delete synchrony.wakeMs
      return true
    case 'away':
      goOffline(synchrony)
      return true
    case 'back':
      comeOnline(synchrony)
      return true
  }
  const height = heightOf(input) ?? context.height
  if (height > context.height) keepForLater(state, { input, height }, outputs)
  if (height !== context.height) return false
  if (finalization !== undefined) {
    noteAfterFinal(finalization, input, outputs)
    return false
  }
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
  state: SynchronousCore,
  { context, restored }: Extract<Input, { kind: 'start-height' }>,
  outputs: Output[],
): void {
  const { synchrony } = state
  // A height that starts over loses its arrival times and proposals, as it does in a crash.
  const isRestart = context.height === state.context.height
  resetHeightTimes(state)
  beginHeight(state, context, outputs)
  // Skip the other models' grace period for late commitments: rule P1s has its own waits.
  state.graceOver = true
  if (restored !== undefined) {
    bindToOwn(state, restored)
    for (const certificate of restored.certificates) noteCertificate(state, certificate, outputs)
    for (const vote of restored.votes) noteVote(state, vote, outputs)
    resume(state, outputs)
  }
  if (isRestart || context.height <= synchrony.missedTo) {
    goOffline(synchrony)
    outputs.push({ kind: 'away', reason: isRestart ? 'height-restarted' : 'far-behind' })
  }
  for (const { input, arrivedMs } of takeKept(synchrony, context.height)) {
    synchrony.arrivedMs = arrivedMs
    note(state, input, outputs)
  }
  synchrony.arrivedMs = synchrony.nowMs
}
