// The explorer's overview, `diseq status` and the log show the same alarms, and none of them calls the node healthy.
import assert from 'node:assert/strict'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { homePaths } from '../../../src/state/home/home.ts'
import { setAccounts } from '../../support/accounts.ts'
import { diseq } from '../../support/operators.ts'
import { TestNetwork } from '../../support/processes.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { exceptSlowness } from '../../support/slowness.ts'
import { waitFor } from '../../support/wait.ts'

const alarmsIn = (text: string) => [...new Set(text.match(/Diseq[A-Z]\w+/g))].sort().map((name) => ({ name }))
const namesIn = (text: string) => exceptSlowness(alarmsIn(text)).map(({ name }) => name)

test('the explorer, the status command and the log agree on alarms and on who is online', {
  skip: noBrowser,
}, async (t) => {
  const network = await TestNetwork.running(t, { powers: [3, 1] })
  const node = network.node(0)
  const paths = homePaths(node.home)
  for (const { home } of network.nodes)
    await setAccounts(home, { anonymousClients: { bytesPerDay: 1e9, read: 'all' } })
  const [config, accounts] = [readFileSync(paths.config), readFileSync(paths.accounts)]
  const page = await (await aBrowser(t)).newPage()
  await page.goto(node.url)
  await page.getByText('Healthy').waitFor()
  // A slow disk would add an alarm to the count, so both views are read again until neither reports one.
  const views = () =>
    waitFor('the node reports no slowness', async () => {
      const overview = (await page.locator('article').textContent()) ?? ''
      const { code, out } = await diseq(['status', '--fail-on-alarm', '--node', node.url])
      return alarmsIn(overview + out).length === namesIn(overview + out).length && { overview, code, out }
    })

  const logStart = node.log.length
  const log = () => node.log.slice(logStart).join('\n')
  appendFileSync(paths.config, 'maxPeers: 7\n')
  writeFileSync(paths.accounts, '[')
  const raised = ['DiseqReloadFailed', 'DiseqRestartRequired']
  for (const name of raised) {
    await waitFor(`the log names ${name}`, () => log().includes(name))
    await page.getByText(name).waitFor()
  }
  const { overview, code, out } = await views()
  for (const text of [overview, out, log()]) {
    assert.deepEqual(namesIn(text), raised, text)
    assert.doesNotMatch(text, /Healthy|All validators online/i)
  }
  for (const text of [overview, out]) assert.match(text, /this node has raised 2 alarms\./)
  assert.equal(code, 1)

  writeFileSync(paths.config, config)
  writeFileSync(paths.accounts, accounts)
  for (const name of raised) await waitFor(`${name} is resolved`, () => log().includes(`${name} resolved`))
  await page.getByText('Healthy').waitFor()
  const after = await views()
  assert.match(after.out, /^.*All validators online\./)
  assert.deepEqual([after.code, namesIn(after.out + after.overview)], [0, []])

  // A paused process keeps its connections open.
  await page.getByText('2 / 2').waitFor()
  process.kill(network.node(1).pid, 'SIGSTOP')
  await page.getByText('has been offline').waitFor()
  // A new stream starts with the current state. The connection would be closed only some seconds later.
  const live = await page.evaluate(`new Promise((resolve) =>
    new EventSource('/v1/live').addEventListener('live', ({ data }) => resolve(JSON.parse(data))))`)
  assert.deepEqual(live.online, [0])
  await page.getByText('1 / 2').waitFor()
  process.kill(network.node(1).pid, 'SIGCONT')
  await page.getByText('2 / 2').waitFor()
})
