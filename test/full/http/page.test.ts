// Opens the page at `/` in a real Chromium, over a network of real nodes, and checks everything that it should show.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import { senderOfSeed, signMessage, trustGenesis, VerifiedClient } from '../../../src/index.ts'
import { aLyingNode } from '../../support/bad-input/lying-node.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { waitFor } from '../../support/wait.ts'

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const bytes = (text) => new TextEncoder().encode(text)

test('the page at a node', { skip: noBrowser }, async (t) => {
  const network = await aLocalNetwork(t, { flags: { corsOrigins: '*' } })
  const [node = '', other = ''] = network.addresses
  const { client } = network
  const browser = await aBrowser(t)

  /** A new tab, which fails the test if the page has an error. */
  const open = async (hash = '', { address = node, ...options } = {}) => {
    const page = await browser.newPage(options)
    page.on('pageerror', (error) => assert.fail(error))
    await page.goto(`${address}/${hash}`)
    return page
  }
  /** The client takes the nodes in turn, and most views ask the page's node only once. So this waits for that node. */
  const send = async (...messages) => {
    const states = await client.send(messages, { isFinalAwaited: true })
    const last = Math.max(...states.map(({ height }) => height))
    await waitFor(
      'the node of the page has the block',
      async () => (await (await fetch(`${node}/v1/status`)).json()).finalHeight >= last,
    )
    return states
  }
  const seen = (page, text) => page.getByText(text).first().waitFor()

  await t.test('an empty chain is shown as one', async () => {
    const page = await open()
    await seen(page, 'No blocks yet; the first message creates one.')
    await seen(page, 'waits for a message')
    await page.close()
  })

  await t.test('a message is followed from the box to its proof, and its block fills the strip', async () => {
    const page = await open()
    await page.getByLabel('Message', { exact: true }).fill('sent from the page')
    await page.locator('input[name=namespace]').fill('page')
    await page.getByRole('button', { name: 'Send' }).click()
    await seen(page, 'Final, and proven')
    await seen(page, 'Received by validators')
    await page.getByText('The proof, hash by hash').click()
    await seen(page, 'the root in the header of block 1')
    assert.equal(await page.locator('pre').textContent(), 'sent from the page')
    await page.getByRole('link', { name: 'Live' }).click()
    await page.locator('.strip a', { hasText: '#1' }).waitFor()
    await seen(page, /final in [\d.]+ m?s/)
    await page.close()
  })

  await t.test('blocks are checked as they come, and one sentence says that all is well', async () => {
    const page = await open()
    await send({ data: bytes('one more'), namespace: 'page' })
    await page.getByRole('link', { name: /✓ [2-9] blocks checked here/ }).waitFor()
    await seen(page, /(Finality|Idle).* All validators online\./)
    await page.close()
  })

  await t.test('a forged block is shown as such, and stops the feed', async (t) => {
    const forge = ({ heights }) => ({ heights: heights.map((each) => ({ ...each, id: 'ab'.repeat(32) })) })
    const address = await aLyingNode(t, node, { '/v1/heights': forge })
    const page = await open('', { address })
    await seen(page, /Do not believe this node: its block \d+ failed the check\./)
    await page.getByRole('link', { name: 'What failed' }).click()
    await seen(page, /failed: the node shows another block \d+ than the one that it proves/)
    assert.equal(await page.locator('.strip a').count(), 0)
    await page.close()
  })

  await t.test('a finalization that nobody signed is refused', async (t) => {
    const forge = (proof) => ({ ...proof, finalization: proof.finalization.replace(/....$/, 'AAA=') })
    const address = await aLyingNode(t, node, { '/v1/headers': forge })
    const page = await open('#/checks', { address })
    await seen(page, /Block 1 failed: a signature is invalid/)
    await page.close()
  })

  await t.test('messages that the block does not have are refused', async (t) => {
    const forge = (block) => ({
      ...block,
      messages: block.messages.map((each) => ({ ...each, data: btoa('forged') })),
    })
    const address = await aLyingNode(t, node, { '/v1/blocks/': forge })
    const page = await open('#/block/1', { address })
    await seen(page, /could not confirm .*: the node shows other messages than the block has\./)
    await seen(page, 'This node showed something that does not hold.')
    await page.goto(`${address}/#/`)
    await page.reload()
    await seen(page, /Do not believe this node: its block \d+ failed the check\./)
    await page.close()
  })

  await t.test('a node that is silent when the validators change is not taken for a liar', async (t) => {
    const header = Buffer.from(
      (await (await fetch(`${node}/v1/headers?from=1&limit=1`)).json()).headers[0],
      'base64',
    )
    const { validatorsHash } = await (await fetch(`${node}/v1/validators`)).json()
    const at = header.indexOf(Buffer.from(validatorsHash, 'hex'))
    assert.ok(at > 0)
    header[at] ^= 1
    // The header names validators that the page has to ask for.
    const forge = (proof) => ({ ...proof, headers: [header.toString('base64')] })
    const address = await aLyingNode(t, node, { '/v1/headers': forge })
    const page = await browser.newPage()
    await page.route('**/v1/validators/sets*', (route) => route.abort())
    const asked = page.waitForEvent('requestfailed', (request) => request.url().includes('/sets'))
    await page.goto(address)
    await asked
    await page.waitForEvent('requestfailed', (request) => request.url().includes('/sets'))
    assert.equal(await page.getByText('Do not believe').count(), 0)
    await page.unroute('**/v1/validators/sets*')
    await seen(page, /Do not believe this node: its block \d+ failed the check\./)
    await page.close()
  })

  await t.test('blocks stay where they are while one of them has the focus', async () => {
    const page = await open()
    const first = page.locator('.strip a').first()
    await first.focus()
    const [{ height }] = await send({ data: bytes('meanwhile'), namespace: 'page' })
    await page.getByRole('link', { name: `✓ ${height} blocks checked here` }).waitFor()
    assert.ok(!(await first.textContent()).startsWith(`#${height}`))
    await first.blur()
    await page.locator('.strip a', { hasText: `#${height}` }).waitFor()
    await page.close()
  })

  await t.test('a node that has only the last blocks is asked for these', async (t) => {
    await send({ data: bytes('one more'), namespace: 'page' })
    const address = await aLyingNode(t, node, { '/v1/status': (status) => ({ ...status, firstHeight: 2 }) })
    const page = await browser.newPage()
    const refuse = (route) => route.fulfill({ status: 410, json: { code: 'pruned', detail: 'It is gone.' } })
    await page.route('**/v1/headers?from=1&*', refuse)
    await page.goto(address)
    await page.locator('.strip a', { hasText: '#2' }).click()
    await seen(page, 'Checked here: a quorum signed that this block is final')
    assert.equal(await page.getByRole('link', { name: '← Block 1' }).count(), 0)
    await page.close()
  })

  await t.test('a hidden tab leaves its connection to others', async () => {
    const page = await open()
    await page.locator('.strip a').first().waitFor()
    const show = (isHidden) =>
      page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
        document.dispatchEvent(new Event('visibilitychange'))`)
    const closed = page.waitForEvent('requestfailed', (request) => request.url().endsWith('/v1/live'))
    await show(true)
    await closed
    const opened = page.waitForRequest('**/v1/live')
    await show(false)
    await opened
    await page.close()
  })

  await t.test('another genesis than the pinned one is an alarm', async () => {
    const page = await open('#/checks')
    await page.getByRole('button', { name: 'Pin this genesis' }).click()
    await page.getByRole('button', { name: 'Unpin' }).waitFor()
    await page.evaluate(
      "for (const key of Object.keys(localStorage)) localStorage.setItem(key, 'ab'.repeat(32))",
    )
    await page.reload()
    await seen(page, /You pinned another genesis/)
    await page.evaluate('localStorage.clear()')
    await page.close()
  })

  await t.test('an open page starts again when another network runs at its address', async () => {
    const page = await open()
    await page.getByRole('link', { name: /blocks checked here/ }).waitFor()
    const asOther = async (route) => {
      const response = await route.fetch()
      const headers = { ...response.headers(), 'diseq-genesis-hash': 'ab'.repeat(32) }
      await route.fulfill({ response, headers })
    }
    await page.route('**/v1/status', asOther, { times: 1 })
    await page.waitForEvent('load')
    await page.close()
  })

  await t.test('the order of two messages is recomputed from what validators signed', async () => {
    // Two nodes take messages at the same time, so that one block has batches of both.
    const sendTo = async (address) => {
      const reply = await fetch(`${address}/v1/messages?wait=final`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ data: btoa(`${address} ${Math.random()}`), namespace: 'order' }),
      })
      // Undefined if the node is too busy to wait for it.
      return (await reply.json()).messages?.[0]?.height
    }
    const height = await waitFor('a block has batches of both nodes', async () => {
      const [here, there] = await Promise.all(
        [node, other].map((address) => Promise.all(Array.from({ length: 8 }, () => sendTo(address)))),
      )
      return here.find((each) => each !== undefined && there.includes(each))
    })
    const page = await open(`#/order/${height}`)
    await seen(page, /Recomputed in this page from the commitments of/)
    await seen(page, /(ms earlier: its fair time comes first|Both have the same fair time)/)
    assert.ok((await page.locator('tbody tr').count()) >= 5)
    await page.close()
  })

  await t.test('a namespace is shown whole, and the page says so', async () => {
    await send(...['a', 'b', 'c'].map((text) => ({ data: bytes(text), namespace: 'org/roll up%' })))
    const page = await open(`#/namespace/${encodeURIComponent('org/roll up%')}`)
    await seen(page, /Nothing is missing: in blocks \d+ to \d+ this namespace has these 3 messages/)
    await page.close()
  })

  await t.test(
    'the search finds heights, messages by id and by their data, namespaces and validators',
    async () => {
      const [{ id }] = await send({ data: bytes('find me'), namespace: 'page' })
      const page = await open()
      await page.locator('.strip a').first().waitFor()
      const search = async (text, wanted) => {
        await page.keyboard.press('/')
        await page.keyboard.type(text)
        await page.keyboard.press('Enter')
        await page.waitForURL((url) => url.hash === wanted)
        await page.goto(`${node}/#/`)
      }
      await search('1', '#/block/1')
      await search(id.toUpperCase(), `#/message/${id}`)
      await search('page', '#/namespace/page')
      await search('node2', '#/validators')
      await page.close()
    },
  )

  await t.test('a namespace begins with its newest messages, however many there are', async () => {
    const messages = Array.from({ length: 2_500 }, (_, at) => ({
      data: bytes(`busy ${at}`),
      namespace: 'busy',
    }))
    await send(...messages.slice(1))
    const [{ height }] = await send(messages[0])
    const page = await open('#/namespace/busy')
    await seen(page, new RegExp(`Nothing is missing: in blocks? .*${height} this namespace`))
    assert.equal(await page.locator('tbody tr').first().locator('td').first().textContent(), `${height}/0`)
    await page.getByRole('link', { name: '← Earlier blocks' }).click()
    await page.getByRole('button', { name: /^Show more of/ }).click()
    await page.locator('tbody tr').nth(1_000).waitFor()
    await page.getByRole('link', { name: 'Later blocks →' }).click()
    await page.waitForURL((url) => url.hash === `#/namespace/busy?from=${height}`)
    await page.close()
  })

  await t.test('a signed message shows its sender and content, and an altered copy neither', async () => {
    const trust = trustGenesis(await client.genesis()).value
    const sender = senderOfSeed(new Uint8Array(32).fill(1))
    const expiresAt = await new VerifiedClient({ trust, nodes: [node] }).expiry()
    const message = { data: bytes('sell 500'), namespace: 'signed', expiresAt }
    const signed = await signMessage({ trust, message, sender })
    const [, copy] = await send(signed, { ...signed, timestamp: 1 })
    const page = await open()
    await page.getByRole('link', { name: `sell 500 from ${sender.publicKey.slice(0, 32)}…` }).click()
    await seen(page, `Signed by ${sender.publicKey}`)
    assert.equal(await page.locator('pre').textContent(), 'sell 500')
    await page.goto(`${node}/#/message/${copy.id}`)
    await seen(page, 'No sender: its signature is not valid')
    assert.equal(await page.locator('pre').textContent(), Buffer.from(signed.data).toString('hex'))
    await page.close()
  })

  await t.test('messages stay text, whatever they hold and however long they are', async () => {
    const html = '<img src=x onerror="document.title=1"><script>document.title=1</script>'
    const [shown, formula, long] = await send(
      { data: bytes(html), namespace: html.slice(0, 60) },
      { data: bytes('=1+1') },
      { data: bytes('x'.repeat(200_000)) },
    )
    const page = await open(`#/message/${shown.id}`)
    await page.locator('pre').waitFor()
    assert.equal(await page.locator('pre').textContent(), html)
    assert.equal(await page.locator('main img, main script').count(), 0)
    await page.goto(`${node}/#/message/${formula.id}`)
    await page.locator('pre', { hasText: '=1+1' }).waitFor()
    await page.goto(`${node}/#/message/${long.id}`)
    await seen(page, '183,616 more bytes are not shown.')
    await page.close()
  })

  await t.test('no message makes a phone’s page wider, or has a link that cannot be seen', async () => {
    const texts = [
      'שלום \u202e txt.exe \u2067',
      'W'.repeat(300),
      ' \n\t ',
      '\u0007\u001b[31m',
      `Z${'\u0335'.repeat(99)}`,
    ]
    const names = ['مرحبا', 'W'.repeat(64), 'a\u202egnp', undefined, '<b>']
    const messages = texts.map((text, at) => ({ data: bytes(text), namespace: names[at] }))
    const [{ height }] = await send(...messages)
    const page = await open(`#/block/${height}`, { viewport: { width: 360, height: 800 } })
    await page.locator('tbody tr').nth(4).waitFor()
    assert.ok((await page.evaluate('document.documentElement.scrollWidth - innerWidth')) <= 0)
    for (const link of await page.locator('tbody a').allTextContents()) assert.notEqual(link.trim(), '')
    await page.close()
  })

  await t.test('validators, what waits, and another node have their views', async () => {
    const page = await open('#/validators')
    await seen(page, /signed it, of 4 in all\. Power 1 may fail or lie\./)
    await seen(page, 'No validator is known to have contradicted itself.')
    await page.goto(`${node}/#/pool`)
    await seen(page, 'Idle')
    await page.goto(`${node}/#/compare`)
    await page.getByLabel('Address').fill(other.replace('http://', ''))
    await page.getByRole('button', { name: 'Compare' }).click()
    await seen(page, /Both have the same block \d+/)
    await page.close()
  })

  await t.test('the operator sees alarms, the disk and the log level, and may change that', async () => {
    const page = await open()
    await page.getByRole('link', { name: 'This node' }).click()
    await seen(page, 'Every validator and bootstrap peer can be reached.')
    await seen(page, /GiB/)
    await page.getByLabel(/Log level/).selectOption('warn')
    await waitFor(
      'the log level is warn',
      async () => (await (await fetch(`${node}/v1/operator`)).json()).logLevel === 'warn',
    )
    await page.close()
  })

  await t.test('everything can be reached by keyboard alone', async () => {
    const page = await open()
    await page.locator('.strip a').first().waitFor()
    await page.keyboard.press('?')
    await page.getByRole('heading', { name: 'Keys' }).waitFor()
    await page.getByLabel('Use the keys / and ?').press('Space')
    await page.keyboard.press('Escape')
    // The box of the closed dialog keeps the focus until the browser draws the page again.
    await waitFor(
      'the body has the focus',
      async () => (await page.evaluate('document.activeElement?.tagName')) === 'BODY',
    )
    await page.keyboard.press('?')
    await page.keyboard.press('/')
    assert.equal(await page.evaluate('document.activeElement?.tagName'), 'BODY')
    await page.getByRole('button', { name: 'Keys' }).press('Enter')
    await page.getByLabel('Use the keys / and ?').press('Space')
    await page.keyboard.press('Escape')
    await page.keyboard.press('ArrowLeft')
    await page.getByRole('heading', { name: /^Block \d+/ }).waitFor()
    const height = Number(new URL(page.url()).hash.split('/').at(-1))
    // The keys learn of a new view after it is drawn, together with the title.
    const waitForTitle = (at) =>
      waitFor(`the title names block ${at}`, async () => (await page.title()).startsWith(`Block ${at} `))
    await waitForTitle(height)
    await page.keyboard.press('ArrowLeft')
    await page.getByRole('heading', { name: `Block ${height - 1}` }).waitFor()
    await waitForTitle(height - 1)
    await page.keyboard.press('ArrowRight')
    await page.getByRole('heading', { name: `Block ${height}` }).waitFor()
    for (let presses = 0; presses < 30; presses += 1) {
      await page.keyboard.press('Tab')
      const focused = await page.evaluate("document.activeElement?.textContent ?? ''")
      if (focused === 'TypeScript') return page.close()
    }
    assert.fail('the last button was not reached')
  })

  await t.test(
    'no view has a fault that axe finds, in light and dark, on a wide screen and a phone',
    async () => {
      const [{ id }] = await send({ data: bytes('axe'), namespace: 'page' })
      const views = [
        '',
        '#/block/1',
        `#/message/${id}`,
        '#/order/1',
        '#/namespace/page',
        '#/validators',
        '#/pool',
        '#/compare',
        '#/checks',
        '#/operator',
      ]
      for (const colorScheme of ['light', 'dark']) {
        const width = colorScheme === 'light' ? 1280 : 360
        const page = await open('', { colorScheme, viewport: { width, height: 800 }, bypassCSP: true })
        for (const view of views) {
          await page.goto(`${node}/${view}`)
          await page.waitForLoadState('networkidle').catch(() => undefined)
          await page.locator('main h1, main h2').first().waitFor()
          await page.evaluate(axe)
          const { violations } = await page.evaluate(
            "axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21aa', 'wcag22aa', 'best-practice'] })",
          )
          const found = violations.map(
            (each) => `${each.id}: ${each.nodes[0].html}: ${each.nodes[0].failureSummary}`,
          )
          assert.deepEqual(found, [], `${colorScheme} ${view}`)
          const overflow = await page.evaluate('document.documentElement.scrollWidth - innerWidth')
          assert.ok(overflow <= 0, `${view} is ${overflow} px wider than the screen`)
        }
        await page.close()
      }
    },
  )

  await t.test(
    'a dead validator is named; without a quorum the page says that nothing becomes final',
    async () => {
      const page = await open()
      await seen(page, /All validators online/)
      await network.stop(3)
      await seen(page, /node3 has been offline for .* One more failure halts the chain\./)
      await network.stop(2)
      await seen(page, /Halted: .*; a quorum needs 3 of 4 voting power/)
      await network.stop(0)
      await seen(page, 'The node does not answer. This page shows what it said last.')
      await page.close()
    },
  )
})

