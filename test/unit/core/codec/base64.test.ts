import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { buildSync } from 'esbuild'
import * as own from '../../../../src/core/codec/base64.ts'
import { fc } from '../../../support/fast-check.ts'

/** The codec as an older browser runs it. */
function withoutNativeCodecs(): typeof own {
  const entryPoints = [`${import.meta.dirname}/../../../../src/core/codec/base64.ts`]
  const [{ text }] = buildSync({ entryPoints, bundle: true, globalName: 'codec', write: false }).outputFiles
  const removal =
    'delete Uint8Array.prototype.toBase64; delete Uint8Array.fromBase64; delete Uint8Array.prototype.setFromBase64;'
  return runInNewContext(`${removal}${text}; codec`, { atob, btoa })
}

const reference = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64')

for (const [platform, codec] of Object.entries({ Node: own, 'an older browser': withoutNativeCodecs() })) {
  test(`base64 agrees with Buffer in ${platform}, on both sides of each threshold`, () => {
    const all = Uint8Array.from({ length: 20_000 }, (_, at) => at * at + (at >> 8))
    for (const length of [0, 1, 2, 3, 765, 766, 768, 8_191, 8_192, 8_193, 19_999]) {
      const bytes = all.subarray(1, 1 + length)
      assert.equal(codec.toBase64(bytes), reference(bytes))
      assert.deepEqual([...codec.fromCanonicalBase64(reference(bytes))], [...bytes])
    }
    for (const text of ['!', '!'.repeat(2_000)])
      assert.throws(() => codec.fromBase64(text), { name: 'InvalidCharacterError' })
  })

  test(`only the canonical base64 of a value is accepted in ${platform}`, async () => {
    const end = fc.string({ unit: fc.constantFrom(...'AQRBEFgw048/=== \n-'), maxLength: 8 })
    const check = (start: string, rest: string) => {
      const text = start + rest
      const isCanonical = reference(Buffer.from(text, 'base64')) === text
      assert.equal(codec.fromCanonicalBase64(text) !== undefined, isCanonical, JSON.stringify(rest))
      const inScratch = codec.fromCanonicalBase64(text, new Uint8Array(6))
      assert.equal(inScratch && reference(inScratch), isCanonical ? text : undefined, JSON.stringify(rest))
    }
    for (let last = 0; last < 128; last++)
      for (const form of ['A?==', 'AA?=', 'AAA?', 'AA=?', '?AAA'])
        check('', form.replace('?', String.fromCharCode(last)))
    await fc.assert(fc.property(fc.constantFrom('', 'A'.repeat(1_024)), end, check), { numRuns: 3_000 })
  })
}
