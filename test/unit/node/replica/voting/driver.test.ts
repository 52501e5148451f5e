import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { rulesOf } from '../../../../../src/core/codec/index.ts'
import {
  createState,
  type HeightContext,
  type RestoredHeight,
} from '../../../../../src/core/consensus/index.ts'
import { Mempool } from '../../../../../src/core/mempool/index.ts'
import { InvariantBroken } from '../../../../../src/util/assert.ts'
import { HeldBatches } from '../../../../../src/node/replica/blocks/held-batches.ts'
import type { ChainHead } from '../../../../../src/node/replica/blocks/chain-head.ts'
import type { Executed } from '../../../../../src/node/replica/blocks/execution.ts'
import { trusted } from '../../../../../src/node/replica/ports.ts'
import { CoreTimers } from '../../../../../src/node/replica/voting/core-timers.ts'
import { Driver, type DriverOptions } from '../../../../../src/node/replica/voting/driver.ts'
import { InputQueue } from '../../../../../src/node/replica/voting/input-queue.ts'
import { Outputs, type OutputsOptions } from '../../../../../src/node/replica/voting/outputs.ts'
import type { Unsigned } from '../../../../../src/node/replica/signing/own-statements.ts'
import { PoolCommitments } from '../../../../../src/node/replica/voting/pool-commitments.ts'
import type { Signing } from '../../../../../src/node/replica/signing/signing.ts'
import { VrfProofs } from '../../../../../src/node/replica/voting/vrf-proofs.ts'
import { ChainStore } from '../../../../../src/state/storage/index.ts'
import type { BatchId, PeerId } from '../../../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'

const nothing: RestoredHeight = { blocks: [], certificates: [], commitments: [], votes: [], proposals: [] }

/** Signs nothing and records the requests. */
function aSigning() {
  const asked: string[] = []
  const signing = {
    number: 0,
    signAll: async (wanted: readonly Unsigned[]) => {
      asked.push(...wanted.map((item) => (item.kind === 'vote' ? item.body.kind : item.kind)))
      return []
    },
  }
  return { signing: signing as unknown as Signing, asked }
}

interface TestOptions {
  readonly work?: Partial<OutputsOptions['work']>
  readonly leaders?: readonly number[]
  readonly mempool?: Mempool
  readonly signing?: Signing
  /** Final height that validators claim. */
  readonly claimedHeight?: number
  readonly onFatal?: (error: unknown) => void
  readonly observe?: DriverOptions['observe']
}

/** Validator 0's driver, at a height that the test advances. */
async function aDriverAt(finalHeight: number, options: TestOptions = {}) {
  const chain = await ChainBuilder.create()
  const { genesis } = chain
  const rules = rulesOf(genesis)
  const voters = { ...rules, self: 0 }
  const state = { height: finalHeight, lastBlock: chain.state.lastBlock }
  const context = (): HeightContext => ({
    height: state.height + 1,
    leaders: options.leaders ?? [3, 2, 1, 0],
    demoted: new Set(),
    voters,
    nextVoters: voters,
  })
  const store = await ChainStore.open({ store: new MemoryStore(), genesis })
  const { mempool = new Mempool({ maxBytes: 1e7, maxBatches: 100, reservedAuthors: [], nextHeight: 1 }) } =
    options
  const clock = { nowMs: () => 0, elapsedMs: () => 0, schedule: () => () => {} }
  const head = { state, context } as unknown as ChainHead
  const core = createState(voters)
  const inputs = new InputQueue()
  const pace = {
    viewTimeoutMs: 1,
    viewTimeoutMinMs: 1,
    viewTimeoutCapMs: 1,
    finalizeTimeoutMs: 1,
    proposalGraceMs: 1,
    emptyBlockIntervalMs: 0,
  }
  const work = {
    execute: async () => undefined,
    executed: () => undefined,
    batchesOf: () => undefined,
    build: async () => undefined,
    appendFinal: async () => {},
    ...options.work,
  }
  const shared = {
    genesis,
    sets: fixedSets(genesis),
    clock,
    store,
    mempool,
    head,
    work,
    batches: new HeldBatches({ mempool, store, clock }),
  }
  const rest = {
    ...{ ...shared, core, inputs, observe: options.observe },
    timers: new CoreTimers({ pace, clock, inputs }),
    commitments: new PoolCommitments({
      ...shared,
      core,
      heights: { knownFinal: options.claimedHeight ?? 0 },
    }),
    proofs: new VrfProofs({ ...shared, keys: { proveVrf: () => assert.fail() } }),
    transport: { publish: () => {} },
    signing: options.signing,
    gossipRepair: { fetchBlock: () => {}, awaitFinalBlock: () => {}, soon: () => {} },
    evidence: { report: () => {} },
    submissions: { onVote: () => {} },
    admission: { settled: async () => {} },
    onFatal: options.onFatal ?? ((error) => assert.fail(String(error))),
  }
  const driver = new Driver({ ...rest, outputs: new Outputs(rest) })
  const makeFinal = (restored?: RestoredHeight) => {
    state.height += 1
    driver.onFinal(restored)
  }
  return { chain, driver, core, inputs, store, makeFinal }
}

