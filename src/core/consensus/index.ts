// The BFT consensus core, a pure state machine. See step.ts.
export { hasQuorumCommitted, isHeightStarted } from './collecting.ts'
export type * from './input.ts'
export { leaderOf, leaderOrder } from './leader.ts'
export type * from './output.ts'
export type { CoreState, ViewState } from './state.ts'
export { createState, isNotarizedWhole, notarizationsOf, proposalsOf, viewsAhead } from './state.ts'
export { step } from './step.ts'
