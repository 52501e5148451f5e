// Online block repair: refetches a block that turns out to be damaged on disk when it is read. The
// replacement must have the id that the node's own chain leads to (trust/chain-trust.ts).
import { mark } from '../../util/marks.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { BlockId, Genesis, Height, PeerId } from '../../types/index.ts'
import type { Clock, Log, Transport, Verifier } from '../ports.ts'
import { ChainTrust } from '../trust/chain-trust.ts'
import { storedRules } from '../validator-sets.ts'
import {
  askForBlock,
  askPeer,
  requireIds,
  requireWhole,
  unlessInvalid,
  WrongAnswer,
} from '../peers/asking.ts'
import { Anchor } from './anchor.ts'
import { ownIds } from './own-chain.ts'
import { PeerSource, unlessEnded } from './peer-source.ts'

export interface BlockRepairOptions {
  readonly genesis: Genesis
  readonly transport: Pick<Transport<'headers' | 'blocks' | 'ids' | 'sets'>, 'peers' | 'ask' | 'reportPeer'>
  readonly verifier: Pick<Verifier, 'verifyCertificateBy' | 'verifyFinalBlock'>
  readonly store: Pick<
    ChainStore,
    'tip' | 'firstHeight' | 'recordedIdAt' | 'readHeader' | 'restoreBlock' | 'restoreIds' | 'readSets'
  >
  readonly clock: Pick<Clock, 'schedule'>
  readonly log: Log
}

/** Returns the function for `ChainStore.repair`, which refetches the block at a height, or the ids of a pruned one. */
export function createBlockRepair(options: BlockRepairOptions): (height: Height) => Promise<boolean> {
  const { genesis, verifier, transport, store, log } = options
  return async (height) => {
    mark('a running node asked peers for a damaged block')
    const source = new PeerSource({ ...options, roundsMax: 1 })
    const trust = new ChainTrust({ genesis, verifier, own: ownIds(store) })
    const id = await unlessEnded(new Anchor({ trust, transport, source }).idAt(height))
    if (id === undefined) return false
    const restore = height < store.firstHeight ? restoreIds : restoreBlock
    for (const { peerId: peer } of transport.peers()) {
      const what = `block ${height} again`
      const isRestored = await askPeer(options, { peer, what }, () =>
        restore(options, { peer, height, id, trust }),
      )
      if (isRestored === true) log.warn({ height, peer }, 'refetched a corrupted block')
      if (isRestored !== undefined) return isRestored
    }
    return false
  }
}

interface Wanted {
  readonly peer: PeerId
  readonly height: Height
  readonly id: BlockId
  readonly trust: ChainTrust
}

/** Undefined if the peer does not have the block. */
async function restoreBlock(
  options: BlockRepairOptions,
  { peer, height, id }: Wanted,
): Promise<boolean | undefined> {
  const { genesis, store } = options
  // The block's validators may have left the validator set long ago.
  const rules = (await storedRules(genesis, store))(height)
  const final = await askForBlock(options, { peer, height, rules })
  if (final === undefined) return undefined
  if (final.block.id !== id) throw new WrongAnswer('it is not the block that this node had')
  requireWhole(final)
  return store.restoreBlock(final)
}

async function restoreIds(
  { transport, store }: BlockRepairOptions,
  { peer, height, trust }: Wanted,
): Promise<boolean | undefined> {
  for await (const ids of transport.ask(peer, 'ids', { from: height, count: 1 })) {
    requireIds(ids, unlessInvalid(trust.addHeader(height, ids.header)))
    return store.restoreIds({ height, header: ids.header, ids })
  }
  return undefined
}
