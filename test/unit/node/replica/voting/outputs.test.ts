// The order in which the core's outputs take effect (protocol D1).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Output } from '../../../../../src/core/consensus/index.ts'
import { HeldBatches } from '../../../../../src/node/replica/blocks/held-batches.ts'
import { Outputs } from '../../../../../src/node/replica/voting/outputs.ts'
import { aBlock, aCertificate } from '../../../../support/consensus.ts'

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

/** Outputs whose writes, signatures and admissions each take a turn, with all their effects in order. */
function anOutputs(other: object = {}, { answersLater = false, height = 0 } = {}) {
  const effects: string[] = []
  const later = async (effect: () => string) => {
    await turn()
    effects.push(effect())
  }
  const signing = {
    answersLater,
    number: 0,
    signAll: async (wanted) => {
      signing.number += wanted.length
      await later(() => `signed ${wanted.map(({ kind }) => kind)}`)
      return wanted.map((item) => ({ ...item, proposal: { ...item.proposal, signature: Uint8Array.of(7) } }))
    },
  }
  const inputs = {
    isClosed: false,
    addFirst: (...own) => effects.push(`core got ${own.length}`),
    add: (input) => effects.push(input),
  }
  const outputs = new Outputs({
    signing,
    inputs,
    store: { noteSigningNumber: (number) => later(() => `number ${number}`) },
    batches: {
      keep: (batch, until) => effects.push(`kept ${batch} for ${until}`),
      save: (frames) => later(() => `saved ${frames.map(({ kind }) => kind)}`),
    },
    transport: { publish: ({ kind }) => effects.push(`published ${kind}`) },
    head: { state: { height } },
    work: { batchesOf: () => ['batch'] },
    commitments: { make: () => effects.push('listed') },
    admission: { settled: () => later(() => 'admitted') },
    timers: { arm: () => effects.push('timer') },
    submissions: { onVote: () => {} },
    onFatal: (error) => effects.push(`fatal ${error}`),
    ...other,
  })
  return { outputs, effects, inputs, signing }
}

const saveCertificate = { kind: 'save-certificate', certificate } as const
const statements = {
  'pool-commitment': { kind: 'make-commitment' },
  proposal: { kind: 'sign-proposal', proposal: { view: 1 } },
  ...Object.fromEntries(
    ['notarize', 'nullify', 'finalize'].map((kind) => [kind, { ...vote, body: { ...vote.body, kind } }]),
  ),
}

for (const [name, output] of Object.entries(statements))
  test(`a ${name} is saved for, signed, numbered and published, in that order, by either kind of signer`, async () => {
    for (const answersLater of [false, true]) {
      const { outputs, effects } = anOutputs({}, { answersLater })
      await outputs.perform([saveCertificate])
      await outputs.perform([{ kind: 'arm-timer' }, output, { kind: 'save-block', block }])
      await turn()
      await turn()
      const kind = output.kind === 'sign-vote' ? 'vote' : name
      const sending = [`signed ${kind}`, 'number 1', `published ${kind}`, 'core got 1']
      assert.deepEqual(effects.splice(0), [
        ...(name === 'pool-commitment' ? ['admitted', 'listed'] : []),
        ...['kept batch for 1', 'saved certificate,block'],
        ...(answersLater ? ['timer', ...sending] : [...sending, 'timer']),
      ])
      await outputs.perform([vote])
      assert.equal(effects[0], 'saved ', 'nothing is saved twice')
    }
  })

test('nothing is signed after a failed write, and nothing is sent after a failed signature or a stop', async () => {
  const fail = () => Promise.reject(new Error('full'))
  const unsaved = anOutputs({ batches: { save: fail } })
  await assert.rejects(unsaved.outputs.perform([vote]), /full/)
  assert.deepEqual(unsaved.effects, [])

  const unsigned = anOutputs({ signing: { signAll: fail } })
  await assert.rejects(unsigned.outputs.perform([vote]), /full/)
  assert.deepEqual(unsigned.effects, ['saved '])

  const stopped = anOutputs()
  const performing = stopped.outputs.perform([vote])
  stopped.inputs.isClosed = true
  await performing
  assert.deepEqual(stopped.effects, ['saved ', 'signed vote'])

  const unnumbered = anOutputs({ store: { noteSigningNumber: fail } })
  await assert.rejects(unnumbered.outputs.perform([vote]), /full/)
  assert.deepEqual(unnumbered.effects, ['saved ', 'signed vote'])

  const stop = async () => Object.assign(stoppedLate.inputs, { isClosed: true })
  const stoppedLate = anOutputs({ store: { noteSigningNumber: stop } })
  await stoppedLate.outputs.perform([vote])
  assert.deepEqual(stoppedLate.effects, ['saved ', 'signed vote'])

  for (const other of [
    { store: { noteSigningNumber: fail } },
    { signing: { answersLater: true, signAll: fail } },
  ]) {
    const { outputs, effects } = anOutputs(other, { answersLater: true })
    await outputs.perform([vote])
    await turn()
    assert.equal(effects.at(-1), 'fatal Error: full')
  }
})

