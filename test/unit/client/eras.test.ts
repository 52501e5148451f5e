// Clients in a chain with eras: a message can stand in several blocks, and some nodes have pruned old ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { abandonSends } from '../../../src/client/client.ts'
import { Client, isPruned, NamespaceSequencer, VerifiedClient } from '../../../src/client/index.ts'
import type { ClientError, ClientOptions } from '../../../src/client/index.ts'
import { LightClient } from '../../../src/client/consumer/index.ts'
import { genesisBlock, verifyFinality } from '../../../src/proofs/index.ts'
import type { Message, MessageId } from '../../../src/core/types/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { powerChange } from '../../support/power-change.ts'
import { assertProven, idsOf, provenChain, there } from '../../support/proven-chain.ts'

const eraBlocks = 8
const chain = await provenChain({ validatorCount: 1 })
const { builder, trust } = chain
const { store } = builder

/** @returns the block's height. */
async function addBlock(messages: readonly Message[] = []): Promise<number> {
  const { height, nextSet } = builder.state
  const isInEra = nextSet.eraBlocks > 0 && height + 1 >= nextSet.firstEra
  const lasting = messages.map((message) =>
    isInEra ? { ...message, lastHeight: height + eraBlocks } : message,
  )
  return (await builder.addBlock({ messages: lasting })).height
}

const [x, y] = [aMessage('x', { namespace: 'a' }), aMessage('y', { namespace: 'a' })]
const first = await addBlock([x, y])
await addBlock([powerChange(builder, [1], { protocol: 2, eraBlocks })])
for (let count = 0; count < 3 * eraBlocks; count += 1) await addBlock()
const again = await addBlock([y])
const ids = await idsOf(chain, first)
const id = there(ids[1])

class EraNode extends ChainNode {
  override messagePositions(wanted: readonly MessageId[], height: number) {
    return store.messagePositions(wanted, height)
  }

  override async messageStates(wanted: readonly MessageId[]) {
    const places = await store.messagePositions(wanted)
    return places.map((place) =>
      place === undefined || place.height < this.first
        ? { state: 'unknown' as const }
        : { state: 'final' as const, ...place },
    )
  }

  override async finalityProof(wanted: MessageId, options: { withTrie: boolean; height?: number }) {
    const [{ state } = assert.fail()] = await this.messageStates([wanted])
    return state === 'final' ? super.finalityProof(wanted, options) : undefined
  }

  override async setChain(after: number) {
    const proof = await chain.maker.sets(after)
    return proof === undefined ? undefined : JSON.stringify(proof)
  }
}

const [full, pruned] = [new EraNode(chain), new EraNode(chain)]
full.finalise()
pruned.first = again - 1
const fetch = fetchOf({ 'http://full': full, 'http://pruned': pruned })
const options = { nodes: ['http://full'], fetch }

test("a message's place and proof are the newest, or those of the block that is asked for", async () => {
  const [client, verified] = [new Client(options), new VerifiedClient({ trust, ...options })]
  assert.deepEqual(await client.message(id), { id, state: 'final', height: again, index: 0 })
  assert.deepEqual(await client.message(id, { height: first }), {
    id,
    state: 'final',
    height: first,
    index: 1,
  })
  assert.equal((await verified.message(id))?.block.header.height, again)
  assert.equal((await verified.message(id, { height: first }))?.block.header.height, first)
  const verdict = verifyFinality({ trust, id, proof: await client.proof(id, { height: first }) })
  assertProven(verdict)
  assert.equal(verdict.block.header.height, first)
  for (const height of [first + 1, again + 1]) {
    const answers = [
      client.message(id, { height }),
      client.proof(id, { height }),
      verified.message(id, { height }),
    ]
    assert.deepEqual(await Promise.all(answers), [undefined, undefined, undefined])
  }
})

test('an answer about another block than was asked for is refused', async () => {
  const deaf = { ...options, fetch: (input: unknown) => fetch(String(input).replace(/\?height.*/, '')) }
  await assert.rejects(new Client(deaf).message(id, { height: first }), { code: 'bad-reply' })
  const verified = new VerifiedClient({ trust, ...deaf })
  await assert.rejects(verified.message(id, { height: first }), { code: 'bad-proof' })
})

