// A proof verifies with the genesis file alone, after two changes of the validators and in a later era, whichever way it
// was fetched. set-vectors.ts has the forgeries of its links.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client, NamespaceSequencer, VerifiedClient } from '../../../src/client/index.ts'
import { linksUpTo } from '../../../src/proofs/attach-sets.ts'
import {
  dataKey,
  type FinalityProofJson,
  genesisBlock,
  verifyFinality,
  verifyHeaders,
  verifyNamespace,
  verifyProof,
  verifyTrie,
} from '../../../src/proofs/index.ts'
import type { Message } from '../../../src/core/types/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { HeaderChain } from '../../support/chains/header-chain.ts'
import { diseq } from '../../support/operators.ts'
import { powerChange } from '../../support/power-change.ts'
import { assertProven, idsOf, provenChain, there } from '../../support/proven-chain.ts'
import { tempDir } from '../../support/scope.ts'

const eraBlocks = 8
const chain = await provenChain()
const { builder, trust } = chain

async function addBlock(...messages: Message[]): Promise<number> {
  const { height, nextSet } = builder.state
  const isInEra = nextSet.eraBlocks > 0 && height + 1 >= nextSet.firstEra
  const lasting = messages.map((message) =>
    isInEra ? { ...message, lastHeight: height + eraBlocks } : message,
  )
  return (await builder.addBlock({ messages: lasting })).height
}

async function addMessage(text: string) {
  const height = await addBlock(aMessage(text, { namespace: 'log' }))
  return { height, id: there((await idsOf(chain, height))[0]) }
}

await addBlock()
await addBlock(powerChange(builder, [2, 1, 1, 1]))
const lastOfGenesis = await addMessage('by the validators of genesis')
const between = await addMessage('after one change')
await addBlock(powerChange(builder, [2, 1, 1, 0], { protocol: 2, eraBlocks }))
for (let count = 0; count < 2 * eraBlocks; count += 1) await addBlock()
const last = await addMessage('in an era')
await addBlock()

class SetsNode extends ChainNode {
  /** One link at a time, as a node sends them if they are large. */
  override async setChain(after: number) {
    const proof = await chain.maker.sets(after)
    return proof && JSON.stringify({ ...proof, links: proof.links.slice(0, 1) })
  }
}

const node = 'http://127.0.0.1:8080'
const served = new SetsNode(chain)
const options = { nodes: [node], fetch: fetchOf({ [node]: served }) }
const get = async (path: string) =>
  (await (await options.fetch(`${node}${path}`)).json()) as FinalityProofJson
const key = dataKey(Buffer.from('in an era'))
const range = { from: 1, limit: 100 }

test('a proof carries exactly the links up to its own height', async () => {
  const client = new Client(options)
  const counts: unknown[] = []
  for (const { id } of [lastOfGenesis, last, between]) {
    const proof = (await client.proof(id)) as FinalityProofJson
    assertProven(verifyFinality({ trust, proof: JSON.stringify(proof), id }))
    assert.deepEqual(await get(`/v1/messages/${id}/proof?sets=true`), proof)
    counts.push(proof.sets?.length)
  }
  assert.deepEqual(counts, [undefined, 2, 1])
})

test('each kind of proof of each client and route verifies with the genesis file alone', async () => {
  const [client, verified] = [new Client(options), new VerifiedClient({ trust, ...options })]
  assertProven(verifyNamespace({ trust, proof: await client.namespaceProof('log', range), namespace: 'log' }))
  assertProven(verifyHeaders({ trust, proof: await client.headerChain(range), from: 1 }))
  assertProven(verifyTrie({ trust, proof: await client.trieProof(key), key }))
  const answers = [verified.message(last.id), verified.namespace('log', range), verified.headers(range)]
  const paths = [
    `/v1/messages/${last.id}/proof?trie=true&`,
    `/v1/namespace-proofs/${last.height}?namespace=log&`,
    '/v1/namespace-proofs?namespace=log&from=1&',
    `/v1/namespaces/log/blocks/${last.height}?`,
    '/v1/namespaces/log/blocks?from=1&',
    `/v1/trie/${key}/proof?`,
    '/v1/headers?from=1&',
  ]
  for (const answer of answers) assertProven(verifyProof({ trust, proof: there(await answer).proof }))
  for (const path of paths) {
    const { sets: _, ...bare } = await get(`${path}sets=true`)
    assertProven(verifyProof({ trust, proof: await get(`${path}sets=true`) }))
    // Earlier verifiers refuse unknown fields.
    assert.deepEqual(await get(path.slice(0, -1)), bare)
  }
  const { sets: _, ...bare } = (await client.proof(last.id)) as FinalityProofJson
  assert.deepEqual(await new Client({ ...options, withSets: false }).proof(last.id), bare)
})

test('a sequencer’s batches carry links on request', async () => {
  for (const withSets of [undefined, true]) {
    const given = { trust, namespace: 'log', ...options }
    const sequencer = new NamespaceSequencer({ ...given, ...(withSets && { withSets }) })
    const { block } = there(await sequencer.nextBatch(genesisBlock(trust)))
    const batch = there(await sequencer.nextBatch(block))
    assert.equal(new NamespaceSequencer(given).verifyBatch(batch, block).ok, withSets === true)
  }
})

test('a client that trusts no node takes no links that it has not asked for', async (t) => {
  const carrying = JSON.stringify(await new Client(options).proof(last.id))
  served.lie = () => carrying
  t.after(() => {
    served.lie = undefined
  })
  await assert.rejects(new VerifiedClient({ trust, ...options }).message(last.id), { code: 'bad-proof' })
})

test('a node that repeats its links does not keep a client asking', async () => {
  const sets = there(await chain.maker.sets(0))
  assert.deepEqual(await linksUpTo(Infinity, async () => sets), sets.links)
})

test('diseq verify takes what diseq proof prints, and tells a wrong genesis file from missing links', async (t) => {
  t.mock.method(globalThis, 'fetch', options.fetch)
  const folder = tempDir(t)
  const saved = (name: string, text: string) => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const proofOf = async (...args: string[]) => (await diseq(['proof', ...args])).out
  const verify = (genesis: object, input: string, ...args: string[]) =>
    diseq(['verify', '-', '--genesis', saved('genesis.json', JSON.stringify(genesis)), ...args], { input })
  const own = JSON.parse(chain.genesisText) as { time: number }
  const [early, whole, bare] = [
    await proofOf(lastOfGenesis.id),
    await proofOf(last.id),
    await proofOf(last.id, '--bare'),
  ]
  const alone = await verify(own, whole)
  assert.match(alone.out, /^finalized by .*: 4 of 4 voting power/m, alone.err)
  const sets = saved('sets.json', await proofOf('--sets'))
  assert.equal((await verify(own, whole, '--sets', sets)).code, 0)
  assert.match((await verify(own, bare)).err, /other-validators: .*fetch it again with "diseq proof"/)

  const { validators } = new HeaderChain().genesisJson as { validators: unknown }
  for (const other of [{ chainId: 'other' }, { time: own.time + 1 }, { validators }])
    for (const proof of [early, whole, bare]) {
      const { code, err } = await verify({ ...own, ...other }, proof)
      assert.equal(code, 1)
      assert.match(err, /genesis\.json \(chain .*\) probably belongs to another network/)
      assert.doesNotMatch(err, /--sets/)
    }
})