test('only the statements that are allowed are signed', async () => {
  const { outputs, effects } = anOutputs({ allowed: (wanted) => wanted.slice(1) })
  await outputs.perform([vote, statements.proposal])
  assert.deepEqual(effects.slice(1), ['signed proposal', 'number 1', 'published proposal', 'core got 1'])
})

test('a block without its batches is not signed for, and nothing is saved for a final height', async () => {
  const toSign = [{ kind: 'save-block', block }, saveCertificate, vote]
  await assert.rejects(
    anOutputs({ work: { batchesOf: () => undefined } }).outputs.perform(toSign),
    /without its batches/,
  )
  const { outputs, effects } = anOutputs({}, { height: 1 })
  await outputs.perform(toSign)
  assert.equal(effects[0], 'saved ')
})

test("a proposal's signature goes into a block of its own view only", async () => {
  for (const [view, filled] of [
    [0, 7],
    [1, 0],
  ]) {
    const own = { ...block, signature: new Uint8Array(1) }
    await anOutputs().outputs.perform([{ kind: 'sign-proposal', proposal: { view, block: own } }])
    assert.equal(own.signature[0], filled)
  }
})

test('the core hears that a block is valid only if it was executed, and an unsigned block is never appended', async () => {
  for (const [executed, verdicts] of [
    [{}, [true]],
    ['invalid', [false]],
    [undefined, []],
  ] as const) {
    const { outputs, effects } = anOutputs({ work: { execute: async () => executed } })
    await outputs.perform([{ kind: 'check-block', block }])
    await turn()
    assert.deepEqual(
      effects.map(({ valid }) => valid),
      verdicts,
    )
  }
  const actions: string[] = []
  const { outputs } = anOutputs({
    work: { appendFinal: async () => actions.push('appended') },
    gossipRepair: { awaitFinalBlock: () => actions.push('fetched') },
  })
  const blocks = [undefined, ...[0, 1].map((byte) => ({ ...block, signature: Uint8Array.of(0, byte) }))]
  await outputs.perform(blocks.map((each) => ({ kind: 'append-block', finalization: {}, block: each })))
  assert.deepEqual(actions, ['fetched', 'fetched', 'appended'])
})

test('a follower signs nothing, and every other output reaches the part that performs it', async () => {
  const calls: string[] = []
  const listed = (name: string) => () => void calls.push(name)
  const { outputs, effects } = anOutputs({
    signing: undefined,
    gossipRepair: { fetchBlock: listed('fetchBlock'), soon: listed('soon') },
    submissions: { onVote: listed('onVote') },
    evidence: { report: listed('report') },
    unbacked: { isReplacement: (pair) => pair === 'replacement', onUnbuildable: listed('onUnbuildable') },
    proofs: { prove: () => new Uint8Array(80) },
    work: { build: async ({ view }) => (view === 0 ? block : undefined) },
  })
  await outputs.perform([
    ...[vote, statements.finalize, { kind: 'fetch-block' }, { kind: 'fetch-view' }, { kind: 'resend-own' }],
    ...['replacement', 'conflict'].map((pair) => ({ kind: 'evidence', pair })),
    ...[0, 1].map((view) => ({ kind: 'build-block', height: 1, view })),
  ])
  await turn()
  assert.deepEqual(calls, ['onVote', 'fetchBlock', 'soon', 'soon', 'report', 'onUnbuildable'])
  assert.deepEqual(
    effects.map(({ kind }) => kind),
    ['block-built', 'block-unbuildable'],
  )
})
