// A node that joins a chain at the newest era, from a peer that has it all, decides as the others from there on.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { checkDatabase } from '../../../src/check/check.ts'
import { networkOf } from '../../../src/check/check-chain.ts'
import { encodeCertificate, encodeHeader } from '../../../src/codec/index.ts'
import { sha256Hex } from '../../../src/crypto/native/index.ts'
import {
  EraJoin,
  loadChain,
  openStateTrie,
  ValidatorSets,
  SourceEnded,
  withDisk,
} from '../../../src/replica/index.ts'
import { keptFrom } from '../../../src/sequencing/index.ts'
import { ChainStore } from '../../../src/storage/index.ts'
import { heightKey } from '../../../src/storage/keys.ts'
import type { Checkpoint, PeerId } from '../../../src/types/index.ts'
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
async function joined(
  chain: ChainBuilder,
  bend: (all: RepliesTo) => object = () => ({}),
  anchor: { checkpoint?: Checkpoint; own?: object } = {},
) {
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
    ...anchor,
  })
  const disk = new MemoryStore()
  const base = await join.run(disk).catch((error: unknown) => {
    if (error instanceof SourceEnded) return undefined
    throw error
  })
  return { disk, base, faults }
}

const create = () => ChainBuilder.create({ rules: { protocol: 3, eraBlocks } })

async function growTo(chain: ChainBuilder, height: number): Promise<void> {
  while (chain.state.height < height) await chain.addBlock({ messages: [] })
}

/** A first peer that offers the links of another chain. */
function withLinksOf(forged: ChainBuilder) {
  const forger = withDisk(forged.store, { onFault: assert.fail })
  return (all: RepliesTo) => ({
    peers: () => ['forger', 'honest'].map((peerId) => ({ peerId, validator: null })),
    sets: (peer, after) => (peer === 'forger' ? forger.ask(peer, 'sets', after) : all.sets(peer, after)),
  })
}

