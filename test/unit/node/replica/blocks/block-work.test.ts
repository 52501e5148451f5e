import assert from 'node:assert/strict'
import { test } from 'node:test'
import { genesisState } from '../../../../../src/core/chain/index.ts'
import { decodeFinalBlock, encodeFinalBlock, type FinalBlock } from '../../../../../src/core/codec/index.ts'
import { sha256, sha256Hex, verifySignature } from '../../../../../src/core/crypto/native/index.ts'
import { Mempool } from '../../../../../src/core/mempool/index.ts'
import { FrameVerifier } from '../../../../../src/node/network/index.ts'
import { HeldBatches } from '../../../../../src/node/replica/blocks/held-batches.ts'
import { BlockWork } from '../../../../../src/node/replica/blocks/block-work.ts'
import { ChainHead } from '../../../../../src/node/replica/blocks/chain-head.ts'
import { BlockExecution } from '../../../../../src/node/replica/blocks/execution.ts'
import { openTrie } from '../../../../../src/node/replica/blocks/open-trie.ts'
import { ValidatorSets } from '../../../../../src/node/replica/validator-sets.ts'
import { PoolCommitments } from '../../../../../src/node/replica/voting/pool-commitments.ts'
import { ChainStore } from '../../../../../src/state/storage/index.ts'
import { type CheckpointRule, executionsMax } from '../../../../../src/core/trie/index.ts'
import type { Batch, BlockId, Height } from '../../../../../src/core/types/index.ts'
import { unpaced } from '../../../../../src/util/steps.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { powerChange } from '../../../../support/power-change.ts'

const log = { debug() {}, info() {}, warn() {}, error() {} }
const clock = { elapsedMs: () => 0, schedule: () => () => {} }

/** Written data can be read some time before the writer's promise resolves, as on a disk. */
class LateStore extends MemoryStore {
  override async write(operations: Parameters<MemoryStore['write']>[0]): Promise<void> {
    await super.write(operations)
    await new Promise((resolve) => setImmediate(resolve))
  }
}

/** Delays one read of many keys when asked to. */
class SlowReadStore extends LateStore {
  /** Reads that are answered at once before the delayed one; undefined: all are. */
  readsBefore: number | undefined
  readonly isAwaited = Promise.withResolvers<void>()
  readonly isOpen = Promise.withResolvers<void>()

  override async getMany(keys: Parameters<MemoryStore['getMany']>[0]) {
    const values = await super.getMany(keys)
    if (this.readsBefore !== undefined && this.readsBefore-- === 0) {
      this.isAwaited.resolve()
      await this.isOpen.promise
    }
    return values
  }
}

/** Another node of the same network, at genesis. */
async function aFollowerOf(
  chain: ChainBuilder,
  held: readonly Batch[] = [],
  disk: MemoryStore = new LateStore(),
  rule?: CheckpointRule,
  newPace = () => unpaced,
) {
  const { genesis } = chain
  const store = await ChainStore.open({ store: disk, genesis })
  const mempool = new Mempool({ maxBytes: 1e7, maxBatches: 100, reservedAuthors: [], nextHeight: 1 })
  const trie = openTrie({ store, rule })
  const batches = new HeldBatches({ mempool, store, clock: { nowMs: () => 1 } })
  for (const batch of held) batches.hold(batch)
  const head = new ChainHead({
    store,
    mempool,
    batches,
    sets: new ValidatorSets(genesis),
    genesis,
    state: genesisState(genesis, sha256),
    trie,
  })
  const shared = { genesis, store, trie, sha256 }
  const execution = new BlockExecution({
    ...shared,
    verifySigned: () => true,
    batchOf: (id) => batches.get(id),
    newPace,
  })
  const appended: Height[] = []
  const work = new BlockWork({
    head,
    admits: async () => true,
    execution,
    batches,
    fetcher: { want: () => {} },
    genesis,
    clock,
    log,
    selfAt: () => 0,
    timers: { fullViewMs: () => 0 },
    onFinal: ({ height }) => appended.push(height),
    onFatal: (error) => assert.fail(String(error)),
  })
  return { work, head, appended, store, trie, mempool, batches }
}

