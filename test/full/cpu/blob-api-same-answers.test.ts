// The blob API shows the same of a final block for ever: whatever outsiders send later, and whichever node is asked.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lastMessageOf, lastNamespaceOf } from '../../../src/node/blob-api/cut-blobs.ts'
import { listNamespaceOf, listOfPieces, pieceNamespaceOf } from '../../../src/node/blob-api/large-blobs.ts'
import { messageIdOf } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import type { Message } from '../../../src/core/types/index.ts'
import { BlobChain, eraBlocks } from '../../support/chains/blob-chain.ts'
import { type BlobJson, blobNamespace } from '../../support/blob-client.ts'
import { fc } from '../../support/fast-check.ts'

const rollup = blobNamespace('rollup')
const name = `0x${Buffer.from(rollup, 'base64').toString('hex')}`
const maxMessageBytes = 8_192

/** The next act of one of several people. `pick` chooses among old messages. */
type Step =
  | { readonly kind: 'submit'; readonly sizes: readonly number[] }
  | { readonly kind: 'old form'; readonly size: number }
  | { readonly kind: 'send again' | 'list' | 'last message'; readonly pick: number }
  | { readonly kind: 'wait' | 'prune' }

const pick = fc.nat()
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('submit' as const),
      sizes: fc.array(fc.integer({ min: 1, max: 40_000 }), { minLength: 1, maxLength: 3 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('old form' as const),
      size: fc.integer({ min: 2, max: 20_000 }),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constantFrom('send again' as const, 'list' as const, 'last message' as const),
      pick,
    }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constantFrom('wait' as const, 'prune' as const) }) },
)

class Readers {
  readonly #chain: BlobChain
  readonly #first = new Map<number, unknown>()
  #number = 0

  constructor(chain: BlobChain) {
    this.#chain = chain
  }

  async perform(step: Step): Promise<void> {
    const chain = this.#chain
    const { sent } = chain
    const data = (size: number) => Buffer.alloc(size, `blob ${++this.#number} `)
    const old = 'pick' in step ? sent[step.pick % sent.length]?.message : undefined
    const message = (namespace: string, bytes: Uint8Array) => ({
      namespace,
      data: bytes,
      timestamp: ++this.#number,
    })
    switch (step.kind) {
      case 'submit': {
        const blobs = step.sizes.map((size) => data(size).toString('base64'))
        const height = await chain.call<number>(
          'blob.Submit',
          blobs.map((blob) => ({ namespace: rollup, data: blob })),
        )
        const there = await chain.call<BlobJson[]>('blob.GetAll', height, [rollup])
        assert.deepEqual(
          there.slice(-blobs.length).map((blob) => blob.data),
          blobs,
          'what Submit says is so',
        )
        return
      }
      case 'old form': {
        const halves = [data(step.size / 2), data(step.size / 2)].map((half) =>
          half.subarray(0, maxMessageBytes - 200),
        )
        const pieces = halves.map((half) => message(pieceNamespaceOf(name), half))
        chain.send(pieces)
        await chain.addBlock()
        const ids = pieces.map((piece) => messageIdOf(piece, sha256))
        chain.send([message(listNamespaceOf(name), listOfPieces(ids))])
        return chain.addBlock()
      }
      case 'send again': {
        // Only after an era does the chain take a message again.
        for (let block = 0; block < eraBlocks; block += 1) await chain.addBlock()
        const pieces = sent.filter(({ message: { namespace } }) => namespace === pieceNamespaceOf(name))
        const again = Array.from({ length: 3 }, (_, at) => pieces[(step.pick + at) % pieces.length]?.message)
        chain.send([...new Set(again)].flatMap((piece) => (piece === undefined ? [] : [piece])))
        return chain.addBlock()
      }
      case 'list': {
        // One piece is there, and the other comes when the list is final.
        const later = message(pieceNamespaceOf(name), data(10))
        const ids = [sent[step.pick % sent.length]?.id ?? '', messageIdOf(later, sha256)]
        chain.send([message(listNamespaceOf(name), listOfPieces(ids.slice(step.pick % 2)))])
        await chain.addBlock()
        await this.compare()
        chain.send([later])
        return chain.addBlock()
      }
      case 'last message':
        // Another end with the pieces of somebody's blob.
        if (old?.namespace === lastNamespaceOf(name))
          chain.send([message(old.namespace, Buffer.concat([old.data, data(1)]))])
        return chain.addBlock()
      case 'prune':
        return chain.prune(Math.max(chain.prunedBelow, chain.height - eraBlocks))
      case 'wait':
        for (let block = 0; block < eraBlocks; block += 1) await chain.addBlock()
    }
  }

