// A node without blocks and keys, one of whose peers has a chain made in this process.
import type { BlocksRequest } from '../../src/core/codec/index.ts'
import assert from 'node:assert/strict'
import { loadConfig } from '../../src/state/home/config.ts'
import { systemClock } from '../../src/node/process/clock.ts'
import { ChainReplica, type ReplicaOptions, ValidatorSets } from '../../src/node/replica/index.ts'
import { ChainStore } from '../../src/state/storage/index.ts'
import type { PeerId, PublicKey } from '../../src/core/types/index.ts'
import { askBy } from './ask-by.ts'
import type { ChainBuilder } from './chain-builder.ts'
import { MemoryStore } from './memory-store.ts'

const peer = 'p' as PeerId
const noKey = '00'.repeat(32) as PublicKey

/** Starts it, and tells it the height of its peer. @param options in place of its own.
 *  @param hears whether it learns that height. */
export async function aFollower(
  chain: ChainBuilder,
  options: Partial<ReplicaOptions> = {},
  { hears = true } = {},
) {
  const { genesis } = chain
  const store = options.store ?? (await ChainStore.open({ store: new MemoryStore(), genesis }))
  const failures: unknown[] = []
  const reports: string[] = []
  const replica = await ChainReplica.open({
    genesis,
    sets: await ValidatorSets.of(genesis, store, options.checkpoint),
    settings: loadConfig({ home: 'none', flags: {}, env: {} }),
    store,
    keys: { votingKey: noKey, nodeKey: noKey, signBatch: () => assert.fail(), proveVrf: () => assert.fail() },
    signing: undefined,
    transport: {
      peers: () => [{ peerId: peer, validator: 1 }],
      publish: () => {},
      reportPeer: (_, reason) => reports.push(reason),
      ask: askBy({
        status: () => new Promise(() => {}),
        view: () => new Promise(() => {}),
        sets: () => new Promise(() => {}),
        batches: async () => [],
        async *blocks(_: PeerId, { from, count }: BlocksRequest) {
          for (let height = from; height < from + count; height += 1) yield await chain.readFinal(height)
        },
      }),
    },
    verifier: {
      verifyCertificateBy: () => ({ ok: true }),
      verifyFrame: () => ({ ok: true }),
      verifyFinalBlock: () => ({ ok: true }),
    },
    clock: systemClock,
    log: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
    onFatal: (error) => failures.push(error),
    ...options,
  })
  await replica.start()
  if (!hears) return { replica, failures, reports }
  const { height, blockId } = chain.state
  replica.onPeerStatus(peer, {
    genesisHash: genesis.hash,
    finalHeight: height,
    finalBlockId: blockId,
    holding: { height: height + 1, view: 0, commitments: [], views: [] },
  })
  return { replica, failures, reports }
}
