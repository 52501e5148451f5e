import assert from 'node:assert/strict'
import { test } from 'node:test'
import { aMessage } from '../../../../support/chain-builder.ts'
import { provenChain, spanProofOf } from '../../../../support/proven-chain.ts'

test('with the leaves of recent blocks, a proof is the same and reads only the blocks with its namespace', async (t) => {
  const proofsOf = async (isNoted: boolean) => {
    const chain = await provenChain({ validatorCount: 1, rules: { protocol: 4 } })
    for (let height = 1; height <= 20; height++) {
      const names = height === 7 ? ['z', 'log', 'a', 'log'] : ['z', 'a', undefined]
      const messages = names.map((namespace, at) =>
        aMessage(`${height}/${at}`, namespace ? { namespace } : {}),
      )
      const event = await chain.builder.addBlock({ messages })
      if (isNoted) chain.maker.blocks.noteFinal(event)
    }
    const { mock } = t.mock.method(chain.builder.store, 'readContent')
    const proofs = [
      await chain.maker.namespace('log', { from: 1, count: 20 }),
      await spanProofOf(chain, 'log', { from: 1, to: 20 }),
    ]
    return { proofs, heights: mock.calls.map((call) => call.arguments[0]) }
  }
  const [plain, noted] = [await proofsOf(false), await proofsOf(true)]
  assert.deepEqual(noted.proofs, plain.proofs)
  assert.deepEqual([plain.heights.length, noted.heights], [20, [7]])
})
