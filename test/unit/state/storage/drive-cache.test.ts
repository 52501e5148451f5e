import assert from 'node:assert/strict'
import { type FileHandle, open } from 'node:fs/promises'
import { test } from 'node:test'
import { LevelStore } from '../../../../src/state/storage/index.ts'
import { defer, tempDir } from '../../../support/scope.ts'

test("on macOS, a synced write ends with Node's own sync, which flushes the drive, and fails with it", async (t) => {
  const store = await LevelStore.open(tempDir(t))
  defer(t, () => store.close())
  const handle = await open(import.meta.filename)
  await handle.close()
  const { mock } = t.mock.method(Object.getPrototypeOf(handle) as FileHandle, 'sync')
  const { platform } = process
  const runOn = (value: string) => void Object.defineProperty(process, 'platform', { value })
  t.after(() => runOn(platform))
  runOn('linux')
  const write = (sync: boolean) => store.write([{ type: 'del', key: Uint8Array.of(2) }], { sync })
  await write(true)
  runOn('darwin')
  await write(false)
  assert.equal(mock.callCount(), 0)
  await write(true)
  assert.equal(mock.callCount(), 1)
  mock.mockImplementation(() => Promise.reject(Object.assign(new Error('I/O error'), { code: 'EIO' })))
  await assert.rejects(write(true), { code: 'write-failed' })
})
