// Lets block sync read from this node's own damaged database, so that only damaged blocks are fetched from peers. A
// block from disk is verified before block sync sees it, so that no peer is penalized for local damage.
import type { FinalBlock } from '../../../core/codec/index.ts'
import { mark } from '../../../util/marks.ts'
import type { SyncPorts } from '../../../core/sync/index.ts'
import type { Genesis, Height, PeerId } from '../../../core/types/index.ts'
import type { Verifier } from '../ports.ts'
import { isWhole } from '../peers/asking.ts'
import { storedRules } from '../validator-sets.ts'
import type { OwnChain } from './own-chain.ts'

/** The blocks of the damaged database. */
export interface OldBlocks extends OwnChain {
  /** Height of the last readable block. */
  readonly tipHeight: Height
  /** Undefined if the block is damaged. */
  blockAt(height: Height): Promise<FinalBlock | undefined>
}

/** Pseudo peer id for the local disk, so that blocks are recovered even if no peer has them. */
export const oldBlocksSource = 'disk' as PeerId

/** Wraps `fromPeer` so that it reads intact blocks from disk, and asks the peer only for the others. */
export function withOldBlocks(
  options: {
    readonly genesis: Genesis
    readonly old: OldBlocks
    readonly verifier: Pick<Verifier, 'verifyFinalBlock'>
  },
  fromPeer: SyncPorts['downloadBlocks'],
): SyncPorts['downloadBlocks'] {
  const { genesis, old, verifier } = options
  let reading: Promise<Awaited<ReturnType<typeof storedRules>> | undefined> | undefined
  // The new database may not have reached a validator set change yet, so verify against the old database's sets.
  const isFinalByOldSets = async (block: FinalBlock) => {
    reading ??= storedRules(genesis, old).catch(() => undefined)
    const rules = (await reading)?.(block.block.header.height)
    return rules !== undefined && verifier.verifyFinalBlock(block, rules).ok
  }
  const wholeBlockAt = async (height: Height) => {
    const block = await old.blockAt(height)
    if (block === undefined || !isWhole(block)) return undefined
    return verifier.verifyFinalBlock(block).ok || (await isFinalByOldSets(block)) ? block : undefined
  }
  return async function* download(peer, { from, count }, watch) {
    const end = from + count
    for (let height = from; height < end; height++) {
      // The old database is closed and removed as soon as its last block is in the new database.
      if (height > old.tipHeight) {
        if (peer !== oldBlocksSource) yield* fromPeer(peer, { from: height, count: end - height }, watch)
        return
      }
      const block = await wholeBlockAt(height)
      if (block !== undefined) {
        mark('a repair read a block from the damaged database')
        yield block
        continue
      }
      if (peer === oldBlocksSource) return
      mark('a repair asked a peer for a damaged block')
      let arrived = 0
      for await (const received of fromPeer(peer, { from: height, count: 1 }, watch)) {
        arrived += 1
        yield received
      }
      if (arrived === 0) return
    }
  }
}
