// A signer sees everything that it signs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { idIn } from '../../../../src/cli/commands/validators/published.ts'
import { differenceLines } from '../../../../src/cli/commands/validators/review.ts'
import { decodeSetRequest, encodeSetRequest, setOfGenesis } from '../../../../src/core/codec/index.ts'
import { sha256Hex } from '../../../../src/core/crypto/native/index.ts'
import { refusalOf } from '../../../../src/state/membership/current-set.ts'
import { differenceOf } from '../../../../src/state/membership/difference.ts'
import { requestFileOf } from '../../../../src/state/membership/files.ts'
import { nameText } from '../../../../src/state/membership/names.ts'
import { summaryOf } from '../../../../src/state/membership/progress.ts'
import type { SetRequest } from '../../../../src/core/types/index.ts'
import { editsOf } from '../../../support/consortium/dishonest-proposer.ts'
import { fc } from '../../../support/fast-check.ts'
import { aValidator, genesisOf, requestFrom } from '../../../support/set-changes.ts'

const genesis = genesisOf([1, 1, 1, 1])
/** Person 2 has left. */
const set = { ...setOfGenesis(genesis), validators: genesis.validators.with(2, aValidator(2, 0)) }
const honest = requestFrom(set, { 3: 0, 4: 1 })
const refusal = (request: SetRequest, chain = { set, genesis }) =>
  refusalOf(requestFileOf(genesis.hash, request), chain)

/** Returns a function that fails if other bytes have had the same review, and says whether the bytes were accepted. The review
 *  is without the request's id, which would tell any two apart. */
function aReviewer(): (bytes: Uint8Array) => boolean {
  const hashes = new Map<string, string>()
  return (bytes) => {
    const request = decodeSetRequest(bytes)
    if (!request.ok) return false
    const file = { genesisHash: genesis.hash, request: request.value, bytes, hash: sha256Hex(bytes) }
    if (refusalOf(file, { set, genesis }) !== undefined) return false
    const review = differenceLines(file, differenceOf(set, file.request, 'byzantine'), genesis).join('\n')
    assert.equal(hashes.get(review) ?? file.hash, file.hash, `two requests have this review:\n${review}`)
    hashes.set(review, file.hash)
    return true
  }
}

test('requests that differ in any field have different reviews, unless one is refused', () => {
  const review = aReviewer()
  const limit = requestFrom(set, {}, { limits: { ...set.limits, maxMessageBytes: 300_000 } })
  for (const request of [honest, limit, requestFrom(set, { 2: 1 })]) {
    assert(review(encodeSetRequest(request)))
    const accepted = [...editsOf(request).values()].filter((edited) => review(encodeSetRequest(edited)))
    assert(accepted.length > 10)
  }
})

test('requests that differ in any byte have different reviews, unless one is refused', async () => {
  const review = aReviewer()
  const bytes = encodeSetRequest(honest)
  assert(review(bytes))
  const accepted = [...bytes].filter((byte, at) => review(bytes.with(at, byte ^ 1)))
  assert(accepted.length > 30 && accepted.length < bytes.length / 2)
  const change = fc.tuple(fc.nat(bytes.length - 1), fc.nat(255))
  await fc.assert(
    fc.property(fc.array(change, { maxLength: 3 }), (changes) => {
      review(changes.reduce((edited, [at, byte]) => edited.with(at, byte), bytes))
    }),
  )
})

test('hidden entries, an expiry that is no date, and a request that changes nothing are refused', () => {
  assert.match(refusal(requestFrom(set, { 0: 2, 4: 0 })) ?? '', /more than its review would show/)
  assert.match(refusal(requestFrom(set, { 4: 0, 5: 1 })) ?? '', /more than its review would show/)
  assert.match(refusal(requestFrom(set, {})) ?? '', /would change nothing/)
  assert.equal(refusal({ ...honest, until: 8.64e15 }), undefined)
  assert.match(refusal({ ...honest, until: 8.64e15 + 1 }) ?? '', /not a date/)
})

