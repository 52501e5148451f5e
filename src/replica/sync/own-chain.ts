// What a node's own blocks contribute to its anchor (anchor.ts), and the startup check of these blocks against the
// checkpoint.
import { type ChainStore, unlessUnreadable } from '../../storage/index.ts'
import type { Checkpoint, Hash, Height } from '../../types/index.ts'
import { OtherHistory } from '../peers/asking.ts'
import type { ValidatorSets } from '../validator-sets.ts'

/** The blocks that a node has verified: its database, or the damaged one from which that is being rebuilt. */
export type OwnChain = Pick<
  ChainStore,
  'tip' | 'firstHeight' | 'recordedIdAt' | 'readHeader' | 'readSets' | 'readSetLinks' | 'genesisSet'
>

/** Heights at which a validator set is known to be in force. */
export interface Term {
  readonly from: Height
  readonly to: Height
  readonly hash: Hash
}

export function ownChain(store: OwnChain, damaged: OwnChain | undefined): OwnChain {
  return damaged !== undefined && damaged.tip.height > store.tip.height ? damaged : store
}

/** Compares the checkpoint with what the node's own blocks determine. If they end before it, `Anchor` does the rest.
 *  @param damaged the database from which `store` is being rebuilt. Only its ids and headers count: it may have lost
 *  sets without a trace.
 *  @throws OtherHistory */
export async function requireCheckpoint(
  store: OwnChain,
  checkpoint: Checkpoint,
  damaged?: OwnChain,
): Promise<void> {
  const own = ownChain(store, damaged)
  const { height, blockId, from, set } = checkpoint
  const id = height > own.tip.height ? undefined : (own.recordedIdAt(height) ?? store.recordedIdAt(height))
  if (id === blockId) return
  if (id !== undefined) throw new OtherHistory(checkpoint, `the local chain has ${id}`)
  // The block is pruned or still to come. Only the checkpoint's validators can have signed blocks in their term.
  const [next] = own === store ? [] : await nextTerms(own)
  if (next !== undefined && from <= next.from && next.from <= height + 1 && next.hash !== set.hash)
    throw new OtherHistory(checkpoint, `the local chain has other validators at height ${next.from}`)
  const at = Math.min(Math.max(from, height), store.tip.height + 2)
  const stored = at < from ? undefined : await unlessUnreadable(() => store.readSets())
  if (
    stored !== undefined &&
    (stored.findLast((each) => each.from <= at)?.set ?? store.genesisSet).hash !== set.hash
  )
    throw new OtherHistory(checkpoint, `the local chain has other validators at height ${at}`)
}

/** The validator sets that must sign the blocks after the node's last readable one. */
export async function nextTerms(own: OwnChain): Promise<Term[]> {
  for (let height = own.tip.height; height > 0; height -= 1) {
    const block = await unlessUnreadable(() => own.readHeader(height))
    if (block === undefined || block.id !== own.recordedIdAt(height)) continue
    const decided = (await unlessUnreadable(() => own.readSets()))?.find(({ from }) => from === height + 2)
    const hashes = [block.header.nextValidatorsHash, ...(decided === undefined ? [] : [decided.set.hash])]
    return hashes.map((hash, at) => ({ from: height + 1 + at, to: height + 1 + at, hash }))
  }
  return []
}

/** Makes a node that rebuilds its database trust its last block, and the set after its last readable one if that is
 *  left. Otherwise it would follow links from validators that it has seen leave. */
export async function trustLastSet(sets: ValidatorSets, own: OwnChain): Promise<void> {
  const [next] = await nextTerms(own)
  const stored = (await unlessUnreadable(() => own.readSets())) ?? []
  // Only the hash counts: a record from before checksums may have a damaged height.
  const set = [own.genesisSet, ...stored.map((each) => each.set)].find(({ hash }) => hash === next?.hash)
  if (next !== undefined && set !== undefined) sets.trust({ height: next.from - 1, from: next.from, set })
  sets.trustHeight(own.tip.height)
}
