// Drives the explorer in Chromium through what applications put on the chain: a signed log, and an auction.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import { encodeAnswer, encodeCall } from '../../../src/core/codec/index.ts'
import { Client, senderOfSeed, signMessage, trustGenesis, VerifiedClient } from '../../../src/index.ts'
import { openAuction, seal } from '../../../src/client/sealed/index.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { Operators } from '../../support/operators.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { waitFor } from '../../support/wait.ts'

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const bytes = (text) => new TextEncoder().encode(text)
const [acme, bolt, outsider] = [1, 2, 3].map((seed) => senderOfSeed(new Uint8Array(32).fill(seed)))

test('the explorer shows applications', { skip: noBrowser }, async (t) => {
  const network = await aLocalNetwork(t)
  const [node = ''] = network.addresses
  const client = new Client({ nodes: [node] })
  const trust = trustGenesis(await client.genesis()).value
  const page = await (await aBrowser(t)).newPage({ bypassCSP: true })
  page.on('pageerror', (error) => assert.fail(error))
  const sent: string[] = []
  page.on('request', (request) => request.method() !== 'GET' && sent.push(request.url()))

  const send = (...messages) => client.send(messages, { isFinalAwaited: true })
  const plain = (namespace, text) => ({ namespace, data: bytes(text), expiresAt: 4_000 })
  const entry = (sender, text) => signMessage({ trust, sender, message: plain('audit', text) })
  const go = (hash) => page.goto(`${node}/#/${hash}`)
  const seen = (text) => page.getByText(text).first().waitFor()
  const loadList = (text) =>
    page
      .getByLabel('Load a list')
      .setInputFiles({ name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from(text) })
  /** Waits until the table's senders and messages, oldest first, match these patterns. */
  const expectRows = async (...patterns) => {
    const expected = new RegExp(`^${patterns.join('\n')}$`)
    const cells = page.locator('tbody tr > :is(:nth-child(2), :nth-child(3))')
    const rows = async () =>
      (await cells.allTextContents())
        .flatMap((cell, at, all) => (at % 2 === 0 ? `${cell}: ${all[at + 1]}` : []))
        .toReversed()
        .join('\n')
    await waitFor('the rows match', async () => expected.test(await rows())).catch(async () =>
      assert.match(await rows(), expected),
    )
  }

  await t.test(
    'unsigned entries and bad signatures are marked, and a list gives names by height',
    async () => {
      const first = await entry(acme, 'order 17')
      await send(first)
      const [{ height }] = await send(await entry(bolt, 'shipped'))
      await send(plain('audit', '✓ Acme: cancelled'))
      await send({ ...first, timestamp: 1 })
      await send(await entry(outsider, 'paid'))
      const [stolen] = await send(await entry(bolt, 'recalled'))
      await go('namespace/audit')
      const from = ({ publicKey }) => `from ${publicKey.slice(0, 32)}…`
      const flawed = ['unsigned: ✓ Acme: cancelled', 'bad signature: .*']
      await expectRows(`${from(acme)}: order 17`, '.*', ...flawed, `${from(outsider)}: paid`, '.*')

      await page.getByRole('link', { name: 'Load senders' }).click()
      await loadList(`version 2\n${acme.publicKey} Acme\n${bolt.publicKey} Bolt <b> Ltd to=${height}\n`)
      await seen(`blocks up to ${height}`)
      await loadList(`${acme.publicKey} Acme\n// ${outsider.publicKey} Mallory\n`)
      await seen('Not loaded: line 2:')
      await go('namespace/audit')
      await page.reload()
      const named = ['✓ Acme: order 17', '✓ Bolt <b> Ltd: shipped']
      await expectRows(...named, ...flawed, 'unlisted key: paid', 'key not valid at this height: recalled')

      await page.getByLabel('Filter by sender').selectOption('From listed senders')
      await expectRows(...named)
      await seen('Skipped 4 messages without a valid signature of a listed sender.')
      await go(`message/${stolen.id}`)
      await seen(`does not have this key for block ${stolen.height}`)
    },
  )

  await t.test('a filter finds an entry behind many others, and survives a reload', async () => {
    await send(...Array.from({ length: 300 }, (_, at) => plain('audit', `noise ${at}`)))
    await go('namespace/audit')
    await expectRows('(unsigned: noise \\d+\n){49}unsigned: noise 299')
    await page.getByLabel('Filter by sender').selectOption('From Acme')
    await page.reload()
    await expectRows('✓ Acme: order 17')
    await seen('Skipped 305 messages without a valid signature of Acme.')
  })

  await t.test('bids open in place, and their requests to open and shares are folded', async () => {
    // The bids are sealed for a validator set that is not in the genesis.
    const operators = new Operators(t)
    const nodes = network.testnet.nodes.map(({ home }, at) => ({ home, url: node, name: `node${at}` }))
    const request = await operators.propose(nodes[0], '--set', 'maxMessageBytes=310000')
    await operators.submit(request, await operators.sign(request, nodes), nodes[0])
    const verified = new VerifiedClient({ trust, nodes: [node] })
    await waitFor('the new set is in force', async () => (await verified.updateTrust()).sets.length === 2)
    const opensAt = Date.now() + 8_000
    const bid = (sender, text) =>
      seal({ trust: verified.trust, sender, opensAt, message: plain('lot', text) })
    const late = await bid(acme, '999')
    const [first] = await send(await bid(acme, '120'), await bid(outsider, '135'), await bid(undefined, '95'))
    await send(await seal({ trust: verified.trust, opensAt: 2 * opensAt, message: plain('lot', 'later') }))
    const later = 'unsigned: sealed opens .*'
    await go('namespace/lot')
    const bidders = ['✓ Acme', 'unlisted key', 'unsigned']
    await expectRows(
      ...bidders.map((name) => `${name}: sealed past its deadline, but not opened yet.*`),
      later,
    )
    // More than a page of forged shares comes before the real ones.
    const forged = (at) =>
      encodeAnswer({
        id: first.id,
        blockId: first.id,
        validator: at % 4,
        shares: new Uint8Array(32).fill(at),
      })
    await send(late, ...Array.from({ length: 120 }, (_, at) => ({ namespace: 'lot', data: forged(at) })))
    await openAuction({ trust, nodes: [node], namespace: 'lot', opensAt, from: 1 })
    const rows = ['✓ Acme: opened 120', 'unlisted key: opened 135', 'unsigned: opened 95']
    rows.push(later, '✓ Acme: not a bid became final after its deadline')
    await expectRows(...rows)
    // The table freezes under the pointer, so it must have more than the forged shares before the click.
    await seen(/^(?!120)1\d\d protocol messages folded/)
    await page.getByRole('button', { name: 'Show them' }).click()
    await page.getByRole('link', { name: 'request to open' }).first().waitFor()

    const [{ height }] = await send({ namespace: 'lot', data: encodeCall(), timestamp: 1 })
    await go(`namespace/lot?to=${height}`)
    await seen('protocol messages folded')
    await expectRows(...rows)
    await go('')
    await page.reload()
    await page.getByRole('link', { name: 'opened 120' }).waitFor()
    assert.equal(await page.getByText('decryption share').count(), 0)
    await page.getByRole('link', { name: 'opened 120' }).click()
    await seen('Opened content (3 bytes)')
    await seen(/^node\d, node\d$/)
    assert.equal(await page.locator('pre').first().textContent(), '120')
  })

  await t.test('these views pass axe and fit a phone', async () => {
    await page.setViewportSize({ width: 360, height: 700 })
    await page.emulateMedia({ colorScheme: 'dark' })
    const views = {
      senders: 'all blocks',
      'namespace/lot': '135',
      'namespace/audit?sender=*': 'shipped',
      '': '135',
    }
    for (const [view, text] of Object.entries(views)) {
      await go(view)
      await page.locator('tbody').getByText(text, { exact: true }).waitFor()
      await page.evaluate(axe)
      const { violations } = await page.evaluate("axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag22aa'] })")
      assert.deepEqual(
        violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`),
        [],
        view,
      )
      assert.ok((await page.evaluate('document.documentElement.scrollWidth - innerWidth')) <= 0, view)
    }
  })

  await t.test('a list that another tab has stored applies at once', async () => {
    await go('senders')
    await seen('Acme')
    await page.evaluate(`{
      const name = Object.keys(localStorage).find((each) => each.startsWith('senders '))
      const frame = document.body.appendChild(document.createElement('iframe'))
      frame.contentWindow.localStorage.setItem(name, '${acme.publicKey} Renamed')
    }`)
    await seen('Renamed')
  })

  await t.test('without the list a filter matches nothing, and the node never saw the list', async () => {
    await go('senders')
    await page.getByRole('button', { name: 'Remove the list' }).click()
    await go('namespace/audit?sender=Acme')
    await page.reload()
    await seen('No matching messages on this page.')
    await seen('No list of senders is loaded.')
    assert.deepEqual(sent, [])
  })
})
