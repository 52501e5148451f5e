// The replica components that attesting uses. Access is read-only: no vote, frame or block depends on this folder.
import type { VerifySigned } from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Genesis, Height } from '../../../core/types/index.ts'
import type { SummaryStore } from '../blocks/stored-summaries.ts'
import type { AttesterStore, AttestingKey, FormerAttester, Clock, Keys, Log, Transport } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'

export interface AttestingOptions {
  readonly genesis: Genesis
  readonly sets: Pick<ValidatorSets, 'indexOf' | 'members' | 'at' | 'newest' | 'leftAt'>
  readonly head: { readonly state: { readonly height: Height } }
  /** Nothing is signed until the stored blocks are tied to the anchor. */
  readonly anchor: { readonly isTied: boolean }
  readonly store: SummaryStore & Pick<ChainStore, 'readHeaders' | 'readContent' | 'readServedSets'>
  readonly keys: Pick<Keys, 'votingKey'>
  /** Undefined if the node does not sign for contracts. */
  readonly attestingKey?: AttestingKey | undefined
  /** Whether it signs nothing for an inbox, because it may prune the blocks that follow. */
  readonly declinesRanges?: boolean | undefined
  readonly retiredKeys?: readonly FormerAttester[] | undefined
  readonly attesterStore?: AttesterStore | undefined
  readonly verifySigned: VerifySigned
  readonly transport: Omit<Transport<'attest' | 'attesters' | 'range'>, 'publish'>
  readonly clock: Pick<Clock, 'elapsedMs' | 'schedule'>
  readonly log: Log
}
