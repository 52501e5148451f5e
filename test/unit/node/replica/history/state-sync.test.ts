import assert from 'node:assert/strict'
import { test } from 'node:test'
import { networkOf } from '../../../../../src/node/check/check-chain.ts'
import { type StateSyncOptions, StateSync, withDisk } from '../../../../../src/node/replica/index.ts'
import { keptFrom } from '../../../../../src/core/sequencing/index.ts'
import { type ChainStore, StorageError } from '../../../../../src/state/storage/index.ts'
import { metaKeys } from '../../../../../src/state/storage/keys.ts'
import { builderTimeMs, ChainBuilder } from '../../../../support/chain-builder.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { powerChange } from '../../../../support/power-change.ts'

const eraBlocks = 70
const firstEra = 4 + eraBlocks
const newestBase = firstEra + 2 * eraBlocks - 1
const quiet = () => undefined

/** Joins from a peer that has only the newest era. Resolves with the height after which the node goes on, or with
 *  undefined if three attempts fail. */
async function joinBeside(
  oldOf: (peer: ChainStore) => object | undefined,
  ownChain?: ChainStore,
  { replica, ...overrides }: Record<string, object> = {},
): Promise<number | undefined> {
  const chain = await ChainBuilder.create({ validatorCount: 1 })
  await chain.addBlock()
  await chain.addBlock({ messages: [powerChange(chain, [1], { protocol: 2, eraBlocks })] })
  await chain.addBlocksUpTo(firstEra + 2 * eraBlocks + 1)
  const { genesis, store, state } = chain
  for await (const _ of store.prune(keptFrom(state.set, firstEra + 2 * eraBlocks)));
  const old = oldOf(store)
  const { newest } = networkOf(genesis).sets
  const { promise, resolve: onJoined, reject: onFatal } = Promise.withResolvers<number | undefined>()
  let failedCount = 0
  const options = {
    ...{ genesis, old, isWanted: true, roundsMax: 1 },
    openStore: async () => new MemoryStore(),
    transport: {
      ...withDisk(store, { onFault: assert.fail }),
      peers: () => [{ peerId: 'other', validator: null }],
    },
    verifier: networkOf(genesis).verifier,
    replica: {
      bestKnownHeight: state.height,
      head: { state: { height: 0, set: store.genesisSet } },
      sets: { next: newest, newest: { ...newest, set: state.set } },
      ownChain,
      pauseSync: async () => () => {
        if (++failedCount === 3) onJoined(undefined)
      },
      ...replica,
    },
    clock: {
      schedule: (_: number, action: () => void) => {
        setImmediate(action)
        return quiet
      },
    },
    log: { debug: quiet, info: quiet, warn: quiet, error: quiet },
  }
  const sync = new StateSync({ ...options, ...overrides, onJoined, onFatal } as unknown as StateSyncOptions)
  sync.start()
  return promise.finally(() => sync.stop())
}

test('a node joins no history whose validators contradict its own blocks', async () => {
  for (const [power, joined] of [
    [1, newestBase],
    [2, undefined],
  ]) {
    const own = await ChainBuilder.create({ validatorCount: 1 })
    await own.addBlock()
    await own.addBlock({ messages: [powerChange(own, [power], { protocol: 2, eraBlocks })] })
    await own.addBlocksUpTo(5)
    assert.equal(await joinBeside(quiet, own.store), joined)
  }
})

test('a node whose damaged database begins at an era that nobody has any more joins the newest one', async () => {
  // Only the links to its validators are whole.
  const joined = await joinBeside((store) => ({
    firstHeight: firstEra - 64,
    readFinal: async () => undefined,
    readHeaderWithIds: quiet,
    readSetLinks: (after: number) => store.readSetLinks(after),
  }))
  assert.equal(joined, newestBase)
})

test('a node asks peers for what its damaged database cannot read, or no longer can because it is closed', async () => {
  const failing = (code: 'closed' | 'corrupted') => () => {
    throw new StorageError(code, 'cannot be read')
  }
  const joined = await joinBeside((store) => ({
    firstHeight: store.firstHeight,
    readFinal: failing('corrupted'),
    readHeaderWithIds: failing('closed'),
    readSetLinks: failing('closed'),
  })).catch(String)
  assert.equal(joined, newestBase)
})

test('a node does not join again if its damaged database seems to start inside the era that it has joined', async () => {
  const set = { eraBlocks, firstEra }
  const head = { state: { height: firstEra - 1, set } }
  const polled = Promise.withResolvers()
  const sync = new StateSync({
    old: { firstHeight: keptFrom(set, firstEra).whole + 1 },
    replica: { head, pauseSync: () => assert.fail('it joins again') },
    clock: {
      schedule: () => {
        polled.resolve()
        return quiet
      },
    },
    onFatal: polled.reject,
  } as unknown as StateSyncOptions)
  sync.start()
  await polled.promise
  await sync.stop()
})

test('a state sync that is called off leaves no database that a restart would switch to', async () => {
  const store = Object.assign(new MemoryStore(), { close: async () => undefined })
  const lastResort = { isDue: async () => true, isStillDue: async () => false, stop: quiet }
  assert.equal(await joinBeside(quiet, undefined, { lastResort, openStore: async () => store }), undefined)
  assert.equal(store.get(metaKeys.tip), undefined)
})

test("a node joins no chain whose blocks are older than its own last one, as an abandoned chain's are", async () => {
  const { store } = await ChainBuilder.create({ validatorCount: 1 })
  const baseTime = builderTimeMs + newestBase * 1_000
  const joinAt = (time: number) =>
    joinBeside(quiet, undefined, { replica: { head: { state: { height: 0, time, set: store.genesisSet } } } })
  assert.deepEqual([await joinAt(baseTime - 1), await joinAt(baseTime)], [newestBase, undefined])
})

test('a sole validator whose key is used elsewhere starts no state sync, and completes none', async () => {
  const store = Object.assign(new MemoryStore(), { close: async () => undefined })
  const signing = { halted: undefined as string | undefined }
  let startCount = 0
  const openStore = async () => {
    startCount += 1
    signing.halted = 'used-elsewhere'
    return store
  }
  const polled = Promise.withResolvers<void>()
  let pollCount = 0
  const clock = {
    schedule: (delayMs: number, action: () => void) => {
      if (delayMs === 7 && ++pollCount === 10) polled.resolve()
      else setImmediate(action)
      return quiet
    },
  }
  const options = { replica: { validator: 0 }, signing, openStore, clock, pollIntervalMs: 7 }
  await Promise.race([joinBeside(quiet, undefined, options), polled.promise])
  assert.deepEqual([startCount, store.get(metaKeys.tip)], [1, undefined])
  assert.equal(await joinBeside(quiet, undefined, { signing }), newestBase, 'a follower loses nothing')
})
