// Proofs of a chain whose validators change: each set proves the next, and proofs are judged by the set of their height.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  checkpointAt,
  isOutgrown,
  type Refusal,
  type SetLinkJson,
  type Trust,
  trustCheckpoint,
  type Verdict,
  verifyFinality,
  verifyHeaders,
  verifyProof,
  verifySets,
} from '../../../src/proofs/index.ts'
import { finalHeaderJson } from '../../../src/proofs/make.ts'
import type { Hash, Header } from '../../../src/core/types/index.ts'
import { HeaderChain } from '../../support/chains/header-chain.ts'
import { assertProven, there } from '../../support/proven-chain.ts'
import { trustOf } from '../../support/set-changes.ts'

/** Persons 4 to 7 replace 0 to 3 one by one; their sets are in force from blocks 4, 6, 8 and 10 on. */
const chain = new HeaderChain()
for (const person of [0, 1, 2, 3]) chain.add().add({ powers: { [person]: 0, [person + 4]: 1 } })
for (let block = 9; block <= 12; block++) chain.add()
const trust = trustOf(chain.genesis)
const all = chain.setChain()

function assertRefused(verdict: Verdict<object>, reason: Refusal): void {
  assert.equal(verdict.ok ? 'accepted' : verdict.reason, reason, verdict.ok ? '' : verdict.detail)
}

function trustAfter(links: readonly SetLinkJson[], before: Trust = trust): Trust {
  const verdict = verifySets({ trust: before, proof: { ...all, links } })
  assertProven(verdict)
  return verdict.trust
}

const withAll = trustAfter(all.links)

test('a set chain leads from genesis through every change', () => {
  const verdict = verifyProof({ trust, proof: JSON.stringify(all) })
  assertProven(verdict)
  assert(verdict.kind === 'sets')
  assert.deepEqual(
    verdict.sets.map(({ from, set, powers }) => [from, set.number, powers.join('')]),
    [
      [4, 1, '01111'],
      [6, 2, '001111'],
      [8, 3, '0001111'],
      [10, 4, '00001111'],
    ],
  )
})

test('it can come in parts', () => {
  const half = trustAfter(all.links.slice(0, 2))
  assert.deepEqual(trustAfter(all.links.slice(2), half).sets, withAll.sets)
  assert.deepEqual(chain.setChain(5).links, all.links.slice(2))
})

test('no change can be left out, repeated or put in another order', () => {
  const [first, second] = all.links as [SetLinkJson, SetLinkJson]
  const check = (links: readonly SetLinkJson[]) => verifySets({ trust, proof: { ...all, links } })
  assertRefused(check([second]), 'other-validators')
  assertRefused(check([second, first]), 'other-validators')
  assertRefused(check([first, first]), 'other-validators')
  assertRefused(check([]), 'malformed')
})

test('a link has the set that its header names, in its one form, and a quorum of the set before', () => {
  const [first, second] = all.links as [SetLinkJson, SetLinkJson]
  const check = (link: object, before = trust) =>
    verifySets({ trust: before, proof: { ...all, links: [{ ...first, ...link }] } })
  assertProven(check({}))
  assertRefused(check({ set: second.set }), 'other-set')
  assertRefused(check(chain.final(1)), 'other-set')
  assertRefused(check({ set: 'AAAA' }), 'other-set')
  assertRefused(check({ finalization: second.finalization }), 'other-height')
  const { header } = there(chain.blocks[2])
  const final = (signers: number[]) =>
    finalHeaderJson({ header, finalization: chain.finalize(header, signers) })
  assertProven(check(final([1, 2, 3])))
  assertRefused(check(final([1, 2])), 'no-quorum')
  assertRefused(check(final([1, 2, 3, 4])), 'unknown-validator')
  // A quorum can sign any hash, but not make bytes a set that are none.
  const forged: Header = { ...header, nextValidatorsHash: hashOf('AAAA') }
  const nonsense = {
    ...finalHeaderJson({ header: forged, finalization: chain.finalize(forged) }),
    set: 'AAAA',
  }
  assertRefused(check(nonsense), 'bad-set')
})

test('a proof is judged by the set of its height', () => {
  for (const height of [1, 3, 4, 5, 6, 9, 10, 12]) {
    const proof = chain.message(height)
    assertProven(verifyFinality({ trust: withAll, proof }))
    const verdict = verifyFinality({ trust, proof })
    if (height < 4) assertProven(verdict)
    else assertRefused(verdict, 'other-validators')
  }
})

