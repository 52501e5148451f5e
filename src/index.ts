// `import … from 'diseq'`: the parts that a program needs to use a network. The client sends and reads messages, the
// consumer reads a namespace without trusting a node, and the verifier checks proofs. Pages that want little code import
// the parts separately: `diseq/client`, `diseq/light` and `diseq/verify`.
export * from './client/index.ts'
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
} from './light/index.ts'
export * from './proofs/index.ts'
