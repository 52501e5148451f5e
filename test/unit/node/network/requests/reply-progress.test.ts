import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reportProgress } from '../../../../../src/node/network/requests/reply-progress.ts'

test("a connection's bytes count for a reply once, and for no more than its next frame", (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  let [connectionBytes, reported] = [500, 0]
  const progress = reportProgress({ onBytes: (sizeBytes) => (reported += sizeBytes) }, () => connectionBytes)
  const after = (sizeBytes: number) => {
    connectionBytes += sizeBytes
    t.mock.timers.tick(20)
    return reported
  }
  assert.equal(after(1_400), 1_400)
  progress.onBytes(1_000)
  assert.equal(after(0), 1_400)
  assert.equal(after(1_000_000), 1_000 + 65_536)
  progress.stop()
  progress.onBytes(1_000)
  assert.equal(after(1_000_000), 1_000 + 65_536)
})
