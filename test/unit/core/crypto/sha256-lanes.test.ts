import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { sha256Many } from '../../../../src/core/crypto/native/sha256-lanes.ts'
import { withView } from '../../../../src/util/bytes.ts'
import { fc } from '../../../support/fast-check.ts'

const messageOf = (sizeBytes: number, seed: number) =>
  Uint8Array.from({ length: sizeBytes }, (_, at) => Math.imul(seed + at, 0x9e3779b1) >>> 24)

function assertDigests(messages: readonly Uint8Array[]): void {
  // One byte between the digests shows a write outside of them.
  const out = Buffer.alloc(33 * messages.length, 7)
  const { view } = withView(out)
  sha256Many((add) => {
    for (const [at, message] of messages.entries()) add(message.length, view, 33 * at).bytes.set(message)
  })
  const expected = messages.map((message) => `${createHash('sha256').update(message).digest('hex')}07`)
  assert.equal(out.toString('hex'), expected.join(''))
}

describe('many hashes at a time', () => {
  it('are those of one at a time, for every size up to beyond a lane, ascending and descending', () => {
    const messages = Array.from({ length: 800 }, (_, size) => messageOf(size, size))
    assertDigests(messages)
    assertDigests(messages.toReversed())
  })

  it('are those of one at a time, for any number and mix of sizes', async () => {
    const size = fc.oneof(fc.nat(700), fc.constantFrom(0, 55, 56, 92, 631, 632), fc.nat(20_000))
    const message = fc.tuple(size, fc.nat()).map(([sizeBytes, seed]) => messageOf(sizeBytes, seed))
    await fc.assert(fc.property(fc.array(message, { maxLength: 20, size: 'max' }), assertDigests))
  })

  it('write nothing later for a caller that has thrown', () => {
    const out = new Uint8Array(64)
    assert.throws(() =>
      sha256Many((add) => {
        add(1, withView(out).view, 0)
        add(5_000, withView(out).view, 32)
        throw new RangeError()
      }),
    )
    out.fill(0)
    assertDigests([messageOf(1, 1)])
    assert.deepEqual(out, new Uint8Array(64))
  })
})
