// A running network opts in to protocol 4, and proves namespaces with jumps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { trustGenesis, verifyNamespace, verifySpans } from '../../src/proofs/index.ts'
import { heightOf, isSettled } from '../support/chains.ts'
import { Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { assertProven } from '../support/proven-chain.ts'
import { waitFor } from '../support/wait.ts'

test('after a switch to protocol 4 and a crash, span proofs yield the messages of namespace proofs', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1, 1] })
  const operators = new Operators(t)
  const [first, second] = network.nodes as [NodeProcess, NodeProcess]
  async function growTo(last: number): Promise<void> {
    for (let height = (await heightOf(first)) + 1; height <= last; height = (await heightOf(first)) + 1) {
      const body = { namespace: height % 9 === 1 ? 'quiet' : `other ${height}`, data: btoa(`at ${height}`) }
      const { status, text } = await first.post('/v1/messages?wait=final', body)
      assert.equal(status, 200, text)
    }
  }
  const ofSummary = '/v1/namespace-proofs?namespace=diseq/span/1&from=1'
  await growTo(2)
  assert.equal((await first.get(ofSummary)).status, 200)

  const request = await operators.propose(first, '--set', 'protocol=4')
  const { code, err } = await operators.submit(request, await operators.sign(request, [first, second]), first)
  assert.equal(code, 0, err)
  await growTo(38)
  // Each validator is needed, so the next closing block shows that this one has restored its open spans.
  await second.kill()
  await network.start([1])
  await growTo(66)
  await waitFor('both have all blocks', () => isSettled(network.nodes, 66))

  const trust = trustGenesis((await first.get('/v1/genesis')).text)
  assert(trust.ok)
  const claim = { trust: trust.value, namespace: 'quiet', from: 1, to: 64 }
  const query = 'namespace=quiet&from=1&sets=true'
  const whole = verifyNamespace({
    ...claim,
    proof: await first.json(`/v1/namespace-proofs?${query}&limit=64`),
  })
  const spans = verifySpans({ ...claim, proof: await second.json(`/v1/span-proofs?${query}&to=64`) })
  assertProven(whole)
  assertProven(spans)
  const messages = whole.blocks.flatMap((block) => block.messages)
  assert.ok(messages.length >= 5)
  assert.deepEqual(
    spans.blocks.flatMap((block) => block.messages),
    messages,
  )
  assert.ok(spans.headers.length < 32, `${spans.headers.length} steps`)

  for (const [path, status] of [
    [ofSummary, 422],
    ['/v1/span-proofs?namespace=diseq/span/5&from=1', 422],
    ['/v1/span-proofs?namespace=quiet&from=5&to=4', 400],
    ['/v1/span-proofs?namespace=quiet&from=1000', 404],
    ['/v1/span-proofs?namespace=quiet&from=1&to=1000', 200],
  ] as const)
    assert.equal((await first.get(path)).status, status, path)
})
