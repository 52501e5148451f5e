// Protocol §8: the rules of the synchronous fault model, one by one with a clock of the test's own, and then all of
// them against Byzantine validators that plan every hand-over. D is 1,000 ms. Five validators: f is 2, a quorum 3, a strong
// one 4. To repeat one schedule: SCHEDULE=17 node --test test/protocol/synchronous.test.ts
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { step } from '../../src/core/consensus/index.ts'
import { thresholdsOf } from '../../src/core/quorum/index.ts'
import {
  aBlock,
  aCertificate,
  aPoolCommitment,
  aProposal,
  aVote,
  only,
  proposalsIn,
  timersIn,
  votesIn,
} from '../support/consensus.ts'
import { deltaMs, SynchronousCore } from '../support/voting/synchronous-core.ts'
import { runSynchronousHeight } from '../support/voting/synchronous-search.ts'

const { SCHEDULE: wanted } = process.env
const plain = [0, 1, 2]
const strong = [0, 1, 2, 3]
const votes = (core) => votesIn(core.said)

describe('thresholds', () => {
  test('are more than half, and for a strong notarization just over three quarters', () => {
    for (const [count, quorum, strongPower] of [
      [3, 2, 3],
      [4, 3, 3],
      [5, 3, 4],
      [7, 4, 6],
    ]) {
      const found = thresholdsOf(Array(count).fill(1), 'synchronous')
      assert.deepEqual([found.quorum, found.strong, found.lyingMax], [quorum, strongPower, found.faultyMax])
    }
  })
})

describe('V2s', () => {
  test('finalizes a strong notarization at once, and a plain one 2D after it came', () => {
    const quick = new SynchronousCore()
    quick.getsCertificate({ signers: strong })
    assert.deepEqual(votes(quick), ['finalize 0 A'])
    const slow = new SynchronousCore()
    slow.getsCertificate({ signers: plain })
    slow.at(2 * deltaMs - 1)
    assert.deepEqual(votes(slow), [])
    slow.at(2 * deltaMs)
    assert.deepEqual(votes(slow), ['finalize 0 A'])
    assert.equal(slow.state.view, 1, 'V6s: the view then ends')
  })

  test('takes signatures of votes and certificates together', () => {
    const core = new SynchronousCore()
    core.getsCertificate({ signers: plain })
    const outputs = core.gets({ kind: 'vote', vote: aVote({ validator: 3 }) })
    assert.deepEqual(votes(core), ['finalize 0 A'])
    const [forwarded] = only(outputs, 'forward-certificate')
    assert.equal(forwarded?.certificate.signatures.length, 4, 'V8s: a strong one is passed on again')
  })

  test('finalizes no plain notarization beside another proposal or notarization of the view', () => {
    for (const other of ['proposal', 'certificate']) {
      const core = new SynchronousCore()
      core.getsCertificate({ signers: plain })
      core.at(1_900)
      if (other === 'proposal') core.getsProposal({ name: 'B' })
      else core.getsCertificate({ signers: plain, block: 'B' })
      core.at(5_000)
      assert.deepEqual(
        votes(core).filter((vote) => vote.startsWith('finalize')),
        [],
        other,
      )
    }
  })

  test('finalizes nothing when 2D are over, counted from arrival and not from when the height began', () => {
    for (const [waitedMs, expected] of [
      [1_999, ['finalize 0 A']],
      [2_000, []],
    ]) {
      const core = new SynchronousCore()
      core.gets({ kind: 'certificate', certificate: aCertificate({ height: 2, signers: strong }) })
      core.at(waitedMs)
      core.startsHeight(2)
      assert.deepEqual(votes(core), expected, `${waitedMs} ms`)
    }
  })

  test('counts from the arrival of a certificate, even if buffered votes before it complete the same one', () => {
    for (const [voters, signers] of [
      [plain, strong],
      [strong, plain],
      [strong, strong],
    ])
      for (const [waitedMs, expected] of [
        [1_999, ['finalize 0 A']],
        [2_000, []],
      ]) {
        const core = new SynchronousCore()
        for (const validator of voters) core.gets({ kind: 'vote', vote: aVote({ height: 2, validator }) })
        core.getsCertificate({ height: 2, signers })
        core.at(waitedMs)
        core.startsHeight(2)
        assert.deepEqual(votes(core), expected, `${voters} and ${signers}, ${waitedMs} ms`)
      }
  })

  test('counts from the start of the height for a notarization that only buffered votes complete', () => {
    const core = new SynchronousCore()
    for (const validator of plain) core.gets({ kind: 'vote', vote: aVote({ height: 2, validator }) })
    core.at(5_000)
    assert.equal(only(core.startsHeight(2), 'forward-certificate').length, 1)
    core.at(6_999, { kind: 'woken' })
    assert.deepEqual(votes(core), [])
    core.at(7_000)
    assert.deepEqual(votes(core), ['finalize 0 A'])
  })

  test('finalizes one block of a height', () => {
    const core = new SynchronousCore()
    core.getsCertificate({ signers: strong })
    core.at(100)
    core.getsCertificate({ signers: strong, view: 1, block: 'B' })
    assert.deepEqual(votes(core), ['finalize 0 A'])
  })
})

