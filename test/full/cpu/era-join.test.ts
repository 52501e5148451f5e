// A node that joins a chain at the newest era, from a peer that has it all, decides as the others from there on.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { checkDatabase } from '../../../src/node/check/check.ts'
import { networkOf } from '../../../src/node/check/check-chain.ts'
import {
  EraJoin,
  loadChain,
  openStateTrie,
  ValidatorSets,
  SourceEnded,
  withDisk,
} from '../../../src/node/replica/index.ts'
import { keptFrom } from '../../../src/core/sequencing/index.ts'
import { ChainStore } from '../../../src/state/storage/index.ts'
import { heightKey } from '../../../src/state/storage/keys.ts'
import type { PeerId } from '../../../src/core/types/index.ts'
import { askBy } from '../../support/ask-by.ts'
import { aMessage, ChainBuilder } from '../../support/chain-builder.ts'
import { aFollower } from '../../support/follower.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { powerChange } from '../../support/power-change.ts'

const eraBlocks = 80
const firstEra = 4 + eraBlocks

/** Validators change before the eras, within them and with the last block of one, which also convicts one of them. */
async function aChain(height: number, store = new MemoryStore()): Promise<ChainBuilder> {
  const chain = await ChainBuilder.create({ store })
  await chain.addBlock({ messages: [aMessage('of before')] })
  await chain.addBlock({ messages: [powerChange(chain, [2, 1, 1, 1], { protocol: 2, eraBlocks })] })
  await chain.addBlock()
  while (chain.state.height < height) {
    const next = chain.state.height + 1
    const messages = [aMessage(`message ${next}`, { lastHeight: next + 50 })]
    if (next === 40) messages.push(powerChange(chain, [2, 2, 1, 1]))
    const isLast = next === firstEra + eraBlocks - 1
    if (isLast) messages.push(powerChange(chain, [2, 2, 0, 1]))
    // A batch has one reserved message at most.
    const batches = isLast ? [chain.batch([chain.evidenceMessage(3)])] : []
    await chain.addBlock({ messages, batches })
  }
  return chain
}

type RepliesTo = Record<'sets' | 'headers' | 'ids' | 'blocks', (peer: PeerId, request: never) => never>

/** Joins from the chain's store. @param bend changes what the peer sends. */
async function joined(chain: ChainBuilder, bend: (all: RepliesTo) => object = () => ({})) {
  const { genesis } = chain
  const faults: string[] = []
  const transport = withDisk(chain.store, { onFault: (fault) => faults.push(fault) })
  const all = {
    sets: (peer, after) => transport.ask(peer, 'sets', after),
    ids: (peer, request) => transport.ask(peer, 'ids', request),
    headers: (peer, request) => transport.ask(peer, 'headers', request),
    blocks: (peer, request) => transport.ask(peer, 'blocks', request),
  } satisfies RepliesTo
  const bent = bend(all)
  const quiet = () => undefined
  const join = new EraJoin({
    genesis,
    transport: { ...transport, ...bent, ask: askBy({ ...all, ...bent }) },
    verifier: networkOf(genesis).verifier,
    bestHeight: () => chain.state.height,
    clock: {
      schedule: (_, action) => {
        setImmediate(action)
        return quiet
      },
    },
    log: { debug: quiet, info: quiet, warn: quiet, error: quiet },
    roundsMax: 2,
  })
  const disk = new MemoryStore()
  const base = await join.run(disk).catch((error: unknown) => {
    if (error instanceof SourceEnded) return undefined
    throw error
  })
  return { disk, base, faults }
}

test('it has the state of everybody else after the last block before the era, and follows from there', async () => {
  const start = firstEra + eraBlocks
  const chain = await aChain(start - 1)
  const due = chain.state
  await chain.addBlock({ messages: [aMessage('one more', { lastHeight: start + 5 })] })
  while (chain.state.height < start + 20) await chain.addBlock()

  const { disk, base } = await joined(chain)
  assert.equal(base, start - 1)
  const store = await ChainStore.open({ store: disk, genesis: chain.genesis })
  const state = await loadChain({ genesis: chain.genesis, store, trie: await openStateTrie({ store }) })
  for (const field of [
    'height',
    'blockId',
    'beacon',
    'time',
    'recentAttached',
    'convicted',
    'set',
    'nextSet',
  ] as const)
    assert.deepEqual(state[field], due[field], field)
  assert.deepEqual([...state.convicted], [3])

  const { replica, failures } = await aFollower(chain, {
    store,
    sets: await ValidatorSets.of(chain.genesis, store, undefined, 2),
  })
  while (replica.head.state.height < chain.state.height && failures.length === 0) await pause(5)
  await replica.stop()
  assert.deepEqual(failures, [])
  assert.equal(replica.head.state.blockId, chain.state.blockId)
  assert.deepEqual(await store.readSetLinks(0), await chain.store.readSetLinks(0))
  const check = await checkDatabase({
    genesis: chain.genesis,
    stored: disk,
    rebuild: async () => new MemoryStore(),
  })
  assert.deepEqual(check, { problems: [], height: chain.state.height })
})

