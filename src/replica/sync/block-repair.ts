// Online block repair: refetches a block that turns out to be corrupt on disk when read for a client or peer. The
// replacement is verified as in block sync. The replacement's finalization certificate proves that it is the same
// block, because a height has only one final block.
import { mark } from '../../util/marks.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { Genesis, Height } from '../../types/index.ts'
import type { Log, Transport, Verifier } from '../ports.ts'
import { storedRules } from '../validator-sets.ts'
import { askForBlock, askPeer, requireWhole } from '../peers/asking.ts'

export interface BlockRepairOptions {
  readonly genesis: Genesis
  readonly transport: Pick<Transport<'blocks'>, 'peers' | 'ask' | 'reportPeer'>
  readonly verifier: Pick<Verifier, 'verifyFinalBlock'>
  readonly store: Pick<ChainStore, 'restoreBlock' | 'readSets'>
  readonly log: Log
}

/** Maximum number of peers to try for one block, because the reader is waiting. */
const peersMax = 4

/** Returns the function for `ChainReader.repair`, which refetches the block at a height. */
export function createBlockRepair(options: BlockRepairOptions): (height: Height) => Promise<boolean> {
  const blockRepair = new BlockRepair(options)
  return (height) => blockRepair.repair(height)
}

class BlockRepair {
  readonly #options: BlockRepairOptions
  readonly #underWay = new Map<Height, Promise<boolean>>()

  constructor(options: BlockRepairOptions) {
    this.#options = options
  }

  /** Returns whether the block was restored. Concurrent readers of a block share one request. */
  repair(height: Height): Promise<boolean> {
    const known = this.#underWay.get(height)
    if (known !== undefined) return known
    mark('a running node asked peers for a damaged block')
    const repairing = this.#repair(height).finally(() => this.#underWay.delete(height))
    this.#underWay.set(height, repairing)
    return repairing
  }

  async #repair(height: Height): Promise<boolean> {
    const { genesis, transport, store, log } = this.#options
    // The block's validators may have left the validator set long ago.
    const rules = (await storedRules(genesis, store))(height)
    for (const { peerId: peer } of transport.peers().slice(0, peersMax)) {
      const final = await askPeer(this.#options, { peer, what: `block ${height} again` }, async () => {
        const received = await askForBlock(this.#options, { peer, height, rules })
        if (received !== undefined) requireWhole(received)
        return received
      })
      if (final === undefined) continue
      if (!(await store.restoreBlock(final))) return false
      log.warn({ height, peer }, 'refetched a corrupted block')
      return true
    }
    log.error({ height }, 'a stored block is corrupted, and no peer has sent a replacement')
    return false
  }
}
