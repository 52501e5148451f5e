// An attacker floods the network with valid batches. They enter the chain like others and keep nobody else out.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { decodeBatch, encodeBatchBody } from '../../../src/core/codec/index.ts'
import { createSigner, sha256, signingInput } from '../../../src/core/crypto/native/index.ts'
import type { Batch, Genesis } from '../../../src/core/types/index.ts'
import { assertOneSequence, heightOf, isSettled } from '../../support/chains.ts'
import { type NodeProcess, TestNetwork } from '../../support/processes.ts'
import { defer } from '../../support/scope.ts'
import { SignatureLedger } from '../../support/signature-ledger.ts'
import { waitFor } from '../../support/wait.ts'
import { WireListener } from '../../support/wire-listener.ts'

const spamEveryMs = 5
const messagesOfEach = 4

test('a peer that floods the pools with batches of ever new authors keeps no message of others out', async (t) => {
  // Pools so small that the flood fills its shares.
  const network = await TestNetwork.running(t, { config: { poolMaxBatches: 160 } })
  const follower = await network.addFollower(network.node(1))
  await follower.start()
  const spammer = await WireListener.join(t, network, new SignatureLedger())
  const spam = startSpam(t, spammer, network.genesis)
  await waitFor('pools refuse what the flood brings', async () => {
    const refused = await Promise.all(network.nodes.slice(0, 4).map(refusedByQuota))
    return refused.every((count) => count > 0)
  })

  const nodes = [...network.nodes]
  assert.ok(nodes.includes(follower))
  const ids = await Promise.all(nodes.map((node) => sendSome(node)))
  const refusedAfter = await Promise.all(network.nodes.map(refusedByQuota))
  t.diagnostic(`${spam.count} batches of spam; refused by quotas: ${refusedAfter.join(', ')}`)
  spam.stop()
  // A follower keeps batches of the flood that no validator accepted: it lists nothing, so nobody requests them.
  const validators = nodes.filter((node) => node !== follower)
  // Spam that is still on its way may make another block, so the follower's height is no fixed aim.
  await waitFor('validators have all, and so has the follower', async () => {
    const height = await heightOf(follower)
    return (await isSettled(validators, 1)) && (await heightOf(network.node(0))) === height
  })
  await assertOneSequence(network.nodes, ids.flat())
})

/** Sends messages, each after the one before is final, and returns their ids. */
async function sendSome(node: NodeProcess): Promise<string[]> {
  const ids: string[] = []
  while (ids.length < messagesOfEach) {
    const { status, text } = await node.post('/v1/messages?wait=final', {
      data: randomBytes(100).toString('base64'),
    })
    assert.equal(status, 200, text)
    const [message] = (JSON.parse(text) as { messages: { id: string; state: string }[] }).messages
    assert.equal(message?.state, 'final')
    ids.push(message.id)
  }
  return ids
}

/** Number of batches that the pool refused because one author or peer had too many. */
async function refusedByQuota(node: NodeProcess): Promise<number> {
  const { text } = await node.get('/metrics')
  return [...text.matchAll(/^diseq_pool_refused_total\{reason="(?:peer|author)-quota"\} (\d+)$/gm)]
    .map(([, count]) => Number(count))
    .reduce((sum, count) => sum + count, 0)
}

function startSpam(
  test: TestContext,
  spammer: WireListener,
  genesis: Genesis,
): { count: number; stop(): void } {
  const spam = { count: 0, stop: () => clearInterval(timer) }
  const timer = setInterval(() => {
    spammer.say({ kind: 'batch', batch: aBatch(genesis) })
    spam.count += 1
  }, spamEveryMs)
  defer(test, spam.stop)
  return spam
}

/** A batch by a new author. */
function aBatch(genesis: Genesis): Batch {
  const author = createSigner(randomBytes(32))
  const messages = [{ data: randomBytes(50), timestamp: 0 }]
  const bytes = encodeBatchBody(author.publicKey, messages, genesis.limits)
  const signature = author.sign(signingInput({ kind: 'batch', genesisHash: genesis.hash, bytes }))
  const decoded = decodeBatch({ bytes, signature }, { limits: genesis.limits, sha256 })
  assert.ok(decoded.ok)
  return decoded.value
}