describe('V1s', () => {
  const atView1 = () => {
    const core = new SynchronousCore()
    core.getsCommitments()
    return core
  }

  test('is silent for 2D in a later view', () => {
    const core = atView1()
    core.getsCertificate({ kind: 'nullification' })
    core.getsProposal({ name: 'B', view: 1 })
    core.at(1_999)
    assert.deepEqual(votes(core), [])
    core.at(2_000)
    assert.deepEqual(votes(core), ['notarize 1 B'])
  })

  test('votes for nothing below the highest notarization that had come by then', () => {
    for (const [arrivedMs, expected] of [
      [2_000, []],
      [2_001, ['notarize 1 B']],
    ]) {
      const core = atView1()
      core.getsCertificate({ kind: 'nullification' })
      if (arrivedMs <= 2_000) core.at(arrivedMs - 1)
      if (arrivedMs <= 2_000) core.getsCertificate({ signers: plain })
      core.getsProposal({ name: 'B', view: 1 })
      core.at(2_000)
      if (arrivedMs > 2_000) core.at(arrivedMs)
      if (arrivedMs > 2_000) core.getsCertificate({ signers: plain })
      assert.deepEqual(
        votes(core).filter((vote) => vote.startsWith('notarize')),
        expected,
        `${arrivedMs} ms`,
      )
    }
  })

  test('votes for no block of a view in which another one is notarized', () => {
    const core = atView1()
    core.getsCertificate({ signers: plain, block: 'B' })
    core.getsProposal()
    assert.deepEqual(votes(core), [])
  })
})

test('V6s leaves a view 2D after its first notarization came', () => {
  const core = new SynchronousCore()
  core.getsCertificate({ signers: plain })
  core.at(1_999, { kind: 'woken' })
  assert.equal(core.state.view, 0)
  core.at(2_000)
  assert.equal(core.state.view, 1)
})

test('K3s makes a commitment, also an empty one, on votes of power > f', () => {
  const core = new SynchronousCore()
  const asked = () => only(core.said, 'make-commitment').map(({ evenIfEmpty }) => evenIfEmpty)
  for (const validator of [0, 1]) core.gets({ kind: 'vote', vote: aVote({ validator }) })
  assert.deepEqual(asked(), [])
  core.gets({ kind: 'vote', vote: aVote({ validator: 2 }) })
  assert.deepEqual(asked(), [true])
})

test('V4s nullifies the first view at the roll-call if no commitment of its leader has come', () => {
  for (const [collected, expected] of [
    [[1, 2, 4], ['nullify 0']],
    [[0, 1, 4], []],
  ]) {
    const core = new SynchronousCore()
    core.getsCommitments(collected)
    core.at(1_999, { kind: 'woken' })
    assert.deepEqual(votes(core), [])
    core.at(2_000)
    assert.deepEqual(votes(core), expected)
  }
})

test('V4s nullifies a later view after 2D at the earliest, so that nobody is led past the one before', () => {
  const core = new SynchronousCore()
  core.getsCertificate({ signers: plain })
  core.at(2_000)
  core.gets({ kind: 'vote', vote: aVote({ kind: 'nullify', view: 1, validator: 1 }) })
  core.at(3_999)
  assert.deepEqual(votes(core), ['finalize 0 A'])
  core.at(4_000)
  assert.deepEqual(votes(core), ['finalize 0 A', 'nullify 1'])
})

describe('V9s', () => {
  test('gives a view more time after one whose notarization came too late, and not after another', () => {
    for (const [isLate, expected] of [
      [true, ['view 0 growth 0', 'view 1 growth 1']],
      [false, ['view 0 growth 0', 'view 1 growth 0']],
    ]) {
      const core = new SynchronousCore()
      core.getsCommitments()
      if (isLate) core.gets({ kind: 'timer', timer: { kind: 'view', height: 1, view: 0 } })
      core.getsCertificate({ signers: plain })
      core.at(2 * deltaMs)
      assert.equal(core.state.view, 1)
      assert.deepEqual(
        timersIn(core.said).filter((timer) => timer.startsWith('view')),
        expected,
      )
    }
  })
})

