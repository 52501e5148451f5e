// `diseq/light`: reads a namespace, or follows a network's headers, without trusting any of its nodes.
export { genesisBlock, type TrustedBlock, trustCheckpoint, trustGenesis } from '../../proofs/index.ts'
// Only a reader of several namespaces needs this, so `diseq/verify` stays small without it.
export { type ProvenSelection, verifySelection } from '../../proofs/runs.ts'
export {
  type ConsumeOptions,
  consume,
  type Item,
  type MessageItem,
  type ProgressItem,
  PrunedError,
  type SelectionOptions,
  type SkippedItem,
} from './consume.ts'
export type { Cursor } from './cursor.ts'
export { ForkError } from './fork-watch.ts'
export type { FollowerOptions } from './options.ts'
export { LightClient, type LightClientOptions } from './light-client.ts'