  /** Compares each block's answers with the first one. */
  async compare(): Promise<void> {
    const { height: tip, prunedBelow } = this.#chain
    for (let height = 1; height <= tip; height += 1) {
      const { full, again, pruned } = await this.#chain.ask('blob.GetAll', height, [rollup])
      if (!this.#first.has(height)) this.#first.set(height, full)
      const first = this.#first.get(height)
      assert.deepEqual([full, again], [first, first], `block ${height}`)
      const text =
        typeof pruned === 'string' ? /^requested header \((\d+)\) is below Tail/.exec(pruned)?.[1] : undefined
      if (text === undefined) assert.deepEqual(pruned, first, `block ${height} of the node with fewer blocks`)
      else assert(Number(text) <= height && Number(text) < prunedBelow, `${pruned}`)
      if (height < prunedBelow) assert.notEqual(text, undefined, `block ${height} is gone`)
    }
  }
}

const knownSteps: Step[] = [
  { kind: 'old form', size: 9_000 },
  { kind: 'submit', sizes: [100, 20_000] },
  { kind: 'send again', pick: 0 },
  { kind: 'prune' },
  { kind: 'list', pick: 1 },
  { kind: 'send again', pick: 1 },
]

test('each block shows the same blobs for ever, whatever comes later, on all nodes', async () => {
  const steps = fc.array(step, { minLength: 8, maxLength: 12 })
  await fc.assert(
    fc.property(steps, async (all) => {
      const readers = new Readers(await BlobChain.create({ maxMessageBytes }))
      for (const each of all) {
        await readers.perform(each)
        await readers.compare()
      }
    }),
    { numRuns: 6, endOnFailure: true, examples: [[knownSteps]] },
  )
})

test("an outsider's last message that names places without a message hides no blob", async () => {
  const chain = await BlobChain.create({ maxMessageBytes })
  const [{ id } = assert.fail()] = chain.sent
  const heights = [0, 1, chain.height + 1, chain.height + 2]
  chain.send([
    { namespace: name, data: Buffer.from('a=1'), timestamp: 0 },
    ...heights.map((height) => ({
      namespace: lastNamespaceOf(name),
      data: lastMessageOf([{ id, height, index: 2 ** 32 - 1 }], Buffer.alloc(1_024)),
      timestamp: 0,
    })),
  ])
  await chain.addBlock()
  const { full, again, pruned } = await chain.ask('blob.GetAll', chain.height, [rollup])
  assert.equal((full as BlobJson[])[0]?.data, btoa('a=1'), String(full))
  assert.deepEqual([again, pruned], [full, full])
})

test('a node that no longer knows the piece of a list from before the eras says so', async () => {
  const piece = { namespace: pieceNamespaceOf(name), data: Buffer.from('a=1'), timestamp: 0 }
  const others = (from: number) =>
    Array.from({ length: 50 }, (_, at) => ({ data: Buffer.of(1), timestamp: from + at }))
  const chain = await BlobChain.create({ maxMessageBytes })
  for (const messages of [[piece, ...others(0)], others(100), others(200)]) {
    chain.send(messages)
    await chain.addBlock()
  }
  const list = listOfPieces([messageIdOf(piece, sha256)])
  chain.send([{ namespace: listNamespaceOf(name), data: list, timestamp: 0 }])
  await chain.addBlock()
  const { height } = chain
  await chain.prune(height, height - 1)
  const { full, pruned } = await chain.ask('blob.GetAll', height, [rollup])
  assert.equal((full as BlobJson[])[0]?.data, btoa('a=1'))
  assert.equal(pruned, `requested header (${height - 1}) is below Tail (${height})`)
})

test('a block has the same proof after its message came again', async () => {
  const chain = await BlobChain.create({ maxMessageBytes })
  const height = await chain.call<number>('blob.Submit', [{ namespace: rollup, data: btoa('a=1') }])
  const [blob] = await chain.call<BlobJson[]>('blob.GetAll', height, [rollup])
  const answers = () =>
    Promise.all([
      chain.ask('blob.GetProof', height, rollup, blob?.commitment),
      chain.ask('blob.Included', height, rollup, null, blob?.commitment),
    ])
  const first = await answers()
  assert(Array.isArray(first[0].full), String(first[0].full))
  const isIncluded = async (proof: unknown) =>
    (await chain.ask('blob.Included', height, rollup, proof, blob?.commitment)).full
  const [entry] = first[0].full
  const forged = { ...entry, nodes: [btoa(atob(entry.nodes[0]).replace('"index":', '"index":1'))] }
  assert.deepEqual([await isIncluded([entry]), await isIncluded([forged])], [true, false])
  const { message } = chain.sent.at(-1) ?? assert.fail()
  for (let block = 0; block < 3 * eraBlocks; block += 1) await chain.addBlock()
  chain.send([message])
  await chain.addBlock()
  assert.deepEqual(await chain.call('blob.GetAll', chain.height, [rollup]), [blob], 'it came again')
  assert.deepEqual(await answers(), first)
})

test("an outsider's lists of many small pieces take no room from a large blob", async (t) => {
  const chain = await BlobChain.create({ maxMessageBytes })
  // Each in a block of its own, so that one list of them uses up all that readers put together of the old form.
  for (let timestamp = 0; timestamp < eraBlocks; timestamp += 1) {
    chain.send([{ namespace: pieceNamespaceOf(name), data: Buffer.of(1), timestamp }])
    await chain.addBlock()
  }
  const ids = chain.sent.slice(-eraBlocks).map(({ id }) => id)
  const data = listOfPieces(Array.from({ length: 64 }, (_, at) => ids[at % ids.length] ?? assert.fail()))
  const send = chain.send.bind(chain)
  t.mock.method(chain, 'send', (messages: readonly Message[]) =>
    send([{ namespace: listNamespaceOf(name), data, timestamp: chain.height }, ...messages]),
  )
  const blob = Buffer.alloc(3 * maxMessageBytes, 'large').toString('base64')
  const height = await chain.call<number>('blob.Submit', [{ namespace: rollup, data: blob }])
  const blobs = await chain.call<BlobJson[]>('blob.GetAll', height, [rollup])
  assert.deepEqual(
    blobs.map((each) => each.data),
    [blob],
  )
})