test('a request that no block can include is refused', () => {
  const synchronous = { ...genesis, faultModel: 'synchronous' } as const
  assert.match(refusal(honest, { set, genesis: synchronous }) ?? '', /synchronous fault model does not allow/)
  const under = (maxMessageBytes: number) => {
    const limits = { ...set.limits, maxMessageBytes }
    return refusal({ ...honest, limits }, { set: { ...set, limits }, genesis })
  }
  const sizeBytes = Number(/at least (\d+) bytes, but maxMessageBytes is 64$/.exec(under(64) ?? '')?.[1])
  assert.deepEqual([typeof under(sizeBytes - 1), under(sizeBytes)], ['string', undefined])
})

test("a name cannot imitate the review's wording, or another name", async () => {
  const adding = (name: string) =>
    summaryOf({ ...honest, validators: [...set.validators, { ...aValidator(4), name }] }, set)
  assert.deepEqual(
    ['dora', 'nobody, remove dan', 'x", remove dan, add "y', 'x”, remove', '', 'validator 4', '4'].map(
      adding,
    ),
    [
      'add dora',
      'add "nobody, remove dan"',
      'add "x\\", remove dan, add \\"y"',
      'add "x\\u{201d}, remove"',
      'add validator 4',
      'add "validator 4"',
      'add "4"',
    ],
  )
  assert.deepEqual(['Müller', 'Mu\u0308ller', 'd\u0430n', 'dan\u3164', 'a\nb'].map(nameText), [
    '"Müller"',
    '"Mu\\u{308}ller"',
    '"d\u0430n"',
    '"dan\\u{3164}"',
    '"a\\u{a}b"',
  ])
  const nameOf = (text: string) =>
    text
      .replace(/^"(.*)"$/s, '$1')
      .replace(
        /\\(?:u\{(\w+)\}|(.))/g,
        (_, code, plain) => plain ?? String.fromCodePoint(Number(`0x${code}`)),
      )
  const unit = fc.oneof(
    fc.constantFrom('"', '\\', '\\u{a}', ' '),
    fc.string({ unit: 'binary', maxLength: 1 }),
  )
  await fc.assert(fc.property(fc.string({ unit }), (name) => assert.equal(nameOf(nameText(name)), name)))
})

test('a summary names the power of new keys, unless it is 1 or that of the keys which they replace', () => {
  const dan = { ...aValidator(1, 2), name: 'dan' }
  const before = { ...set, validators: [aValidator(0), dan] }
  const summaryWith = (oldPower: number, name: string, power: number) => {
    const validators = [aValidator(0), { ...dan, power: oldPower }, { ...aValidator(4, power), name }]
    return summaryOf({ ...before, until: 1, validators }, before)
  }
  assert.deepEqual(
    [summaryWith(0, 'dan', 2), summaryWith(0, 'dan', 100), summaryWith(2, 'dora', 100)],
    ['rotate the keys of dan', 'rotate the keys of dan with power 100', 'add dora with power 100'],
  )
})

test('the summary of a large request is short, and counts what it leaves out', () => {
  const added = Array.from({ length: 200 }, () => ({ ...aValidator(4), name: 'x'.repeat(40) }))
  const summary = summaryOf({ ...honest, validators: [...set.validators, ...added] }, set)
  assert.match(summary, /^add x{40}, add x{40} and 198 more$/)
})

test('an id is read as mail and chat deliver it, but only whole', () => {
  const id = requestFileOf(genesis.hash, honest).hash
  const wrapped = `${id.slice(0, 9)}\n ${id.slice(9)}\u200b`
  for (const given of [
    `“${id}”`,
    `<${id}>`,
    `[${id}].`,
    `(0x${id})`,
    `**${id}**`,
    `«${id.toUpperCase()}»`,
    wrapped,
  ])
    assert.equal(idIn(given), id)
  assert.deepEqual([idIn(`./${id}`), idIn(`${id}.json`)], [undefined, undefined])
  for (const part of [`${id.slice(0, 63)}…`, id.slice(0, 20)])
    assert.throws(() => idIn(part), /has 64 hex digits; copy it from "diseq validators requests"/)
})