test('a batch that returns to the pool while a block is written can be listed, and stays on disk', async (t) => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages: [aMessage('final')] })
  const { work, head, store, mempool, batches } = await aFollowerOf(chain)
  const commitments = new PoolCommitments({
    mempool,
    batches,
    head,
    clock: { nowMs: () => 1 },
    core: { blocks: new Map(), commitments: new Map(), context: { height: 1 } },
    sets: fixedSets(chain.genesis),
    heights: { knownFinal: 0 },
    // The commitment is made in advance, for a block that does not become final.
    work: { executed: () => ({ header: { height: 1 }, content: { batchIds: [], messages: [] } }) },
  })
  const listed = (assuming?: string) =>
    commitments.make({ height: 2, assuming, evenIfEmpty: true })?.entries.map(({ batchId }) => batchId)
  const batch = chain.batch([aMessage('listed, and then dropped from the pool')])
  batches.keep(batch, 1)
  await batches.save()

  const saveFinal = store.saveFinal.bind(store)
  const listedDuringWrite: unknown[] = []
  t.mock.method(store, 'saveFinal', (step) => {
    mempool.add({ batch, receivedAt: 1, from: { kind: 'local' }, isPinned: false })
    listedDuringWrite.push(listed('another block'))
    return saveFinal(step)
  })
  await work.applySynced(await chain.readFinal(1))
  assert.deepEqual(listedDuringWrite, [[batch.id]])
  mempool.remove(batch.id)
  await batches.collect()
  assert.deepEqual(
    (await store.loadPool()).map((each) => each.batch.id),
    [batch.id],
  )
})

test('a check that block sync overtakes ends without a word, though the pages of its trie are gone', async () => {
  const chain = await ChainBuilder.create()
  const heights = Array.from({ length: 14 }, (_, at) => at + 1)
  for (const height of heights)
    await chain.addBlock({
      messages: Array.from({ length: 12 }, (_, at) => aMessage(`block ${height} ${at}`)),
    })
  const finals = await Promise.all(heights.map((height) => chain.readFinal(height)))
  const held = finals.flatMap(({ batches }) => batches)
  // A complete checkpoint every other block, so that two blocks later pages of the present trie are gone from the disk.
  const rule = { dirtyBytesMax: 1e9, leavesMax: 1e9, blocksMax: 2, pieceBytes: 1e9, slackBytes: 1_000 }
  for (const [from, movedOn] of [
    [6, 0],
    [6, 1],
    [6, 4],
    [7, 4],
  ] as const) {
    const disk = new SlowReadStore()
    const { work } = await aFollowerOf(chain, held, disk, rule)
    for (const final of finals.slice(0, from)) assert.equal(await work.applySynced(final), 'applied')
    // The second read of a check is for the messages, and the trie follows it.
    disk.readsBefore = 1
    const next = finals[from] ?? assert.fail()
    const checked = work.execute(next.block)
    await disk.isAwaited.promise
    for (const final of finals.slice(from, from + movedOn))
      assert.equal(await work.applySynced(final), 'applied')
    disk.isOpen.resolve()
    assert.equal(typeof (await checked), movedOn === 0 ? 'object' : 'undefined')
  }
})

test('the trie’s memory of a height’s other blocks is freed when one is final, and that of the final one is kept', async () => {
  const chain = await ChainBuilder.create()
  const other = await chain.makeBlock({ messages: [aMessage('a'), aMessage('b')], view: 1 })
  await chain.addBlock({ messages: [aMessage('a'), aMessage('b')] })
  const final = await chain.readFinal(1)
  const { work, trie } = await aFollowerOf(chain, final.batches)
  const [own, others] = [await work.execute(final.block), await work.execute(other.block)]
  assert.ok(typeof own === 'object' && typeof others === 'object')
  await work.appendFinal(final.finalization, final.block)
  assert.equal(await trie.append(others.state), undefined)
  for (const text of ['c', 'd']) {
    await chain.addBlock({ messages: [aMessage(text)] })
    assert.equal(await work.applySynced(await chain.readFinal(chain.state.height)), 'applied')
  }
})

test('a block becomes final though the trie forgot what it made of it, for all that was executed since', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages: [aMessage('a'), aMessage('b')] })
  const final = await chain.readFinal(1)
  const { work, head, appended, trie } = await aFollowerOf(chain, final.batches)
  assert.equal(typeof (await work.execute(final.block)), 'object')
  for (let other = 0; other < executionsMax; other += 1) await trie.execute(0, [Uint8Array.of(other)])
  await work.appendFinal(final.finalization, final.block)
  assert.deepEqual([appended, head.state.trie], [[1], chain.state.trie])
})

