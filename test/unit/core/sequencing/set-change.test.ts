// Rules S5 a to e: each with a request that it lets pass, and the nearest one that it refuses.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  encodeSetChange,
  limitNames,
  type SignedRequest,
  setOfGenesis,
} from '../../../../src/core/codec/index.ts'
import {
  type ChangeContext,
  checkReservedMessage,
  checkSetChange,
  messageOfSetChange,
  readyWindowBlocks,
  readyWindowMs,
  setChangeOfMessage,
} from '../../../../src/core/sequencing/index.ts'
import type { SetChange, SetRequest, Validator } from '../../../../src/core/types/index.ts'
import {
  aValidator,
  blockIdAt,
  genesisOf,
  requestFrom,
  signedChange,
  verifyOn,
} from '../../../support/set-changes.ts'

const genesis = genesisOf([1, 1, 1, 1])
const set = setOfGenesis(genesis)
const verify = verifyOn(genesis.hash)
const block: ChangeContext = {
  set,
  faultModel: 'byzantine',
  height: 5,
  time: 5_000,
  attached: [0, 1, 2],
  blockIdAt,
}
const everybody = [0, 1, 2, 3]

/** Person 4 joins, approved by three of four. */
function joining(
  changes: Partial<SetRequest> = {},
  signed: Partial<Parameters<typeof signedChange>[0]> = {},
) {
  const request = requestFrom(set, { 4: 1 }, changes)
  return signedChange({ request, genesisHash: genesis.hash, approvals: [0, 1, 2], ready: [4], ...signed })
}

function assertTaken(change: SetChange, changeContext: Partial<ChangeContext> = {}) {
  assert.equal(checkSetChange({ change, changeContext: { ...block, ...changeContext }, verify }), undefined)
}

function assertRefused(change: SetChange, reason: RegExp, changeContext: Partial<ChangeContext> = {}) {
  assert.match(
    checkSetChange({ change, changeContext: { ...block, ...changeContext }, verify }) ?? 'taken',
    reason,
  )
}

