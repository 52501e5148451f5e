import assert from 'node:assert/strict'
import { test } from 'node:test'
import { senderOfSeed } from '../../../src/client/index.ts'
import { withEnvelope } from '../../../src/client/signing/signing.ts'
import {
  encodeAnswer,
  encodeCall,
  encodeKeyedContent,
  encodeSealed,
  messageIdOf,
  setOfGenesis,
} from '../../../src/core/codec/index.ts'
import { sha256, verifySignature } from '../../../src/core/crypto/portable/index.ts'
import { decodeContent, isStructured } from '../../../src/explorer/logic/content.ts'
import { evidenceNamespace, messageOfSetChange } from '../../../src/core/sequencing/reserved.ts'
import { genesisOf, requestFrom, signedChange } from '../../support/set-changes.ts'

const genesis = genesisOf([1, 1, 1, 1])
const set = setOfGenesis(genesis)
const trust = { genesis, sets: [{ set }], sha256, verifySignature }
const id = 'ab'.repeat(32)

function decode(message) {
  assert.ok(isStructured(message))
  return decodeContent(trust, { message, height: 1 })
}

function sealedUntil(opensAt) {
  const unsigned = encodeSealed({ setNumber: 0, opensAt, key: id, points: [], body: new Uint8Array(256) })
  return { data: Uint8Array.of(...unsigned, ...new Uint8Array(64)), namespace: 'lot', timestamp: 0 }
}

test('a change request is summarized as its difference from the previous validator set', () => {
  const summaryOf = (request) =>
    decode(messageOfSetChange(signedChange({ request, genesisHash: genesis.hash, approvals: [0, 2] }), 0))
      .summary
  const request = requestFrom(set, { 0: 2, 3: 0, 4: 1 }, { protocol: 2 })
  const { label, text, details } = summaryOf(request)
  assert.equal(label, 'change request')
  assert.equal(
    text,
    'power of "person 0" 1 → 2; remove "person 3"; add "person 4" with power 1; protocol 1 → 2',
  )
  assert.equal(Object.fromEntries(details)['Approved by'], '"person 0", "person 2"')
  assert.equal(summaryOf({ ...request, number: 7 }).text, 'validator set 7')
})

test('evidence, sealed messages, requests to open and decryption shares are labelled', () => {
  const summaryOf = (data) => decode({ data, timestamp: 0 }).summary
  const bid = sealedUntil(1_800_000_000_000)
  const answer = { id, blockId: id, validator: 2 }
  assert.equal(decode({ data: Uint8Array.of(1), namespace: evidenceNamespace }).summary.label, 'evidence')
  assert.equal(summaryOf(bid.data).label, 'sealed')
  assert.equal(summaryOf(encodeCall()).label, 'request to open')
  assert.equal(summaryOf(encodeCall(bid)).sealedId, messageIdOf(bid, sha256))
  assert.equal(summaryOf(encodeAnswer({ ...answer, shares: new Uint8Array(32) })).label, 'decryption share')
  assert.equal(summaryOf(encodeAnswer({ ...answer, complaint: new Uint8Array(64) })).label, 'complaint')
})

test('malformed protocol messages stay plain data', () => {
  const cut = { ...sealedUntil(1), data: sealedUntil(1).data.subarray(0, 40) }
  const noChange = { data: Uint8Array.of(1), namespace: 'diseq/validators', timestamp: 0 }
  for (const message of [cut, sealedUntil(0), sealedUntil(Number.MAX_SAFE_INTEGER), noChange])
    assert.equal(decode(message).summary, undefined)
})

test('a signed bid has a sender and a label, and an altered copy has neither', async () => {
  const sender = senderOfSeed(new Uint8Array(32).fill(1))
  const signed = await withEnvelope({ trust, message: { ...sealedUntil(1), expiresAt: 10 }, sender })
  assert.deepEqual([decode(signed).sender, decode(signed).summary.label], [sender.publicKey, 'sealed'])
  assert.deepEqual(Object.keys(decode({ ...signed, namespace: 'other' })), ['data', 'senderError'])
})

test("a replica's request shows its content and its key's hash, and a rollup's empty message says what it may be", async () => {
  const sender = senderOfSeed(new Uint8Array(32).fill(1))
  const data = encodeKeyedContent({ keyHash: new Uint8Array(32).fill(0xab), content: Uint8Array.of(7) })
  const request = decode(
    await withEnvelope({ trust, message: { data, timestamp: 0, expiresAt: 10 }, sender }),
  )
  assert.deepEqual([[...request.data], request.requestKeyHash], [[7], id])
  const empty = { data: new Uint8Array(), namespace: `0x${'1'.repeat(20).padStart(58, '0')}`, timestamp: 0 }
  assert.match(decode(empty).summary.text, /split blob/)
  assert.equal(isStructured({ ...empty, namespace: 'orders' }), false)
})
