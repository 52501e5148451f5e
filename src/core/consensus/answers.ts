// Handles the responses to the consensus core's outputs: fetched and built blocks, validation results and timer
// expiries.
import type { Input } from './input.ts'
import { noteBlock, noteVerdict } from './proposals.ts'
import type { CoreState } from './state.ts'
import { noteTimer } from './timers.ts'

export function noteAnswer(state: CoreState, input: Input): void {
  switch (input.kind) {
    case 'block':
      noteBlock(state, input.block)
      break
    case 'block-checked':
      noteVerdict(state, input.blockId, input.valid)
      break
    case 'block-built':
      if (input.view === state.view) state.ownBlock = input.block
      break
    case 'block-unbuildable':
      if (input.view === state.view) state.ownBlock = 'unbuildable'
      break
    case 'commitment-unbacked':
      state.commitments.delete(input.validator)
      break
    case 'timer':
      noteTimer(state, input.timer)
  }
}