test('with eras from genesis, it learns of convictions although no request has changed the set', async () => {
  const chain = await ChainBuilder.create({ rules: { protocol: 3, eraBlocks } })
  const { genesis } = chain
  await chain.addBlock({ messages: [chain.evidenceMessage(3)] })
  while (chain.state.height < 2 * eraBlocks) await chain.addBlock({ messages: [] })
  const { disk } = await joined(chain)
  const store = await ChainStore.open({ store: disk, genesis })
  const state = await loadChain({ genesis, store, trie: await openStateTrie({ store }) })
  assert.deepEqual([...state.convicted], [3])
  assert.deepEqual([state.set, state.set.number], [chain.state.set, 0])
  await chain.addBlock({ messages: [powerChange(chain, [1, 1, 1, 0])] })
  assert.deepEqual([chain.state.nextSet.number, chain.state.nextSet.convicted], [1, [3]])
  const check = await checkDatabase({ genesis, stored: disk, rebuild: async () => new MemoryStore() })
  assert.deepEqual(check.problems, [])
})

test('nothing that a peer makes up is taken', async () => {
  const chain = await aChain(firstEra + 2)
  const lies: Record<string, Parameters<typeof joined>[1]> = {
    'other messages': (all) => ({
      async *ids(...request) {
        for await (const ids of all.ids(...request)) yield { ...ids, messageIds: ids.messageIds.slice(1) }
      },
    }),
    'other batches': (all) => ({
      async *ids(...request) {
        for await (const ids of all.ids(...request)) yield { ...ids, batchIds: [] }
      },
    }),
    'not the one that this node trusts': (all) => ({
      async *ids(peer, { from, count }) {
        yield* all.ids(peer, { from: from - 1, count })
      },
    }),
    'its finalization is of another block': (all) => ({
      async sets(...request) {
        const { firstBlock, links } = await all.sets(...request)
        const [first, second] = links
        return { firstBlock, links: [{ ...first, finalization: second?.finalization }, ...links.slice(1)] }
      },
    }),
    'of height': (all) => ({
      async *blocks(peer, { from, count }) {
        yield* all.blocks(peer, { from: from - 1, count })
      },
    }),
  }
  for (const [fault, lie] of Object.entries(lies)) {
    const { base, faults } = await joined(chain, lie)
    assert.equal(base, undefined, fault)
    assert.ok(
      faults.some((told) => told.includes(fault)),
      `${fault}: ${faults}`,
    )
  }
  assert.equal((await joined(chain)).base, firstEra - 1)
})

test('peers that are behind, or keep changes of the validators back, neither stop it nor have others blamed', async () => {
  const chain = await aChain(firstEra + 2)
  const [behind, whole] = ['behind', 'whole'] as PeerId[]
  for (const known of [0, 1]) {
    const { base, faults } = await joined(chain, (all) => ({
      peers: () => [behind, whole].map((peerId) => ({ peerId: peerId as PeerId, validator: null })),
      async sets(peer, after) {
        const { firstBlock, links } = await all.sets(peer, after)
        return { firstBlock, links: peer === whole ? links : links.slice(0, after === 0 ? known : 0) }
      },
      async *blocks(peer, request) {
        if (peer === whole) yield* all.blocks(peer, request)
      },
      async *ids(peer, request) {
        if (peer === whole) yield* all.ids(peer, request)
      },
    }))
    assert.deepEqual([base, faults], [firstEra - 1, []], `with ${known} changes`)
  }
})

test('nobody is blamed for a block whose validators no peer tells of', async () => {
  const chain = await aChain(firstEra + 2)
  const { base, faults } = await joined(chain, (all) => ({
    async sets(peer, after) {
      const { firstBlock, links } = await all.sets(peer, after)
      return { firstBlock, links: links.slice(0, after === 0 ? 1 : 0) }
    },
  }))
  assert.deepEqual([base, faults], [undefined, []])
})

test('a store that let go of former eras is as whole as one that joined there, and others can join from it', async () => {
  const start = firstEra + eraBlocks
  const disk = new MemoryStore()
  const chain = await aChain(start + eraBlocks + 10, disk)
  for await (const _ of chain.store.prune(keptFrom(chain.state.set, start)));
  assert.equal(chain.store.firstHeight, start - 64)
  const check = () =>
    checkDatabase({ genesis: chain.genesis, stored: disk, rebuild: async () => new MemoryStore() })
  const { height } = chain.state
  assert.deepEqual(await check(), { problems: [], height })
  const ids = heightKey('blockIds', height)
  const whole = disk.get(ids) ?? new Uint8Array()
  await disk.write([{ type: 'put', key: ids, value: whole.map((byte) => byte ^ 1) }])
  assert.match(
    (await check()).problems[0] ?? '',
    new RegExp(`^block ids \\(height ${height}\\): checksum mismatch`),
  )
  await disk.write([{ type: 'put', key: ids, value: whole }])
  assert.equal((await joined(chain)).base, start + eraBlocks - 1)

  const store = await ChainStore.open({ store: disk, genesis: chain.genesis })
  const state = await loadChain({ genesis: chain.genesis, store, trie: await openStateTrie({ store }) })
  assert.deepEqual([state.blockId, state.stateRoot], [chain.state.blockId, chain.state.stateRoot])
})
