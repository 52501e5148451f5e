// Online block repair: refetches a block that turns out to be damaged on disk when it is read. The
// replacement must have the id that the node's own chain leads to (trust/chain-trust.ts).
import { mark } from '../../../util/marks.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { BlockId, Genesis, Height, PeerId } from '../../../core/types/index.ts'
import type { Log, Verifier } from '../ports.ts'
import { ChainTrust } from '../trust/chain-trust.ts'
import { storedRules } from '../validator-sets.ts'
import { askForBlock, requireIds, requireWhole, unlessInvalid, WrongAnswer } from '../peers/asking.ts'
import { AnchorFetcher } from './anchor.ts'
import type { Line } from './attempts.ts'
import { ownIds } from './own-chain.ts'
import { PeerSource, type PeerSourceOptions, unlessEnded } from './peer-source.ts'

export interface BlockRepairOptions {
  readonly genesis: Genesis
  readonly transport: PeerSourceOptions['transport']
  readonly verifier: Pick<Verifier, 'verifyCertificateBy' | 'verifyFinalBlock'>
  readonly store: Pick<
    ChainStore,
    'tip' | 'firstHeight' | 'recordedIdAt' | 'readHeader' | 'restoreBlock' | 'restoreIds' | 'readSets'
  >
  readonly clock: PeerSourceOptions['clock']
  readonly log: Log
}

/** Returns the function for `ChainStore.repair`, which refetches the block at a height, or the ids of a pruned one. */
export function createBlockRepair(options: BlockRepairOptions): (height: Height) => Promise<boolean> {
  /** Keeps its measurements for the next repair. Concurrent repairs do not share it, because they would find each
   *  other's peers busy. */
  let spare: PeerSource | undefined
  return async (height) => {
    mark('a running node asked peers for a damaged block')
    const source = spare ?? new PeerSource({ ...options, roundsMax: 1 })
    spare = undefined
    const isRestored = await unlessEnded(repair(options, source, height))
    spare = source
    return isRestored === true
  }
}

/** @throws SourceEnded */
async function repair(options: BlockRepairOptions, source: PeerSource, height: Height): Promise<boolean> {
  const { genesis, verifier, transport, store, log } = options
  const trust = new ChainTrust({ genesis, verifier, own: ownIds(store) })
  const id = await new AnchorFetcher({ trust, transport, source }).idAt(height)
  const restore = height < store.firstHeight ? restoreIds : restoreBlock
  return source.ask(`block ${height} again`, async (peer, line) => {
    const isRestored = await restore(options, { peer, line, height, id, trust })
    if (isRestored === true) log.warn({ height, peer }, 'refetched a corrupted block')
    return isRestored
  })
}

interface Wanted {
  readonly peer: PeerId
  readonly line: Line
  readonly height: Height
  readonly id: BlockId
  readonly trust: ChainTrust
}

/** Undefined if the peer does not have the block. */
async function restoreBlock(
  options: BlockRepairOptions,
  { peer, line, height, id }: Wanted,
): Promise<boolean | undefined> {
  const { genesis, store, verifier } = options
  // The block's validators may have left the validator set long ago.
  const rules = (await storedRules(genesis, store))(height)
  const final = await askForBlock({ transport: line, verifier }, { peer, height, rules })
  if (final === undefined) return undefined
  if (final.block.id !== id) throw new WrongAnswer('it is not the block that this node had')
  requireWhole(final)
  return store.restoreBlock(final)
}

async function restoreIds(
  { store }: BlockRepairOptions,
  { peer, line, height, trust }: Wanted,
): Promise<boolean | undefined> {
  for await (const ids of line.ask(peer, 'ids', { from: height, count: 1 })) {
    requireIds(ids, unlessInvalid(trust.addHeader(height, ids.header)))
    return store.restoreIds({ height, header: ids.header, ids })
  }
  return undefined
}
