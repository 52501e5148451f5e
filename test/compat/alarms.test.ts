// Every alert fires, on the node and in Prometheus, when real nodes meet its condition, and none does on a healthy network.
// Needs promtool, libfaketime and cc.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { remedies } from '../../src/node/process/health/alarms.ts'
import { fakeTimeLibrary } from '../hostile/fake-time.ts'
import { assertAlerts, Recording } from '../support/alarms/recording.ts'
import { hosted, keepSending, type Row, scenes, sentenceOf, statusOf } from '../support/alarms/table.ts'
import { heightOf } from '../support/chains.ts'
import type { NodeHttp } from '../support/node-http.ts'
import { waitFor } from '../support/wait.ts'

const isThere = ['promtool', 'cc'].every((name) => spawnSync(name, ['--version']).status === 0)
const skip = isThere && fakeTimeLibrary() !== undefined ? false : 'needs promtool, libfaketime and cc'

for (const { title, start, rows } of scenes)
  test(title, { skip }, async (t) => {
    const world = await start(t)
    for (const row of rows) await t.test(`${row.alert} fires when ${row.when}`, (t) => runRow(t, world, row))
  })

async function runRow<World extends { readonly node: NodeHttp }>(
  t: TestContext,
  world: World,
  { alert, provoke, until, says = /./, not }: Row<World>,
): Promise<void> {
  const recording = new Recording(world.node)
  const before = await recording.scrape()
  if (provoke !== undefined) assert(!before.includes(alert), `${alert} is raised already`)
  await provoke?.(world, t)
  if (until !== undefined) await waitFor('its metric shows it', () => until(world))
  const raised = await waitFor(`the node raises ${alert}`, async () => {
    const names = await recording.scrape()
    if (!(alert in remedies)) return names
    const { alarms = [] } = await statusOf(world.node)
    const isShown = alarms.some(({ name, problem }) => name === alert && says.test(problem))
    if (!isShown || !names.includes(alert)) throw new Error(JSON.stringify(alarms))
    return names
  })
  assert(not === undefined || !raised.includes(not), `${not} is raised too`)
  recording.dropMiddle()
  // Prometheus must also agree with every other alarm that the node has at this moment.
  const firing = [...new Set([alert, ...raised])]
  await assertAlerts(t, [recording], { among: `alertname=~"${[...firing, not ?? alert].join('|')}"`, firing })
}

test('a healthy network raises no alarm', { skip }, async (t) => {
  const { network, host, node } = await hosted(t, {})
  const stopped: string[] = []

  /** A node's alarms, except those that name a node that was stopped. */
  async function unexplained(each: NodeHttp): Promise<string[]> {
    const { alarms = [] } = await statusOf(each)
    return alarms
      .filter(({ problem }) => !stopped.some((name) => problem.includes(name)))
      .map(({ name, problem }) => `${name} at ${each.name}: ${problem}`)
  }

  /** Scrapes the nodes before, during and after some work. */
  async function watch(nodes: readonly NodeHttp[], work: () => Promise<unknown>): Promise<Recording[]> {
    const recordings = nodes.map((each) => new Recording(each))
    const raised = new Set<string>()
    const scrapeOne = async (recording: Recording) => {
      await recording.scrape()
      for (const alarm of await unexplained(recording.node)) raised.add(alarm)
    }
    const scrape = () => Promise.all(recordings.map(scrapeOne))
    await scrape()
    let isDone = false
    const working = work().finally(() => {
      isDone = true
    })
    await Promise.all([working, waitFor('the work is done', () => scrape().then(() => isDone))])
    await scrape()
    assert.deepEqual(raised, new Set())
    return recordings
  }
  const blocks = async (count: number) => {
    const height = (await heightOf(node)) + count
    await waitFor(`block ${height} is final`, async () => (await heightOf(node)) >= height)
  }

  await t.test('while it is idle', async (t) => {
    await network.finalize('the first')
    await assertAlerts(t, await watch(network.nodes, async () => undefined), { firing: [] })
  })

  await t.test('at the first message after a quiet hour', async (t) => {
    const recordings = await watch(network.nodes, async () => {
      host.setClock(3_600_000)
      for (const each of network.nodes)
        await waitFor('an hour has passed', async () =>
          /block .*(hour|\d\d minutes)/.test(await sentenceOf(each)),
        )
      await network.finalize('after an hour')
    })
    await assertAlerts(t, recordings, { firing: [], isRepeated: false })
  })

  await t.test('under load', async (t) => {
    for (const each of network.nodes) keepSending(t, each)
    await assertAlerts(t, await watch(network.nodes, () => blocks(50)), { firing: [] })
  })

  for (const [index, restarted] of network.nodes.entries())
    await t.test(`while ${restarted.name} restarts, except about that node`, async (t) => {
      const others = network.nodes.filter((each) => each !== restarted)
      const send = async () => {
        for (let count = 0; count < 5; count++) await network.finalize(randomBytes(8), others[0])
      }
      const recordings = await watch(others, async () => {
        stopped.push(restarted.name)
        await restarted.stop()
        await send()
        await network.start([index])
        await send()
      })
      const among = `validator!~". (${stopped.join('|')})"`
      await assertAlerts(t, recordings, { among, firing: [], isRepeated: false })
      assert.deepEqual(await unexplained(restarted), [])
    })
})
