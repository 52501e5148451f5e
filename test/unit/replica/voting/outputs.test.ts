// The order in which the core's outputs take effect (protocol D1).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Output } from '../../../../src/consensus/index.ts'
import { HeldBatches } from '../../../../src/replica/blocks/held-batches.ts'
import { Outputs } from '../../../../src/replica/voting/outputs.ts'
import { aBlock, aCertificate } from '../../../support/consensus.ts'

const block = aBlock()
const certificate = aCertificate({ kind: 'nullification' })
const vote = { kind: 'sign-vote', body: { kind: 'notarize', height: 1, view: 1, blockId: block.id } } as const

/** Performs the outputs, and returns the completed writes, signatures and published frames in their order. */
async function effectsOf(...outputs: Output[]): Promise<string[]> {
  const effects: string[] = []
  const store = {
    saveStep: async ({ frames }) => {
      await turn()
      effects.push(...frames.map(({ kind }) => `saved ${kind}`))
    },
    noteSigningNumber: async () => {},
  }
  const signAll = async (wanted) => {
    effects.push(...wanted.map(({ kind }) => `signed ${kind}`))
    return wanted
  }
  await new Outputs({
    store,
    batches: new HeldBatches({ store }),
    signing: { signAll },
    transport: { publish: ({ kind }) => effects.push(`published ${kind}`) },
    head: { state: { height: 0 } },
    work: { batchesOf: () => [] },
    inputs: { addFirst: () => {} },
    submissions: { onVote: () => {} },
    onFatal: assert.ifError,
  }).perform(outputs)
  return effects
}

test('a block is on disk before the vote for it is signed', async () => {
  const effects = await effectsOf({ kind: 'save-block', block }, vote)
  assert.deepEqual(effects, ['saved block', 'signed vote', 'published vote'])
})

test('the certificate that opened a view is on disk before a vote in that view is signed', async () => {
  const effects = await effectsOf({ kind: 'save-certificate', certificate }, vote)
  assert.deepEqual(effects, ['saved certificate', 'signed vote', 'published vote'])
})

test('a certificate that the core forwards is published without a write', async () => {
  assert.deepEqual(await effectsOf({ kind: 'forward-certificate', certificate }), ['published certificate'])
})
