import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { maxValidators, setOfGenesis } from '../../../../src/core/codec/index.ts'
import { differenceOf } from '../../../../src/state/membership/difference.ts'
import { proposeChange } from '../../../../src/state/membership/propose.ts'
import type { Validator, ValidatorSet } from '../../../../src/core/types/index.ts'
import { aValidator, genesisOf } from '../../../support/set-changes.ts'

const set = setOfGenesis(genesisOf([1, 1, 1, 1]))

function propose(changes: Partial<Parameters<typeof proposeChange>[0]>) {
  return proposeChange({ set, added: [], powers: [], until: 9, ...changes })
}

const powersOf = ({ validators }: { validators: readonly Validator[] }) =>
  validators.map(({ power }) => power)

test('incoming validators go to the end, outgoing validators keep their place, and powers change', () => {
  const request = propose({
    added: [aValidator(4, 2)],
    powers: [
      { who: 'person 1', power: 0 },
      { who: '2', power: 3 },
    ],
  })
  assert.deepEqual(powersOf(request), [1, 0, 3, 1, 2])
  assert.deepEqual([request.number, request.until, request.limits], [1, 9, set.limits])
})

test('an incoming validator cannot have a name that commands would take for something else', () => {
  for (const name of ['1', 'Self'])
    assert.throws(() => propose({ added: [{ ...aValidator(4), name }] }), /name cannot be/)
})

test('who comes back gets the old place, with the old name', () => {
  const left = {
    ...set,
    validators: set.validators.map((known, at) => (at === 1 ? { ...known, power: 0 } : known)),
  }
  const request = propose({ set: left, added: [{ ...aValidator(1, 5), name: 'renamed' }] })
  assert.deepEqual(powersOf(request), [1, 5, 1, 1])
  assert.equal(request.validators[1]?.name, 'person 1')
})

describe('a request is refused by name', () => {
  const named = (name: string, at: number) => ({ ...aValidator(at), name })
  const twins: ValidatorSet = { ...set, validators: [named('anna', 0), named('anna', 1), named('carl', 2)] }
  const cases: [string, () => unknown, RegExp][] = [
    [
      'an unknown name',
      () => propose({ powers: [{ who: 'nobody', power: 0 }] }),
      /no validator has this name/,
    ],
    [
      'an index beyond the roll',
      () => propose({ powers: [{ who: '4', power: 0 }] }),
      /the highest index is 3/,
    ],
    [
      'a name of two',
      () => propose({ set: twins, powers: [{ who: 'anna', power: 0 }] }),
      /0 and 1 .* use the index/,
    ],
    [
      'a validator twice',
      () => propose({ powers: ['0', 'person 0'].map((who) => ({ who, power: 0 })) }),
      /listed more than once/,
    ],
    ['one that is there', () => propose({ added: [aValidator(1)] }), /already a validator/],
    [
      'one with a key of another',
      () => propose({ added: [{ ...aValidator(9), nodeKey: aValidator(1).nodeKey }] }),
      /shares a key with/,
    ],
    ['no change', () => propose({ powers: [{ who: '0', power: 1 }] }), /change nothing/],
    [
      'nobody left',
      () => propose({ powers: ['0', '1', '2', '3'].map((who) => ({ who, power: 0 })) }),
      /no validators would remain/,
    ],
  ]
  for (const [name, make, reason] of cases)
    test(name, () => assert.throws(make, { code: 'contradiction', message: reason }))

  test('more validators than possible', () => {
    const key = (at: number) => at.toString(16).padStart(64, '0')
    const added = Array.from({ length: maxValidators - 3 }, (_, at) => {
      const keys = { votingKey: key(at), vrfKey: key(at), nodeKey: key(at) }
      return { ...aValidator(0), ...keys } as unknown as Validator
    })
    assert.throws(() => propose({ added }), /257 validators, but the maximum is 256/)
    assert.equal(propose({ added: added.slice(1) }).validators.length, 256)
  })
})

test('a name that looks like an index is refused, and a peer id finds the validator', () => {
  const numbered = { ...set, validators: set.validators.map((known) => ({ ...known, name: '0' })) }
  const without = (who: string) => powersOf(propose({ set: numbered, powers: [{ who, power: 0 }] }))
  assert.throws(() => without('0'), /both an index and the name/)
  assert.deepEqual(without(aValidator(0).peerId), [0, 1, 1, 1])
})

test('the difference tells who comes and goes, and how much may fail', () => {
  const request = propose({
    added: [aValidator(4)],
    powers: [
      { who: '0', power: 0 },
      { who: '1', power: 4 },
    ],
  })
  const { changed, before, after, warnings } = differenceOf(set, request, 'byzantine')
  assert.deepEqual(
    changed.map(({ index, kind }) => [index, kind]),
    [
      [0, 'leaves'],
      [1, 'more power'],
      [4, 'joins'],
    ],
  )
  assert.deepEqual(before, { memberCount: 4, powerTotal: 4, quorum: 3, faultyMax: 1 })
  assert.deepEqual(after, { memberCount: 4, powerTotal: 7, quorum: 5, faultyMax: 2 })
  assert.deepEqual(warnings, [])
})

test('it doubts where less may fail, and where incoming validators alone could stop the chain', () => {
  const smaller = differenceOf(set, propose({ powers: [{ who: '0', power: 0 }] }), 'byzantine')
  assert.equal(smaller.warnings.length, 1)
  assert.match(smaller.warnings[0] ?? '', /tolerated faulty voting power drops from 1 to 0/)
  const young = differenceOf(set, propose({ added: [aValidator(4), aValidator(5)] }), 'byzantine')
  assert.match(young.warnings.join(), /incoming validators have voting power 2, more than the tolerated 1/)
})
