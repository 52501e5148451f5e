// The cryptography of sealed messages: known answers, what a signature binds, and one verdict for any dealing.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { senderOfSeed } from '../../../../src/client/index.ts'
import { withEnvelope } from '../../../../src/client/signing/signing.ts'
import {
  bytesToHex,
  decodeMessage,
  defaultLimits,
  encodeAnswer,
  encodeEnvelope,
  encodeMessage,
  hexToBytes,
  type SealedAnswer,
  type SealedData,
  setOfGenesis,
} from '../../../../src/core/codec/index.ts'
import { createSigner, publicKeyOf, sha256, x25519 } from '../../../../src/core/crypto/native/index.ts'
import { placementOf, seal } from '../../../../src/client/sealed/index.ts'
import {
  answerFor,
  type Committee,
  committeeOf,
  complaintInput,
  deal,
  isFor,
  type Sealed,
  type SealingTrust,
  verifySealed,
  withSealedData,
} from '../../../../src/client/sealed/scheme.ts'
import { Tally } from '../../../../src/client/sealed/tally.ts'
import type { BlockId, FaultModel, Message, PublicKey } from '../../../../src/core/types/index.ts'
import { fc } from '../../../support/fast-check.ts'
import { aValidator, blockIdAt, genesisOf, trustOf, votingSeedOf } from '../../../support/set-changes.ts'

const genesis = genesisOf([1, 1, 1, 1])
const trust = { ...trustOf(genesis), x25519 }
const opensAt = 4_000_000_000_000
const content = new TextEncoder().encode('bid 120')
const secret = sha256(content)
const fields = { namespace: 'lot', timestamp: 5, expiresAt: 100 }
const alice = senderOfSeed(new Uint8Array(32).fill(1))
const mallory = senderOfSeed(new Uint8Array(32).fill(2))

function committeeWith(powers: readonly number[], faultModel: FaultModel = 'byzantine'): Committee | string {
  const validators = powers.map((power, index) => ({
    ...(genesis.validators[index] ?? aValidator(index)),
    power,
  }))
  return committeeOf({ ...setOfGenesis(genesis), validators }, faultModel)
}

function demand<T>(value: T | string | undefined): T {
  assert(value !== undefined && typeof value !== 'string', String(value))
  return value
}

function honestAnswer(
  chain: SealingTrust,
  { members }: Committee,
  sealed: Sealed,
  {
    validator,
    votingSeed = votingSeedOf(validator),
    blockId = blockIdAt(1),
  }: { validator: number; votingSeed?: Uint8Array; blockId?: BlockId },
): SealedAnswer {
  const own = { points: demand(members[validator]), votingSeed }
  const reply = answerFor(chain, sealed, own, (input) => createSigner(votingSeed).sign(input))
  return { ...reply, id: sealed.id, blockId, validator }
}

function flipped(bytes: Uint8Array, at = 0): Uint8Array {
  return bytes.map((byte, index) => (index === at ? byte ^ 1 : byte))
}

