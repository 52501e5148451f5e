// The explorer as an operator sees it: on a phone, during an alarm, and after a validator has joined.
import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths, makeHome } from '../../../src/state/home/home.ts'
import { senderOfSeed, signMessage, trustGenesis, VerifiedClient } from '../../../src/index.ts'
import { aLocalNetwork, startLocalNode } from '../../support/local-network.ts'
import { diseq, Operators } from '../../support/operators.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'

test("an operator's explorer", { skip: noBrowser }, async (t) => {
  const network = await aLocalNetwork(t, { validators: 1 })
  const [node = ''] = network.addresses
  const { genesis, nodes } = network.testnet
  const home = nodes[0]?.home ?? ''
  const page = await (await aBrowser(t)).newPage({ viewport: { width: 390, height: 844 } })

  await t.test('on a phone, a message, its sender and its namespace are whole and apart', async () => {
    const [text, namespace] = ['order 17: 500 bolts for the harbour', 'anna/orders/europe']
    const trust = trustGenesis(await network.client.genesis()).value
    const expiresAt = await new VerifiedClient({ trust, nodes: [node] }).expiry()
    const message = { data: new TextEncoder().encode(text), namespace, expiresAt }
    const signed = await signMessage({ trust, message, sender: senderOfSeed(new Uint8Array(32).fill(1)) })
    await network.client.send([signed, message], { isFinalAwaited: true })
    await page.goto(node)
    await page.getByText(text).nth(1).waitFor()
    const boxes = await page.locator('tbody :is(.preview, .namespace, .badge)').evaluateAll((all) =>
      all.map((each) => ({
        ...each.getBoundingClientRect().toJSON(),
        // A key is always abbreviated.
        isCut: !each.matches('.sender') && each.scrollWidth > each.clientWidth,
      })),
    )
    assert.equal(boxes.length, 6)
    for (const [at, box] of boxes.entries()) {
      assert(!box.isCut && box.right <= 390, JSON.stringify(box))
      for (const { left, right, top, bottom } of boxes.slice(0, at))
        assert(box.left >= right || box.right <= left || box.top >= bottom || box.bottom <= top)
    }
  })

  await t.test('the overview names an alarm, and does not call the node healthy', async () => {
    await page.getByText('Healthy').waitFor()
    appendFileSync(homePaths(home).config, 'maxPeers: 7\n')
    await page.getByText('DiseqRestartRequired').waitFor()
    assert.equal(await page.locator('.health .badge').textContent(), 'Alarm')
  })

  await t.test('the node page shows the date of the oldest block, and the disk forecast', async () => {
    await page.goto(`${node}/#/node`)
    const date = await page.locator('dd time').getAttribute('datetime')
    assert.equal(Date.parse(date), (await network.client.status()).firstBlockTime)
    await page.getByText(/free; growth per day is shown after ten minutes/).waitFor()
    const disk = { freeBytes: 90 * 2 ** 30, growthBytesPerDay: 2 ** 31, daysLeft: 45 }
    const later = { disk, history: '30d', eraBlocks: 100_000, blocksPerDay: 1_728_000 }
    const json = { ...(await network.client.status()), ...later }
    await page.route('**/v1/status', async (route) => route.fulfill({ response: await route.fetch(), json }))
    await page.reload()
    await page.getByText(/2\.0 GiB per day; full in about 45 days/).waitFor()
    await page.getByText(/about 83 minutes at the current rate/).waitFor()
    await page.unrouteAll({ behavior: 'wait' })
  })

  await t.test(
    'a validator sees the request that awaits it, and is not absent from the blocks before it joined',
    async (t) => {
      const [dora, files] = [join(network.folder, 'dora'), new Operators(t)]
      const run = async (name: string, ...args: string[]) => {
        const { code, out, err } = await diseq(args)
        assert.equal(code, 0, err)
        return files.file(name, out)
      }
      makeHome({ home: dora, genesis, config: {} })
      const bootstrap = network.running(0).p2pAddresses[0] ?? ''
      const flags = { bootstrap, p2p: '/ip4/127.0.0.1/tcp/0', http: '127.0.0.1:0' }
      const { httpAddress } = await startLocalNode(t, dora, flags)
      const record = await run('dora.json', 'keys', '--home', dora, '--name', 'dora')
      const change = await run('change.json', 'validators', 'propose', '--add', record, '--node', node)
      const signed = await run('signed.json', 'validators', 'sign', change, '--yes', '--home', home)
      await run('out', 'validators', 'publish', change, signed, '--home', home)
      await page.goto(httpAddress)
      await page.getByText(/add dora.*diseq validators submit [0-9a-f]{64}/).waitFor()
      assert(
        await page.evaluate('document.documentElement.scrollWidth <= innerWidth'),
        'the command fits a phone',
      )
      await run('out', 'validators', 'submit', change, signed, '--home', dora, '--node', httpAddress)
      await network.finalize('with dora')
      await page.goto(`${node}/#/validators`)
      await page.reload()
      const row = page.getByRole('row', { name: /dora/ })
      await row.getByText(/^([12]) of \1 blocks$/).waitFor()
      assert.equal(await row.locator('.absent').count(), 0)
      assert((await row.locator('.outside').count()) >= 3)
    },
  )
})
