// The voting rules hold however old a view is. A proposal carries at most 64 certificates and a core keeps the votes of
// 64 views, so these tests go well beyond that.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  aBlock,
  aCoreWithContext,
  aFinalization,
  aNotarization,
  aNullification,
  only,
  proposalsIn,
  type TestCore,
} from '../support/consensus.ts'

/** Validator 0 leads this view. The core is validator 3's, and it leads the view before. */
const late = 140
const below = (view: number) => [...Array(view).keys()]
const oldViews = [0, 1, late - 66, late - 65, late - 64, late - 63, late - 9, late - 2]

function nullified(core: TestCore, views: readonly number[]): TestCore {
  for (const view of views) core.getsCertificate(aNullification(view))
  return core
}

const notarizes = (core: TestCore) => core.votes.filter((vote) => vote.startsWith('notarize'))

describe('a proposal in a late view needs a certificate of every earlier view', () => {
  const cases = {
    'a new block': { block: aBlock({ view: late, leader: 0 }), first: [] },
    'a repeated block': { block: aBlock(), first: [aNotarization(0)] },
  }
  for (const [name, { block, first }] of Object.entries(cases))
    test(name, () => {
      for (const missing of oldViews.slice(first.length)) {
        const core = aCoreWithContext()
        for (const certificate of first) core.getsCertificate(certificate)
        core.getsCertificate(aNotarization(missing, 'B'))
        nullified(
          core,
          below(late).filter((view) => view !== missing && view >= first.length),
        )
        core.getsCheckedProposal({ block, view: late, leader: 0 })
        assert.deepEqual(notarizes(core), [], `without view ${missing}`)
        nullified(core, [missing])
        assert.deepEqual(notarizes(core), [`notarize ${late} A`], `with view ${missing}`)
      }
    })
})

test('a leader repeats the last notarized block however old it is, with at most 64 certificates', () => {
  for (const notarized of oldViews) {
    const core = aCoreWithContext({ leaders: [...Array(late).fill(0), 3] })
    core.getsCertificate(aNotarization(notarized))
    nullified(
      core,
      below(late).filter((view) => view !== notarized),
    )
    assert.deepEqual(proposalsIn(core.said), [`${late} A again`])
    const { justification = [] } = only(core.said, 'sign-proposal')[0]?.proposal ?? {}
    assert.equal(justification.length, Math.min(64, late - notarized))
    assert.deepEqual(
      [justification[0], justification.at(-1)],
      [aNotarization(notarized), aNullification(late - 1)],
    )
  }
})

test('a leader builds no block while the nullification of an old view is missing', () => {
  for (const missing of oldViews) {
    const core = aCoreWithContext({ leaders: [...Array(late).fill(0), 3] })
    core.getsCommitmentsOf([0, 1, 2, 3])
    nullified(
      core,
      below(late).filter((view) => view !== missing),
    )
    assert.deepEqual(only(core.said, 'build-block'), [])
    assert.equal(only(core.getsCertificate(aNullification(missing)), 'build-block').length, 1)
  }
})

test('a validator remembers that it nullified an old view, and finalizes an old notarization only once', () => {
  const core = aCoreWithContext()
  core.getsCommitmentsOf([0, 1, 2])
  core.viewTimerEnds(0)
  core.getsCertificate(aNotarization(1))
  nullified(core, below(late))
  for (const view of [0, 1]) core.getsCertificate(aNotarization(view))
  assert.deepEqual(core.votes, ['nullify 0', 'finalize 1 A'])
})

test('a finalization of an old view ends the height, with the block that was notarized there', () => {
  const core = aCoreWithContext()
  core.getsCheckedProposal({ block: aBlock() })
  core.getsCertificate(aNotarization(0))
  nullified(core, below(late).slice(1))
  assert.deepEqual(only(core.getsCertificate(aFinalization(0)), 'append-block')[0]?.block, aBlock())
})
