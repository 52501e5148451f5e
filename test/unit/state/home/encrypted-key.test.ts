import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { homePaths } from '../../../../src/state/home/home-paths.ts'
import { randomKeys, readKeys, readNodeSeed, sealKeys, writeKeys } from '../../../../src/state/home/keys.ts'
import { newSalt, decryptKey, encryptKey } from '../../../../src/state/home/encrypted-key.ts'
import { defer, tempDir } from '../../../support/scope.ts'

test('an encrypted key opens with its passphrase and name only, and any change of it is found', () => {
  const seed = new Uint8Array(32).fill(7)
  const secret = { name: 'voting.seed', passphrase: 'Füße und Hände' }
  const text = encryptKey(seed, { ...secret, salt: newSalt() })
  assert.deepEqual(decryptKey(`${text}\n`, secret), seed)
  assert.deepEqual(decryptKey(text, { ...secret, passphrase: secret.passphrase.normalize('NFD') }), seed)
  assert.equal(decryptKey(text, { ...secret, passphrase: 'another' }), 'refused')
  assert.equal(decryptKey(text, { ...secret, name: 'vrf.seed' }), 'refused')
  const last = text.at(-1) === '0' ? '1' : '0'
  assert.equal(decryptKey(text.slice(0, -1) + last, secret), 'refused')
  assert.equal(decryptKey(text.slice(0, -1), secret), 'damaged')
})

test('a key of another build opens: a known answer', () => {
  const text =
    'diseq-sealed-key scrypt 16 05050505050505050505050505050505 21078d05ae1f765b54472ac0 13af96119f9b267b9eb7a56ce5e8e1b41a1c01753fa284db622562c66c2afa45dc5cb88731d8b31f22c38146dbda4aac'
  const secret = { name: 'voting.seed', passphrase: 'known answer' }
  assert.deepEqual(
    decryptKey(text, secret),
    Uint8Array.from({ length: 32 }, (_, at) => at),
  )
})

test('a home with encrypted keys asks for the passphrase; its node key needs none', (t) => {
  const home = tempDir(t)
  const { DISEQ_PASSPHRASE: before } = process.env
  defer(t, () => {
    if (before === undefined) delete process.env.DISEQ_PASSPHRASE
    else process.env.DISEQ_PASSPHRASE = before
  })
  const keys = randomKeys({ hasOwnVrfSecret: true })
  writeKeys(home, keys)
  sealKeys(home, 'one')
  const { votingSeed, vrfSeed } = homePaths(home)
  for (const path of [votingSeed, vrfSeed]) {
    assert.match(readFileSync(path, 'utf8'), /^diseq-sealed-key /)
    assert.equal(statSync(path).mode & 0o777, 0o600)
  }
  process.env.DISEQ_PASSPHRASE = 'two'
  assert.throws(() => readKeys(home), {
    code: 'wrong-keys',
    message: /incorrect passphrase/,
  })
  assert.deepEqual(readNodeSeed(home), keys.nodeSeed)

  const file = join(home, 'passphrase')
  writeFileSync(file, 'one\r\n')
  process.env.DISEQ_PASSPHRASE_FILE = file
  defer(t, () => delete process.env.DISEQ_PASSPHRASE_FILE)
  assert.deepEqual(readKeys(home), keys)
  sealKeys(home, undefined)
  delete process.env.DISEQ_PASSPHRASE_FILE
  assert.deepEqual(readKeys(home), keys)
})

test('a process that has read encrypted keys holds no passphrase any more', async (t) => {
  const home = tempDir(t)
  const passphrase = 'known to nobody else'
  writeKeys(home, randomKeys())
  sealKeys(home, passphrase)
  const file = join(home, 'passphrase')
  writeFileSync(file, `${passphrase}\n`)
  const source = (path: string) => new URL(`../../../../src/${path}`, import.meta.url).href
  const program = `
    import { getHeapSnapshot } from 'node:v8'
    import { readKeys } from '${source('state/home/keys.ts')}'
    globalThis.kept = [readKeys(process.argv[1]), 'what the process still holds']
    await new Promise(setImmediate)
    getHeapSnapshot().pipe(process.stdout)
  `
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program, home], {
    env: { DISEQ_PASSPHRASE_FILE: file },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const heap = await text(child.stdout)
  assert.ok(heap.includes('what the process still holds'))
  assert.ok(!heap.includes(passphrase))
})
