import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Attendance, attendanceBlocksMax } from '../../../../../src/node/process/health/attendance.ts'
import type { Contact } from '../../../../../src/node/process/health/presence.ts'
import {
  ownSigning,
  type SigningSources,
  signingOf,
} from '../../../../../src/node/process/health/signing-view.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import type { Block, Finalization } from '../../../../../src/core/types/index.ts'

const inOrder = { halted: undefined, gap: undefined, firstHeight: 10, entries: () => [], earlier: () => [] }

function setOf(powers: number[]) {
  return { powers, thresholds: thresholdsOf(powers, 'byzantine'), set: { validators: [] } }
}

const inContact = (contact: Contact) => ({
  offlineMs: () => undefined,
  contactOf: () => contact,
  stuckAt: () => undefined,
  laggingAt: () => undefined,
})

function sources(
  changes: Partial<SigningSources> & {
    height?: number
    behind?: number
    convicted?: number[]
    waiting?: number[]
  } = {},
) {
  const { height = 9, behind = 0, convicted = [], waiting = [], ...others } = changes
  return {
    replica: {
      bestKnownHeight: height + behind,
      firstHeightOf: (validator: number) => (waiting.includes(validator) ? 12 : undefined),
      forkHeightOf: () => undefined,
      hasSavedBlock: (id: string) => id === 'saved',
      head: { state: { height, convicted: new Set(convicted) } },
      sets: { newest: setOf([1, 1, 1, 1]), next: setOf([1, 1, 1, 1, 0]) },
    },
    validator: 2,
    signing: inOrder,
    signingProblem: undefined,
    attendance: new Attendance(),
    presence: inContact({ kind: 'connected', since: 0 }),
    ...others,
  } as unknown as SigningSources
}

function note(
  attendance: Attendance,
  height: number,
  signers: { leader: number; listed: number[]; voted: number[] },
  powers = [1, 1, 1, 1],
) {
  const commitments = signers.listed.map((validator) => ({ validator }))
  const signatures = signers.voted.map((validator) => ({ validator }))
  const block = { header: { height, leader: signers.leader }, commitments }
  attendance.note(block as unknown as Block, { signatures } as unknown as Finalization, { powers })
}

test('a node says whether its validator signs, else why not', () => {
  const cases: [SigningSources, boolean, string, RegExp][] = [
    [sources(), true, 'signing', /^signing$/],
    [sources({ convicted: [2] }), true, 'convicted', /^signing, but last in the leader order/],
    [
      sources({ signing: { ...inOrder, signerState: 'stands-by' } }),
      true,
      'stands-by',
      /serving another node/,
    ],
    [sources({ signing: { ...inOrder, signerState: 'signer-away' } }), false, 'signer-away', /diseq signer/],
    [
      sources({ signing: { ...inOrder, signerState: 'record-older' } }),
      false,
      'record-older',
      /signing resume/,
    ],
    [sources({ validator: undefined, signing: undefined }), false, 'follows', /not a validator/],
    [sources({ signing: undefined }), false, 'record-missing', /diseq signing resume/],
    [
      sources({ signing: undefined, signingProblem: { code: 'record-older', reason: '' } }),
      false,
      'record-older',
      /is stale/,
    ],
    [
      sources({ signing: { ...inOrder, halted: 'used-elsewhere' }, behind: 5 }),
      false,
      'used-elsewhere',
      /diseq signing resume/,
    ],
    [
      sources({ signing: { ...inOrder, gap: { name: 'a', isDecided: false } } }),
      false,
      'awaits-others',
      /asking the other validators for its previous signatures/,
    ],
    [
      sources({ signing: { ...inOrder, gap: { name: 'a', isDecided: false } }, behind: 1 }),
      false,
      'awaits-others',
      /block 10 is final, but its database ends at block 9; it must catch up first/,
    ],
    [sources({ behind: 2 }), false, 'catching-up', /2 blocks behind/],
    [sources({ behind: 1 }), true, 'signing', /^signing$/],
    [
      sources({ signing: { ...inOrder, firstHeight: 11 } }),
      false,
      'awaits-height',
      /starts signing at block 11, and a quorum of the other validators must be online/,
    ],
  ]
  for (const [given, isSigning, code, words] of cases) {
    const view = ownSigning(given)
    assert.deepEqual([view.isSigning, view.code], [isSigning, code])
    assert.match(view.reason, words)
    if (!isSigning) assert.equal(view.reason.startsWith('not signing: '), code !== 'follows')
  }
})

