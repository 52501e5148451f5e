import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { answerHeapRequests, requestHeap } from '../../../src/cli/heap-requests.ts'
import { createLogger } from '../../../src/node/log.ts'
import { defer, tempDir } from '../../support/scope.ts'

const log = createLogger({ logLevel: 'silent', logFormat: 'json' })

function aHome(t: TestContext): string {
  const home = tempDir(t)
  return home
}

test('the running node of a home writes its heap there when it is asked', async (t) => {
  const home = aHome(t)
  const forget = answerHeapRequests(home, log)
  defer(t, forget)
  const heap = await requestHeap(home, () => undefined)
  assert.equal(statSync(heap).mode & 0o777, 0o600)
  assert.deepEqual(readdirSync(home), ['node.heapsnapshot'])
})

test('where no node runs the heap is refused, and whoever has the number in node.pid by now lives on', async (t) => {
  const home = aHome(t)
  const outsider = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)'])
  defer(t, () => outsider.kill())
  for (const content of [`${outsider.pid}\n`, '', '0', '-1']) {
    writeFileSync(join(home, 'node.pid'), content)
    await assert.rejects(
      requestHeap(home, () => undefined, 200),
      /the node is not running/,
    )
  }
  assert.deepEqual([outsider.exitCode, outsider.signalCode], [null, null])
  assert.deepEqual(readdirSync(home), ['node.pid'])
})