describe('V1c', () => {
  test('votes at once for a block with the commitments of all, else from the roll-call on', () => {
    const complete = new SynchronousCore()
    complete.getsCommitments()
    complete.getsProposal()
    assert.deepEqual(votes(complete), ['notarize 0 A'])
    const lacking = new SynchronousCore()
    lacking.getsCommitments([0, 1, 2, 4])
    lacking.getsProposal({ attached: [0, 1, 2, 4] })
    lacking.at(1_999)
    assert.deepEqual(votes(lacking), [])
    lacking.at(2_000)
    assert.deepEqual(votes(lacking), ['notarize 0 A'])
  })

  test('calls the roll of each height anew', () => {
    const core = new SynchronousCore()
    core.getsCommitments()
    core.at(1_000)
    core.startsHeight(2)
    core.getsCommitments([0, 1, 2, 4], 2)
    core.getsProposal({ height: 2, attached: [0, 1, 2, 4] })
    core.at(2_999)
    assert.deepEqual(votes(core), [])
    core.at(3_000)
    assert.deepEqual(votes(core), ['notarize 0 A'])
  })

  test('refuses a block without a commitment that had come at the roll-call', () => {
    for (const [arrivedMs, expected] of [
      [2_000, []],
      [2_001, ['notarize 0 A']],
    ]) {
      const core = new SynchronousCore()
      core.getsCommitments([0, 1, 4])
      core.at(arrivedMs - 1)
      core.at(arrivedMs)
      core.getsCommitments([3])
      core.getsProposal({ attached: [0, 1, 4] })
      assert.deepEqual(votes(core), expected, `${arrivedMs} ms`)
    }
  })
})

describe('P1s and P2s', () => {
  test('the first leader proposes at once with all commitments, else after 4D', () => {
    const builds = (core) => only(core.said, 'build-block').length
    const complete = new SynchronousCore({ self: 0 })
    complete.getsCommitments()
    assert.equal(builds(complete), 1)
    const lacking = new SynchronousCore({ self: 0 })
    lacking.getsCommitments([0, 1, 2])
    lacking.at(3_999)
    assert.equal(builds(lacking), 0)
    lacking.at(4_000)
    assert.equal(builds(lacking), 1)
  })

  test('a later leader waits for 4D and repeats the block of the highest rank', () => {
    const core = new SynchronousCore({ self: 2 })
    core.getsCertificate({ signers: plain, block: 'B' })
    core.getsCertificate({ signers: strong })
    core.getsCertificate({ kind: 'nullification', view: 1 })
    core.at(3_999)
    assert.deepEqual(proposalsIn(core.said), [])
    core.at(4_000)
    assert.deepEqual(proposalsIn(core.said), ['2 A again'])
  })
})

describe('V8s', () => {
  test('passes on the first two proposals of a view without their blocks, and no third', () => {
    const core = new SynchronousCore()
    const passed = ['A', 'A', 'B', 'C'].map(
      (name) => only(core.getsProposal({ name }), 'forward-statement').length,
    )
    assert.deepEqual(passed, [1, 0, 1, 0])
    const [{ statement }] = only(core.said, 'forward-statement')
    assert.equal(statement.proposal.block, undefined)
  })

  test('passes on each certificate once', () => {
    const core = new SynchronousCore()
    for (const kind of ['notarization', 'nullification', 'finalization']) {
      const count = () => only(core.getsCertificate({ kind }), 'forward-certificate').length
      assert.deepEqual([count(), count()], [1, 0], kind)
    }
  })

  test('passes on frames of later heights when they come', () => {
    const core = new SynchronousCore()
    const certificate = aCertificate({ height: 30 })
    assert.equal(only(core.gets({ kind: 'certificate', certificate }), 'forward-certificate').length, 1)
    assert.equal(only(core.gets({ kind: 'certificate', certificate }), 'forward-certificate').length, 0)
    const commitment = aPoolCommitment({ validator: 1, height: 20 })
    assert.equal(only(core.gets({ kind: 'pool-commitment', commitment }), 'forward-statement').length, 1)
  })

  test('a validator signs no vote for a block of a height that others have left', () => {
    const core = new SynchronousCore()
    core.getsCommitments()
    core.gets({ kind: 'certificate', certificate: aCertificate({ height: 2 }) })
    core.getsProposal()
    core.getsCertificate({ signers: strong })
    assert.deepEqual(votes(core), [])
  })

  test('a validator that may have missed frames of a height takes itself for away in it', () => {
    const core = new SynchronousCore()
    core.gets({ kind: 'certificate', certificate: aCertificate({ height: 40 }) })
    assert.deepEqual(only(core.startsHeight(2), 'away').length, 1)
    core.getsCertificate({ height: 2, signers: strong })
    assert.deepEqual(votes(core), [])
  })

  test('keeps a few votes of each validator for the next height, however many it signs', () => {
    const core = new SynchronousCore()
    const sizes = [10, 1_000].map((count) => {
      for (let at = 0; at < count; at += 1)
        core.gets({ kind: 'vote', vote: aVote({ height: 2, validator: 1, block: `${at}` }) })
      const { inputs, versions } = core.state.synchrony.kept.get(2)
      return [inputs.length, versions.size]
    })
    assert.deepEqual(sizes, [
      [8, 9],
      [8, 9],
    ])
  })
})