test('a commitment made ahead before a restart is that of its height after it', async () => {
  const { chain, driver, makeFinal, core } = await aDriverAt(6)
  const [present, ahead] = [7, 8].map((height) => trusted(chain.commitment({ validator: 0, height })))
  assert(present !== undefined && ahead !== undefined)
  const restored = { ...nothing, commitments: [present, ahead] }
  driver.start(restored)
  await turn()
  assert.deepEqual([core.context.height, core.commitmentAskedFor, core.commitments.get(0)], [7, 8, present])
  makeFinal(restored)
  await turn()
  assert.equal(core.context.height, 8)
  assert.equal(core.commitments.get(0), ahead)
})

test('the driver continues after the later of two blocks that become final while it is busy', async () => {
  const { driver, makeFinal, core } = await aDriverAt(6)
  driver.start(nothing)
  makeFinal()
  makeFinal()
  await turn()
  assert.equal(core.context.height, 9)
})

test('no input comes between a final block and the start of the next height', async () => {
  const seen: string[] = []
  const { driver, inputs, makeFinal } = await aDriverAt(6, { observe: ({ kind }) => seen.push(kind) })
  driver.start(nothing)
  for (let promises = 0; promises < 8; promises++) {
    await turn()
    inputs.add({ kind: 'pool', hasWork: true })
    for (let passed = 0; passed < promises; passed++) await Promise.resolve()
    seen.length = 0
    makeFinal()
    await turn()
    assert.equal(seen[0], 'start-height', `${promises} promises after an input`)
  }
})

/** Outputs of a driver that received a valid block. */
async function driverGiven(
  work: (executed: Executed) => Partial<OutputsOptions['work']>,
  options: Pick<TestOptions, 'mempool'> = {},
) {
  const { block, executed } = await (await ChainBuilder.create()).makeBlock({ messages: [aMessage('once')] })
  const { header, id, signature } = block
  const { height, view, leader } = header
  const { signing, asked } = aSigning()
  const failures: unknown[] = []
  const made = await aDriverAt(height - 1, {
    signing,
    ...options,
    onFatal: (error) => failures.push(error),
    leaders: [leader, ...[0, 1, 2, 3].filter((other) => other !== leader)],
    work: { execute: async () => executed, ...work(executed) },
  })
  const proposal = { height, view, leader, blockId: id, signature, justification: [], block }
  made.driver.start(nothing)
  made.inputs.add({ kind: 'proposal', proposal: trusted(proposal) })
  for (let turns = 0; turns < 10; turns++) await turn()
  return {
    ...made,
    executed,
    asked,
    failures,
    stored: async () => (await made.store.loadPool()).map(({ batch }) => batch.id),
  }
}

