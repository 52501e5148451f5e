// Who succeeds a validator (protocol C9).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rotationsOf, Succession } from '../../../../src/state/membership/succession.ts'
import type { PeerId, ValidatorSet } from '../../../../src/core/types/index.ts'
import { fc } from '../../../support/fast-check.ts'

/** Each set is a list of its keys, such as `dan1`, whose letters are the name. */
function setsOf(...history: string[]): ValidatorSet[] {
  const registry: string[] = []
  return history.map((line, number) => {
    const members = line.split(' ')
    registry.push(...members.filter((key) => !registry.includes(key)))
    const validators = registry.map((key) => ({
      name: key.replace(/\d+$/, ''),
      peerId: key,
      power: members.includes(key) ? 1 : 0,
    }))
    return { number, validators } as unknown as ValidatorSet
  })
}

function successionOf([first, ...later]: readonly ValidatorSet[]): Succession {
  assert(first !== undefined)
  const succession = new Succession(first)
  for (const set of later) succession.note(set)
  return succession
}

function fateOf(key: string, sets: readonly ValidatorSet[]): string {
  const fate = successionOf(sets).operators.get(key as PeerId)
  return `${fate?.validator.peerId} ${fate?.state}`
}

const cases: Record<string, [history: string[], fateOfDan1: string]> = {
  'follows two rotations': [['a dan1', 'a dan2', 'a b dan2', 'a b dan3'], 'dan3 current'],
  'follows a rotation that comes with other changes': [['a b dan1', 'a c dan2'], 'dan2 current'],
  'ends with the removal of the new keys': [['a dan1', 'a dan2', 'a'], 'dan2 left'],
  'does not pass to a later validator of the same name': [['a dan1', 'a', 'a dan2'], 'dan1 left'],
  'does not pass to a namesake that joined earlier': [['a dan1', 'a dan1 dan2', 'a dan2'], 'dan1 left'],
  'does not pass to another name': [['a dan1', 'a eve'], 'dan1 left'],
  'does not choose between two incoming namesakes': [['a dan1', 'a dan2 dan3'], 'dan1 left'],
  'does not merge two outgoing namesakes': [['a dan1 dan2', 'a dan3'], 'dan1 left'],
  'returns with the same keys': [['a dan1', 'a', 'a dan1'], 'dan1 current'],
  'follows a rotation back and forth': [['a dan1', 'a dan2', 'a dan1', 'a dan2'], 'dan2 current'],
}

for (const [title, [history, fate]] of Object.entries(cases))
  test(`ownership ${title}`, () => assert.equal(fateOf('dan1', setsOf(...history)), fate))

test('validators without a name never succeed each other', () => {
  const [before, after] = setsOf('a 1', 'a 2') as [ValidatorSet, ValidatorSet]
  assert.equal(rotationsOf(before.validators, after.validators).size, 0)
})

test('a gap between the known sets is not taken for a rotation', () => {
  const sets = setsOf('a dan1', 'a', 'a dan2')
  assert.equal(fateOf('dan1', sets.toSpliced(1, 1)), 'dan1 unknown')
})

test('forged older sets cannot hand an entry to a validator of another name', () => {
  const sets = [...setsOf('a dan1', 'a dan2'), ...setsOf('a dan1', 'a eve', 'a eve b').slice(2)]
  assert.equal(fateOf('dan1', sets), 'dan1 left')
})

test('the order of the sets does not matter, and missing ones never give another owner', async () => {
  const members = fc
    .subarray(['dan1', 'dan2', 'dan3', 'eve1', 'eve2'])
    .map((keys) => ['a', ...keys].join(' '))
  const steps = fc.array(fc.record({ members, order: fc.nat(), isKnown: fc.boolean() }), { maxLength: 7 })
  await fc.assert(
    fc.property(steps, (drawn) => {
      const sets = setsOf('a dan1', ...drawn.map(({ members }) => members))
      const stepOf = ({ number }: ValidatorSet) => drawn[number - 1] ?? { order: -1, isKnown: true }
      const whole = fateOf('dan1', sets)
      assert.equal(
        fateOf(
          'dan1',
          sets.toSorted((one, other) => stepOf(one).order - stepOf(other).order),
        ),
        whole,
      )
      const known = sets.filter((set) => stepOf(set).isKnown || set === sets.at(-1))
      assert.ok([whole, 'dan1 unknown'].includes(fateOf('dan1', known)))
    }),
  )
})
