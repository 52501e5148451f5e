import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { x25519 as portable } from '@noble/curves/ed25519.js'
import { sha256, toHex, warnWithoutSodium, x25519 } from '../../../../src/core/crypto/native/index.ts'

const scalar = sha256(Uint8Array.of(0))
/** Points of the curve and of its twist, half of them with the unused top bit set; 2^255 − 1; two of small order. */
const points = [
  ...Array.from({ length: 16 }, (_, at) => toHex(sha256(Uint8Array.of(1, at)))),
  `${'ff'.repeat(31)}7f`,
  '00'.repeat(32),
  'e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800',
]

function productsOf(multiply: typeof x25519): string[] {
  return points.map((point) => {
    try {
      return toHex(multiply(scalar, Buffer.from(point, 'hex')))
    } catch {
      return 'refused'
    }
  })
}

const withoutSodium = `
  import crypto from 'node:crypto'
  import { registerHooks, syncBuiltinESMExports } from 'node:module'
  registerHooks({ resolve: (name, context, next) => next(name === 'sodium-native' ? 'missing' : name, context) })
  const { diffieHellman } = crypto
  let calls = 0
  crypto.diffieHellman = (keys) => ++calls && diffieHellman(keys)
  syncBuiltinESMExports()
  const { toHex, warnWithoutSodium, x25519 } = await import('${import.meta.resolve('../../../../src/core/crypto/native/index.ts')}')
  const [scalar, points] = [Buffer.from('${toHex(scalar)}', 'hex'), ${JSON.stringify(points)}]
  ${productsOf}
  const products = productsOf(x25519)
  warnWithoutSodium({ warn: (_, warning) => console.log(JSON.stringify({ products, calls, warning })) })`

test('X25519 uses OpenSSL if libsodium does not load, with the same results and a warning', () => {
  const expected = productsOf(portable.scalarMult)
  assert.deepEqual(
    expected.slice(-3).map((each) => each === 'refused'),
    [false, true, true],
  )
  assert.deepEqual(productsOf(x25519), expected)
  warnWithoutSodium({ warn: (_, text) => assert.fail(text) })

  const output = execFileSync(process.execPath, ['--input-type=module', '-e', withoutSodium], {
    encoding: 'utf8',
  })
  const { products, calls, warning } = JSON.parse(output)
  assert.deepEqual(products, expected)
  assert.equal(calls, points.length)
  assert.match(warning, /cannot load libsodium/)
})
