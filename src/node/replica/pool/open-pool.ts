// Creates a replica's mempool, with reserved capacity per validator and the chain's expiry rules.
import { Mempool } from '../../../core/mempool/index.ts'
import { lastHeightOf } from '../../../core/sequencing/index.ts'
import type { Height } from '../../../core/types/index.ts'
import type { ValidatorSets } from '../validator-sets.ts'

export function openPool({
  sets,
  settings,
  nextHeight,
}: {
  readonly sets: ValidatorSets
  readonly settings: { readonly poolMaxBytes: number; readonly poolMaxBatches: number }
  readonly nextHeight: Height
}): Mempool {
  const mempool = new Mempool({
    maxBytes: settings.poolMaxBytes,
    maxBatches: settings.poolMaxBatches,
    reservedAuthors: sets.reservedAuthors,
    nextHeight,
    lastHeightOf: (message) => lastHeightOf(sets.newest.set, message),
  })
  sets.onChange(() => mempool.reserveFor(sets.reservedAuthors))
  return mempool
}
