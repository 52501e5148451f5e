// A large signed CSV file with repeats is imported over four validators, while the importer and its node are killed.
// IMPORT_ROWS sets another size.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { test } from 'node:test'
import { readTrust } from '../../src/cli/genesis-trust.ts'
import { consume } from '../../src/client/consumer/index.ts'
import { Client, type NodeStatus } from '../../src/client/index.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { commandFile } from '../support/command.ts'
import { diseq, Operators } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { Random } from '../support/random.ts'
import { testSeed } from '../support/seed.ts'
import { spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const rowCount = Number(process.env.IMPORT_ROWS ?? 200_000)
const killCount = 10
/** Too small for the rows of the file, or their messages. */
const heapFlag = '--max-old-space-size=64'

async function anImport(network: TestNetwork, files: Operators, rows: readonly (readonly string[])[]) {
  const lines = [['scan', 'note'], ...rows].map((cells) =>
    cells.map((cell) => `"${cell.replaceAll('"', '""')}"`).join(';'),
  )
  const path = files.file('scans.csv', `\ufeff${lines.join('\r\n')}\r\n`)
  const [key, genesis] = [files.path('anna.key'), homePaths(network.node(0).home).genesis]
  const sender = (await diseq(['sender-key', key])).out.trim()
  const flags = ['--namespace', 'scans', '--sign', key, '--genesis', genesis]
  return {
    args: (...urls: string[]) => [
      heapFlag,
      commandFile,
      'import',
      path,
      ...flags,
      ...urls.flatMap((url) => ['--node', url]),
    ],
    /** The open batch. */
    sent: (): { rows: number; expiresAt: number } | undefined =>
      existsSync(`${path}.diseq-import`)
        ? JSON.parse(readFileSync(`${path}.diseq-import`, 'utf8')).sent
        : undefined,
    async assertComplete() {
      for (const node of network.nodes)
        await waitFor(
          'every pool is empty',
          async () => (await new Client({ nodes: [node.url] }).pool(1)).messageCount === 0,
        )
      const nodes = network.nodes.map(({ url }) => url)
      let count = 0
      for await (const item of consume({
        nodes,
        trust: readTrust(genesis),
        namespace: 'scans',
        to: 'latest',
      })) {
        if (item.kind !== 'message') continue
        const [scan, note] = rows[count++] ?? []
        assert.deepEqual(
          [item.sender, String(Buffer.from(item.content ?? []))],
          [sender, JSON.stringify({ scan, note })],
          `row ${count}`,
        )
      }
      assert.equal(count, rows.length)
    },
  }
}

const rowsOf = (length: number) =>
  Array.from({ length }, (_, at) => (at % 10 === 9 ? at - 1 : at)).map((scan) => [
    `${scan}`.padStart(7, '0'),
    scan % 7 === 0 ? 'Müller; 5" box\nfragile' : '',
  ])

test('each row arrives once and in order, although the importer and its node are killed ten times', async (t) => {
  const network = await TestNetwork.running(t)
  const job = await anImport(network, new Operators(t), rowsOf(rowCount))
  const random = new Random(testSeed)
  const finalCount = async (url: string) =>
    (await new Client({ nodes: [url] }).namespaces()).namespaces.find(
      ({ namespace }) => namespace === 'scans',
    )?.messageCount ?? 0
  let restart: Promise<unknown> | undefined
  for (let kill = 0; kill < killCount; kill++) {
    const [node, next] = [network.node(kill % 4), network.node((kill + 1) % 4)]
    // Every other run has a second node, to which it fails over before it is killed.
    const hasFailover = kill % 2 === 1
    const importer = spawn(t, process.execPath, job.args(node.url, ...(hasFailover ? [next.url] : [])))
    const goal = (rowCount * (kill + 0.5)) / (killCount + 1)
    await waitFor(`${goal} rows are final`, async () => {
      assert(importer.isRunning || (await importer.ended) === 0, importer.output)
      return (await finalCount(next.url)) >= goal
    })
    await restart
    // These pauses pick the moments of the kills.
    await sleep(random.below(300))
    await node.kill()
    if (hasFailover) await sleep(random.below(1_500))
    t.diagnostic(
      `kill ${kill + 1}: ${await importer.stop('SIGKILL')} at ${await finalCount(next.url)} final rows`,
    )
    restart = node.start()
  }
  await restart
  const last = spawn(t, process.execPath, job.args(network.node(0).url))
  assert.equal(await last.ended, 0, last.output)
  await job.assertComplete()
})

test('an import continues after an outage in which its signatures have expired', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const validator = network.node(0)
  const follower = await network.addFollower(validator)
  await network.start([1])
  const job = await anImport(network, new Operators(t), rowsOf(20_000))
  const first = spawn(t, process.execPath, job.args(follower.url))
  await waitFor('the second batch is open', () => (job.sent()?.rows ?? 0) > 5_000)
  await follower.kill()
  await first.stop('SIGKILL')
  const { expiresAt } = job.sent() ?? assert.fail('no batch is open')
  const client = new Client({ nodes: [validator.url] })
  for (
    let timestamp = 1;
    (await validator.json<NodeStatus>('/v1/status')).finalHeight < expiresAt;
    timestamp++
  )
    await client.send({ data: Buffer.from('tick'), timestamp }, { isFinalAwaited: true })
  const second = spawn(t, process.execPath, job.args(validator.url))
  assert.equal(await second.ended, 0, second.output)
  assert.match(second.err, /Signing .* rows? again/)
  await network.start([1])
  await job.assertComplete()
})
