import assert from 'node:assert/strict'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { loadConfig } from '../../../../src/state/home/config.ts'
import { readGenesisFile } from '../../../../src/state/home/genesis.ts'
import { homePaths, makeHome } from '../../../../src/state/home/home.ts'
import { hasKeys, randomKeys, readKeys, writeKeys } from '../../../../src/state/home/keys.ts'
import { makeTestnet, readTestnet } from '../../../../src/state/home/testnet.ts'
import { lockRecord } from '../../../../src/state/storage/signing/record-lock.ts'
import { replaceFile, replaceFileSync } from '../../../../src/state/storage/whole-file.ts'
import { tempDir } from '../../../support/scope.ts'

const scratch = tempDir()
const options = {
  chain: 'test',
  validators: 1,
  baseHttpPort: 8080,
  baseP2pPort: 9080,
  faultModel: 'byzantine',
}
const testnet = makeTestnet(join(scratch, 'net'), options as Parameters<typeof makeTestnet>[1], 0)
const { genesis } = testnet
const config = { http: { host: '127.0.0.1', port: 8099 } }

test('a file is replaced whole, and a failed write leaves the old one and nothing beside it', () => {
  const folder = join(scratch, 'replaced')
  mkdirSync(join(folder, 'taken'), { recursive: true })
  const path = join(folder, 'file')
  replaceFileSync(path, 'old', { mode: 0o600 })
  assert.equal(statSync(path).mode & 0o777, 0o600)
  assert.throws(() => replaceFileSync(path, 'new', { isNew: true }), { code: 'EEXIST' })
  assert.throws(() => replaceFileSync(join(folder, 'taken'), 'new'), { code: 'EISDIR' })
  assert.equal(readFileSync(path, 'utf8'), 'old')
  replaceFileSync(path, 'new')
  assert.equal(readFileSync(path, 'utf8'), 'new')
  assert.deepEqual(readdirSync(folder), ['file', 'taken'])
})

test('many writes of one file at a time all succeed, and the last one counts', async () => {
  const path = join(scratch, 'at-once')
  const writes = Array.from({ length: 20 }, (_, at) => replaceFile(path, Buffer.from(`${at}`)))
  replaceFileSync(path, 'a command')
  await Promise.all(writes)
  assert.equal(readFileSync(path, 'utf8'), '19')
  assert.deepEqual(
    readdirSync(scratch).filter((name) => name.includes('at-once')),
    ['at-once'],
  )
})

test('keys on a disk that is not mounted yet are awaited, not made anew', () => {
  const home = join(scratch, 'apart')
  const disk = join(scratch, 'disk')
  mkdirSync(home)
  symlinkSync(disk, join(home, 'keys'))
  const notMounted = {
    code: 'not-mounted',
    message: /the symlink target .*disk does not exist; mount/,
  }
  assert.throws(() => readKeys(home), notMounted)
  mkdirSync(disk)
  writeKeys(home, randomKeys())
  const keys = readKeys(home)
  // As a mount point is without its disk.
  renameSync(disk, `${disk}.away`)
  mkdirSync(disk)
  assert.throws(() => readKeys(home), { code: 'missing', message: /diseq keys/ })
  writeFileSync(homePaths(home).signingRecord, '')
  assert.throws(() => readKeys(home), {
    code: 'not-mounted',
    message: /are missing; mount their disk if they are on a separate one/,
  })
  rmSync(disk, { recursive: true })
  renameSync(`${disk}.away`, disk)
  assert.deepEqual(readKeys(home), keys)
})

test('a signing record on a disk that is not mounted yet is awaited too', async () => {
  const [home, disk] = [join(scratch, 'record-apart'), join(scratch, 'record-disk')]
  mkdirSync(home)
  symlinkSync(join(disk, 'record'), join(home, 'signing-record'))
  const lock = () => lockRecord(homePaths(home).signingRecord)
  await assert.rejects(lock(), { code: 'open-failed', message: /mount its disk/ })
  mkdirSync(disk)
  await (await lock())()
})

test('the file behind a link is replaced, not the link', async () => {
  const target = join(scratch, 'target')
  const link = join(scratch, 'link')
  writeFileSync(target, 'old')
  symlinkSync(target, link)
  replaceFileSync(link, 'new')
  assert.equal(readFileSync(target, 'utf8'), 'new')
  await replaceFile(link, Buffer.from('newer'))
  assert.equal(readFileSync(target, 'utf8'), 'newer')
})

test('a home whose config or genesis was cut off by a full disk is made whole by the next try', () => {
  for (const [name, sizeBytes] of [
    ['config', 0],
    ['config', 500],
    ['genesis', 0],
    ['genesis', 100],
  ] as const) {
    const home = join(scratch, `${name}-${sizeBytes}`)
    makeHome({ home, genesis, config })
    const paths = homePaths(home)
    if (name === 'config') rmSync(paths.genesis)
    truncateSync(paths[name], sizeBytes)
    makeHome({ home, genesis, config })
    assert.equal(loadConfig({ home, env: {} }).http.port, 8099)
    assert.equal(readGenesisFile(paths.genesis).hash, genesis.hash)
    assert.throws(() => makeHome({ home, genesis, config }), { code: 'exists' })
  }
})

test('options for a home whose config says otherwise are refused instead of dropped', () => {
  const home = join(scratch, 'own-config')
  mkdirSync(home)
  writeFileSync(homePaths(home).config, 'http: 127.0.0.1:8098\n')
  assert.throws(() => makeHome({ home, genesis, config }), {
    code: 'exists',
    message: /already exists with a different http/,
  })
  assert.ok(!existsSync(homePaths(home).genesis))
  makeHome({ home, genesis, config: { http: { host: '127.0.0.1', port: 8098 } } })
  assert.equal(readFileSync(homePaths(home).config, 'utf8'), 'http: 127.0.0.1:8098\n')
})

test('empty key files count as none; where one of several is lost, none is made anew', () => {
  const home = join(scratch, 'keys')
  const { votingSeed, nodeSeed, keys: folder } = homePaths(home)
  mkdirSync(folder, { recursive: true })
  for (const path of [votingSeed, nodeSeed]) writeFileSync(path, '')
  assert.equal(hasKeys(home), false)
  const keys = randomKeys()
  writeKeys(home, keys)
  assert.deepEqual(readKeys(home), keys)

  writeFileSync(votingSeed, '')
  assert.throws(() => readKeys(home), {
    code: 'missing',
    message: /voting\.seed: .*restore it from your backup/,
  })
  assert.throws(() => writeKeys(home, randomKeys()), { code: 'exists' })
})

test('an empty genesis and an empty description of a network are named', () => {
  const path = join(scratch, 'empty.json')
  writeFileSync(path, '')
  assert.throws(() => readGenesisFile(path), { message: /empty\.json: the file is empty/ })
  writeFileSync(join(scratch, 'net', 'testnet.json'), '')
  assert.throws(() => readTestnet(join(scratch, 'net')), { message: /testnet\.json: the file is corrupted/ })
})
