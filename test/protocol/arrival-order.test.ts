// Protocol §3.6: inputs arrive in any order, and often before their view or height begins. The votes that others need
// are the same each time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Input, Output } from '../../src/core/consensus/index.ts'
import type { Block } from '../../src/core/types/index.ts'
import {
  aBlock,
  aCertificate,
  aCoreWithContext,
  aFinalization,
  aProposal,
  aVote,
  type TestCore,
  votesIn,
} from '../support/consensus.ts'

/** Views 0 to 2 of a height: nobody proposes, B is notarized too late, and B is proposed again. */
function inputsOf(height: number): { readonly inputs: readonly Input[]; readonly block: Block } {
  const block = aBlock({ name: 'B', height, view: 1 })
  const notarization = aCertificate({ kind: 'notarization', height, view: 1, block: 'B' })
  const nullification = aCertificate({ kind: 'nullification', height, view: 1 })
  const justification = [notarization, nullification]
  const inputs: readonly Input[] = [
    { kind: 'certificate', certificate: aCertificate({ kind: 'nullification', height, view: 0 }) },
    { kind: 'proposal', proposal: aProposal({ block }) },
    { kind: 'certificate', certificate: notarization },
    { kind: 'proposal', proposal: aProposal({ block, view: 2, byId: true, justification }) },
    { kind: 'vote', vote: aVote({ height, view: 2, validator: 1, block: 'B' }) },
    { kind: 'vote', vote: aVote({ height, view: 2, validator: 2, block: 'B' }) },
  ]
  return { inputs, block }
}

/** Passes inputs, and answers at once what the core asks of its node.
 *  @param outputs those that wait for an answer already. */
function settle(
  core: TestCore,
  { inputs, block, outputs = [] }: { inputs: readonly Input[]; block: Block; outputs?: readonly Output[] },
): void {
  const answer = (output: Output): Input[] => {
    if (output.kind === 'fetch-block') return [{ kind: 'block', block }]
    if (output.kind === 'check-block') return [{ kind: 'block-checked', blockId: block.id, valid: true }]
    if (output.kind !== 'sign-vote') return []
    const { body } = output
    const vote = { ...body, validator: 3, signature: new Uint8Array() }
    return [{ kind: 'vote', vote } as Input]
  }
  const waiting = [...outputs.flatMap(answer), ...inputs]
  for (let input = waiting.shift(); input !== undefined; input = waiting.shift())
    waiting.unshift(...core.gets(input).flatMap(answer))
}

function* ordersOf<T>(items: readonly T[]): Generator<readonly T[]> {
  if (items.length === 0) yield []
  for (const [at, first] of items.entries())
    for (const rest of ordersOf(items.toSpliced(at, 1))) yield [first, ...rest]
}

/** Notarize votes of views that have a certificate already are of no use, and depend on the order. */
function neededVotes({ said }: TestCore): string[] {
  return votesIn(said)
    .filter((vote) => vote !== 'notarize 1 B')
    .sort()
}
const needed = ['finalize 1 B', 'finalize 2 B', 'notarize 2 B']

test('certificates, proposals, blocks and votes lead to the same votes in every order', () => {
  const { inputs, block } = inputsOf(1)
  for (const order of ordersOf(inputs)) {
    const core = aCoreWithContext()
    settle(core, { inputs: order, block })
    assert.deepEqual(neededVotes(core), needed, order.map(({ kind }) => kind).join(', '))
  }
})

test('they do so too if some of them arrive before the height begins', () => {
  const { inputs, block } = inputsOf(2)
  let early = 0
  for (const order of ordersOf(inputs)) {
    const core = aCoreWithContext()
    early = (early + 1) % (inputs.length + 1)
    core.gets(...order.slice(0, early))
    core.getsCertificate(aFinalization(0))
    settle(core, { inputs: order.slice(early), block, outputs: core.startsHeight(2) })
    assert.deepEqual(neededVotes(core), needed, order.map(({ kind }) => kind).join(', '))
  }
})
