// One validator of four has a disk that is slow, or stops completing writes.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { waitForReady } from '../../support/cluster.ts'
import { commandFile } from '../../support/command.ts'
import { isLong } from '../../support/extent.ts'
import { TestNetwork } from '../../support/processes.ts'
import { defer } from '../../support/scope.ts'
import { runProgram } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const skip =
  process.platform === 'linux' && spawnSync('cc', ['--version']).status === 0 ? false : 'needs Linux and cc'

const stalls = [
  { path: '/values/', place: 'the database', sizeBytes: 40_000 },
  { path: 'signing-record', place: 'the signing record', sizeBytes: 10 },
  { path: 'signing-number', place: 'the database', sizeBytes: 10 },
  ...(isLong ? [{ path: '.log', place: 'the database', sizeBytes: 10 }] : []),
]

test('a validator with a bad disk', { skip }, async (t) => {
  // LD_PRELOAD cannot name a path with spaces, which the usual temporary directory may have.
  const folder = mkdtempSync('/tmp/diseq-slow-')
  defer(t, () => rmSync(folder, { recursive: true }))
  const [library, order] = [join(folder, 'slow-syncs.so'), join(folder, 'order')]
  const source = join(import.meta.dirname, '../../support/damage/slow-syncs.c')
  assert.equal(spawnSync('cc', ['-std=gnu23', '-shared', '-fPIC', '-o', library, source]).status, 0)
  // With one thread, a single hung write blocks everything that needs the thread pool.
  const environment = { LD_PRELOAD: library, SLOW_SYNCS: order, UV_THREADPOOL_SIZE: '1' }
  const network = await TestNetwork.make(t, { environment: (index) => (index === 3 ? environment : {}) })
  await network.start()
  const [well, ill] = [network.node(0), network.node(3)]
  const repair = async () => {
    rmSync(order, { force: true })
    await waitForReady(ill.url)
  }

  await t.test('is named as slow, with its delays', async (t) => {
    defer(t, repair)
    writeFileSync(order, '500 /')
    const client = new Client({ nodes: [well.url] })
    let timestamp = 0
    await waitFor('node3 is slow', async () => {
      await client.send([{ data: Uint8Array.of(1), timestamp: timestamp++ }], { isFinalAwaited: true })
      return (await well.get('/metrics')).text.match(/^diseq_consensus_validator_slow\{validator="3.*\} 1$/m)
    })
    const { out } = await runProgram(t, process.execPath, [commandFile, 'status', '--node', well.url])
    assert.match(out, /^DiseqValidatorSlow: \S+3 is slow: proposal delay .+, vote delay [\d.]+ m?s/m)
  })

  for (const { path, place, sizeBytes } of stalls)
    await t.test(
      `is left by its client when ${path} stalls, and each message is final once, in order`,
      async (t) => {
        defer(t, repair)
        const client = new Client({ nodes: [ill.url, well.url] })
        const messages = [0, 1, 2, 3].map((at) => ({
          namespace: path,
          data: new Uint8Array(sizeBytes).fill(at),
        }))
        await client.send(messages.slice(0, 1))
        writeFileSync(order, `600000 ${path}`)
        for (const message of messages.slice(1)) await client.send([message], { isFinalAwaited: true })

        const reason = new RegExp(`disk has stalled: a write to ${place}`)
        await waitFor('the node names its disk', async () =>
          reason.test((await ill.get('/health/ready')).text),
        )
        const refusal = await ill.post('/v1/messages', { data: 'AA==' })
        assert.equal(refusal.status, 503)
        assert.match(refusal.text, reason)
        assert.match((await ill.get('/metrics')).text, /^diseq_storage_stalled 1$/m)
        assert.match((await ill.get('/v1/status')).text, /DiseqDiskStalled/)

        await repair()
        await network.finalize(`after ${path}`, ill)
        const read = await Array.fromAsync(new Client({ nodes: [ill.url] }).read(path))
        assert.deepEqual(
          read.map(({ data }) => data[0]),
          [0, 1, 2, 3],
        )
      },
    )
})
