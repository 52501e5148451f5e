// The consumer and the light client on a chain that switches to protocol 4.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256, verifySignature } from '../../../../src/core/crypto/native/index.ts'
import { consume, LightClient, trustCheckpoint, trustGenesis } from '../../../../src/client/consumer/index.ts'
import { SpanChain } from '../../../support/chains/span-chain.ts'
import { spanHistory, without } from '../../../support/vectors/span-vectors.ts'

const real = new SpanChain(spanHistory)
const chains = { real, forged: new SpanChain({ ...without(270), length: 300 }) }
const trust = trustGenesis(real.genesisText, { sha256, verifySignature }).value
const pinned = trustCheckpoint({ trust, checkpoint: real.checkpoint(300) }).trust
const all = real
  .contents('log', 1, 640)
  .flatMap(({ height, time, messages }) => messages.map(([index, id]) => ({ height, time, index, id })))
  .map((message, at) => ({ number: at + 1, ...message }))

async function read(options = {}, steps = 1_000) {
  const urls: string[] = []
  const fetch = async (url) => {
    urls.push(String(url))
    return chains[new URL(url).hostname].respond(url, steps)
  }
  const usual = { nodes: ['http://real'], trust, fetch, namespace: 'log', to: 640, pageBlocks: 5 }
  const items = await Array.fromAsync(consume({ ...usual, ...options }))
  const messages = items.flatMap(({ kind, number, height, time, index, id }) =>
    kind === 'message' ? [{ number, height, time, index, id }] : [],
  )
  return { items, messages, urls }
}

test('a consumer asks for span proofs once it knows a set of protocol 4', async () => {
  const { messages, urls } = await read()
  assert.deepEqual(messages, all)
  assert.deepEqual(urls.join(' ').match(/\w+-proofs\S+/g), [
    'namespace-proofs?namespace=log&from=1&limit=5&maxBytes=65536',
    'span-proofs?namespace=log&from=6&to=640&maxBytes=65536',
  ])
})

test('a consumer resumes from every cursor, also from within a jump', async () => {
  const { items } = await read()
  const isWithinJump = ({ height, cursor }) => height > 260 && cursor.checkpoint.height === 256
  assert.ok(items.some(isWithinJump))
  for (const { cursor } of items)
    assert.deepEqual((await read({ cursor }, 20)).messages, all.slice(cursor.number - 1))
})

test('a consumer ends a span proof at its checkpoint, and yields no jump of another history', async () => {
  const failures: string[] = []
  const onFailure = ({ node }) => failures.push(node)
  const { messages } = await read({ trust: pinned, nodes: ['http://forged', 'http://real'], onFailure })
  assert.deepEqual([messages, failures], [all, ['http://forged']])
})

test('a light client returns the messages of span proofs, and does not jump over its checkpoint', async () => {
  const checkpoint = { ...real.checkpoint(255), genesisHash: trust.genesis.hash }
  const fetch = async (url) => real.respond(url)
  const light = new LightClient({ nodes: ['http://real'], trust: pinned, checkpoint, fetch })
  for (const [from, to] of [
    [256, 300],
    [301, 640],
  ]) {
    const blocks = await light.nextMessages('log')
    const heights = blocks.flatMap(({ height, messages }) => (messages.length > 0 ? [height] : []))
    assert.deepEqual(
      heights,
      real.contents('log', from, to).map(({ height }) => height),
    )
    assert.deepEqual([blocks.at(-1).height, light.tip.height], [to, to])
  }
  assert.deepEqual(await light.nextMessages('log'), [])
})