test('a block’s batches are on disk when its notarize vote is signed, also when the block was recomputed long ago', async () => {
  const { executed, asked, failures, stored } = await driverGiven(({ content }) => ({
    batchesOf: () => content.batches,
  }))
  assert.deepEqual([asked, failures], [['notarize'], []])
  assert.deepEqual(await stored(), executed.content.batchIds)
})

test('no vote is signed for a block whose batches nobody can name', async () => {
  const { asked, failures } = await driverGiven(() => ({ batchesOf: () => undefined }))
  assert.deepEqual(asked, [])
  assert.ok(failures[0] instanceof InvariantBroken)
})

test('a pool that empties and fills again while its commitment is signed does not ask the record for another', async () => {
  const { signing, asked } = aSigning()
  const mempool = new Mempool({ maxBytes: 1e7, maxBatches: 100, reservedAuthors: [], nextHeight: 1 })
  const { chain, driver, inputs } = await aDriverAt(0, {
    signing,
    mempool,
  })
  const batch = chain.batch([aMessage('once')])
  mempool.add({ batch, receivedAt: 0, from: { kind: 'local' }, isPinned: true })
  driver.start(nothing)
  for (const hasWork of [true, false, true]) inputs.add({ kind: 'pool', hasWork })
  for (let turns = 0; turns < 5; turns++) await turn()
  assert.deepEqual(asked, ['pool-commitment'])
})

test('nothing is listed for a height that validators say is final: this node fetches it', async () => {
  const { signing, asked } = aSigning()
  const mempool = new Mempool({ maxBytes: 1e7, maxBatches: 100, reservedAuthors: [], nextHeight: 1 })
  const { chain, driver, makeFinal, inputs } = await aDriverAt(4, { signing, mempool, claimedHeight: 5 })
  mempool.add({ batch: chain.batch([aMessage('a')]), receivedAt: 1, from: { kind: 'local' }, isPinned: true })
  driver.start(nothing)
  inputs.add({ kind: 'pool', hasWork: true })
  for (let turns = 0; turns < 10; turns++) await turn()
  assert.deepEqual(asked, [])
  makeFinal()
  for (let turns = 0; turns < 10; turns++) await turn()
  assert.deepEqual(asked, ['pool-commitment'], 'the next height is under way')
})

test('a batch that clients were answered for is kept as such on disk when a commitment or a vote writes it first', async () => {
  const { signing } = aSigning()
  const mempool = new Mempool({ maxBytes: 1e7, maxBatches: 100, reservedAuthors: [], nextHeight: 1 })
  const { chain, driver, store, inputs } = await aDriverAt(0, { signing, mempool })
  const [own, others] = ['own', 'others'].map((text) => chain.batch([aMessage(text)]))
  assert(own !== undefined && others !== undefined)
  mempool.add({ batch: own, receivedAt: 0, from: { kind: 'local' }, isPinned: true })
  mempool.add({ batch: others, receivedAt: 0, from: { kind: 'peer', peer: 'p' as PeerId }, isPinned: false })
  driver.start(nothing)
  inputs.add({ kind: 'pool', hasWork: true })
  for (let turns = 0; turns < 5; turns++) await turn()
  const stored = (await store.loadPool()).map(({ batch, pinned }) => [batch.id, pinned])
  assert.deepEqual(
    new Map(stored as [BatchId, boolean][]),
    new Map([
      [own.id, true],
      [others.id, false],
    ]),
  )
})

test('a block’s batch that clients were answered for is kept as such when the vote for the block writes it first', async () => {
  const mempool = new Mempool({ maxBytes: 1e7, maxBatches: 100, reservedAuthors: [], nextHeight: 1 })
  const { store } = await driverGiven(
    ({ content: { batches } }) => {
      for (const batch of batches)
        mempool.add({ batch, receivedAt: 0, from: { kind: 'local' }, isPinned: true })
      return { batchesOf: () => batches }
    },
    { mempool },
  )
  assert.deepEqual(
    (await store.loadPool()).map(({ pinned }) => pinned),
    [true],
  )
})
