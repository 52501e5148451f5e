import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  decodeAnswer,
  decodeCall,
  decodeSealed,
  encodeAnswer,
  encodeCall,
  encodeSealed,
  type SealedAnswer,
  type SealedData,
  type SealedKind,
  sealedKindOf,
  sealedMaxBytes,
} from '../../../../src/core/codec/index.ts'
import type { BlockId, MessageId, PublicKey } from '../../../../src/core/types/index.ts'

const filled = (size: number, byte: number) => new Uint8Array(size).fill(byte)
const fields: SealedData = {
  setNumber: 3,
  opensAt: 1_800_000_000_000,
  key: '11'.repeat(32) as PublicKey,
  points: [{ share: filled(32, 2), check: filled(32, 3) }],
  body: filled(256, 4),
}
const signature = filled(64, 5)
const sealed = Uint8Array.of(...encodeSealed(fields), ...signature)
const message = { namespace: 'lot', timestamp: 7, expiresAt: 9, data: sealed }
const head = { id: '22'.repeat(32) as MessageId, blockId: '33'.repeat(32) as BlockId, validator: 258 }
const answers: SealedAnswer[] = [
  { ...head, shares: filled(64, 6) },
  { ...head, complaint: signature },
]

describe('the forms of sealed messages', () => {
  it('decode to what was encoded', () => {
    assert.deepEqual(decodeSealed(sealed), { ...fields, signature })
    assert.deepEqual(decodeCall(encodeCall(message)), message)
    for (const answer of answers) assert.deepEqual(decodeAnswer(encodeAnswer(answer)), answer)
  })

  it('are told apart by their first bytes', () => {
    const forms: [Uint8Array, SealedKind | undefined][] = [
      [sealed, 'sealed'],
      [encodeCall(), 'call'],
      [encodeAnswer({ ...head, complaint: signature }), 'answer'],
      [sealed.subarray(0, 14), undefined],
      [new Uint8Array(), undefined],
    ]
    for (const [data, kind] of forms) assert.equal(sealedKindOf(data), kind)
  })

  it('are refused if cut short or extended', () => {
    const forms = [
      [sealed, decodeSealed],
      [encodeCall(message), decodeCall],
      [encodeAnswer({ ...head, complaint: signature }), decodeAnswer],
    ] as const
    for (const [data, decode] of forms) {
      for (let size = 0; size < data.length; size++) assert.equal(decode(data.subarray(0, size)), undefined)
      assert.equal(decode(Uint8Array.of(...data, 0)), undefined)
    }
  })

  it('limit the message in a call to 64 KiB', () => {
    const callOf = (size: number) => encodeCall({ timestamp: 0, data: new Uint8Array(size - 9) })
    assert.notEqual(decodeCall(callOf(sealedMaxBytes)), undefined)
    assert.equal(decodeCall(callOf(sealedMaxBytes + 1)), undefined)
  })
})
