// `blob.Submit` before a node that applies the real size limit of a group.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cutAll, fitGroup, isSplit, stepsOf } from '../../../../src/node/blob-api/call-layout.ts'
import { Methods } from '../../../../src/node/blob-api/methods.ts'
import { defaultLimits, messageIdOf } from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { groupRefusal, pendingOf } from '../../../../src/node/replica/pool/prepared.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { type BlobJson, blobNamespace } from '../../../support/blob-client.ts'
import { fc } from '../../../support/fast-check.ts'

const namespace = blobNamespace('rollup')
const small = { ...defaultLimits, maxMessageBytes: 8_192, maxBatchBytes: 16_384 }

/** The number of split blobs, or 'refused'. Asserts that the blobs are readable, or that nothing is stored. */
async function submit(sizes: readonly number[], { limits = small, eraBlocks = 8_192 } = {}) {
  const node = new FakeNode()
  const accept = node.submitMessages.bind(node)
  const stored: string[] = []
  Object.assign(node, { limits: () => limits, validatorSet: async () => ({ set: { eraBlocks } }) })
  node.submitMessages = async (messages, context) => {
    const lease = eraBlocks > 0 ? { lastHeight: 1 } : {}
    const items = messages.map((each) =>
      pendingOf({ id: messageIdOf(each, sha256), message: { ...each, ...lease } }),
    )
    const refusal = context.isGroup ? groupRefusal(items, limits) : undefined
    if (refusal !== undefined) return refusal
    stored.push(...messages.map((each) => each.namespace ?? ''))
    setImmediate(() => node.finalise())
    return accept(messages, context)
  }
  const methods = new Methods(node)
  const { signal } = new AbortController()
  const call = (method: string, ...params: unknown[]) =>
    methods.answer({ method, params, address: '', signal })
  const blobs = sizes.map((size, at) => ({
    namespace,
    data: Buffer.alloc(size, `${at} of all`).toString('base64'),
  }))
  methods.start()
  const result = await call('blob.Submit', blobs).catch((error: Error) => error.message)
  methods.stop()
  if (typeof result === 'string') {
    assert.deepEqual([result, stored], ['blob: over size limit', []])
    return 'refused'
  }
  const found = (await call('blob.GetAll', result, [namespace])) as BlobJson[]
  assert(found.length === blobs.length && found.every(({ data }, at) => data === blobs[at]?.data))
  return stored.filter((each) => each.endsWith('/b')).length
}

test('a small blob is split only to make room beside a large one', async () => {
  assert.equal(await submit([2_000_000, 250_000, 250_000], { limits: defaultLimits }), 2)
  assert.equal(await submit([20_000, 6_000, 6_000]), 1)
  assert.equal(await submit([20_000, 6_000, 6_000, 6_000]), 'refused')
  assert.equal(await submit([8_000, 8_000, 114]), 0)
  assert.equal(await submit([8_000, 8_000, 115]), 'refused')
})

test('a call whose group is one byte too large stores no piece', async () => {
  for (const [eraBlocks, fieldsBytes] of [
    [0, 70],
    [8_192, 78],
  ] as const) {
    const closingBytes = 2 + 2 + 44 + 2_048
    const leftBytes = small.maxBatchBytes - 36 - 16 * fieldsBytes - closingBytes - 13_000
    const sizes = [9_000, ...Array(13).fill(1_000)]
    assert.equal(await submit([...sizes, leftBytes], { eraBlocks }), 1)
    assert.equal(await submit([...sizes, leftBytes + 1], { eraBlocks }), 'refused')
  }
})

test('any call is readable whole, or stores nothing', async () => {
  const size = fc.oneof(...[1_200, 8_200, 30_000].map((max) => fc.integer({ min: 1, max })))
  const property = fc.property(fc.array(size, { minLength: 1, maxLength: 10 }), async (sizes) => {
    await submit(sizes)
  })
  await fc.assert(property, { numRuns: 40 })
})

test('300 blobs in the largest request fit, unless their namespace may not have pieces', () => {
  const sizes = [8 * 1024 * 1024, 280_000, ...Array(298).fill(1_680)]
  const blobs = sizes.map((size) => ({ namespace: 'n'.repeat(60), data: new Uint8Array(size) }))
  const fit = (maySplit: boolean) =>
    fitGroup(cutAll(blobs, defaultLimits), { limits: defaultLimits, hasEras: true, maySplit: () => maySplit })
  assert(!fit(true).every(isSplit))
  assert.equal(stepsOf(fit(true), defaultLimits).length, 3)
  assert.throws(() => fit(false), /over size limit/)
})