test('sealing and answering give the bytes of the vectors, with portable and with native X25519', async () => {
  const { vectors } = JSON.parse(
    readFileSync(new URL('../../../vectors/sealed-messages.json', import.meta.url), 'utf8'),
  )
  for (const vector of vectors)
    for (const multiply of [undefined, x25519]) {
      const chain = { ...trust, genesis: { hash: vector.genesisHash }, x25519: multiply }
      const owners: { power: number; votingSeed: string }[] = vector.validators
      const validators = owners.map(({ power, votingSeed }) => ({
        ...aValidator(0, power),
        votingKey: publicKeyOf(hexToBytes(votingSeed)),
      }))
      const committee = demand(
        committeeOf({ ...setOfGenesis(genesis), number: vector.setNumber, validators }, vector.faultModel),
      )
      const expected = decodeMessage(hexToBytes(vector.message), defaultLimits)
      assert(expected.ok)
      const own = {
        opensAt: vector.opensAt,
        secret: hexToBytes(vector.secret),
        content: hexToBytes(vector.content),
      }
      const sender = vector.senderSeed && createSigner(hexToBytes(vector.senderSeed))
      const made = withSealedData(chain, expected.value, {
        ...own,
        sealed: deal(chain, committee, own),
        sender: sender?.publicKey,
      })
      const whole = sender
        ? await withEnvelope({ trust: chain, sender, message: { ...made, expiresAt: 4_096 } })
        : made
      assert.equal(bytesToHex(encodeMessage(whole)), vector.message, vector.name)

      const sealed = demand(verifySealed(chain, expected.value))
      const tally = new Tally(chain, committee, sealed)
      const answers = owners.map(({ power, votingSeed }, validator) => {
        if (power === 0) return null
        const answer = honestAnswer(chain, committee, sealed, {
          validator,
          votingSeed: hexToBytes(votingSeed),
          blockId: vector.blockId,
        })
        tally.add(answer)
        return bytesToHex(encodeAnswer(answer))
      })
      assert.deepEqual(answers, vector.answers, vector.name)
      assert.deepEqual(tally.outcome, { verdict: 'opened', content: own.content }, vector.name)
    }
})

test('for any dealing, Byzantine validators and order of answers, the honest ones decide, and always alike', async () => {
  const faults = ['none', 'share', 'check', 'body', 'short body', 'other polynomial', 'other secret'] as const
  const cases = fc.record({
    powers: fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 1, maxLength: 6 }),
    faultModel: fc.constantFrom<FaultModel>('byzantine', 'crash'),
    fault: fc.constantFrom(...faults),
    /** Bit j − 1 says whether the fault is at point j. */
    hit: fc.nat(2 ** 18 - 1),
    order: fc.shuffledSubarray([0, 1, 2, 3, 4, 5], { minLength: 6 }),
    acts: fc.array(fc.constantFrom('honest', 'silent', 'complains', 'garbage'), {
      minLength: 6,
      maxLength: 6,
    }),
  })
  const property = fc.property(cases, ({ powers, faultModel, fault, hit, order, acts }) => {
    const committee = demand(committeeWith(powers, faultModel))
    const right = deal(trust, committee, { opensAt, secret, content })
    const isHit = (at: number) => at === hit % right.points.length || ((hit >> at) & 1) === 1
    const bend = (change: (point: SealedData['points'][number], at: number) => object) => ({
      points: right.points.map((point, at) => (isHit(at) ? { ...point, ...change(point, at) } : point)),
    })
    // Shares that match their checks, but of a polynomial with one more coefficient.
    const steeper = () =>
      deal(trust, { ...committee, faultyMax: committee.faultyMax + 1 }, { opensAt, secret, content })
    const changes: Record<(typeof faults)[number], () => Partial<SealedData>> = {
      none: () => ({}),
      share: () => bend(({ share }) => ({ share: flipped(share) })),
      check: () => bend(({ check }) => ({ check: flipped(check) })),
      body: () => ({ body: flipped(right.body, 255) }),
      'short body': () => ({ body: right.body.subarray(0, hit % 256) }),
      'other polynomial': () => {
        const { points } = steeper()
        return bend((_, at) => demand(points[at]))
      },
      'other secret': () => ({
        points: deal(trust, committee, { opensAt, secret: flipped(secret), content }).points,
      }),
    }
    const message = withSealedData(trust, fields, { sealed: { ...right, ...changes[fault]() }, secret })
    const sealed = demand(verifySealed(trust, message))
    const tally = new Tally(trust, committee, sealed)
    let [faultyPower, answeredPower] = [0, 0]
    for (const validator of order.filter((index) => index < powers.length)) {
      const { count } = demand(committee.members[validator])
      const head = { id: sealed.id, blockId: blockIdAt(1), validator }
      // Outsiders forge answers in anybody's name.
      tally.add({ ...head, complaint: createSigner(secret).sign(complaintInput(trust, sealed.id)) })
      tally.add({ ...head, shares: new Uint8Array(32 * count) })
      const wish = acts[validator]
      const most = wish === 'silent' ? committee.faultyMax : committee.lyingMax
      const act = faultyPower + count <= most ? wish : 'honest'
      if (act !== 'honest') faultyPower += count
      if (act === 'honest') {
        tally.add(honestAnswer(trust, committee, sealed, { validator }))
        answeredPower += count
      }
      if (act === 'garbage') tally.add({ ...head, shares: new Uint8Array(31) })
      const complaint = createSigner(votingSeedOf(validator)).sign(complaintInput(trust, sealed.id))
      for (let again = 0; again < (act === 'complains' ? 3 : 0); again++) tally.add({ ...head, complaint })
      if (fault === 'none' && answeredPower <= committee.faultyMax)
        assert.equal(tally.outcome.verdict, 'pending')
    }
    assert.deepEqual(
      tally.outcome,
      fault === 'none' ? { verdict: 'opened', content } : { verdict: 'invalid' },
    )
  })
  await fc.assert(property, { numRuns: 60 })
})