test('who has left signs nothing any more', () => {
  const { header } = there(chain.blocks[11])
  const check = (signers: number[]) => {
    const final = finalHeaderJson({ header, finalization: chain.finalize(header, signers) })
    return verifyFinality({ trust: withAll, proof: { ...chain.message(12), ...final } })
  }
  assertProven(check([4, 5, 6]))
  assertRefused(check([0, 1, 2]), 'unknown-validator')
  assertRefused(check([3, 4, 5, 6]), 'unknown-validator')
})

test('a block under the name of a former set proves nothing after its time', () => {
  const { header } = there(chain.blocks[11])
  const forged = { ...header, validatorsHash: chain.genesis.validatorsHash }
  const final = finalHeaderJson({ header: forged, finalization: chain.finalize(forged, [0, 1, 2, 3]) })
  const proof = { ...chain.message(12), ...final }
  assertRefused(verifyFinality({ trust: withAll, proof }), 'other-validators')
})

test('headers in a row cross a change only where its set is known', () => {
  assertProven(verifyHeaders({ trust: withAll, proof: chain.headers(1, 12) }))
  assertProven(verifyHeaders({ trust, proof: chain.headers(1, 3) }))
  assertRefused(verifyHeaders({ trust, proof: chain.headers(1, 4) }), 'other-validators')
})

test('trust can begin at a checkpoint, and knows nothing from before', () => {
  const { id, header } = last(verifyHeaders({ trust: withAll, proof: chain.headers(1, 8) }))
  const checkpoint = checkpointAt(withAll, { height: 8, id, time: header.time })
  assert.equal(checkpoint.from, 8)
  const verdict = trustCheckpoint({ trust, checkpoint: JSON.stringify(checkpoint) })
  assertProven(verdict)
  const { trust: late } = verdict
  assert.equal(late.checkpoint?.id, id)
  assertProven(verifyHeaders({ trust: late, proof: chain.headers(9, 9), trusted: there(late.checkpoint) }))
  assertRefused(verifyFinality({ trust: late, proof: chain.message(7) }), 'other-validators')
  assert.deepEqual(trustAfter(chain.setChain(8).links, late).sets.at(-1), withAll.sets.at(-1))
  assertRefused(
    trustCheckpoint({ trust, checkpoint: { ...checkpoint, genesis: '00'.repeat(32) } }),
    'other-chain',
  )
  assertRefused(trustCheckpoint({ trust, checkpoint: { ...checkpoint, from: 10 } }), 'malformed')
  assertRefused(trustCheckpoint({ trust, checkpoint: { ...checkpoint, set: 'AAAA' } }), 'bad-set')
})

test('a checkpoint may have the set of genesis', () => {
  const checkpoint = checkpointAt(trust, { height: 0, id: trust.genesis.hash as never, time: 0 })
  const verdict = trustCheckpoint({ trust, checkpoint })
  assertProven(verdict)
  assertProven(verifyHeaders({ trust: verdict.trust, proof: chain.headers(1, 3) }))
})

test('old keys are outgrown as soon as a quorum of them weighs no more than may lie', () => {
  const after = (changes: readonly Readonly<Record<number, number>>[]) => {
    const other = new HeaderChain()
    for (const powers of changes) other.add({ powers }).add()
    return isOutgrown(trustAfter(other.setChain().links, trustOf(other.genesis)))
  }
  assert.equal(isOutgrown(trust), false)
  assert.equal(after([{ 0: 0, 4: 1 }]), false)
  assert.equal(
    after([
      { 0: 0, 4: 1 },
      { 1: 0, 5: 1 },
    ]),
    true,
  )
  // Growth: three of the first four are no more than may lie among ten.
  assert.equal(after([{ 4: 1, 5: 1, 6: 1, 7: 1, 8: 1 }]), false)
  assert.equal(after([{ 4: 1, 5: 1, 6: 1, 7: 1, 8: 1, 9: 1 }]), true)
})

function hashOf(base64: string): Hash {
  return Buffer.from(trust.sha256(Buffer.from(base64, 'base64'))).toString('hex') as Hash
}

function last(verdict: ReturnType<typeof verifyHeaders>) {
  assertProven(verdict)
  return verdict.block
}