test('a node that is no validator says what would keep it from signing', () => {
  const obstacle = (signing: object | undefined) =>
    ownSigning(sources({ validator: undefined, signing } as Partial<SigningSources>)).obstacle
  assert.equal(obstacle(inOrder), undefined)
  assert.equal(obstacle({ ...inOrder, firstHeight: 12 }), undefined)
  assert.match(obstacle({ ...inOrder, firstHeight: 14 }) ?? '', /height 14: wait for 2 more blocks/)
  assert.match(
    obstacle({ ...inOrder, gap: { name: 'a', isDecided: false } }) ?? '',
    /asking the other validators for its previous signatures/,
  )
  assert.match(obstacle(undefined) ?? '', /record is missing/)
})

test('another validator counts as absent after sixteen blocks without any signature of it', () => {
  const attendance = new Attendance()
  const codeOf = (height: number) => signingOf(3, sources({ attendance, height })).code
  for (let height = 1; height <= 3; height++)
    note(attendance, height, { leader: 0, listed: [0, 1, 2], voted: [0, 1, 2] })
  assert.equal(codeOf(3), 'unknown')
  note(attendance, 4, { leader: 0, listed: [0, 1], voted: [0, 1, 2] })
  assert.equal(codeOf(4), 'absent')
  note(attendance, 5, { leader: 0, listed: [3], voted: [0, 1, 2] })
  for (let height = 6; height <= 20; height++) note(attendance, height, { leader: 0, listed: [], voted: [0] })
  assert.equal(codeOf(20), 'signing')
  note(attendance, 21, { leader: 0, listed: [], voted: [0] })
  assert.equal(codeOf(21), 'absent')
})

test('a block counts as missed only where it carries neither commitment, vote nor proposal of a validator', () => {
  const attendance = new Attendance()
  note(attendance, 1, { leader: 0, listed: [1], voted: [2] })
  assert.deepEqual(
    [0, 1, 2, 3].map((index) => attendance.missedBy(index)),
    [0, 0, 0, 1],
  )
  assert.deepEqual(
    [0, 3].map((index) => attendance.lastSignedBy(index)),
    [1, undefined],
  )
  for (let height = 2; height <= attendanceBlocksMax + 1; height++)
    note(attendance, height, { leader: 3, listed: [], voted: [] })
  assert.deepEqual(
    [attendance.blockCount, attendance.missedBy(0)],
    [attendanceBlocksMax, attendanceBlocksMax],
  )
})

test('a validator misses no blocks from before it joined', () => {
  const attendance = new Attendance()
  const signers = { leader: 0, listed: [0, 1, 2], voted: [0, 1, 2] }
  for (let height = 1; height <= 50; height++) note(attendance, height, signers, [1, 1, 1])
  const seen = (height: number) => [
    attendance.missedBy(3),
    signingOf(3, sources({ attendance, height })).code,
  ]
  assert.deepEqual(seen(50), [0, 'unknown'])
  for (let height = 51; height <= 53; height++) note(attendance, height, signers)
  assert.deepEqual(seen(53), [3, 'unknown'])
  note(attendance, 54, signers)
  assert.deepEqual(seen(54), [4, 'absent'])
  note(attendance, 55, { ...signers, voted: [3] })
  assert.deepEqual(seen(55), [4, 'signing'])
})

test('a validator that is away is said to be, though no block was made since', () => {
  const presence = {
    ...inContact({ kind: 'through-others' }),
    offlineMs: (validator: number) => (validator === 1 ? 40_400 : undefined),
  }
  const attendance = new Attendance()
  note(attendance, 9, { leader: 0, listed: [0, 1, 2, 3], voted: [0, 1, 3] })
  const seen = sources({ attendance, presence })
  assert.deepEqual(signingOf(1, seen), { isSigning: false, code: 'absent', reason: 'offline for 40 s' })
  assert.equal(signingOf(3, seen).isSigning, true)
})

test('a validator that replies that it is recovering does not count as signing, whatever old blocks show', () => {
  const attendance = new Attendance()
  note(attendance, 9, { leader: 0, listed: [0, 1, 2, 3], voted: [0, 1, 2, 3] })
  const codesWith = (awaited: number[]) => {
    const given = sources({ attendance })
    Object.assign(given.replica, { recovery: { awaited, recovering: [3] } })
    return [1, 3].map((validator) => signingOf(validator, given).code)
  }
  assert.deepEqual(codesWith([1, 3]), ['signing', 'awaits-others'])
  assert.deepEqual(codesWith([]), ['signing', 'signing'])
})