test('a share that only one validator cannot decrypt makes a message invalid, but its complaints alone do not', () => {
  const committee = demand(committeeWith([1, 1, 1, 1]))
  const right = deal(trust, committee, { opensAt, secret, content })
  const points = right.points.map((point, at) =>
    at === 3 ? { ...point, share: flipped(point.share) } : point,
  )
  const sealed = demand(
    verifySealed(trust, withSealedData(trust, fields, { sealed: { ...right, points }, secret })),
  )
  const tally = new Tally(trust, committee, sealed)
  const verdicts = [3, 3, 0, 1].map((validator) => {
    tally.add(honestAnswer(trust, committee, sealed, { validator }))
    return tally.outcome.verdict
  })
  assert.deepEqual(verdicts, ['pending', 'pending', 'pending', 'invalid'])
})

test('a sealed message with any field changed, or under another sender, is not one', async () => {
  const signed = (await seal({
    trust,
    opensAt,
    sender: alice,
    message: { ...fields, data: content },
  })) as Message
  const bare = (await seal({ trust, opensAt, message: { ...fields, data: content } })) as Message
  for (const message of [signed, bare]) assert.notEqual(verifySealed(trust, message), undefined)
  const inner = { ...fields, data: signed.data.subarray(111) }
  const forged = { sender: alice.publicKey as PublicKey, signature: new Uint8Array(64), content: inner.data }
  const copies: Record<string, Message> = {
    namespace: { ...bare, namespace: 'other' },
    timestamp: { ...bare, timestamp: 6 },
    expiry: { ...bare, expiresAt: 101 },
    'without its sender': inner,
    'with another sender': await withEnvelope({ trust, sender: mallory, message: inner }),
    'with a sender': await withEnvelope({ trust, sender: mallory, message: { ...fields, data: bare.data } }),
    "without the sender's signature": { ...fields, data: encodeEnvelope(forged) },
  }
  for (let at = 0; at < bare.data.length; at += 3)
    copies[`byte ${at}`] = { ...bare, data: flipped(bare.data, at) }
  for (const [name, copy] of Object.entries(copies)) assert.equal(verifySealed(trust, copy), undefined, name)
  assert.equal(verifySealed({ ...trust, genesis: genesisOf([1]) }, bare), undefined)
})

test('shares that are moved to an earlier deadline decrypt to a complaint', () => {
  const committee = demand(committeeWith([1, 1, 1, 1]))
  const message = withSealedData(trust, fields, {
    sealed: deal(trust, committee, { opensAt, secret, content }),
    secret,
  })
  const moved = { ...demand(verifySealed(trust, message)), opensAt: 1 }
  assert('complaint' in honestAnswer(trust, committee, moved, { validator: 0 }))
})