test('a group stays proven after somebody sent one of its messages again', async () => {
  const verified = new VerifiedClient({ trust, ...options })
  for (const asked of [{}, { height: first }])
    assert.equal((await verified.group(ids, asked))?.block.header.height, first)
  assert.equal(await verified.group(ids, { height: again }), undefined)
})

/** Every way to ask for something of the first block. Those that name no height get nothing from a node without it. */
function questions(http: ClientOptions): Record<'byHeight' | 'byId', (() => Promise<unknown>)[]> {
  const [client, verified] = [new Client(http), new VerifiedClient({ trust, ...http })]
  const [only, range, at] = [there(ids[0]), { from: first, limit: 1 }, { height: first }]
  const byHeight = [
    () => client.block(first),
    () => client.message(id, at),
    () => client.proof(id, at),
    () => client.namespaceProof('a', range),
    () => client.headerChain(range),
    () => verified.message(id, at),
    () => verified.group(ids, at),
    () => verified.namespace('a', range),
    () => verified.headers(range),
    () => new NamespaceSequencer({ trust, namespace: 'a', ...http }).nextBatch(genesisBlock(trust)),
    async () => (await new LightClient({ trust, ...http }).followHeaders().next()).value,
    async () => (await new LightClient({ trust, ...http }).followNamespace('a').next()).value,
  ]
  const byId = [
    () => client.message(only),
    () => client.wait(only),
    () => client.proof(only),
    () => verified.message(only),
    () => verified.wait(only),
    () => verified.group(ids),
  ]
  return { byHeight, byId }
}

test('every method gets from the next node what one has pruned, and says so if none has it', async () => {
  for (const nodes of [
    ['http://pruned', 'http://full'],
    ['http://full', 'http://pruned'],
  ])
    for (const ask of Object.values(questions({ nodes, fetch })).flat())
      assert.notEqual(await ask(), undefined, String(ask))
  for (const ask of questions({ nodes: ['http://pruned'], fetch }).byHeight)
    await assert.rejects(ask, (error: ClientError) => isPruned(error), String(ask))
})

/** A `fetch` whose first write may be stored, after which the nodes prune its blocks. */
function pruningAfterLostWrite() {
  let finalHeight = 10
  const respond = async (url: string, { body }) => {
    const { pathname, searchParams } = new URL(url)
    if (pathname.endsWith('/status')) return Response.json({ finalHeight })
    if (pathname.endsWith('/states'))
      return Response.json({ messages: JSON.parse(body).ids.map((id) => ({ id, state: 'unknown' })) })
    if (Number(searchParams.get('since')) >= 80_000) return Response.json({ ids: ['new'] }, { status: 202 })
    if (finalHeight > 10)
      return Response.json({ type: 'urn:diseq:problem:pruned', minSince: 80_000 }, { status: 410 })
    finalHeight = 90_000
    return Response.json({}, { status: 502 })
  }
  return respond
}

test('a request that is too old to repeat fails the calls behind it, and none of another namespace', async () => {
  const client = new Client({ nodes: ['http://a', 'http://b'], fetch: pruningAfterLostWrite() })
  const old = client.send([{ namespace: 'a', data: Buffer.from('old') }], { isGroup: true })
  const later = client.send({ namespace: 'a', data: Buffer.from('new') })
  const other = client.send({ namespace: 'b', data: Buffer.from('new') })
  await Promise.all([
    assert.rejects(old, { status: 410, mayBecomeFinal: true }),
    assert.rejects(later, { code: 'outcome-unknown', mayBecomeFinal: false }),
    assert.doesNotReject(other),
  ])
  abandonSends(client)
})

test('with isSpread, a request that is too old to repeat fails no later call', async () => {
  const client = new Client({
    nodes: ['http://a', 'http://b'],
    fetch: pruningAfterLostWrite(),
    isSpread: true,
  })
  const send = (text: string) => client.send({ namespace: 'a', data: Buffer.from(text) })
  await assert.rejects(send('old'), { status: 410, mayBecomeFinal: true })
  for (const text of ['to b', 'to a']) await assert.doesNotReject(send(text))
  abandonSends(client)
})
