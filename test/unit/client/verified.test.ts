import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client, NamespaceSequencer, VerifiedClient } from '../../../src/client/index.ts'
import { genesisBlock, verifyProof } from '../../../src/proofs/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { chainOf, idsOf, provenChain, there } from '../../support/proven-chain.ts'
import { waitFor } from '../../support/wait.ts'

const text = (data: Uint8Array): string => new TextDecoder().decode(data)
const bytes = (data: string): Uint8Array => new TextEncoder().encode(data)

test('the plain client brings proofs as they are', async () => {
  const node = new ChainNode(await chainOf([['a/b ü']]))
  const client = new Client({ nodes: ['http://a'], fetch: fetchOf({ 'http://a': node }) })
  const id = there((await idsOf(node.chain, 1))[0])
  const { trust } = node.chain
  const [finality, namespace, trie] = await Promise.all([
    client.proof(id, { withTrie: true }),
    client.namespaceProof('a/b ü', { from: 1, limit: 3 }),
    client.trieProof('00'.repeat(32), { height: 1 }),
  ])
  for (const proof of [finality, namespace, trie]) assert(verifyProof({ trust, proof }).ok)
  assert.equal(await client.proof('00'.repeat(32)), undefined)
  assert.equal(await client.namespaceProof('a', { from: 2 }), undefined)
})

test('a verified answer is proven, whichever node it is from', async () => {
  const chain = await chainOf([['a'], [undefined]])
  const byzantine = new ChainNode(chain)
  const other = new ChainNode(await chainOf([['a'], [undefined]], { seed: 3 }))
  byzantine.lie = (json) => json.replace(/"index":0/g, '"index":1')
  const nodes = { 'http://byzantine': byzantine, 'http://other': other, 'http://a': new ChainNode(chain) }
  const client = new VerifiedClient({
    trust: chain.trust,
    nodes: Object.keys(nodes),
    fetch: fetchOf(nodes),
  })
  const id = there((await idsOf(chain, 1))[0])
  const message = there(await client.message(id, { withTrie: true }))
  assert.deepEqual([message.id, message.index, message.servedBy], [id, 0, 'http://a'])
  assert.equal((await client.message(`${id}\n`))?.id, id)
  const namespace = there(await client.namespace('a', { from: 1 }))
  assert.deepEqual(
    namespace.blocks.map(({ messages }) => messages.length),
    [1, 0],
  )
  const data = there(await client.data(bytes('block 2 message 0')))
  assert.equal(text(there(data.data)), 'block 2 message 0')
  assert.equal(there(await client.data(bytes('no such'))).data, undefined)
  assert.equal(await client.message('00'.repeat(32)), undefined)
})

test('waits until a message is proven final', async () => {
  const node = new ChainNode(await provenChain())
  let nowMs = 0
  const client = new VerifiedClient({
    trust: node.chain.trust,
    nodes: ['http://a'],
    fetch: fetchOf({ 'http://a': node }),
    now: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms
      if (nowMs > 600) await node.makeBlock()
    },
  })
  const { ids } = await client.send([{ data: bytes('awaited') }])
  const proven = await client.wait(there(ids[0]))
  assert.equal(text(proven.message.data), 'awaited')
  await assert.rejects(client.wait('00'.repeat(32), { timeoutMs: 500 }), { code: 'timeout' })
})

/** Returns valid proofs of other blocks than requested. */
class WrongBlocks extends ChainNode {
  override trieProof(key: Uint8Array, height: number | undefined) {
    return super.trieProof(key, height === undefined ? undefined : height - 1)
  }
  override headers({ from, count }: { from: number; count: number }) {
    return super.headers({ from: Math.max(1, from - 1), count })
  }
  override namespaceProof(namespace: string, { from }: { from: number; count: number }) {
    return super.namespaceProof(namespace, { from, count: 100 })
  }
}

test('a true proof of another block than was asked for is passed over', async () => {
  const chain = await chainOf([['a'], ['b'], ['rollup'], ['c']])
  const nodes = { 'http://wrong': new WrongBlocks(chain), 'http://a': new ChainNode(chain) }
  const fetch = fetchOf(nodes)
  const { trust } = chain
  const client = new VerifiedClient({ trust, nodes: Object.keys(nodes), fetch })
  // The wrong node proves that the data is absent, from the trie of the block before.
  const data = there(await client.data(bytes('block 2 message 0'), { height: 2 }))
  assert.deepEqual([data.block.header.height, text(there(data.data))], [2, 'block 2 message 0'])
  const headers = there(await client.headers({ from: 3, limit: 1 }))
  assert.deepEqual([headers.block.header.height, headers.servedBy], [3, 'http://a'])
  const sequencer = new NamespaceSequencer({ trust, namespace: 'rollup', nodes: Object.keys(nodes), fetch })
  const batch = there(await sequencer.nextBatch(genesisBlock(trust)))
  assert.equal(batch.block.height, 3)
})