test('contents of up to 252 bytes have one size, and sealing twice gives different bytes', async () => {
  const sealedOf = async (size: number) =>
    (await seal({ trust, opensAt, message: { ...fields, data: new Uint8Array(size) } })).data
  const sizes = await Promise.all([0, 2, 252, 253].map(async (size) => (await sealedOf(size)).length))
  assert.deepEqual(sizes, [640, 640, 640, 896])
  assert.notDeepEqual(await sealedOf(2), await sealedOf(2))
})

test('seal names what it cannot seal', async () => {
  const message = { namespace: 'lot', data: content }
  const sized = (size: number) =>
    seal({ trust, opensAt, message: { ...message, data: new Uint8Array(size) } })
  assert(
    isFor(demand(committeeWith([1, 1, 1, 1])), demand(verifySealed(trust, (await sized(65_020)) as Message))),
  )
  await assert.rejects(sized(65_021), /65021 bytes are too many to seal/)
  await assert.rejects(
    seal({ trust, opensAt, message: { data: content } }),
    /namespace: a sealed message needs one/,
  )
  await assert.rejects(seal({ trust, opensAt: opensAt / 1_000, message }), /the deadline 1970-.* has passed/)
  await assert.rejects(seal({ trust, opensAt: Number.NaN, message }), /opensAt: expected whole milliseconds/)
  await assert.rejects(
    seal({ trust, opensAt, message, sender: alice }),
    /expiresAt: a signed message needs a height/,
  )
  assert.equal(demand(committeeWith([2_540, 10])).powerTotal, 255)
  assert.match(String(committeeWith([255, 1])), /at most 255.*has 256/)
  assert.match(String(committeeWith([1, 1, 1], 'synchronous')), /synchronous/)
})

test('a message is placed only before its deadline, and by the set that it names', async () => {
  const message = (await seal({ trust, opensAt, message: { ...fields, data: content } })) as Message
  const [first = assert.fail()] = trust.sets
  const changed = { ...trust, sets: [first, { ...first, from: 10, set: { ...first.set, number: 1 } }] }
  const at = (height: number, time: number) =>
    placementOf({ trust: changed, message, header: { height, time } })
  assert.deepEqual(
    [at(9, opensAt - 1), at(9, opensAt), at(10, opensAt - 1)],
    ['placed', 'late', 'other-validators'],
  )
  const inRounds = (everyMs: number, earlyMs: number) =>
    placementOf({ trust, message, header: { height: 9, time: opensAt - earlyMs }, rounds: { everyMs } })
  assert.deepEqual(
    [inRounds(1, 60_000), inRounds(1, 60_001), inRounds(opensAt - 1, 1)],
    ['placed', 'too-early', 'other-deadline'],
  )
  const bid = { trust, message: { namespace: 'a', data: Uint8Array.of(1) }, rounds: { everyMs: 1 } }
  await seal({ ...bid, opensAt: Date.now() + 59_000 })
  await assert.rejects(seal({ ...bid, opensAt: Date.now() + 120_000 }), /window has not started/)
})

test('sealing is refused if one of several validators could open the message alone', async () => {
  const sealFor = (powers: number[], options = {}, faultModel: FaultModel = 'byzantine') => {
    const trust = { ...trustOf({ ...genesisOf(powers), faultModel }), x25519 }
    return seal({ trust, opensAt, message: { namespace: 'lot', data: content }, ...options })
  }
  for (const powers of [
    [1, 1],
    [1, 1, 1],
    [5, 5, 5],
    [2, 1, 1, 1],
    [3, 2, 2, 2],
  ]) {
    await assert.rejects(sealFor(powers), /^RangeError: .* alone before its deadline.*allowEarlyOpening/)
    await sealFor(powers, { allowEarlyOpening: true })
  }
  for (const powers of [[1], [7], [1, 1, 1, 1], [2, 2, 2, 1]]) await sealFor(powers)
  await sealFor([1, 1, 1], {}, 'crash')
  await assert.rejects(sealFor([1, 1], {}, 'crash'), /alone/)
})