/** A damaged database of which only the id of its last block is left. */
function onlyTipOf({ state: { height, blockId } }: ChainBuilder) {
  return {
    tip: { height, blockId },
    recordedIdAt: (at: number) => (at === height ? blockId : undefined),
    readHeader: async () => undefined,
    readSets: async () => [],
    readSetLinks: async () => [],
  }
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
    'another header than the next block names': (all) => ({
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

test('a history whose validator sets stop short of the checkpoint is rejected, and does not hide the real one', async () => {
  const real = await create()
  await growTo(real, 5)
  await real.addBlock({ messages: [powerChange(real, [2, 1, 1, 1])] })
  await growTo(real, 10)
  const checkpoint = { height: 10, blockId: real.state.blockId, from: 8, set: real.state.nextSet }
  // State sync fetches no block as old as the checkpoint.
  await growTo(real, 2 * eraBlocks)

  for (const hasChange of [false, true]) {
    const forged = await create()
    await forged.addBlock({ messages: [] })
    await forged.addBlock({ messages: hasChange ? [powerChange(forged, [1, 2, 1, 1])] : [] })
    await growTo(forged, 2 * eraBlocks)
    assert.equal((await joined(forged)).base, 2 * eraBlocks)
    assert.equal((await joined(forged, undefined, { checkpoint })).base, undefined)

    const { base, faults } = await joined(real, withLinksOf(forged), { checkpoint })
    assert.deepEqual([base, faults], [2 * eraBlocks, []])
  }
})

test('a forged link to the real set does not replace the block of the checkpoint', async () => {
  const withChange = async (first: string) => {
    const chain = await ChainBuilder.create({ rules: { protocol: 3, eraBlocks } })
    await chain.addBlock({ messages: [aMessage(first, { lastHeight: 50 })] })
    await chain.addBlock({ messages: [powerChange(chain, [2, 1, 1, 1])] })
    await chain.addBlock({ messages: [] })
    return chain
  }
  const [real, forged] = [await withChange('real'), await withChange('forged')]
  assert.equal(forged.state.set.hash, real.state.set.hash)
  const checkpoint = { height: 3, blockId: real.state.blockId, from: 4, set: real.state.set }
  while (real.state.height < 2 * eraBlocks) await real.addBlock({ messages: [] })
  const { disk } = await joined(real, withLinksOf(forged), { checkpoint })
  const store = await ChainStore.open({ store: disk, genesis: real.genesis })
  assert.deepEqual(await store.readSetLinks(0), await real.store.readSetLinks(0))
})

test('a node that has lost the header of its last block fetches it before it accepts a later block', async () => {
  const [real, forged] = [await create(), await create()]
  await growTo(real, 1)
  await real.addBlock({ messages: [powerChange(real, [2, 1, 1, 1])] })
  await growTo(real, 10)
  const own = onlyTipOf(real)
  // State sync fetches no block as old as that one.
  for (const chain of [real, forged]) await growTo(chain, 2 * eraBlocks)

  assert.equal((await joined(forged, undefined, { own })).base, undefined)
  const fromReal = withDisk(real.store, { onFault: assert.fail })
  const withHeader = () => ({ headers: (peer, request) => fromReal.ask(peer, 'headers', request) })
  assert.equal((await joined(forged, withHeader, { own })).base, undefined)
  assert.equal((await joined(real, () => ({ headers: async () => [] }), { own })).base, undefined)
  const { base, faults } = await joined(real, withLinksOf(forged), { own })
  assert.deepEqual([base, faults], [2 * eraBlocks, []])
})

test('a forged link does not make a node join at a block that ends no era', async () => {
  const withEras = async (eraBlocks: number) => {
    const chain = await ChainBuilder.create()
    await growTo(chain, 1)
    await chain.addBlock({ messages: [powerChange(chain, [2, 1, 1, 1], { protocol: 2, eraBlocks })] })
    await growTo(chain, 100)
    return chain
  }
  const [real, forged] = [await withEras(eraBlocks), await withEras(eraBlocks - 10)]
  const own = onlyTipOf(real)
  assert.equal((await joined(real, withLinksOf(forged), { own })).base, undefined)
  assert.equal((await joined(real, undefined, { own })).base, firstEra - 1)
})

/** A link to a set at any height, signed by the genesis validators of a chain that has just started. */
async function forgeLink(start: ChainBuilder, height: number, set) {
  const header = encodeHeader({
    ...(await start.readFinal(1)).block.header,
    height,
    nextValidatorsHash: set.hash,
  })
  const votes = start.certificate(
    { kind: 'finalize', height, view: 0, blockId: sha256Hex(header) },
    [0, 1, 2, 3],
  )
  return { header, finalization: encodeCertificate(votes), set: set.bytes }
}

/** A first peer that offers these links. */
const withLinks = (links) => (all) => ({
  peers: () => ['forger', 'honest'].map((peerId) => ({ peerId, validator: null })),
  sets: async (peer, after) => (peer === 'forger' ? { firstBlock: 1, links } : all.sets(peer, after)),
})

/** A chain whose third set starts at height 42, a node at block 60, and a forged link from genesis to that set. */
async function withForgedLink(height: number) {
  const [start, behind, real] = [await aChain(1), await aChain(60), await aChain(firstEra + 2 * eraBlocks)]
  return { real, own: onlyTipOf(behind), links: [await forgeLink(start, height, behind.state.set)] }
}

test('a stored link that dates a real set too early does not hide later changes', async () => {
  const { real, own, links } = await withForgedLink(1)
  const { base, faults } = await joined(real, undefined, { own: { ...own, readSetLinks: async () => links } })
  assert.deepEqual([base, faults], [firstEra + 2 * eraBlocks - 1, []])
})

test('links that contradict a checkpoint below the last block are replaced, whether stored or sent', async () => {
  for (const [height, linkHeight] of [
    [20, 1],
    [41, 41],
  ]) {
    const { real, own, links } = await withForgedLink(linkHeight)
    const { blockId, set } = (await aChain(height)).state
    const checkpoint = { height, blockId, set, from: height === 20 ? 4 : 42 }
    for (const stored of [[], links]) {
      const { disk } = await joined(real, withLinks(links), {
        own: { ...own, readSetLinks: async () => stored },
        checkpoint,
      })
      const store = await ChainStore.open({ store: disk, genesis: real.genesis })
      assert.deepEqual(await store.readSetLinks(0), await real.store.readSetLinks(0))
    }
  }
})

test('links that date the set of a later checkpoint too late are replaced, whether stored or sent', async () => {
  const { real, own, links } = await withForgedLink(50)
  const { blockId, set } = (await aChain(70)).state
  for (const stored of [[], links]) {
    const { disk, faults } = await joined(real, stored === links ? undefined : withLinks(links), {
      own: { ...own, readSetLinks: async () => stored },
      checkpoint: { height: 70, blockId, set, from: 42 },
    })
    const store = await ChainStore.open({ store: disk, genesis: real.genesis })
    assert.deepEqual(await store.readSetLinks(0), await real.store.readSetLinks(0))
    if (stored === links) assert.deepEqual(faults, [])
  }
})

test('a stored link that contradicts a recorded block id is replaced', async () => {
  const { real, own, links } = await withForgedLink(60)
  const { base, faults } = await joined(real, undefined, { own: { ...own, readSetLinks: async () => links } })
  assert.deepEqual([base, faults], [firstEra + 2 * eraBlocks - 1, []])
})

test('links that contradict the parent of the oldest kept header are replaced, whether stored or sent', async () => {
  const [former, real] = [await create(), await create()]
  await former.addBlock()
  await growTo(real, 5)
  await real.addBlock({ messages: [powerChange(real, [2, 1, 1, 1])] })
  await growTo(real, 3 * eraBlocks)
  const height = keptFrom(real.state.set, 3 * eraBlocks + 1).ids - 1
  const links = [await forgeLink(former, height, real.state.set)]
  for (const own of [undefined, { ...onlyTipOf(real), readSetLinks: async () => links }]) {
    const { disk } = await joined(real, withLinks(links), { own })
    const store = await ChainStore.open({ store: disk, genesis: real.genesis })
    assert.deepEqual(await store.readSetLinks(0), await real.store.readSetLinks(0))
  }
})

test('a later checkpoint does not override the set that the last header names, even if the links are lost', async () => {
  const [real, other] = [await create(), await create()]
  await growTo(real, 5)
  await real.addBlock({ messages: [powerChange(real, [2, 1, 1, 1])] })
  await growTo(real, 10)
  await growTo(other, 20)
  await other.addBlock({ messages: [powerChange(other, [1, 2, 1, 1])] })
  await growTo(other, 3 * eraBlocks)
  const { height, blockId, set } = other.state
  const own = { ...onlyTipOf(real), readHeader: (at) => real.store.readHeader(at) }
  const { base } = await joined(other, undefined, { own, checkpoint: { height, blockId, set, from: 23 } })
  assert.equal(base, undefined)
})

test('no peer is blamed for a wrong checkpoint below the last block', async () => {
  const { real, own } = await withForgedLink(1)
  const checkpoint = { height: 20, blockId: 'f'.repeat(64), from: 1, set: real.store.genesisSet }
  const { base, faults } = await joined(real, undefined, { own, checkpoint })
  assert.deepEqual([base, faults], [undefined, []])
})

test('no peer is blamed if the last block is of another history than a later checkpoint', async () => {
  const [real, fork] = [await create(), await create()]
  await growTo(fork, 30)
  await growTo(real, 5)
  await real.addBlock({ messages: [powerChange(real, [2, 1, 1, 1])] })
  await growTo(real, 50)
  await real.addBlock({ messages: [powerChange(real, [2, 2, 1, 1])] })
  await growTo(real, 3 * eraBlocks)
  const { height, blockId, set } = real.state
  const checkpoint = { height, blockId, set, from: 53 }
  const { base, faults } = await joined(real, undefined, { own: fork.store, checkpoint })
  assert.deepEqual([base, faults], [undefined, []])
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

test('a link that contradicts genesis is a fault, and one that contradicts another link is not', async () => {
  const chain = await aChain(firstEra + eraBlocks + 2)
  const faultsWithout = async (leftOut: number) => {
    const { faults } = await joined(chain, (all) => ({
      async sets(peer) {
        const { firstBlock, links } = await all.sets(peer, 0)
        return { firstBlock, links: links.toSpliced(leftOut, 1) }
      },
    }))
    return faults.filter((fault) => fault.includes('other validators'))
  }
  assert.notDeepEqual(await faultsWithout(0), [])
  assert.deepEqual(await faultsWithout(1), [])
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