describe('a request', () => {
  test('(a) has the number after that of the set', () => {
    assertTaken(joining({ number: 1 }))
    assertRefused(joining({ number: 2 }), /creates set 2, but the next set is 1/)
    assertRefused(joining({ number: 1 }), /creates set 1, but the next set is 2/, {
      set: { ...set, number: 1 },
    })
  })

  test('(a) is taken until its time', () => {
    assertTaken(joining({ until: 5_000 }))
    assertRefused(joining({ until: 4_999 }), /has expired/)
  })

  test('(b) leaves names, keys and places as they are', () => {
    const { validators } = requestFrom(set, { 4: 1 })
    const [first, second, ...others] = validators as [Validator, Validator, ...Validator[]]
    assertTaken(joining({ validators }))
    for (const wrong of [
      [second, first, ...others],
      [{ ...first, name: 'another' }, second, ...others],
      [{ ...first, votingKey: aValidator(9).votingKey }, second, ...others],
      [{ ...first, vrfKey: aValidator(9).vrfKey }, second, ...others],
      [{ ...first, nodeKey: aValidator(9).nodeKey }, second, ...others],
    ])
      assertRefused(joining({ validators: wrong }), /changes the name or a key/)
    const shorter = joining({ validators: validators.slice(0, 3) }, { ready: [] })
    assertRefused(shorter, /omits existing validator indexes/)
  })

  test('(b) brings incoming validators with keys that are points', () => {
    const { validators } = requestFrom(set, { 4: 1 })
    const smallOrder = `01${'00'.repeat(31)}`
    const withBad = (field: string) => {
      const bad = { ...aValidator(4), [field]: smallOrder } as Validator
      return joining({ validators: [...validators.slice(0, 4), bad] })
    }
    for (const field of ['vrfKey', 'nodeKey']) assertRefused(withBad(field), /has an invalid key/)
    assertRefused(withBad('votingKey'), /set-ready signature of validator 4/)
  })

  test('(b) may raise each limit, and lower none but the entries of a commitment', () => {
    for (const name of limitNames) {
      const changed = (by: number) => joining({ limits: { ...set.limits, [name]: set.limits[name] + by } })
      assertTaken(changed(1))
      if (name === 'maxCommitmentEntries') assertTaken(changed(-1))
      else assertRefused(changed(-1), new RegExp(`lowers ${name}`))
    }
  })

  test('(b) never goes back to older rules', () => {
    assertTaken(joining({ protocol: 2 }))
    assertTaken(joining({ protocol: 2 }), { set: { ...set, protocol: 2 } })
    assertRefused(joining({ protocol: 1 }), /downgrades to protocol 1, but protocol 2 is in effect/, {
      set: { ...set, protocol: 2 },
    })
  })

  test('(b) sets the length of eras once, with the rules that know them', () => {
    const eras = { protocol: 2, eraBlocks: 8_192 }
    const changeContext = { fewestEraBlocks: 8_192 }
    assertTaken(joining(eras), changeContext)
    assertRefused(joining({ ...eras, protocol: 1 }), /require protocol 2/, changeContext)
    assertRefused(
      joining({ ...eras, eraBlocks: 8_191 }),
      /allowed range is 8192 to 2147483647/,
      changeContext,
    )
    assertRefused(
      joining({ ...eras, eraBlocks: 2 ** 31 }),
      /allowed range is 8192 to 2147483647/,
      changeContext,
    )
    const inForce = { ...changeContext, set: { ...set, ...eras, firstEra: 9_000 } }
    assertTaken(joining(eras), inForce)
    assertRefused(joining({ ...eras, eraBlocks: 8_193 }), /which is permanently 8192/, inForce)
    assertRefused(joining({ ...eras, eraBlocks: 0 }), /which is permanently 8192/, inForce)
  })

  test('(d) takes no word about a block that a node with eras may not know', () => {
    const changeContext = {
      height: 20_000,
      time: 5_000,
      set: { ...set, protocol: 2, eraBlocks: 8_192, firstEra: 1 },
    }
    const at = (height: number) => ({ word: { height, time: 5_000, blockId: blockIdAt(height) } })
    const change = { protocol: 2, eraBlocks: 8_192 }
    assertTaken(joining(change, at(11_809)), changeContext)
    assertRefused(joining(change, at(11_808)), /too old/, changeContext)
  })

  test('(c) is approved by a quorum of the set in force', () => {
    assertTaken(joining({}, { approvals: [1, 2, 3] }))
    assertRefused(joining({}, { approvals: [1, 2] }), /only 2 of the required 3 voting power approved/)
    assertRefused(joining({}, { approvals: [1, 2, 4] }), /only 2 of .* approved/)
  })

  test('(d) needs the word of every incoming validator, and of no one else', () => {
    assertRefused(joining({}, { ready: [] }), /incoming validator 4 has not confirmed/)
    assertRefused(joining({}, { ready: [0, 1, 2, 3] }), /incoming validator 4 has not confirmed/)
    const leaving = requestFrom(set, { 3: 0 })
    assertTaken(signedChange({ request: leaving, genesisHash: genesis.hash, approvals: [0, 1, 2] }))
  })

  test('(d) needs it of who comes back', () => {
    const without = { ...set, validators: set.validators.map((known, at) => ({ ...known, power: at && 1 })) }
    const request = requestFrom(without, { 0: 1 })
    const back = { request, genesisHash: genesis.hash, approvals: [1, 2, 3] }
    assertRefused(signedChange(back), /incoming validator 0 has not confirmed/, {
      set: without,
      attached: [1, 2, 3],
    })
    assertTaken(signedChange({ ...back, ready: [0] }), { set: without, attached: [1, 2, 3] })
  })

  test('(d) takes the word of the last hour and the last 65,536 blocks, with a block of this chain', () => {
    const at = (height: number, time = 5_000) => ({ word: { height, time, blockId: blockIdAt(height) } })
    const until = 10 * readyWindowMs
    const late = { height: readyWindowBlocks + 5, time: readyWindowMs + 5_000 }
    assertTaken(joining({ until }, at(5)), late)
    assertRefused(joining({ until }, at(4)), /too old/, late)
    assertRefused(joining({ until }, at(5, 4_999)), /too old/, late)
    assertTaken(joining({}, at(4, 5_000 + readyWindowMs)))
    assertRefused(joining({}, at(4, 5_001 + readyWindowMs)), /from a future block/)
    assertRefused(joining({}, at(5)), /from a future block/)
    assertRefused(joining({}, at(0)), /too old/)
    const other = { height: 4, time: 5_000, blockId: blockIdAt(3) }
    assertRefused(joining({}, { word: other }), /not in this chain/)
  })

  test('(e) needs a quorum of the new set alive', () => {
    assertTaken(joining(), { attached: [0, 1, 2] })
    assertRefused(joining(), /only 3 of the required 4 voting power of the new set is online/, {
      attached: [0, 1],
    })
    assertTaken(joining({}, { ready: [2, 4] }), { attached: [0, 1] })
  })

  test('(e) needs the word of a quorum that knows newer rules, and not only its commitments', () => {
    const request = requestFrom(set, { 3: 0, 4: 1 }, { protocol: 2 })
    const change = { request, genesisHash: genesis.hash, approvals: [0, 1, 3], ready: [4] }
    assertTaken(signedChange(change), { attached: [] })
    const heavy = requestFrom(set, { 2: 3 }, { protocol: 2 })
    assertRefused(
      signedChange({ ...change, request: heavy, ready: [] }),
      /only 3 of the required \d+ voting power of the new set is online/,
    )
  })

  test('(e) counts no one without power in the new set', () => {
    const request = requestFrom(set, { 3: 0 })
    const change = signedChange({ request, genesisHash: genesis.hash, approvals: everybody })
    assertTaken(change, { attached: [0, 1, 2] })
    assertRefused(change, /only 2 of .* the new set/, { attached: [0, 1, 3] })
  })

  test('(e) is not judged at admission to a pool', () => {
    const { attached, ...atAdmission } = block
    assert.equal(checkSetChange({ change: joining(), changeContext: atAdmission, verify }), undefined)
  })

  test('is refused for one wrong signature, though the others be enough', () => {
    const change = joining({}, { approvals: everybody })
    const [first, ...others] = change.approvals
    const approvals = [{ validator: 0, signature: others[0]?.signature ?? new Uint8Array() }, ...others]
    assert.ok(first !== undefined)
    assertRefused({ ...change, approvals }, /set-approval signature of validator 0/)
    const ready = change.ready.map((word) => ({ ...word, time: word.time + 1 }))
    assertRefused({ ...change, ready }, /set-ready signature of validator 4/)
  })
})

