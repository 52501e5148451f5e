// Online block repair: refetches a block that turns out to be corrupt on disk when read for a client or peer. The
// replacement must have the id that the node's own chain leads to (anchor.ts).
import { mark } from '../../util/marks.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { Genesis, Height } from '../../types/index.ts'
import type { Clock, Log, Transport, Verifier } from '../ports.ts'
import { storedRules } from '../validator-sets.ts'
import { askForBlock, askPeer, requireWhole, WrongAnswer } from '../peers/asking.ts'
import { Anchor } from './anchor.ts'
import { PeerSource, unlessEnded } from './peer-source.ts'

export interface BlockRepairOptions {
  readonly genesis: Genesis
  readonly transport: Pick<Transport<'headers' | 'blocks'>, 'peers' | 'ask' | 'reportPeer'>
  readonly verifier: Pick<Verifier, 'verifyFinalBlock'>
  readonly store: Pick<ChainStore, 'tip' | 'recordedIdAt' | 'restoreBlock' | 'readSets'>
  readonly clock: Pick<Clock, 'schedule'>
  readonly log: Log
}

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
    const source = new PeerSource({ ...this.#options, roundsMax: 1 })
    const id = await unlessEnded(new Anchor({ ...this.#options, own: store, source }).idAt(height))
    for (const { peerId: peer } of id === undefined ? [] : transport.peers()) {
      const final = await askPeer(this.#options, { peer, what: `block ${height} again` }, async () => {
        const received = await askForBlock(this.#options, { peer, height, rules })
        if (received === undefined) return undefined
        if (received.block.id !== id) throw new WrongAnswer('it is not the block that this node had')
        requireWhole(received)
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