test('a change request in a valid block that does not become final changes no validators', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock()
  const other = await chain.makeBlock({ messages: [powerChange(chain, [2, 1, 1, 1])] })
  assert.equal(other.executed.content.messages.length, 1)
  await chain.addBlock({ view: 1 })
  const { work, head } = await aFollowerOf(chain, other.executed.content.batches)
  await work.applySynced(await chain.readFinal(1))
  assert.equal(typeof (await work.execute(other.block)), 'object')
  const final = await chain.readFinal(2)
  await work.appendFinal(final.finalization, final.block)
  assert.deepEqual([head.state.height, head.state.nextSet.number], [2, 0])
})

test('a block is due without traffic exactly at the last height of a validator set', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock()
  await chain.addBlock({ messages: [powerChange(chain, [2, 1, 1, 1])] })
  await chain.addBlock()
  const { work, head } = await aFollowerOf(chain)
  const due = []
  for (const height of [1, 2, 3]) {
    await work.applySynced(await chain.readFinal(height))
    due.push(head.context().isBlockDue)
  }
  assert.deepEqual(due, [false, true, false])
})

test('no more own blocks of a height are kept than others', async () => {
  const chain = await ChainBuilder.create()
  const { block, executed } = await chain.makeBlock({ messages: [aMessage('a')] })
  const { work } = await aFollowerOf(chain, executed.content.batches)
  const ids: BlockId[] = []
  for (let view = 0; view < executionsMax + 4; view += 1) {
    const { vrfProof } = block.header
    const made = await work.build({ height: 1, view, vrfProof, commitments: block.commitments })
    ids.push(made?.id ?? assert.fail())
  }
  const kept = ids.map((id) => work.executed(id) !== undefined)
  assert.deepEqual(
    kept,
    ids.map((_, view) => view >= 4),
  )
})

test('a block that is made while another of its height becomes final is none', async () => {
  const chain = await ChainBuilder.create()
  const { block } = await chain.makeBlock({ messages: [aMessage('a')] })
  await chain.addBlock({ messages: [aMessage('a')] })
  const final = await chain.readFinal(1)
  const disk = new SlowReadStore()
  const { work } = await aFollowerOf(chain, final.batches, disk)
  disk.readsBefore = 1
  const { vrfProof } = block.header
  const making = work.build({ height: 1, view: 0, vrfProof, commitments: block.commitments })
  await disk.isAwaited.promise
  assert.equal(await work.applySynced(final), 'applied')
  disk.isOpen.resolve()
  assert.equal(await making, undefined)
})

test('a synced block is applied though it was full and the batch that did not fit is nowhere to be had', async () => {
  const chain = await ChainBuilder.create({
    limits: { maxMessageBytes: 400, maxBatchBytes: 500, maxBlockBytes: 700 },
  })
  const batches = [0, 1].map((author) => chain.batch([aMessage(`${author}`.repeat(350))], author))
  await chain.addBlock({ batches })
  const final = await chain.readFinal(1)
  assert.equal(final.batches.length, 1, 'the second does not fit')

  const { work, head, appended } = await aFollowerOf(chain)
  assert.equal(await work.applySynced(final), 'applied')
  assert.equal(await work.applySynced(final), 'stale')
  assert.deepEqual([head.state.blockId, appended], [final.block.id, [1]])
})

test('a synced block with a batch too few or too many, or in another order, is refused, and nothing is applied', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ batches: [0, 1].map((author) => chain.batch([aMessage(`from ${author}`)], author)) })
  const final = await chain.readFinal(1)
  const { work, head } = await aFollowerOf(chain)

  const fewer = { ...final, batches: final.batches.slice(0, 1) }
  const more = { ...final, batches: [...final.batches, chain.batch([aMessage('smuggled')])] }
  const reversed = { ...final, batches: final.batches.toReversed() }
  const twice = { ...final, batches: final.batches.map(() => final.batches[0] ?? assert.fail()) }
  for (const forged of [fewer, more, reversed, twice])
    assert.equal(typeof (await work.applySynced(forged)), 'object')
  assert.equal(head.state.height, 0)
})