describe('a request that nobody answers for', () => {
  // Everything after the head is rubbish, so these reasons show that nobody has looked at it.
  const asked = joining()
  const requestBytes = asked.requestBytes.map((byte, at) => (at < 44 ? byte : 0xff))
  const judge = (change: SignedRequest) => {
    let verifications = 0
    const counting: typeof verify = (signed) => {
      verifications += 1
      return verify(signed)
    }
    const reason = checkSetChange({ change, changeContext: block, verify: counting })
    return { reason, verifications }
  }

  test('is refused before it is decoded, for the power of those who approved', () => {
    const unsigned = judge({ requestBytes, approvals: [], ready: asked.ready })
    assert.deepEqual(unsigned, {
      reason: 'only 0 of the required 3 voting power approved',
      verifications: 0,
    })
  })

  test('is refused before it is decoded, for the first wrong signature', () => {
    const forged = judge({ ...asked, requestBytes })
    assert.deepEqual(forged, {
      reason: 'the set-approval signature of validator 0 is invalid',
      verifications: 1,
    })
  })
})

describe('the message of a request', () => {
  const change = joining()
  const message = messageOfSetChange(change, 7)
  const context = { genesis, verify, isConvicted: () => false }

  test('is valid with any timestamp, never with expiresAt', () => {
    assert.deepEqual(setChangeOfMessage(message), { ok: true, value: change })
    assert.equal(checkReservedMessage({ message, changeContext: block, ...context }), undefined)
    assert.equal(
      checkReservedMessage({ message: { ...message, timestamp: 8 }, changeContext: block, ...context }),
      undefined,
    )
    const expiring = { ...message, expiresAt: 9 }
    assert.match(
      checkReservedMessage({ message: expiring, changeContext: block, ...context }) ?? '',
      /expire/,
    )
  })

  test('is refused where its content is', () => {
    const short = { ...message, data: encodeSetChange(change).subarray(1) }
    assert.notEqual(checkReservedMessage({ message: short, changeContext: block, ...context }), undefined)
    const late = { ...block, time: 10_001 }
    assert.match(checkReservedMessage({ message, changeContext: late, ...context }) ?? '', /has expired/)
  })
})
