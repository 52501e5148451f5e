// The library's cryptography is native under Node and portable elsewhere, with the same verdicts.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { build } from 'esbuild'
import { senderOfSeed, signMessage } from '../../../../src/client/index.ts'
import * as native from '../../../../src/core/crypto/native/library.ts'
import {
  createSigner,
  merkleRootOfIds,
  verifyMany,
  verifySignature,
} from '../../../../src/core/crypto/portable/library.ts'
import { trustGenesis } from '../../../../src/proofs/index.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { provenChain } from '../../../support/proven-chain.ts'
import { tempDir } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'
import strict from '../../../vectors/ed25519-strict.json' with { type: 'json' }

const trust = trustGenesis((await provenChain()).genesisText).value
const claims = strict.vectors.map(({ publicKeyHex, messageHex, signatureHex }) => ({
  publicKey: publicKeyHex,
  message: new Uint8Array(Buffer.from(messageHex, 'hex')),
  signature: new Uint8Array(Buffer.from(signatureHex, 'hex')),
}))
const verdicts = strict.vectors.map(({ valid }) => valid)

test('under Node, a trust uses native cryptography by itself', () => {
  assert.deepEqual([trust.sha256, trust.verifySignature], [native.sha256, native.verifySignature])
})

test('only a bundle for Node has the native cryptography, and needs no package or file for it', async () => {
  for (const platform of ['browser', 'neutral', 'node'] as const) {
    const entryPoints = [`${import.meta.dirname}/../../../../src/index.ts`]
    const options = {
      entryPoints,
      platform,
      bundle: true,
      format: 'esm',
      write: false,
      metafile: true,
    } as const
    const { inputs, outputs } = (await build(options)).metafile
    const imported = new Set(Object.values(outputs).flatMap(({ imports }) => imports.map(({ path }) => path)))
    assert.deepEqual(
      [Object.keys(inputs).some((path) => path.includes('crypto/native')), [...imported]],
      platform === 'node' ? [true, ['node:crypto']] : [false, []],
    )
  }
})

test('libsodium is loaded on first use, and a stub in its place is ignored', () => {
  const program = `
    import { registerHooks } from 'node:module'
    registerHooks({
      resolve: (name, context, next) => {
        if (name !== 'sodium-native') return next(name, context)
        console.log('loading')
        return next('../../../../package.json', context)
      },
    })
    const { createSigner, verifySignature } = await import(process.argv[1])
    console.log('imported')
    const [{ publicKey, sign }, message] = [createSigner(new Uint8Array(32)), Uint8Array.of(1)]
    console.log(verifySignature({ publicKey, message, signature: sign(message) }))`
  const args = [
    '--input-type=module',
    '-e',
    program,
    import.meta.resolve('../../../../src/core/crypto/native/library.ts'),
  ]
  assert.match(execFileSync(process.execPath, args, { encoding: 'utf8' }), /^imported\nloading\n.*true/)
})

test('a list of signatures gets the verdicts of the strict vectors', () => {
  for (const holds of [native.verifyMany(claims), verifyMany(claims)]) {
    assert.deepEqual(
      claims.map((_, index) => holds(index)),
      verdicts,
    )
  }
})

test('helper threads give the verdicts of the strict vectors', {
  skip: availableParallelism() < 2 && 'one core',
}, async () => {
  const rounds = Math.ceil(600 / claims.length)
  const list = Array.from({ length: rounds }, () => claims).flat()
  // The caller reads a claim only if it verifies it itself.
  let ownCount = 0
  const watched = list.map((claim) => new Proxy(claim, { get: (_, name) => ++ownCount && claim[name] }))
  let holds = native.verifyMany(watched)
  let probed = 0
  await waitFor('the helpers to reach the front of the list', () => {
    if (probed === claims.length) [holds, probed] = [native.verifyMany(watched), 0]
    ownCount = 0
    holds(probed++)
    return ownCount === 0
  })
  ownCount = 0
  const last = list.length - claims.length
  assert.deepEqual(
    claims.map((_, index) => holds(last + index)),
    verdicts,
  )
  assert.equal(ownCount, 0)
})

for (const [where, outfile] of [
  ['a bundle', 'program.mjs'],
  ["a copy of the library without the helper's file", 'crypto/native/location.js'],
] as const)
  test(`in ${where}, the caller verifies every signature, and the program starts once`, async () => {
    const contents = `
      import { writeSync } from 'node:fs'
      import { createSigner, verifyMany } from './library.ts'
      writeSync(1, 'started ')
      // A helper does not keep the process alive by itself.
      process.on('worker', (helper) => {
        helper.ref()
        helper.postMessage(undefined)
      })
      const { publicKey, sign } = createSigner(new Uint8Array(32))
      const claim = { publicKey, message: Uint8Array.of(1), signature: sign(Uint8Array.of(1)) }
      const claims = [...Array(599).fill(claim), { ...claim, message: Uint8Array.of(2) }]
      const holds = verifyMany(claims)
      writeSync(1, String(claims.filter((_, index) => holds(index)).length))`
    const folder = tempDir()
    writeFileSync(join(folder, 'package.json'), '{"type":"module"}')
    const stdin = { contents, resolveDir: `${import.meta.dirname}/../../../../src/core/crypto/native` }
    await build({ stdin, outfile: join(folder, outfile), platform: 'node', format: 'esm', bundle: true })
    const options = { cwd: folder, encoding: 'utf8', timeout: 60_000 } as const
    assert.equal(execFileSync(process.execPath, [outfile], options), 'started 599')
  })

test("a signature is checked unless the library's own signer made it for its own key", async () => {
  const [sender, other] = [1, 2].map((fill) => senderOfSeed(new Uint8Array(32).fill(fill)))
  const message = { ...aMessage('a'), expiresAt: 9 }
  let checks = 0
  const counting = { ...trust, verifySignature: (signed) => ++checks > 0 && verifySignature(signed) }
  const signed = await signMessage({ trust: counting, sender, message })
  assert.equal(checks, 0)
  const foreign = createSigner(new Uint8Array(32).fill(1))
  assert.deepEqual(await signMessage({ trust: counting, sender: foreign, message }), signed)
  assert.equal(checks, 1)
  const mixed = { ...sender, publicKey: other.publicKey }
  await assert.rejects(signMessage({ trust, sender: mixed, message }), /not an Ed25519 signature/)
})

test('only the native library has hashing lanes, so that a browser loads no WebAssembly', () => {
  assert.deepEqual([typeof native.merkleRootOfIds, merkleRootOfIds], ['function', undefined])
})