test('whatever is changed of a synced block, it is refused, or is the block that a quorum signed', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ batches: [0, 1].map((author) => chain.batch([aMessage(`from ${author}`)], author)) })
  const final = await chain.readFinal(1)
  const { genesis } = chain
  const verifier = new FrameVerifier({
    genesis,
    sets: fixedSets(genesis),
    crypto: { sha256, sha256Hex, verifySignature },
  })
  const signed = encodeFinalBlock(final)
  let appliedCount = 0
  const offer = async (bytes: Uint8Array, what: string) => {
    const decoded = decodeFinalBlock(bytes, verifier.context)
    if (!decoded.ok || !verifier.verifyFinalBlock(decoded.value).ok) return
    const { work, store } = await aFollowerOf(chain)
    if ((await work.applySynced(decoded.value)) !== 'applied') return
    appliedCount += 1
    const stored = await store.readFinalBytes(1)
    // A finalization may have other signers if they are a quorum.
    const { finalization } = decoded.value
    assert.deepEqual(
      stored && Buffer.from(stored),
      Buffer.from(encodeFinalBlock({ ...final, finalization })),
      what,
    )
  }
  await offer(signed, 'as it is')
  assert.equal(appliedCount, 1)
  for (let at = 0; at < signed.length; at++) {
    const bytes = signed.slice()
    bytes[at] = (bytes[at] ?? 0) ^ (1 << (at % 8))
    await offer(bytes, `a bit of byte ${at}`)
  }
  const lists: Record<string, (change: <T>(list: readonly T[]) => T[]) => FinalBlock> = {
    batches: (change) => ({ ...final, batches: change(final.batches) }),
    commitments: (change) => ({
      ...final,
      block: { ...final.block, commitments: change(final.block.commitments) },
    }),
    signatures: (change) => ({
      ...final,
      finalization: { ...final.finalization, signatures: change(final.finalization.signatures) },
    }),
  }
  const changes: Record<string, <T>(list: readonly T[]) => T[]> = {
    reversed: (list) => list.toReversed(),
    'without the first': (list) => list.slice(1),
    'without the last': (list) => list.slice(0, -1),
    'with the first twice': (list) => [...list.slice(0, 1), ...list],
    'with the first for the second': (list) => [...list.slice(0, 1), ...list.slice(0, 1), ...list.slice(2)],
  }
  for (const [name, of] of Object.entries(lists)) {
    for (const [how, change] of Object.entries(changes))
      await offer(encodeFinalBlock(of(change)), `${name} ${how}`)
  }
  assert.equal(appliedCount, 3, 'two other quorums of signers are one too')
})

test('a block that block sync is writing while voting makes it final is no broken invariant', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages: [aMessage('once')] })
  const final = await chain.readFinal(1)
  for (let turns = 0; turns < 12; turns++) {
    const { work, head, appended } = await aFollowerOf(chain, final.batches)
    const synced = work.applySynced(final)
    for (let turn = 0; turn < turns; turn++) await undefined
    await work.appendFinal(final.finalization, final.block)
    assert.equal(await synced, 'applied')
    assert.deepEqual([head.state.blockId, appended], [final.block.id, [1]])
  }
})

test('the batches of a block are in hand for the whole of its height, however many blocks came after it', async () => {
  const chain = await ChainBuilder.create()
  const batches = [chain.batch([aMessage('for every view')])]
  const blocks = []
  for (let view = 0; view < 40; view++) blocks.push((await chain.makeBlock({ batches, view })).block)
  const { work } = await aFollowerOf(chain, batches)
  for (const block of blocks) assert.equal(typeof (await work.execute(block)), 'object')
  const ids = (block: { id: BlockId }) => work.batchesOf(block.id)?.map(({ id }) => id)
  for (const block of blocks) assert.deepEqual(ids(block), [batches[0]?.id])
  const [first, last] = [blocks[0], blocks.at(-1)]
  assert.ok(first !== undefined && last !== undefined)
  assert.equal(work.executed(first.id), undefined, 'but what it makes of the state is let go')
  assert.equal(work.executed(last.id)?.id, last.id)
  work.settle()
  assert.equal(work.batchesOf(first.id), undefined)
})

test('an execution that is paused at any step ends without a result if blocks are synced meanwhile', async () => {
  const chain = await ChainBuilder.create()
  const messages = Array.from({ length: 40 }, (_, at) => ({ ...aMessage(`m${at}`), namespace: 'n' }))
  await chain.addBlock({ messages })
  await chain.addBlock({ messages: [aMessage('next')] })
  const finals = [await chain.readFinal(1), await chain.readFinal(2)]
  for (let step = 0; ; step++) {
    let pauses = 0
    const pause = async () => {
      if (pauses++ === step)
        for (const final of finals) assert.equal(await work.applySynced(final), 'applied')
    }
    const newPace = () => ({ pageShare: 1, isDue: () => true, pause })
    const { work, head } = await aFollowerOf(chain, finals[0].batches, undefined, undefined, newPace)
    const executed = await work.execute(finals[0].block)
    if (head.state.height === 2) {
      assert.equal(executed, undefined)
      continue
    }
    assert.equal(executed.id, finals[0].block.id)
    assert.ok(step >= 5, `only ${step} steps`)
    break
  }
})
