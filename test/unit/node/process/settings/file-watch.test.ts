// When a watched file is reloaded, and when it is reported instead.
import assert from 'node:assert/strict'
import {
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { HomeError } from '../../../../../src/state/home/home-error.ts'
import { FileWatch } from '../../../../../src/node/process/settings/file-watch.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

function aWatch(path: string, judge: (text: string) => void = () => undefined) {
  const read: string[] = []
  const watch = new FileWatch(path, () => {
    const text = readFileSync(path, 'utf8')
    read.push(text)
    judge(text)
  })
  /** Polls five times, and returns the warning. */
  const settle = () => {
    for (let polls = 0; polls < 5; polls++) watch.poll()
    return watch.warnings()[0]?.reason ?? ''
  }
  return { read, settle }
}

test('invalid content is read once, and a failed read is retried', (t) => {
  const path = join(tempDir(t), 'file')
  let failures = 2
  const { read, settle } = aWatch(path, (text) => {
    if (text === 'typo') throw new HomeError('wrong-config', 'a typo')
    if (failures-- > 0) throw new Error('EIO')
  })
  writeFileSync(path, 'typo')
  assert.deepEqual([settle(), read], ['the previous settings still apply: a typo', ['typo']])
  writeFileSync(path, 'right')
  assert.deepEqual([settle(), read], ['', ['typo', 'right', 'right', 'right']])
})

test('it follows the symlink that Kubernetes swaps in a Secret', (t) => {
  const at = (name: string) => join(folder, name)
  const folder = tempDir(t)
  const publish = (version: string) => {
    mkdirSync(at(version))
    writeFileSync(at(`${version}/file`), version)
    symlinkSync(version, at('..data_tmp'))
    renameSync(at('..data_tmp'), at('..data'))
  }
  publish('..1')
  symlinkSync('..data/file', at('file'))
  const { read, settle } = aWatch(at('file'))
  publish('..2')
  rmSync(at('..1'), { recursive: true })
  assert.deepEqual([settle(), read], ['', ['..2']])
})

test('a file without links is stale, and is reloaded only if it is edited', {
  skip: process.platform !== 'linux' && 'only Linux has /proc',
}, (t) => {
  const source = join(tempDir(t), 'file')
  writeFileSync(source, 'old')
  // Like a mount, the descriptor stays with the old file.
  const file = openSync(source, 'r')
  defer(t, () => closeSync(file))
  const { read, settle } = aWatch(`/proc/self/fd/${file}`)
  assert.equal(settle(), '')
  writeFileSync(`${source}.new`, 'new')
  renameSync(`${source}.new`, source)
  assert.match(settle(), /a stale mount/)
  assert.deepEqual(read, [])
  assert.match(aWatch(`/proc/self/fd/${file}`).settle(), /a stale mount/)
  writeFileSync(`/proc/self/fd/${file}`, 'edited')
  assert.match(settle(), /a stale mount/)
  assert.deepEqual(read, ['edited'])
})
