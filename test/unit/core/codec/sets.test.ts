import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  bytesToHex,
  decodeAnySet,
  decodeSet,
  decodeSetChange,
  decodeSetRequest,
  decodeSetsReply,
  decodeSetsRequest,
  encodeSetChange,
  encodeSetRequest,
  encodeSetsReply,
  encodeSetsRequest,
  encodeValidators,
  makeSet,
  protocolNumber,
  rulesOf,
  setOfGenesis,
} from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import type { SetApproval, SetRequest, Validator, ValidatorSet } from '../../../../src/core/types/index.ts'
import { aValidator, genesisOf, requestFrom, signedChange } from '../../../support/set-changes.ts'

const genesis = genesisOf([1, 1, 1, 1])
const first = setOfGenesis(genesis)
const request = requestFrom(first, { 0: 0, 4: 1 })
const { number, protocol, eraBlocks, limits, validators } = request
const fields = { number, protocol, firstEra: 0, eraBlocks, limits, validators, convicted: [1, 4] }
const set = makeSet(fields, sha256)
const change = signedChange({ request, genesisHash: genesis.hash, approvals: [1, 2, 3], ready: [4] })

const setWith = (changes: Partial<ValidatorSet>) =>
  decodeSet(makeSet({ ...fields, ...changes }, sha256).bytes, sha256)
const requestWith = (changes: Partial<SetRequest>) =>
  decodeSetRequest(encodeSetRequest({ ...request, ...changes }))

test('the set of genesis keeps its bytes and hash', () => {
  assert.deepEqual(first.bytes, encodeValidators(genesis.validators))
  assert.equal(first.hash, genesis.validatorsHash)
})

test('a later set begins with its label, and has the documented bytes', () => {
  const header = Buffer.concat([
    Buffer.from('\x0bdiseq/1/set'),
    Buffer.from('0001' + '00000001' + '0000000000000000' + '00000000', 'hex'),
    ...Object.values(limits).map((limit) => Buffer.from(limit.toString(16).padStart(8, '0'), 'hex')),
  ])
  const convicted = Buffer.from('000200010004', 'hex')
  const bytes = Buffer.concat([header, encodeValidators(validators), convicted])
  assert.equal(bytesToHex(set.bytes), bytes.toString('hex'))
  assert.equal(set.hash, bytesToHex(sha256(bytes)))
})

test('sets, requests and replies come back as they went in; cut or longer ones are refused', () => {
  const link = { header: Uint8Array.of(1), finalization: Uint8Array.of(2, 3), set: set.bytes }
  const reply = { firstBlock: 1, links: [link, link] }
  const cases: [Uint8Array, unknown, (bytes: Uint8Array) => { ok: boolean }][] = [
    [set.bytes, set, (bytes) => decodeSet(bytes, sha256)],
    [change.requestBytes, request, decodeSetRequest],
    [encodeSetChange(change), change, decodeSetChange],
    [encodeSetsRequest(7), 7, decodeSetsRequest],
    [encodeSetsReply(reply), reply, decodeSetsReply],
  ]
  for (const [bytes, value, decode] of cases) {
    assert.deepEqual(decode(bytes), { ok: true, value })
    for (let size = 0; size < bytes.length; size++) assert.equal(decode(bytes.subarray(0, size)).ok, false)
    assert.equal(decode(Uint8Array.of(...bytes, 0)).ok, false)
  }
})

test('newer rules are read for what they are, but only a node may go on with them', () => {
  const newer = { protocol: protocolNumber + 1 }
  const { bytes } = makeSet({ ...fields, ...newer }, sha256)
  const known = decodeSet(bytes, sha256)
  assert.match(
    known.ok ? '' : known.reason,
    /but this release supports only up to protocol \d+; install the latest/,
  )
  const any = decodeAnySet(bytes, sha256)
  assert.equal(any.ok && any.value.protocol, newer.protocol)
  // Rules after these may write it in another way.
  const unreadable = decodeAnySet(Uint8Array.of(...bytes, 0), sha256)
  assert.match(unreadable.ok ? '' : unreadable.reason, /install the latest release/)
  const request = requestWith(newer)
  assert.equal(request.ok && request.value.protocol, newer.protocol)
  assert.equal(requestWith({ protocol: 0 }).ok, false)
})

test('eras have a length and a beginning, or neither', () => {
  assert.equal(setWith({ eraBlocks: 5, firstEra: 9 }).ok, true)
  for (const decoded of [setWith({ eraBlocks: 1 }), setWith({ firstEra: 1 })])
    assert.match(decoded.ok ? '' : decoded.reason, /a first era without a length/)
})

test('a roll has at most 1,024 places, 1 to 256 of them with power, and no key twice', () => {
  const roll = (powers: readonly number[]): Validator[] =>
    powers.map((power, index) => {
      const key = index.toString(16).padStart(64, '0') as Validator['votingKey']
      const keys = { votingKey: key, nodeKey: key, vrfKey: key as string as Validator['vrfKey'] }
      return { ...aValidator(0, power), ...keys }
    })
  const powers = (count: number, withPower: number) =>
    Array.from({ length: count }, (_, index) => (index < withPower ? 1 : 0))
  const isTaken = (list: readonly number[]) => requestWith({ validators: roll(list) }).ok
  assert.equal(isTaken(powers(1_024, 256)), true)
  assert.equal(isTaken(powers(1_025, 256)), false)
  assert.equal(isTaken(powers(1_024, 257)), false)
  assert.equal(isTaken([0, 1]), true)
  assert.equal(isTaken([0, 0]), false)
  const twice = requestWith({
    validators: [...validators, { ...aValidator(8), vrfKey: aValidator(4).vrfKey }],
  })
  assert.match(twice.ok ? '' : twice.reason, /same vrfKey/)
})

test('limits keep the bounds of genesis', () => {
  assert.equal(requestWith({ limits: { ...limits, maxBatchMessages: 0 } }).ok, false)
  assert.equal(setWith({ limits: { ...limits, maxBlockBytes: limits.maxBatchBytes - 1 } }).ok, false)
})

test('convicted validators are ascending places of the roll', () => {
  assert.equal(setWith({ convicted: [0, 4] }).ok, true)
  for (const convicted of [[5], [1, 1], [2, 1]]) assert.equal(setWith({ convicted }).ok, false)
})

test('set 0 has the form of genesis only, unless it has eras', () => {
  assert.equal(setWith({ number: 0, firstEra: 0, eraBlocks: 0 }).ok, false)
  assert.equal(setWith({ number: 0, firstEra: 8_193, eraBlocks: 8_192 }).ok, true)
  assert.equal(decodeSet(first.bytes, sha256).ok, false)
})

test('signers are ascending places of the roll', () => {
  const [one, two] = change.approvals as [SetApproval, SetApproval]
  const isRead = (approvals: readonly SetApproval[]) =>
    decodeSetChange(encodeSetChange({ ...change, approvals })).ok
  assert.equal(isRead([one, two]), true)
  assert.equal(isRead([two, one]), false)
  assert.equal(isRead([one, one]), false)
  assert.equal(isRead([{ ...one, validator: 5 }]), false)
})

test('who has left counts for no threshold and for no entries of a commitment', () => {
  const { thresholds, powers, entriesMax } = rulesOf({ ...set, faultModel: 'byzantine' })
  assert.deepEqual(powers, [0, 1, 1, 1, 1])
  assert.equal(thresholds.quorum, 3)
  const all = rulesOf({ validators: genesis.validators, limits, faultModel: 'byzantine' })
  assert.equal(entriesMax, all.entriesMax)
})
