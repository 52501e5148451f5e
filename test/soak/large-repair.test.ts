// A validator with 3 million messages: what the scrub costs, and the repair of one closed trie under requests.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { homePaths } from '../../src/state/home/home.ts'
import { dataKey } from '../../src/proofs/index.ts'
import { finalize, waitForMesh } from '../support/cluster.ts'
import { ask } from '../support/damage/ask.ts'
import { manyMessages, nodesIn, proofQuestion, writeChain } from '../support/damage/homes.ts'
import { metricsOf } from '../support/damage/outcome.ts'
import { tempDir } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'

/** 32 blocks fill a trie. */
const [blocks, blockMessages] = [733, 4_096]
const measuredMs = 40_000

test('among 3 million messages', async (t) => {
  const folder = tempDir(t)
  const chain = await writeChain(folder, { validators: 1 }, async (builder) => {
    for (let height = 1; height <= blocks; height += 1)
      await builder.addBlock({ messages: manyMessages(height, blockMessages) })
  })
  const { damaged: node } = await nodesIn(t, folder, chain)
  const start = async (scrubCpuPercent: number) => {
    await node.stop()
    await node.start('--scrub-cpu-percent', `${scrubCpuPercent}`)
    await waitForMesh([node], [node])
    await waitFor('the namespace index is complete', () => node.json('/v1/namespaces'))
  }

  await t.test('the scrub takes less than 2% of a core', async () => {
    const cpuPercent = async (scrubCpuPercent: number) => {
      await start(scrubCpuPercent)
      await pause(10_000)
      const before = (await metricsOf(node))('process_cpu_seconds_total')
      await pause(measuredMs)
      const metric = await metricsOf(node)
      assert.equal(metric('diseq_storage_scrubs_total'), 0, 'the scrub rested')
      return (100_000 * (metric('process_cpu_seconds_total') - before)) / measuredMs
    }
    const [off, on] = [await cpuPercent(0), await cpuPercent(1)]
    t.diagnostic(`${off.toFixed(2)}% of a core without the scrub, ${on.toFixed(2)}% with it`)
    assert.ok(on - off < 2)
  })

  await t.test('the repair of a closed trie interrupts no other request', async () => {
    await start(0)
    const [lost, other] = [Buffer.from('300/7'), Buffer.from('100/7')]
    const key = Buffer.from(dataKey(lost), 'hex')
    const pages = join(homePaths(node.home).database, 'pages')
    for (const path of readdirSync(pages).map((name) => join(pages, name))) {
      const bytes = readFileSync(path)
      for (let at = bytes.indexOf(key); at >= 0; at = bytes.indexOf(key)) bytes[at] = (bytes[at] ?? 0) ^ 1
      writeFileSync(path, bytes, { flag: 'r+' })
    }
    const { startedAt } = await node.json<{ startedAt: number }>('/v1/status')
    const began = performance.now()
    let repairMs: number | undefined
    const repairing = ask(node, [proofQuestion(node.home, lost)]).finally(() => {
      repairMs = performance.now() - began
    })
    const rounds: number[] = []
    while (repairMs === undefined) {
      const roundBegan = performance.now()
      await finalize(`round ${rounds.length}`, node, [node])
      assert.deepEqual(await ask(node, [proofQuestion(node.home, other)]), [])
      rounds.push(performance.now() - roundBegan)
    }
    assert.deepEqual(await repairing, [])
    t.diagnostic(
      `${Math.round(repairMs)} ms; ${rounds.length} rounds meanwhile, the longest ${Math.round(Math.max(...rounds))} ms`,
    )
    assert.ok(rounds.length > 1, 'no block became final during the repair')
    assert.equal((await metricsOf(node))('diseq_storage_repairs_total{kind="trie"}'), 1)
    assert.equal((await node.json<{ startedAt: number }>('/v1/status')).startedAt, startedAt)
  })
})
