// The protocol's data types, and a node's status. No behaviour and no dependencies.
export type * from './block.ts'
export type * from './brand.ts'
export type * from './consensus.ts'
export type * from './genesis.ts'
export type * from './message.ts'
export type * from './primitives.ts'
export type * from './sets.ts'
export type * from './status.ts'
