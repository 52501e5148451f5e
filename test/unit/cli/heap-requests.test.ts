import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { answerHeapRequests, requestHeap } from '../../../src/cli/heap-requests.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { createLogger } from '../../../src/node/process/log.ts'
import { defer, tempDir } from '../../support/scope.ts'

const log = createLogger({ logLevel: 'silent', logFormat: 'json' })

function aHome(t: TestContext): string {
  const home = tempDir(t)
  return home
}

test('a node that lacks the memory refuses, and writes its heap into its home if it is forced', async (t) => {
  const home = aHome(t)
  const forget = answerHeapRequests(home, log, () => 1024 * 1024)
  defer(t, forget)
  await assert.rejects(
    requestHeap(home, () => undefined),
    /needs about .* of memory, and the node has 1.* left; .* --force/,
  )
  assert.deepEqual(readdirSync(home), [])
  const heap = await requestHeap(home, () => undefined, { isForced: true })
  assert.equal(statSync(heap).mode & 0o777, 0o600)
  assert.deepEqual(readdirSync(home), ['node.heapsnapshot'])
})

test('a node with enough memory writes its heap without being forced', async (t) => {
  const home = aHome(t)
  defer(
    t,
    answerHeapRequests(home, log, () => 2 ** 40),
  )
  assert.ok(statSync(await requestHeap(home, () => undefined)).size > 0)
})

test('the command reports a node that stops while it writes', async (t) => {
  const home = aHome(t)
  const requested = requestHeap(home, () => undefined, { hasStopped: async () => true })
  rmSync(homePaths(home).heapRequest)
  await assert.rejects(requested, /the node stopped while writing/)
})

test('where no node runs the heap is refused, and whoever has the number in node.pid by now lives on', async (t) => {
  const home = aHome(t)
  const outsider = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)'])
  defer(t, () => outsider.kill())
  for (const content of [`${outsider.pid}\n`, '', '0', '-1']) {
    writeFileSync(join(home, 'node.pid'), content)
    await assert.rejects(
      requestHeap(home, () => undefined, { takenWithinMs: 200 }),
      /the node is not running/,
    )
  }
  assert.deepEqual([outsider.exitCode, outsider.signalCode], [null, null])
  assert.deepEqual(readdirSync(home), ['node.pid'])
})
