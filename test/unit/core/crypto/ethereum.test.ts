import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import {
  createEthereumSigner,
  ethereumSignerOf,
  keccak256,
} from '../../../../src/core/crypto/portable/ethereum.ts'
import { ethereumVectorsPath, makeEthereumVectors } from '../../../support/vectors/ethereum-vectors.ts'

const signer = createEthereumSigner(new Uint8Array(32).fill(7))
const statement = keccak256(Uint8Array.of(1))

test('keys, cards, lists and signatures are those of the vectors', () => {
  assert.deepEqual(makeEthereumVectors(), JSON.parse(readFileSync(ethereumVectorsPath, 'utf8')))
})

test('a signature names its signer, and signing again gives the same one', () => {
  const signature = signer.sign(statement)
  assert.deepEqual(signature, signer.sign(statement))
  assert.deepEqual(ethereumSignerOf(statement, signature), signer.address)
  assert.notDeepEqual(ethereumSignerOf(keccak256(Uint8Array.of(2)), signature), signer.address)
})

test('signatures of another length, of zeros or with a high s have no signer', () => {
  const signature = signer.sign(statement)
  const highS = signature.slice()
  highS.set(secp256k1.Point.Fn.toBytes(secp256k1.Point.Fn.ORDER / 2n + 1n), 32)
  for (const wrong of [signature.subarray(1), new Uint8Array(64), new Uint8Array(64).fill(0xff), highS])
    assert.equal(ethereumSignerOf(statement, wrong), undefined)
})

test('a key needs a seed of 32 bytes', () => {
  assert.throws(() => createEthereumSigner(new Uint8Array(31)), RangeError)
})
