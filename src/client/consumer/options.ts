// The options of every reader that trusts no node.
import type { ClientError } from '../transport/errors.ts'
import type { OptionNames } from '../transport/option-names.ts'
import { clientOptionNames, type ClientOptions } from '../transport/options.ts'
import type { Trust } from '../../proofs/index.ts'

export interface FollowerOptions extends ClientOptions {
  /** The result of `trustGenesis` for the network's genesis file, or of `trustCheckpoint`. */
  readonly trust: Trust
  /** Blocks per request. A span proof may cover more. */
  readonly pageBlocks?: number
  /** While there are no new blocks, one node holds a request open. The others are polled at this
   *  interval, and less often once the reader has been idle for a while. */
  readonly pollMs?: number
  /** Interval between cross-checks of a block with another node. */
  readonly crossCheckMs?: number
  /** Called with the reason whenever a node is skipped. Without it, warnings are printed as by `Client`. */
  readonly onFailure?: ((error: ClientError) => void) | undefined
}

export const followerOptionNames: OptionNames<FollowerOptions> = {
  ...clientOptionNames,
  pageBlocks: true,
  pollMs: true,
  crossCheckMs: true,
}