describe('A1', () => {
  test('signs no vote for a block before 2D after it was back, and finalizes nothing that came until then', () => {
    const core = new SynchronousCore({ isPresent: false })
    core.getsCommitments()
    core.getsProposal()
    core.gets({ kind: 'back' })
    core.at(1_000)
    core.getsCertificate({ signers: strong })
    core.at(1_999)
    assert.deepEqual(votes(core), [])
    core.at(2_000)
    assert.deepEqual(votes(core), ['notarize 0 A'])
    core.at(2_500)
    core.getsCertificate({ signers: strong, view: 1 })
    assert.deepEqual(votes(core), ['notarize 0 A', 'finalize 1 A'])
  })

  test('finalizes nothing that was buffered until then, even if votes before it complete a notarization', () => {
    const block = aBlock({ height: 2 })
    for (const input of [
      { kind: 'proposal', proposal: aProposal({ block }) },
      { kind: 'certificate', certificate: aCertificate({ height: 2, signers: strong }) },
    ])
      for (const [arrivedMs, expected] of [
        [2_000, []],
        [2_001, ['finalize 0 A']],
      ]) {
        const core = new SynchronousCore({ isPresent: false })
        core.gets({ kind: 'back' })
        for (const validator of strong) core.gets({ kind: 'vote', vote: aVote({ height: 2, validator }) })
        core.at(arrivedMs, input)
        core.at(2_500)
        core.startsHeight(2)
        assert.deepEqual(votes(core), expected, `${input.kind} at ${arrivedMs} ms`)
      }
  })

  test('a validator that starts its height over is away, because it has lost the times of arrival', () => {
    const core = new SynchronousCore()
    core.getsCertificate({ signers: plain })
    core.at(1_900)
    assert.deepEqual(only(core.startsHeight(1), 'away'), [{ kind: 'away', reason: 'height-restarted' }])
    core.at(3_000)
    core.getsCertificate({ signers: strong })
    assert.deepEqual(votes(core), [])
  })

  test('a timer that ends more than D/4 late shows a pause', () => {
    for (const [lateMs, expected] of [
      [250, ['finalize 0 A']],
      [251, []],
    ]) {
      const core = new SynchronousCore()
      core.getsCertificate({ signers: plain })
      core.said.push(...step(core.state, { kind: 'woken' }, 2_000 + lateMs))
      assert.deepEqual(votes(core), expected, `${lateMs} ms late`)
      assert.equal(only(core.said, 'away').length, expected.length === 0 ? 1 : 0)
    }
  })
})

test('X1, X2, J1s: reports what cannot be', () => {
  const core = new SynchronousCore()
  core.gets({ kind: 'vote', vote: aVote({ kind: 'finalize', validator: 1 }) })
  const outputs = core.gets({
    kind: 'vote',
    vote: aVote({ kind: 'finalize', validator: 1, view: 2, block: 'B' }),
  })
  assert.equal(only(outputs, 'evidence').length, 1)
  core.getsCertificate({ view: 1, block: 'B', signers: plain })
  assert.equal(only(core.getsCertificate({ kind: 'finalization' }), 'impossible').length, 1)
  const [fork] = only(core.getsCertificate({ kind: 'finalization', view: 1, block: 'B' }), 'fork')
  assert.deepEqual(
    fork.finalizations.map(({ view }) => view),
    [0, 1],
  )
})

test('no schedule of Byzantine validators that plan every hand-over breaks a promise', () => {
  const seeds = wanted === undefined ? Array.from({ length: 1_000 }, (_, at) => at + 1) : [Number(wanted)]
  const trace = wanted === undefined ? undefined : console.log
  for (const seed of seeds)
    assert.equal(runSynchronousHeight(seed, { trace }).broken, undefined, `SCHEDULE=${seed}`)
})
