// `import … from 'diseq'`: what a program needs to use a network. It starts with `connect`, which combines the client, the
// verified consumer and the verifier. Pages that want little code import those separately: `diseq/client`, `diseq/light`
// and `diseq/verify`.
export * from './client/index.ts'
export * from './client/connect/index.ts'
export {
  type ConsumeOptions,
  type Cursor,
  consume,
  ForkError,
  type Item,
  type MessageItem,
  type ProgressItem,
  type ProvenSelection,
  PrunedError,
  type SelectionOptions,
  type SkippedItem,
  verifySelection,
} from './client/consumer/index.ts'
export * from './proofs/index.ts'
export * from './client/sqlite/index.ts'
