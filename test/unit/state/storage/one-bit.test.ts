// One changed bit in any kind of record: whatever a node is asked afterwards, it gives the right answer, or says that the
// database is damaged and repairs it. The kinds are those of keys.ts, so none can be forgotten.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { decodeHeaderWithIds, type FinalBlock } from '../../../../src/core/codec/index.ts'
import { putChecksummed } from '../../../../src/state/storage/checksummed.ts'
import { ChainStore, StorageError } from '../../../../src/state/storage/index.ts'
import { describeKey, kindOf } from '../../../../src/state/storage/key-names.ts'
import { kinds, metaKeys } from '../../../../src/state/storage/keys.ts'
import { encodePeers } from '../../../../src/state/storage/peers.ts'
import type { BatchId, BlockId, MessageId, PeerId } from '../../../../src/core/types/index.ts'
import { aLogEntry, aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { powerChange } from '../../../support/power-change.ts'
import { entriesOf } from '../../node/replica/full-store.ts'

const partMessages = 10
const firstKept = 9
const heightMax = 16
const heights = Array.from({ length: heightMax - firstKept + 1 }, (_, at) => firstKept + at)

/** A chain with eras whose first blocks were pruned, and everything else that a node may have. */
async function everyKind(disk: MemoryStore): Promise<ChainBuilder> {
  const chain = await ChainBuilder.create({ store: disk, partMessages })
  await chain.addBlock({ messages: [chain.evidenceMessage(3)] })
  await chain.addBlock({ messages: [powerChange(chain, [2, 1, 1, 1], { protocol: 4, eraBlocks: 80 })] })
  await chain.addBlocksUpTo(firstKept + 1)
  const doubled = aMessage('doubled')
  const reserved = aMessage('reserved', { namespace: 'diseq/other' })
  await chain.addBlock({ batches: [chain.batch([doubled]), chain.batch([doubled, reserved], 1)] })
  await chain.addBlocksUpTo(heightMax)
  for await (const _ of chain.store.prune({ whole: firstKept, ids: 5 }));
  const vote = chain.vote(1, { kind: 'nullify', height: heightMax + 1, view: 0 })
  await chain.store.saveStep({
    batches: [{ batch: chain.batch([aMessage('pending')]), receivedAt: 5, pinned: true }],
    logEntries: [aLogEntry('logged')],
    frames: [{ kind: 'vote', vote }],
    evidence: [chain.evidence(2)],
  })
  await chain.store.noteSigningNumber(3)
  const peers = encodePeers([{ peerId: 'p' as PeerId, addresses: [] }])
  await disk.write([putChecksummed(metaKeys.peers, peers)])
  return chain
}

const disk = new MemoryStore()
const chain = await everyKind(disk)
const entries = await entriesOf(disk)
const wholes = new Map<number, FinalBlock>()
for (const height of heights) wholes.set(height, (await chain.store.readFinal(height)) ?? assert.fail())
const pruned = new Map(
  [5, 6, 7, 8].map((height) => [
    height,
    decodeHeaderWithIds(chain.store.readHeaderWithIds(height) ?? assert.fail()),
  ]),
)
const batches = [...wholes.values()].flatMap((final) => final.batches)
const blockIds = [...wholes.values()].map(({ block }) => block.id as BlockId)
const batchIds = batches.map(({ id }) => id as BatchId)
const messageIds = batches.flatMap((batch) => [...batch.messageIds]) as MessageId[]
const places = await chain.store.messagePositions(messageIds)

/** Everything that a node reads for others or for itself. */
function questionsTo(store: ChainStore): Record<string, () => unknown> {
  const each = (name: string, ask: (height: number) => unknown) =>
    heights.map((height) => [`${name} ${height}`, () => ask(height)] as const)
  return {
    ...Object.fromEntries([
      ...each('block', (height) => store.readFinal(height)),
      ...each('bytes of block', (height) => store.readFinalBytes(height)),
      ...each('messages of block', (height) => store.readMessages(height)),
      ...each('outline of block', (height) => store.readOutline(height)),
      ...each('finalization of block', (height) => store.readFinalization(height)),
      ...each('header with ids of block', (height) => store.readHeaderWithIds(height)),
      ...each('id of block', (height) => store.blockIdAt(height)),
    ]),
    headers: () => store.readHeaders(5, heightMax),
    'heights of blocks': () => blockIds.map((id) => store.heightOfBlock(id)),
    'heights of batches': () => store.batchHeights(batchIds),
    batches: () => store.readBatches(batchIds),
    'places of messages': () => store.messagePositions(messageIds),
    messages: () => places.map((place) => place && store.messageAt(place)),
    'checked messages': () => Promise.all(places.map((place) => place && store.checkedMessageAt(place))),
    refusals: () => messageIds.map((id) => store.refusalOf(id)),
    convictions: () => store.readConvictions(),
    summaries: () => [0, 1].map((level) => store.readSummary(16, level)),
    sets: () => store.readSets(),
    links: () => store.readSetLinks(0),
    pool: () => store.loadPool(),
    log: () => store.loadLog(),
    frames: () => store.loadFrames(0),
    evidence: () => store.loadEvidence(),
    'trie checkpoint': () => store.readTrieCheckpoint(),
    itself: () => [store.tip, store.firstHeight, store.signingNumber],
  }
}

const placeOf = (key: Uint8Array) => (kindOf(key) === 'meta' ? describeKey(key) : (kindOf(key) ?? ''))
const wholeOf = (key: Uint8Array) => entries.find(([each]) => each === key)?.[1]
/** The questions about records that a start discards if they are corrupt. */
const discardable: Record<string, string> = {
  poolBatch: 'pool',
  logEntry: 'log',
  frame: 'frames',
  'meta (trie-checkpoint)': 'trie checkpoint',
}

/** As a peer would. */
function restore(store: ChainStore, height: number): Promise<boolean> {
  const [final, record] = [wholes.get(height), pruned.get(height)]
  if (final !== undefined) return store.restoreBlock(final)
  assert(record?.ok)
  return store.restoreIds({ height, header: record.value.header, ids: record.value })
}

const isDamage = (error: unknown) => error instanceof StorageError && error.code === 'corrupted'
const ask = async (question: () => unknown) => {
  try {
    return await question()
  } catch (error) {
    if (isDamage(error)) return 'damaged'
    throw error
  }
}

const due: Record<string, unknown> = {}
for (const [name, question] of Object.entries(questionsTo(chain.store))) due[name] = await ask(question)

/** Places of changed bits: all over a value, and in the lengths at its beginning. */
function bitsOf({ length }: Uint8Array): readonly (readonly [at: number, mask: number])[] {
  const ends = [0, 2, 3, length - 1, length - 4, length - 5, length >> 1, length >> 2]
  return [...new Set(ends.filter((at) => at >= 0 && at < length))].map((at) => [at, 4] as const)
}

/** @param value undefined for a key that is gone. */
async function afterChange(key: Uint8Array, value: Uint8Array | undefined, where: string) {
  await disk.write([value === undefined ? { type: 'del', key } : { type: 'put', key, value }])
  const lost: string[] = []
  let isOpen = false
  try {
    const store = await ChainStore.open({ store: disk, genesis: chain.genesis, partMessages })
    isOpen = true
    store.repair = (height) => restore(store, height)
    store.onLost = ({ message }) => lost.push(message)
    const damaged: string[] = []
    for (const [name, question] of Object.entries(questionsTo(store))) {
      const answer = await ask(question)
      if (answer === 'damaged') damaged.push(name)
      else if (name === discardable[placeOf(key)])
        assert.equal(
          [...store.repairs.counts.values()].reduce((sum, count) => sum + count),
          1,
        )
      else assert.deepEqual(answer, due[name], `${name}, after a change of ${where}`)
    }
    await turn()
    if (/^(block|header|spans|skipped|batchPosition|indexPage)/.test(placeOf(key))) {
      for (const steps of [store.scrubIndex(), store.scrubBlocks()]) await Array.fromAsync(steps)
      if (placeOf(key) !== 'indexPage') assert.deepEqual(disk.get(key), wholeOf(key), `repair of ${where}`)
    }
    // The replica repairs summaries: full/cpu/summaries.test.ts.
    const isSealed = /evidence|refusal|summaries/
    for (const name of damaged) {
      if (lost.length > 0 || isSealed.test(name)) continue
      assert.deepEqual(
        await ask(questionsTo(store)[name] ?? assert.fail()),
        due[name],
        `${name}, again: ${where}`,
      )
    }
  } catch (error) {
    // The node makes a new database from the blocks of this one.
    if (isOpen || !isDamage(error)) throw error
  }
  await disk.write(entries.map(([each, whole]) => ({ type: 'put', key: each, value: whole })))
}

// namespace-index.test.ts damages the entries of the namespace index. Only older formats have keys for messages.
test('the database has every kind of record', () => {
  assert.deepEqual(
    new Set(entries.map(([key]) => kindOf(key))),
    new Set(Object.keys(kinds).filter((kind) => !/^(namespace|message)/.test(kind))),
  )
})

for (const [kind, some] of Map.groupBy(entries, ([key]) => placeOf(key))) {
  test(`one changed bit in a record of the kind "${kind}" changes no answer`, async () => {
    for (const [key, value] of new Set(
      [some[0], some[some.length >> 1], some.at(-1)].flatMap((entry) => (entry ? [entry] : [])),
    ))
      for (const [at, mask] of bitsOf(value))
        await afterChange(key, value.with(at, (value[at] ?? 0) ^ mask), `${describeKey(key)}, byte ${at}`)
  })
  // Records of the other kinds have copies: leveldb/damage.test.ts.
  if (/^(block(Head|Batch|Ids)|header|spans|skipped|indexPage)$/.test(kind))
    test(`a missing record of the kind "${kind}" changes no answer`, async () => {
      for (const [key] of some) await afterChange(key, undefined, describeKey(key))
    })
}
