import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client, verifyGroup } from '../../../src/client/index.ts'
import { assertProven, chainOf, idsOf } from '../../support/proven-chain.ts'

test('proofs show a group only for neighbours in one block, in their order', async () => {
  const chain = await chainOf([['a', 'a', 'a', 'a'], ['a']])
  const { trust, maker } = chain
  const [w, x, y, z] = (await idsOf(chain, 1)) as [string, string, string, string]
  const [next] = (await idsOf(chain, 2)) as [string]
  const verdictOn = async (ids: string[], proven = ids) => {
    const proofs = await Promise.all(proven.map((id) => maker.finality(id as never, { withTrie: false })))
    return verifyGroup({ trust, proofs, ids })
  }
  const verdict = await verdictOn([x, y, z])
  assertProven(verdict)
  assert.deepEqual([verdict.block.header.height, verdict.messages.length], [1, 3])
  const reasonFor = async (...args: Parameters<typeof verdictOn>) => {
    const refused = await verdictOn(...args)
    return refused.ok ? 'ok' : refused.reason
  }
  assert.equal(await reasonFor([w, y]), 'not-in-sequence')
  assert.equal(await reasonFor([y, x]), 'not-in-sequence')
  assert.equal(await reasonFor([z, next]), 'other-block')
  assert.equal(await reasonFor([x, y], [x, z]), 'other-message')
  assert.equal(await reasonFor([]), 'malformed')
  const detail = 'expected `ids` and `proofs` to be arrays'
  for (const given of [{ proofs: [] }, { ids: [x] }, { ids: x, proofs: [] }])
    assert.deepEqual(verifyGroup({ trust, ...given } as never), { ok: false, reason: 'malformed', detail })
})

test('a wait for a group succeeds only if its messages are final next to each other', async () => {
  const ids = ['a', 'b']
  const sendWith = (second: object, isGroup = true) => {
    const states = [{ height: 5, index: 1 }, second].map((each, at) => ({
      id: ids[at],
      state: 'final',
      ...each,
    }))
    const client = new Client({
      nodes: ['http://node'],
      fetch: async (url) => Response.json(String(url).includes('/states') ? { messages: states } : { ids }),
    })
    const messages = ids.map((text) => ({ data: Buffer.from(text) }))
    return client.send(messages, { isGroup, wait: 'final' })
  }
  assert.equal((await sendWith({ height: 5, index: 2 })).length, 2)
  const split = { code: 'refused', problemCode: 'not-a-group', ids, mayBecomeFinal: true }
  for (const [height, index] of [
    [4, 2],
    [5, 0],
    [5, 3],
  ]) {
    await assert.rejects(sendWith({ height, index }), split)
    assert.equal((await sendWith({ height, index }, false)).length, 2)
  }
})

test('the refused resend of a split group says that its messages may be final', async () => {
  const problem = { type: 'urn:diseq:problem:not-a-group', code: 'not-a-group', index: 0 }
  const client = new Client({
    nodes: ['http://node'],
    fetch: async (_url, init) =>
      init?.method === 'POST' ? Response.json(problem, { status: 409 }) : Response.json({ finalHeight: 0 }),
  })
  const messages = ['a', 'b'].map((text) => ({ data: Buffer.from(text), timestamp: 1 }))
  await assert.rejects(client.send(messages, { isGroup: true }), {
    problemCode: 'not-a-group',
    mayBecomeFinal: true,
  })
})