test('the answer is an error if every node lies', async () => {
  const chain = await chainOf([['a']])
  const byzantine = new ChainNode(chain)
  byzantine.lie = (json) => json.replace('"index":0', '"index":1')
  const client = new VerifiedClient({
    trust: chain.trust,
    nodes: ['http://byzantine'],
    fetch: fetchOf({ 'http://byzantine': byzantine }),
  })
  await assert.rejects(client.message(there((await idsOf(chain, 1))[0])), { code: 'bad-proof' })
})

test('a receipt is for the messages that were sent, and no others', async () => {
  const chain = await provenChain()
  const node = new ChainNode(chain)
  const fetch = fetchOf({ 'http://a': node })
  const client = new VerifiedClient({
    trust: chain.trust,
    nodes: ['http://a'],
    fetch,
    repeatsAreRetries: true,
  })
  const receipt = await client.send([{ data: bytes('x'), namespace: 'a' }, { data: bytes('y') }])
  assert.equal(receipt.ids.length, 2)
  assert.equal(receipt.validator, 0)
  assert(verifyProof({ trust: chain.trust, proof: receipt.proof }).ok)
  node.lie = (json) => json.replace(/"ids":\["[0-9a-f]/, '"ids":["0')
  await assert.rejects(client.send([{ data: bytes('z') }]), { code: 'bad-proof' })
  const nodes = { 'http://down': undefined, 'http://byzantine': node, 'http://b': new ChainNode(chain) }
  const several = new VerifiedClient({
    trust: chain.trust,
    nodes: Object.keys(nodes),
    fetch: fetchOf(nodes),
    repeatsAreRetries: true,
  })
  assert.equal((await several.send([{ data: bytes('z'), timestamp: undefined }])).servedBy, 'http://b')
  // The client stays with that node, so the message reaches no other.
  assert.deepEqual((await several.send({ data: bytes('z') })).duplicates, [0])
  await assert.rejects(
    several.send({ data: bytes('z'), timestamp: Date.now() }),
    /^RangeError: timestamp: expected a 32-bit/,
  )
  node.lie = undefined
  const twice = [{ data: bytes('x'), namespace: 'a' }, { data: bytes('new') }]
  assert.deepEqual((await client.send(twice)).duplicates, [0])
})

test('a wait for a proof resends what a node signed for and dropped, in order', async () => {
  const chain = await provenChain()
  const [dropping, honest] = [new ChainNode(chain), new ChainNode(chain)]
  dropping.messageStates = async (ids) => ids.map(() => ({ state: 'unknown' }))
  const nodes = { 'http://a': dropping, 'http://b': honest }
  const client = new VerifiedClient({ trust: chain.trust, nodes: Object.keys(nodes), fetch: fetchOf(nodes) })
  await client.send({ data: bytes('order') })
  const { ids } = await client.send({ data: bytes('cancel') })
  const waiting = client.wait(ids[0])
  await waitFor('the resend', () => honest.waiting.length === 2)
  await honest.makeBlock()
  honest.finalise()
  const { index, message } = await waiting
  assert.deepEqual([index, text(message.data)], [1, 'cancel'])
})

test('a time in milliseconds as timestamp is refused with the reason', async () => {
  const client = new Client({
    nodes: ['http://a'],
    fetch: fetchOf({ 'http://a': new ChainNode(await provenChain()) }),
  })
  await assert.rejects(client.send({ data: bytes('x'), timestamp: Date.now() }), {
    code: 'refused',
    message: /32-bit nonce/,
  })
})

test('a rollup submits, takes batch after batch, and verifies each', async () => {
  const node = new ChainNode(await provenChain())
  const { trust } = node.chain
  const fetch = fetchOf({ 'http://a': node })
  const sequencer = new NamespaceSequencer({ trust, namespace: 'rollup', nodes: ['http://a'], fetch })
  assert.equal(await sequencer.nextBatch(genesisBlock(trust)), undefined)
  await node.makeBlock([aMessage('not of it', { namespace: 'other' })])
  assert.equal(await sequencer.nextBatch(genesisBlock(trust)), undefined)
  await sequencer.submit([bytes('one'), bytes('two')])
  await node.makeBlock()
  await sequencer.submit([bytes('three')])
  await node.makeBlock([aMessage('not of it either')])
  const first = there(await sequencer.nextBatch(genesisBlock(trust)))
  assert.deepEqual(first.transactions.map(text), ['one', 'two'])
  assert.equal(first.block.height, 2)
  const second = there(await sequencer.nextBatch(first.block))
  assert.deepEqual(second.transactions.map(text), ['three'])
  assert.equal(await sequencer.nextBatch(second.block), undefined)

  assert(sequencer.verifyBatch(first, genesisBlock(trust)).ok)
  assert(sequencer.verifyBatch(second, first.block).ok)
  // This batch does not follow genesis directly, so the first one would be skipped.
  assert(!sequencer.verifyBatch(second, genesisBlock(trust)).ok)
  assert(!sequencer.verifyBatch({ proofs: [] }, genesisBlock(trust)).ok)
  const both = { proofs: [...first.proofs, ...second.proofs] }
  assert(!sequencer.verifyBatch(both, genesisBlock(trust)).ok)
})

test('a batch far behind the one before comes with several proofs', async () => {
  const chain = await provenChain({ validatorCount: 1 })
  const node = new ChainNode(chain)
  await chain.builder.addBlocksUpTo(120)
  await node.makeBlock([aMessage('late', { namespace: 'rollup' })])
  const { trust } = chain
  const fetch = fetchOf({ 'http://a': node })
  const sequencer = new NamespaceSequencer({ trust, namespace: 'rollup', nodes: ['http://a'], fetch })
  const batch = there(await sequencer.nextBatch(genesisBlock(trust)))
  assert.equal(batch.proofs.length, 2)
  assert.equal(batch.block.height, 121)
  assert(!sequencer.verifyBatch({ proofs: batch.proofs.slice(1) }, genesisBlock(trust)).ok)
})

test('a sequencer says which transactions add nothing, and never waits in the chain of another network', async () => {
  const node = new ChainNode(await provenChain())
  const other = new ChainNode(await chainOf([['rollup']], { seed: 7 }))
  const { trust } = node.chain
  const fetch = fetchOf({ 'http://a': node, 'http://other': other })
  const sequencer = new NamespaceSequencer({
    trust,
    namespace: 'org/rollup',
    nodes: ['http://a'],
    fetch,
    repeatsAreRetries: true,
  })
  const states = await sequencer.send([bytes('one'), bytes('one')])
  assert.deepEqual(
    states.map(({ isDuplicate }) => isDuplicate),
    [undefined, true],
  )
  const verified = new VerifiedClient({ trust, nodes: ['http://a'], fetch, repeatsAreRetries: true })
  const receipt = await verified.send([
    { data: bytes('one'), namespace: 'org/rollup' },
    { data: bytes('new') },
  ])
  assert.deepEqual(receipt.duplicates, [0])
  await node.makeBlock()
  const { block } = there(await sequencer.nextBatch(genesisBlock(trust)))
  const elsewhere = (trusted: typeof trust, nodes: string[]) =>
    new NamespaceSequencer({ trust: trusted, namespace: 'org/rollup', nodes, fetch })
  await assert.rejects(elsewhere(trust, ['http://other']).nextBatch(block), { code: 'other-chain' })
  await assert.rejects(elsewhere(other.chain.trust, ['http://other']).nextBatch(block), {
    code: 'other-chain',
  })
  assert.equal(await elsewhere(trust, ['http://other', 'http://a']).nextBatch(block), undefined)
  // A position that an earlier version stored.
  const { height, id, time } = block
  assert.equal(await sequencer.nextBatch({ height, id, time }), undefined)
})

test('a range that no node proves at one time is refused by name', async () => {
  const node = new ChainNode(await chainOf([['a']]))
  const { trust } = node.chain
  const client = new VerifiedClient({ trust, nodes: ['http://a'], fetch: fetchOf({ 'http://a': node }) })
  for (const to of [0, 1_001, Number.NaN])
    await assert.rejects(client.headers({ from: 1, to }), /^RangeError: to: /)
  assert.equal((await client.headers({ from: 1, to: 1 }))?.headers.length, 1)
  // A node that is behind does not lie.
  assert.equal(await client.headers({ from: 1, to: 2 }), undefined)
  assert.equal(await client.namespace('a', { from: 1, to: 2 }), undefined)
})