test('the first view fits a phone with a wrong clock, a keyboard, and long namespaces', {
  skip: noBrowser,
}, async (t) => {
  const { client, addresses } = await aLocalNetwork(t, { validators: 1 })
  const browser = await aBrowser(t)
  const namespace = `0x${'0'.repeat(50)}1234abcd`
  for (let count = 0; count < 12; count++)
    await client.send([{ data: bytes(`row ${count}`), namespace }], { isFinalAwaited: true })
  const permissions = ['clipboard-read', 'clipboard-write']
  const page = await browser.newPage({ viewport: { width: 360, height: 800 }, permissions })
  await page.clock.setSystemTime(Date.now() + 3_600_000)
  await page.goto(addresses[0])
  await page.getByRole('link', { name: '0x00…34abcd' }).nth(11).waitFor()
  await page
    .locator('.strip')
    .getByText(/^(just now|[\d.]+ s ago)$/)
    .first()
    .waitFor({ state: 'attached' })
  assert.equal(await page.locator('.strip a[tabindex="0"]').count(), 1)
  await page.getByLabel('Message', { exact: true }).fill('a draft')
  await page.getByRole('button', { name: 'diseq' }).click()
  await page.getByText('Copied for').waitFor()
  assert.match(await page.evaluate('navigator.clipboard.readText()'), /^diseq send .*'a draft'$/)
})