test('a validator names those whom it waits for, and the command where only its operator can decide', () => {
  const gap = { name: 'a', isDecided: false }
  const waiting = (
    awaited: number[],
    needsDecision = false,
    signing: object = inOrder,
    recovering: number[] = [],
  ) => {
    const given = sources({ signing } as Partial<SigningSources>)
    const validators = [{ name: 'one' }, { name: 'two' }, { name: 'three' }]
    const sets = { ...given.replica.sets, newest: { set: { validators } } }
    const recovery = { awaited, recovering, needsDecision }
    return ownSigning({
      ...given,
      replica: { ...given.replica, sets, recovery },
    } as unknown as SigningSources)
  }
  assert.equal(waiting([]).code, 'signing')
  const besideThree = (awaited: number[], needsDecision: boolean) =>
    waiting(awaited, needsDecision, { ...inOrder, gap }, [2]).reason
  assert.match(besideThree([2], false), /three is recovering too; check again in two minutes$/)
  assert.match(
    besideThree([2], true),
    /three is recovering too, so one of you must go first; if no node.*--now/,
  )
  assert.match(besideThree([1, 2], true), /and two cannot report .* if they will not return/)
  assert.equal(waiting([1, 2]).reason, 'not signing: it is asking two and three for its previous signatures')
  assert.match(
    waiting([2], true, { ...inOrder, gap }).reason,
    /three cannot report its previous signatures.*resume --now/,
  )
  assert.match(
    waiting([], true, { ...inOrder, gap }).reason,
    /no other validator can report its previous signatures; if no node has a block after 9 and no other process is using this key, stop this node/,
  )
})

test('a validator says that blocks which it signed are nowhere to be had', () => {
  const codeOf = (powers: number[], kind: string, height: number, behind = 0, blockId = 'lost') => {
    const entries = () => [{ subject: { kind, height, blockId } }]
    const given = sources({
      behind,
      validator: 0,
      signing: { ...inOrder, entries, earlier: entries } as never,
    })
    Object.assign(given.replica.sets, { next: setOf(powers), newest: setOf(powers) })
    return ownSigning(given).code
  }
  assert.equal(codeOf([1], 'finalize', 9), 'signing')
  assert.equal(codeOf([1], 'proposal', 10), 'signing')
  assert.equal(codeOf([1], 'notarize', 10), 'blocks-missing')
  assert.equal(codeOf([1], 'finalize', 10), 'blocks-missing')
  assert.equal(codeOf([1], 'finalize', 10, 0, 'saved'), 'signing')
  assert.equal(codeOf([1], 'finalize', 11, 0, 'saved'), 'blocks-missing')
  assert.equal(codeOf([1, 1, 1], 'finalize', 10), 'signing')
  assert.equal(codeOf([1, 1, 1], 'pool-commitment', 11), 'signing')
  assert.equal(codeOf([1, 1, 1], 'notarize', 11), 'blocks-missing')
  assert.equal(codeOf([1, 1, 1], 'notarize', 11, 1), 'signing')
})

test('a running standby reports the blocks that only its signer knows of', () => {
  const lost = { isRebuilding: () => false, signerHeight: 12 }
  const { code, reason } = ownSigning(sources({ lost }))
  assert.equal(code, 'blocks-missing')
  assert.match(
    reason,
    /signed up to block 12, but its database ends at block 9; start a node that has the chain/,
  )
  assert.equal(ownSigning(sources({ lost, behind: 3 })).code, 'catching-up')
})

test('an override is not advised while blocks are known to be missing', () => {
  const reasonOf = (gap: object, changes: object = {}) => {
    const given = sources({ signing: { ...inOrder, gap: { name: 'a', ...gap } }, ...changes })
    const recovery = { awaited: [], recovering: [], needsDecision: true }
    return ownSigning({ ...given, replica: { ...given.replica, recovery } } as SigningSources).reason
  }
  assert.match(reasonOf({ unsignedFrom: 10 }), /resume --now/)
  for (const reason of [reasonOf({ unsignedFrom: 13 }), reasonOf({}, { lost: { signerHeight: 12 } })]) {
    assert.match(reason, /block 12, but its database ends at block 9; .*"No other node has the blocks"/)
    assert.doesNotMatch(reason, /--now/)
  }
})

