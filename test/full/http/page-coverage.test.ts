// Drives the explorer in Chromium, and checks that each view covers what it says.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { senderOfSeed, signMessage, trustGenesis } from '../../../src/index.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { diseq } from '../../support/operators.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { waitFor } from '../../support/wait.ts'

const bytes = (text: string) => new TextEncoder().encode(text)
const senders = [1, 2].map((seed) => senderOfSeed(new Uint8Array(32).fill(seed)))
const phone = { width: 360, height: 700 }

test('the explorer covers what it says', { skip: noBrowser }, async (t) => {
  const network = await aLocalNetwork(t, { validators: 1 })
  const { client, addresses } = network
  const [node = ''] = addresses
  const trust = trustGenesis(await client.genesis()).value
  const browser = await aBrowser(t)
  const send = (...messages) => client.send(messages, { isFinalAwaited: true })
  const plain = (namespace: string, text: string) => ({ namespace, data: bytes(text) })
  const signed = (text: string, sender = senders[0]) =>
    signMessage({ trust, sender, message: { ...plain('trades', text), expiresAt: 4_000 } })
  const open = async (t, hash: string) => {
    const page = await browser.newPage({
      viewport: phone,
      permissions: ['clipboard-read', 'clipboard-write'],
    })
    page.on('pageerror', (error) => assert.fail(error))
    t.after(() => page.close())
    await page.goto(`${node}/#/${hash}`)
    return page
  }
  const seen = (page, text) => page.getByText(text).first().waitFor()

  let height = 0
  for (let count = 1; count <= 110; count++) [{ height }] = await send(plain('ledger', `entry ${count}`))

  await t.test('copied commands read the blocks that the page has proved', async (t) => {
    const page = await open(t, `namespace/ledger?to=${height}`)
    await seen(page, 'exactly 110 messages')
    const copy = async (name: string): Promise<string> => {
      await page.getByRole('button', { name, exact: true }).click()
      await seen(page, `Copied as ${name}`)
      return page.evaluate('navigator.clipboard.readText()')
    }
    const { out } = await diseq((await copy('diseq')).split(' ').slice(1))
    assert.equal(out.match(/entry \d+/g).length, 110)
    const proof = await (await fetch((await copy('curl')).split("'")[1])).json()
    assert.deepEqual(proof, await client.namespaceProof('ledger', { from: 1, limit: height }))
  })

  await t.test('Back restores the scroll position, the focus and a draft', async (t) => {
    const page = await open(t, 'send')
    await page.getByLabel('Message', { exact: true }).fill('a draft')
    await page.getByRole('link', { name: 'Namespaces' }).click()
    await page.getByRole('link', { name: 'ledger' }).click()
    const row = page.getByRole('link', { name: 'entry 70' })
    await row.focus()
    const top = await page.evaluate('scrollY')
    assert.ok(top > phone.height)
    await page.keyboard.press('Enter')
    await seen(page, 'Download proof')
    assert.equal(await page.evaluate('scrollY'), 0)
    await page.goBack()
    await row.and(page.locator(':focus')).waitFor()
    await page.waitForFunction((top) => Math.abs(scrollY - top) < 1, top)
    await page.goBack()
    await page.goBack()
    assert.equal(await page.getByLabel('Message', { exact: true }).inputValue(), 'a draft')
  })

  await t.test(
    'a pattern is never certified as empty, and a namespace with such a name is marked',
    async (t) => {
      await send(plain('shipments/hamburg', 'sailed'), plain('stars/*', 'literal'))
      const page = await open(t, 'namespace/nothing?from=1')
      await seen(page, 'Their absence was verified')
      for (const hash of [
        'shipments/*?from=1',
        'ledger,trades?from=1',
        'ledger,trades',
        'stars/*?from=1&to=5',
      ]) {
        await page.goto(`${node}/#/namespace/${hash}`)
        await page.reload()
        await seen(page, 'This looks like a pattern or a list')
        await page.getByText('Loading…').waitFor({ state: 'detached' })
        assert.doesNotMatch(await page.locator('main').innerText(), /verified|No messages/i, hash)
      }
      await page.goto(`${node}/#/namespace/stars/*?from=1`)
      await seen(page, 'exactly 1 message')
      await seen(page, 'covers only a namespace with exactly this name')
    },
  )

  await t.test('a phone shows similar names whole', async (t) => {
    const names = ['europe', 'america'].map((part) => `shipments/${part}/containers/outbound/priority`)
    const people = ['North', 'South'].map((part) => `Hanseatic Freight and Forwarding Company ${part}`)
    await send(
      ...names.map((name) => plain(name, 'sailed')),
      await signed('a'),
      await signed('b', senders[1]),
    )
    const page = await open(t, 'senders')
    const list = senders.map(({ publicKey }, at) => `${publicKey} ${people[at]}\n`).join('')
    await page
      .getByLabel('Load a list')
      .setInputFiles({ name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from(list) })
    await seen(page, '2 keys')
    for (const [hash, texts] of [
      ['namespaces', names],
      ['namespace/trades', people],
      ['', [...names, ...people]],
    ] as const) {
      await page.goto(`${node}/#/${hash}`)
      for (const text of texts) {
        const isWhole = await page
          .getByText(text)
          .first()
          .evaluate(
            (each) =>
              each.scrollWidth <= each.clientWidth && each.getBoundingClientRect().right <= innerWidth,
          )
        assert.ok(isWhole, `${text} in #/${hash}`)
      }
    }
  })

  await t.test('the send form trims a namespace, and explains a reserved one', async (t) => {
    const page = await open(t, 'send')
    const field = page.getByLabel('Namespace')
    assert.deepEqual(
      [await field.getAttribute('autocapitalize'), await field.getAttribute('autocorrect')],
      ['none', 'off'],
    )
    await page.getByLabel('Message', { exact: true }).fill('hello')
    for (const name of ['diseq/evidence', 'diseq/validators']) {
      await field.fill(name)
      await field.press('Enter')
      await seen(page, `${name} is reserved for the protocol`)
      assert.doesNotMatch(await page.getByRole('alert').innerText(), /may have been accepted/)
    }
    await field.fill('notes ')
    await field.press('Enter')
    await page.getByRole('link', { name: 'notes', exact: true }).waitFor()
    await page.goBack()
    assert.equal(await page.getByLabel('Message', { exact: true }).inputValue(), '')
  })

  await t.test('a send without a reply says that it may be final, and ends with one message', async (t) => {
    for (const [namespace, fail] of [
      ['cut', (route) => route.abort()],
      ['gateway', (route) => route.fulfill({ status: 504, body: 'timeout' })],
    ] as const) {
      const page = await open(t, 'send')
      await page.route('**/v1/messages', (route) => route.fetch().then(() => fail(route)))
      await page.getByLabel('Message', { exact: true }).fill('pay invoice 77')
      await page.getByLabel('Namespace').fill(namespace)
      await page.getByRole('button', { name: 'Send' }).click()
      await seen(page, /may have been accepted.*Retrying/)
      await page.unrouteAll({ behavior: 'wait' })
      await seen(page, 'Download proof')
      assert.equal((await Array.fromAsync(client.read(namespace))).length, 1)
    }
  })

  await t.test(
    'a search opens no partial match while older blocks are left, and takes the start of an id',
    async (t) => {
      const [first] = await send(await signed('order 1'))
      for (let round = 0; round < 3; round++)
        await send(
          ...Array.from({ length: 8 }, (_, at) => ({ data: new Uint8Array(200_000).fill(8 * round + at) })),
        )
      const [other] = await send(await signed('order 12'))
      const page = await open(t, `block/${other.height}`)
      await seen(page, 'order 12')
      const search = async (text: string) => {
        await page.getByRole('combobox', { name: 'Search' }).fill(text)
        await page.keyboard.press('Enter')
      }
      /** Presses Enter at each notice, until the search opens a message. */
      const finish = async ({ id }) => {
        await waitFor('the search ends', async () => {
          if (await page.getByText('Press Enter to search older').isVisible())
            await page.keyboard.press('Enter')
          return (await page.getByRole('combobox', { name: 'Search' }).inputValue()) === ''
        })
        assert.equal(page.url(), `${node}/#/message/${id}`)
      }
      await search('order 1')
      await seen(page, 'Press Enter to search older blocks')
      await page.getByRole('option', { name: 'order 12' }).waitFor()
      await finish(first)
      await search('der 12')
      await finish(other)
      const [{ id }] = await Array.fromAsync(client.read('ledger'))
      await search(id.slice(0, 10))
      await finish({ id })
    },
  )

  await t.test('the pool says that its list is cut', async (t) => {
    const page = await open(t, 'node')
    const messages = [{ id: 'ab'.repeat(32), data: btoa('waiting'), timestamp: 0, receivedAt: Date.now() }]
    await page.route('**/v1/pool*', async (route) =>
      route.fulfill({ json: { ...(await (await route.fetch()).json()), messageCount: 150, messages } }),
    )
    await page.getByRole('link', { name: 'Pool' }).click()
    await seen(page, 'Showing the first 1 of 150 pending messages.')
    await page.unrouteAll({ behavior: 'ignoreErrors' })
  })

  await t.test('rates are unknown while the node is down', async (t) => {
    const page = await open(t, '')
    const rates = page.locator('.stats > div', { hasText: /Throughput|Block rate/ }).locator('.value')
    await rates.getByText(/\d/).first().waitFor()
    await network.stop(0)
    await seen(page, 'The node is unreachable.')
    assert.deepEqual(await rates.allTextContents(), ['–', '–'])
    await page.getByRole('link', { name: 'Node', exact: true }).click()
    await page.getByRole('heading', { name: 'Peers' }).waitFor()
    assert.doesNotMatch(await page.locator('main').innerText(), /0 connected/)
  })
})

test('the latest messages load after many empty blocks', { skip: noBrowser }, async (t) => {
  const { client, addresses } = await aLocalNetwork(t, {
    validators: 1,
    flags: { emptyBlockIntervalMs: '20' },
  })
  const page = await (await aBrowser(t)).newPage()
  const reach = (height: number) =>
    waitFor(`block ${height}`, async () => (await client.status()).finalHeight >= height)
  await reach(1)
  await page.goto(addresses[0])
  await page.getByText('No messages yet.').waitFor()
  const [{ height }] = await client.send([{ data: bytes('hello') }], { isFinalAwaited: true })
  await page.getByRole('link', { name: 'hello' }).waitFor()
  await reach(height + 70)
  await page.reload()
  await page.getByRole('link', { name: 'hello' }).waitFor()
})
