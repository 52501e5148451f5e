// The main job on real input and real processes, with the faults that have doubled or lost messages.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import '../support/manual/short-eras.mjs'
import type { NodeProcess } from '../support/processes.ts'

// Loaded only now, so that this process accepts short eras too.
const { connect }: typeof import('../../src/index.ts') = await import(
  new URL('../../dist/index.js', import.meta.url).href
)
const { homePaths } = await import('../../src/state/home/home-paths.ts')
const { loseDisk, runToSuccess } = await import('../support/backup-processes.ts')
const { commandFile } = await import('../support/command.ts')
const { TestNetwork } = await import('../support/processes.ts')
const { aRoundRobin } = await import('../support/round-robin.ts')
const { defer, tempDir } = await import('../support/scope.ts')
const { importShortEras } = await import('../support/short-eras.ts')
const { waitFor } = await import('../support/wait.ts')

const transactions = readFileSync(
  new URL('../data/ethereum-mainnet-transactions.hex', import.meta.url),
  'utf8',
)
  .trimEnd()
  .split('\n')
const namespace = 'rollup'
/** Few enough that the transactions fill more blocks than a node keeps. */
const perCall = 4
/** The chain halts while two validators are out. */
const timeoutMs = 240_000

interface Status {
  readonly firstHeight: number
  readonly finalHeight: number
  readonly peerId: string
  readonly signing: { readonly isSigning: boolean }
}

const statusOf = (node: NodeProcess) => node.json<Status>('/v1/status')

test('1,582 real transactions through a round-robin balancer are final once and in order, while one pruning validator is cut off and another is restored', async (t) => {
  const network = await TestNetwork.make(t, {
    eraBlocks: 16,
    config: { history: 'eras' },
    environment: () => ({ NODE_OPTIONS: importShortEras }),
  })
  for (const node of network.nodes) node.program = commandFile
  await network.start()
  /** The node that the client writes to. Each fault hits that one. */
  let entry = network.node(0)
  const balancer = await aRoundRobin(t, network.nodes, (node) => {
    entry = node
  })
  const reported: string[] = []
  const diseq = await connect({
    nodes: [balancer],
    genesisFile: homePaths(entry.home).genesis,
    onFailure: ({ ids = [] }) => reported.push(...ids),
  })
  defer(t, () => diseq.close())

  const consumed: { hex: string; position: string }[] = []
  const consuming = (async () => {
    for await (const item of diseq.consume({ namespace }))
      if (item.kind === 'message')
        consumed.push({
          hex: Buffer.from(item.data).toString('hex'),
          position: `${item.height}/${item.index}`,
        })
  })()
  // A failure is thrown by the last `await`.
  consuming.catch(() => undefined)

  const calls: Promise<string[]>[] = []
  const send = (): void => {
    const some = transactions.slice(calls.length * perCall, (calls.length + 1) * perCall)
    assert.ok(some.length > 0, 'the transactions last until the end of the faults')
    const messages = some.map((hex) => ({ namespace, data: Buffer.from(hex, 'hex') }))
    const call = diseq.send(messages, { wait: 'final', timeoutMs })
    calls.push(call.then((all) => all.map(({ height, index }) => `${height}/${index}`)))
  }
  /** Keeps a call open at all times, so that each fault meets messages in flight. */
  const sendUntil = async (isDone: () => boolean | Promise<boolean>): Promise<void> => {
    while (!(await isDone())) {
      send()
      await calls.at(-2)
    }
  }

  await sendUntil(() => calls.length === 10)
  const cutOff = entry
  const others = network.nodes.filter((node) => node !== cutOff)
  const config = homePaths(cutOff.home).config
  const settings = readFileSync(config, 'utf8')
  const denylist = await Promise.all(others.map(async (node) => (await statusOf(node)).peerId))
  writeFileSync(config, `${settings}\ndenylist: ${JSON.stringify(denylist)}\n`)
  await sendUntil(() => entry !== cutOff)

  const restored = entry
  const backup = tempDir(t)
  await runToSuccess(t, ['diseq', 'backup', backup, '--database', '--home', restored.home])
  const { finalHeight: backupHeight } = await statusOf(restored)
  await sendUntil(async () =>
    (await Promise.all(others.map(statusOf))).every(({ firstHeight }) => firstHeight > backupHeight + 1),
  )
  assert.ok((await statusOf(cutOff)).finalHeight <= backupHeight, 'the node has been cut off for eras')

  send()
  await loseDisk(restored)
  send()
  await runToSuccess(t, ['diseq', 'restore', backup, '--home', restored.home])
  await restored.start()
  send()
  writeFileSync(config, settings)
  await sendUntil(() => calls.length * perCall >= transactions.length)
  const positions = (await Promise.all(calls)).flat()

  // A copy that some node still holds would be final before these.
  for (const node of network.nodes) {
    await waitFor(`${node.name} signs`, async () => (await statusOf(node)).signing.isSigning, { timeoutMs })
    await network.finalize(`after the faults at ${node.name}`, node)
  }
  await diseq.send({ namespace, data: Buffer.from('ff', 'hex') })
  await Promise.race([consuming, waitFor('the consumer has all', () => consumed.at(-1)?.hex === 'ff')])
  consumed.pop()
  assert.deepEqual(
    consumed.map(({ hex }) => hex),
    transactions,
  )
  assert.deepEqual(
    consumed.map(({ position }) => position),
    positions,
  )
  assert.deepEqual(reported, [])
  for (const node of [cutOff, restored]) assert.match(node.log.join('\n'), /state sync/)
  t.diagnostic(`${consumed.length} transactions in ${(await statusOf(restored)).finalHeight} blocks`)
})