test('a validator with a lost record names the way out when only absent validators have not answered', () => {
  const reasonOf = (awaited: number[], offlineMs: number, isDecided = false) => {
    const signing = { ...inOrder, gap: { name: 'a', isDecided } }
    const given = sources({ signing, presence: { offlineMs: () => offlineMs } } as Partial<SigningSources>)
    const validators = ['anna', 'ben', 'cleo', 'dan'].map((name) => ({ name, power: 1 }))
    const sets = { newest: { set: { validators } } }
    const replica = { ...given.replica, sets, recovery: { awaited, recovering: [], needsDecision: false } }
    return ownSigning({ ...given, replica } as unknown as SigningSources).reason
  }
  assert.match(reasonOf([3], 10_000), /it is asking dan for its previous signatures$/)
  assert.match(reasonOf([3], 10_001), /dan cannot report its previous signatures.*resume --now/)
  assert.match(reasonOf([0, 1, 3], 10_001), /it is asking anna, ben, and dan for its previous signatures$/)
  assert.match(reasonOf([3], 10_001, true), /which may take a minute$/)
  assert.match(reasonOf([], 0), /which may take a minute$/)
})

test('a validator names the way out when the others cannot make the blocks before its first one', () => {
  const reasonOf = (powers: number[], away?: number, newest = powers) => {
    const presence = { offlineMs: (each: number) => (each === away ? 10_001 : undefined) }
    const given = sources({ validator: 0, signing: { ...inOrder, firstHeight: 13 }, presence })
    Object.assign(given.replica.sets, { next: setOf(powers), newest: setOf(newest) })
    return ownSigning(given).reason
  }
  assert.match(reasonOf([1, 1, 1, 1]), /must be online to produce the earlier blocks/)
  assert.match(reasonOf([1, 1, 1, 1], 3), /too few other validators are online.*"diseq signing resume --now"/)
  assert.match(reasonOf([1, 1, 1]), /too few other validators are online.*"diseq signing resume"/)
  assert.match(reasonOf([1, 1, 1], undefined, [1, 1, 1, 1]), /too few.*"diseq signing resume --now"/)
  assert.match(reasonOf([1]), /too few other validators are online.*"diseq signing resume --now"/)
})

test('a node with a signer sends its operator to the signer’s home', () => {
  const reasonOf = (signing: object) => ownSigning(sources({ signing } as Partial<SigningSources>)).reason
  const halted = { ...inOrder, halted: 'used-elsewhere' }
  assert.match(reasonOf(halted), /stop this node, run/)
  assert.match(
    reasonOf({ ...halted, signerState: undefined }),
    /stop the signer and any node that shares its home, run/,
  )
})

test('blocks that a validator missed while it was away do not count when it is back', () => {
  const attendance = new Attendance()
  const presence = inContact({ kind: 'connected', since: 20 })
  const codes: string[] = []
  for (let height = 1; height <= 24; height++) {
    note(attendance, height, { leader: 0, listed: [0, 1, 2], voted: height === 1 ? [3] : [] })
    codes[height] = signingOf(3, sources({ attendance, height, presence })).code
  }
  assert.deepEqual([codes[20], codes[23], codes[24]], ['unknown', 'unknown', 'absent'])
})

test('old blocks do not show that a validator signs: neither one that has left, nor one that was never seen', () => {
  const attendance = new Attendance()
  note(attendance, 9, { leader: 0, listed: [0, 1, 3, 4], voted: [0, 1, 3, 4] })
  assert.equal(signingOf(4, sources({ attendance })).reason, 'not signing: it is no longer a validator')
  assert.equal(signingOf(3, sources({ attendance, presence: inContact({ kind: 'unseen' }) })).code, 'unknown')
})

test('validators that wait for their first heights do not count on each other to produce the earlier blocks', () => {
  const signing = { ...inOrder, firstHeight: 12 }
  assert.match(ownSigning(sources({ signing })).reason, /a quorum of the other validators/)
  assert.match(
    ownSigning(sources({ signing, waiting: [1] })).reason,
    /too few other validators.*resume --now/,
  )
  assert.equal(signingOf(1, sources({ waiting: [1] })).reason, 'not signing: it starts signing at block 12')
})

test('a validator that has another block, or stays behind, does not count as signing', () => {
  const given = sources()
  const forked = signingOf(1, { ...given, replica: { ...given.replica, forkHeightOf: () => 2 } })
  assert.deepEqual([forked.isSigning, forked.code], [false, 'forked'])
  assert.match(forked.reason, /its block 2 differs from this node's/)
  const behind = signingOf(1, { ...given, presence: { ...given.presence, laggingAt: () => 3 } })
  assert.deepEqual([behind.isSigning, behind.code], [false, 'catching-up'])
})
