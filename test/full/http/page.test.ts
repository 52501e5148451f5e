// Drives the explorer in Chromium against a network of real nodes.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { test } from 'node:test'
import { encodeAnswer, encodeCall } from '../../../src/core/codec/index.ts'
import { makeHome } from '../../../src/state/home/home.ts'
import { refusalMessages } from '../../../src/proofs/refusal-messages.ts'
import { senderOfSeed, signMessage, trustGenesis, VerifiedClient } from '../../../src/index.ts'
import { softwareVersion } from '../../../src/node/process/version.ts'
import { keyOfData } from '../../../src/core/trie/verify.ts'
import { aLyingNode } from '../../support/bad-input/lying-node.ts'
import { aLocalNetwork, startLocalNode } from '../../support/local-network.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { exceptSlowness } from '../../support/slowness.ts'
import { waitFor } from '../../support/wait.ts'

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const bytes = (text) => new TextEncoder().encode(text)

test('the explorer', { skip: noBrowser }, async (t) => {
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
  const seen = (page, text) =>
    page
      .getByText(text)
      .first()
      .waitFor()
      .catch(async (cause) => {
        throw new Error(`the page lacks ${text}:\n${await page.locator('body').textContent()}`, { cause })
      })
  const statOf = (page, name) => page.locator('.stats > div', { has: page.getByText(name, { exact: true }) })
  const follow = (page, name) => page.getByRole('link', { name, exact: true }).first().click()
  const search = async (page, text, wanted) => {
    await page.getByRole('combobox', { name: 'Search' }).fill(text)
    await page.keyboard.press('Enter')
    await page.waitForURL((url) => url.hash === wanted)
  }
  const clippedTables = (page) =>
    page.evaluate(`[...document.querySelectorAll('.scroll')]
      .filter((table) => table.scrollWidth > table.clientWidth).map((table) => table.ariaLabel)`)
  const positions = (page) => page.locator('tbody tr > :first-child').allTextContents()
  const trust = trustGenesis(await client.genesis()).value
  const sender = senderOfSeed(new Uint8Array(32).fill(1))
  const sign = async (text) => {
    const expiresAt = await new VerifiedClient({ trust, nodes: [node] }).expiry()
    return signMessage({ trust, message: { data: bytes(text), namespace: 'signed', expiresAt }, sender })
  }
  const untrusted = 'Do not trust this node'

  await t.test('an empty chain is shown as one', async () => {
    const page = await open()
    await seen(page, 'No blocks yet; the first message creates one.')
    await seen(page, 'Awaiting messages')
    await page.close()
  })

  await t.test(
    'a message is followed from the form to its proof, and its block fills the strip',
    async () => {
      const page = await open()
      await follow(page, 'Send a message')
      await page.getByLabel('Message', { exact: true }).fill('sent from the page')
      await page.locator('input[name=namespace]').fill('ä'.repeat(65))
      await page.getByRole('button', { name: 'Send' }).click()
      await seen(page, 'The namespace is too long: it has 130 bytes, and the limit is 64.')
      await page.locator('input[name=namespace]').fill('page')
      await page.getByRole('button', { name: 'Send' }).click()
      await seen(page, 'Final. The inclusion proof was verified')
      await seen(page, 'Received by validators')
      await page.getByText('Merkle path').click()
      await seen(page, 'the sequence root of block 1')
      assert.equal(await page.locator('pre').textContent(), 'sent from the page')
      await follow(page, 'Overview')
      await page.locator('.strip a', { hasText: '#1' }).waitFor()
      await page
        .locator('.strip')
        .getByText(/^[\d.]+ m?s$/)
        .waitFor()
      await page.close()
    },
  )

  await t.test('blocks are verified as they arrive, and the overview shows totals', async () => {
    const page = await open()
    await send({ data: bytes('one more'), namespace: 'page' })
    await page.getByRole('link', { name: /✓ [2-9] blocks verified/ }).waitFor()
    await statOf(page, 'Validators').getByText('4 / 4').waitFor()
    await page.reload()
    await statOf(page, 'Namespaces').getByText('2 messages').waitFor()
    const gap = await page
      .locator('a.block .quiet')
      .first()
      .evaluate(({ children: [finality, age] }) => {
        finality.textContent = '325 ms'
        age.textContent = '59 minutes ago'
        return age.getBoundingClientRect().left - finality.getBoundingClientRect().right
      })
    assert(gap >= 8, `a card's times are ${gap} pixels apart`)
    await page.close()
  })

  await t.test('a forged block is shown as such, and stops the feed', async (t) => {
    const forge = ({ heights }) => ({ heights: heights.map((each) => ({ ...each, id: 'ab'.repeat(32) })) })
    const address = await aLyingNode(t, node, { '/v1/heights': forge })
    const page = await open('', { address })
    await seen(page, untrusted)
    await page.getByRole('link', { name: 'Details' }).click()
    await seen(page, /failed verification: the id of block \d+ does not match its proof/)
    assert.equal(await page.locator('.strip a').count(), 0)
    await page.close()
  })

  await t.test('a finalization that nobody signed is refused', async (t) => {
    const forge = (proof) => ({ ...proof, finalization: proof.finalization.replace(/....$/, 'AAA=') })
    const address = await aLyingNode(t, node, { '/v1/headers': forge })
    const page = await open('#/verification', { address })
    await seen(page, `Block 1 failed verification: ${refusalMessages['bad-signature']}`)
    await page.close()
  })

  await t.test('messages that the block does not have are refused', async (t) => {
    const forge = (block) => ({
      ...block,
      messages: block.messages.map((each) => ({ ...each, data: btoa('forged') })),
    })
    const address = await aLyingNode(t, node, { '/v1/blocks/': forge })
    const page = await open('#/block/1', { address })
    await seen(page, 'Verification failed: the messages do not match the signed header.')
    await seen(page, 'This node failed verification.')
    await page.goto(`${address}/#/`)
    await page.reload()
    await seen(page, untrusted)
    await page.close()
  })

  await t.test(
    'a block is not called verified without its proof, or with another time or height',
    async (t) => {
      const get = async (path) => (await fetch(`${node}${path}`)).json()
      const [block, proof] = await Promise.all([get('/v1/blocks/2'), get('/v1/headers?from=2&limit=1')])
      const lies = [
        { '/v1/blocks/': (honest) => ({ ...honest, time: honest.time + 1 }) },
        { '/v1/blocks/': () => block, '/v1/headers?from=1&limit=1': () => proof },
      ]
      for (const lie of lies) {
        const page = await open('#/block/1', { address: await aLyingNode(t, node, lie) })
        await seen(page, 'Verification failed: ')
        await page.close()
      }
      const page = await browser.newPage()
      const deny = (route) => route.fulfill({ status: 404, json: { code: 'not-found' } })
      await page.route('**/v1/headers?from=1&limit=1', deny)
      await page.goto(`${node}/#/block/1`)
      await seen(page, 'This block is not final yet.')
      await page.close()
    },
  )

  await t.test('a valid proof of another message, key or namespace is rejected', async (t) => {
    const [first, second] = await send({ data: bytes('first') }, { data: bytes('second') })
    const get = async (path) => (await fetch(`${node}${path}`)).json()
    const [message, key, namespace] = await Promise.all([
      get(`/v1/messages/${second.id}/proof`),
      get(`/v1/trie/${second.id}/proof`),
      get('/v1/namespace-proofs?namespace=other&from=1&limit=1'),
    ])
    const address = await aLyingNode(t, node, {
      [`/v1/messages/${first.id}/proof`]: () => message,
      '/v1/trie/': () => key,
      '/v1/namespace-proofs': () => namespace,
    })
    const page = await open('', { address })
    const cases = { id: `message/${first.id}`, key: `key/${first.id}`, namespace: 'namespace/page?to=1' }
    for (const [field, route] of Object.entries(cases)) {
      await page.goto(`${address}/#/${route}`)
      await seen(page, `Invalid proof: it is for a different ${field}.`)
    }
    await page.close()
  })

  await t.test('a node that is silent when the validators change is not reported as faulty', async (t) => {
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
    assert.equal(await page.getByText(untrusted).count(), 0)
    await page.unroute('**/v1/validators/sets*')
    await seen(page, untrusted)
    await page.close()
  })

  await t.test('blocks stay where they are while one of them has the focus', async () => {
    const page = await open()
    const first = page.locator('.strip a').first()
    await first.focus()
    const [{ height }] = await send({ data: bytes('meanwhile'), namespace: 'page' })
    await page.getByRole('link', { name: `✓ ${height} blocks verified` }).waitFor()
    assert.ok(!(await first.textContent()).startsWith(`#${height}`))
    await page.locator('.strip[data-paused]').waitFor()
    await first.blur()
    await page.locator('.strip a', { hasText: `#${height}` }).waitFor()
    await page.close()
  })

  await t.test('a node that has only the last blocks is asked for these', async (t) => {
    await send({ data: bytes('the last one'), namespace: 'page' })
    const address = await aLyingNode(t, node, { '/v1/status': (status) => ({ ...status, firstHeight: 2 }) })
    const page = await browser.newPage()
    const refuse = (route) => route.fulfill({ status: 410, json: { code: 'pruned', detail: 'It is gone.' } })
    await page.route('**/v1/headers?from=1&*', refuse)
    await page.goto(address)
    await page.locator('.strip a', { hasText: '#2' }).click()
    await seen(page, 'a quorum finalized this block')
    assert.equal(await page.getByRole('link', { name: '← Previous' }).count(), 0)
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
    const page = await open('#/verification')
    await page.getByRole('button', { name: 'Pin this genesis' }).click()
    await page.getByRole('button', { name: 'Unpin' }).waitFor()
    await page.evaluate(
      "for (const key of Object.keys(localStorage)) localStorage.setItem(key, 'ab'.repeat(32))",
    )
    await page.reload()
    await seen(page, /You pinned a different genesis/)
    // The pin must not depend on the chain's name, which the node chooses. Release 0.8.0 stored it under that name.
    const keys = [`genesis at ${new URL(page.url()).origin}`]
    assert.deepEqual(await page.evaluate('Object.keys(localStorage)'), keys)
    await page.evaluate(`localStorage.clear(), fetch('/v1/status').then((reply) => reply.json())
      .then(({ chainId }) => localStorage.setItem('genesis of ' + chainId, 'cd'.repeat(32)))`)
    await page.reload()
    await seen(page, /You pinned a different genesis.*cdcd/)
    assert.deepEqual(await page.evaluate('Object.keys(localStorage)'), keys)
    await page.evaluate('localStorage.clear()')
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
    await seen(page, /Recomputed in your browser from the commitments of/)
    await seen(page, /(its fair time is \d+ ms earlier|Both have the same fair time)/)
    assert.ok((await page.locator('tbody tr').count()) >= 5)
    await page.close()
  })

  await t.test('a namespace is listed, and its completeness is proven', async () => {
    await send(...['a', 'b', 'c'].map((text) => ({ data: bytes(text), namespace: 'org/roll up%' })))
    const page = await open('#/namespaces')
    await page.getByLabel('Filter by prefix').fill('org/')
    await page.getByRole('link', { name: 'page', exact: true }).waitFor({ state: 'detached' })
    await follow(page, 'org/roll up%')
    await seen(page, 'Namespace with 3 messages')
    await follow(page, 'Verify completeness')
    await seen(page, /this namespace has exactly 3 messages in blocks \d+ to \d+/)
    await page.close()
  })

  await t.test(
    'the search finds heights, messages by id and by their data, namespaces and validators',
    async () => {
      const [{ id }] = await send({ data: bytes('find me'), namespace: 'page' })
      const page = await open()
      await page.locator('.strip a').first().waitFor()
      const cases = [
        ['1', '#/block/1'],
        [id.toUpperCase(), `#/message/${id}`],
        ['page', '#/namespace/page'],
        ['org/*', '#/namespaces?prefix=org%2F'],
        ['node2', '#/validators'],
        ['find me', `#/message/${id}`],
      ]
      for (const [text, wanted] of cases) {
        await page.keyboard.press('/')
        await page.keyboard.type(text)
        await page.keyboard.press('Enter')
        await page.waitForURL((url) => url.hash === wanted)
        await page.goto(`${node}/#/`)
      }
      await page.getByRole('combobox', { name: 'Search' }).fill('never sent')
      await page.keyboard.press('Enter')
      await page.getByRole('alert').getByText('No results.').waitFor()
      await page.close()
    },
  )

  await t.test(
    'the search opens the exact name or text, even if the page knows only a longer one',
    async () => {
      const signed = await sign('ship 40')
      const [nonce, original] = await send({ data: bytes('with a nonce'), timestamp: 7 }, signed)
      await send(
        { ...signed, timestamp: 1 },
        ...['invoices', 'invoices-test', 'pool'].map((namespace) => ({ data: bytes('due'), namespace })),
      )
      const [{ id, height }] = await send({ data: bytes('with a nonce too'), namespace: 'invoices-test' })
      const page = await open()
      const key = Buffer.from(keyOfData(bytes('with a nonce'))).toString('hex')
      const cases = {
        invoices: 'namespace/invoices',
        'INVOICES-t': 'namespace/invoices-test',
        pool: 'namespace/pool',
        'with a nonce': `message/${nonce.id}`,
        'nonce too': `message/${id}`,
        'ship 40': `message/${original.id}`,
        [`${nonce.id.slice(0, 8)}…${nonce.id.slice(-6)}`]: `message/${nonce.id}`,
        [`${nonce.height}/${nonce.index}`]: `message/${nonce.id}`,
      }
      await page.goto(`${node}/#/block/${height}`)
      await page.reload()
      for (const [text, route] of Object.entries(cases)) {
        await page.goto(`${node}/#/block/${height}`)
        await seen(page, 'with a nonce too')
        await search(page, text, `#/${route}`)
      }
      await page.goto(`${node}/#/key/${key}`)
      await follow(page, 'Open a message with this data')
      await page.waitForURL(`${node}/#/message/${nonce.id}`)
      await page.close()
    },
  )

  await t.test('the latest messages fit beside their senders on a tablet', async () => {
    await send(await sign('sell 20 crates'))
    const page = await open('', { viewport: { width: 1000, height: 800 } })
    await seen(page, 'sell 20 crates')
    assert.deepEqual(await clippedTables(page), [])
    await page.close()
  })

  await t.test('the search takes signed text, times and ids as the page prints them', async () => {
    const [{ id, height }] = await send(await sign('buy 70 crates'))
    const page = await open('', { locale: 'de-DE', timezoneId: 'Asia/Tokyo' })
    await seen(page, 'buy 70 crates')
    await search(page, '70 crates', `#/message/${id}`)
    const printed = await page.locator('time').textContent()
    const second = Math.floor(Date.parse(await page.locator('time').getAttribute('datetime')) / 1_000) * 1_000
    const { heights } = await (await fetch(`${node}/v1/heights`)).json()
    await search(page, printed, `#/block/${heights.find(({ time }) => time >= second).height}`)
    await follow(page, 'Blocks')
    await search(page, await page.locator('tbody .hash').first().textContent(), `#/block/${height}`)
    await page.close()
  })

  await t.test(
    'controls that change the address keep the focus, and a pattern can be searched again',
    async () => {
      const page = await open('#/namespace/signed?sender=*')
      const hasFocus = (control) =>
        control.evaluate((element) => element === element.ownerDocument.activeElement)
      const senders = page.getByLabel('Filter by sender')
      await page.goto(`${node}/#/namespace/signed?sender=Anna`)
      await seen(page, 'without a valid signature of Anna')
      await senders.press('ArrowUp')
      await seen(page, 'without a valid signature of a listed sender')
      assert.ok(await hasFocus(senders))
      await search(page, 'org/*', '#/namespaces?prefix=org%2F')
      const prefix = page.getByLabel('Filter by prefix')
      await prefix.clear()
      await page.keyboard.type('invoices-')
      await seen(page, 'invoices-test')
      assert.equal(await prefix.inputValue(), 'invoices-')
      await search(page, 'org/*', '#/namespaces?prefix=org%2F')
      await seen(page, 'org/roll up%')
      assert.equal(await prefix.inputValue(), 'org/')
      await page.goto(`${node}/#/compare`)
      await page.getByLabel('Address').fill(other)
      await page.keyboard.press('Enter')
      await seen(page, 'Both nodes have the same chain')
      assert.ok(await hasFocus(page.getByLabel('Address')))
      await page.close()
    },
  )

  await t.test(
    'a completeness proof reaches the latest block whatever the list hides, or the end that is named',
    async (t) => {
      const heights = []
      for (const text of ['listed', 'hidden', 'hidden too'])
        heights.push((await send({ data: bytes(text), namespace: 'ledger' }))[0].height)
      const [first, second, last] = heights
      for (const count of [1, 0]) {
        const hide = (list) => ({ ...list, messages: list.messages.slice(3 - count) })
        const page = await open('#/namespace/ledger', {
          address: await aLyingNode(t, node, { '/v1/namespace-messages': hide }),
        })
        await seen(page, count === 0 ? 'No messages in this namespace.' : /^listed$/)
        await follow(page, 'Verify completeness')
        await seen(page, new RegExp(`exactly 3 messages in blocks \\d+ to ${last}\\.`))
        await page.close()
      }
      const page = await open(`#/namespace/ledger?from=${first}&to=${second}`)
      await seen(page, `exactly 2 messages in blocks ${first} to ${second}.`)
      await page.goto(`${node}/#/namespace/ledger?from=${first}&to=${last + 1}`)
      await seen(page, `This proof ends before block ${last + 1}.`)
      await page.goto(`${node}/#/namespace/ledger?from=${second}&to=${first}`)
      await seen(page, 'This range has no blocks.')
      const older = await (await fetch(`${node}/v1/namespace-proofs?namespace=ledger&from=1&limit=1`)).json()
      await page.route('**/v1/namespace-proofs?*', (route) => route.fulfill({ json: older }))
      await page.goto(`${node}/#/namespace/ledger?from=${first}`)
      await seen(page, 'Invalid proof: it is for a different range of blocks.')
      await page.close()
    },
  )

  await t.test('a long namespace is paged from its newest message, by index and by proof', async () => {
    const messages = Array.from({ length: 2_500 }, (_, at) => ({
      data: bytes(`busy ${at}`),
      namespace: 'busy',
    }))
    await send(...messages.slice(1))
    const [{ height }] = await send(messages[0])
    const page = await open('#/namespace/busy')
    await page.getByRole('link', { name: 'busy 0' }).waitFor()
    const newest = await positions(page)
    await follow(page, 'Older →')
    await page.getByRole('link', { name: 'busy 2450' }).waitFor()
    const older = await positions(page)
    assert.deepEqual(
      [newest[0], newest.length, new Set([...newest, ...older]).size],
      [`${height}/0`, 50, 100],
    )
    await page.goto(`${node}/#/namespace/busy?to=${height}`)
    await seen(page, new RegExp(`has exactly .* in blocks? .*${height}\\.`))
    assert.equal((await positions(page))[0], `${height}/0`)
    await follow(page, 'Older →')
    await page.getByRole('button', { name: /^Show more of/ }).click()
    await page.locator('tbody tr').nth(1_000).waitFor()
    await follow(page, '← Newer')
    await page.waitForURL((url) => url.hash === `#/namespace/busy?from=${height}`)
    await page.close()
  })

  await t.test('a search reads a long chain in steps, and the page of a key goes on by itself', async () => {
    const [signed, plain] = await send(await sign('buried'), { data: bytes('buried too'), timestamp: 3 })
    for (let round = 0; round < 2; round++)
      await send(
        ...Array.from({ length: 8 }, (_, at) => ({ data: new Uint8Array(200_000).fill(8 * round + at) })),
      )
    const page = await open('#/pool')
    await seen(page, 'The pool is empty.')
    await page.getByRole('combobox', { name: 'Search' }).fill('buried')
    await page.keyboard.press('Enter')
    await seen(page, /No results after block \d+\. Press Enter to search older blocks\./)
    await page.keyboard.press('Enter')
    await page.waitForURL(`${node}/#/message/${signed.id}`)
    await search(page, 'buried too', `#/key/${Buffer.from(keyOfData(bytes('buried too'))).toString('hex')}`)
    await page.locator(`main a[href="#/message/${plain.id}"]`).waitFor()
    await page.close()
  })

  await t.test('blocks and the latest messages are listed newest first', async () => {
    const [{ height }] = await send(...Array.from({ length: 20 }, (_, at) => ({ data: bytes(`new ${at}`) })))
    const page = await open()
    await page.getByRole('link', { name: 'new 19' }).waitFor()
    assert.deepEqual(await positions(page).then((all) => all.slice(0, 2)), [`${height}/19`, `${height}/18`])
    await follow(page, 'Blocks')
    await page.getByRole('region', { name: 'Blocks' }).waitFor()
    assert.deepEqual((await positions(page)).slice(0, 2), [`${height}`, `${height - 1}`])
    await page.goto(`${node}/#/blocks?to=2`)
    await seen(page, 'Up to 2')
    await page.getByRole('region', { name: 'Blocks' }).waitFor()
    assert.deepEqual(await positions(page), ['2', '1'])
    await page.close()
  })

  await t.test('a decryption share is labelled, and links to its sealed message', async () => {
    const id = 'ab'.repeat(32)
    const share = encodeAnswer({ id, blockId: id, validator: 1, shares: new Uint8Array(32) })
    await send({ data: encodeCall(), namespace: 'lot' }, { data: share, namespace: 'lot' })
    const page = await open('#/namespace/lot')
    await seen(page, 'request to open')
    await page.getByRole('link', { name: 'decryption share' }).click()
    await page.locator(`main a[href="#/message/${id}"]`).waitFor()
    await page.close()
  })

  await t.test('a signed message shows its sender and content, and an altered copy neither', async () => {
    const signed = await sign('sell 500')
    const [{ height }, copy] = await send(signed, { ...signed, timestamp: 1 })
    const page = await open(`#/order/${height}`)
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
    await seen(page, '183,616 more bytes not shown.')
    const download = page.waitForEvent('download')
    await page.getByRole('button', { name: 'Download data' }).click()
    assert.equal(readFileSync(await (await download).path(), 'utf8'), 'x'.repeat(200_000))
    await page.getByRole('button', { name: 'Show all' }).click()
    await page.getByText('not shown').waitFor({ state: 'detached' })
    assert.equal(await page.locator('pre').textContent(), 'x'.repeat(200_000))
    await page.close()
  })

  await t.test('a message’s page shows direction marks, its nonce and its expiry', async () => {
    const expiresAt = (await client.status()).finalHeight + 100
    const [{ id }] = await send({ data: bytes('pay \u20671\u200f9\u2069 euros'), timestamp: 7, expiresAt })
    const page = await open(`#/message/${id}`)
    assert.equal(await page.locator('pre').textContent(), 'pay \\u20671\\u200f9\\u2069 euros')
    assert.match(
      await page.locator('.facts', { hasText: 'Nonce' }).textContent(),
      /Nonce7Expiryblock \d+, which is \d+ blocks later/,
    )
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

  await t.test('validators, the pool and the comparison have their views', async () => {
    const page = await open('#/validators')
    await statOf(page, 'Quorum').getByText('3 of 4').waitFor()
    await page.getByRole('cell', { name: softwareVersion(), exact: true }).nth(3).waitFor()
    await seen(page, 'No validator is known to have double-signed.')
    await page.goto(`${node}/#/pool`)
    await seen(page, 'The pool is empty.')
    await page.goto(`${node}/#/compare`)
    await page.getByLabel('Address').fill(other.replace('http://', ''))
    // The address must survive the updates that a new block causes.
    const [{ height }] = await send({ data: bytes('while typing') })
    await page.getByRole('link', { name: `✓ ${height} blocks verified` }).waitFor()
    await page.getByRole('button', { name: 'Compare' }).click()
    await seen(page, /Both nodes have the same chain up to block \d+/)
    await page.close()
  })

  await t.test('the node view shows identity, peers, the disk and the log level', async () => {
    const page = await open('#/node')
    const { peerId, version } = await (await fetch(`${node}/v1/status`)).json()
    await seen(page, peerId)
    await statOf(page, 'Version').getByText(version).waitFor()
    await page.getByRole('region', { name: 'Peers' }).getByText('node3').waitFor()
    await seen(page, 'All validators and bootstrap peers are reachable.')
    await seen(page, /[GT]iB free/)
    await seen(page, 'Log level')
    await page.close()
  })

  await t.test('a follower with one peer counts the validators behind it as online', async (t) => {
    const { genesis, options } = network.testnet
    const home = join(network.folder, 'follower')
    makeHome({ home, genesis, config: {} })
    const bootstrap = `/ip4/127.0.0.1/tcp/${options.baseP2pPort}/p2p/${genesis.validators[0].peerId}`
    const flags = { bootstrap, pex: 'off', p2p: '/ip4/127.0.0.1/tcp/0', http: '127.0.0.1:0' }
    const page = await open('', { address: (await startLocalNode(t, home, flags)).httpAddress })
    await statOf(page, 'Validators').getByText('4 / 4').waitFor()
    await follow(page, 'Node')
    await seen(page, '1 connected')
    await page.close()
  })

  await t.test('everything can be reached by keyboard alone', async () => {
    const page = await open()
    await page.locator('.strip a').first().waitFor()
    await page.keyboard.press('?')
    await page.getByRole('heading', { name: 'Keyboard shortcuts' }).waitFor()
    await page.getByLabel('Enable / and ?').press('Space')
    await page.keyboard.press('Escape')
    // The box of the closed dialog keeps the focus until the browser draws the page again.
    await waitFor(
      'the body has the focus',
      async () => (await page.evaluate('document.activeElement?.tagName')) === 'BODY',
    )
    await page.keyboard.press('?')
    await page.keyboard.press('/')
    assert.equal(await page.evaluate('document.activeElement?.tagName'), 'BODY')
    await page.getByRole('button', { name: 'Keyboard shortcuts' }).press('Enter')
    await page.getByLabel('Enable / and ?').press('Space')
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
        '#/send',
        '#/blocks',
        '#/namespaces',
        '#/namespace/page?to=1',
        '#/block/1',
        `#/message/${id}`,
        '#/order/1',
        '#/namespace/page',
        '#/validators',
        '#/pool',
        '#/compare',
        '#/verification',
        '#/node',
      ]
      for (const colorScheme of ['light', 'dark']) {
        const width = colorScheme === 'light' ? 1280 : 360
        const page = await open('', { colorScheme, viewport: { width, height: 800 }, bypassCSP: true })
        for (const view of views) {
          await page.goto(`${node}/${view}`)
          await page.waitForLoadState('networkidle').catch(() => undefined)
          await page.locator('main h1').waitFor()
          await page
            .getByText(/^(Loading|Connecting)…$/)
            .first()
            .waitFor({ state: 'detached' })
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
          assert.deepEqual(await clippedTables(page), [], `${view} has a table that is cut off`)
        }
        await page.close()
      }
    },
  )

  await t.test(
    'a dead validator is named; without a quorum the page says that nothing becomes final',
    async () => {
      const page = await open()
      assert.deepEqual(exceptSlowness((await client.status()).alarms), [])
      await statOf(page, 'Validators').getByText('4 / 4').waitFor()
      const pending = await sign('pending')
      await network.stop(3)
      await seen(page, /node3 has been offline for .* One more failure halts the chain\./)
      await network.stop(2)
      await page.getByRole('heading', { name: /^Halted .*; a quorum needs 3 of 4 voting power/ }).waitFor()
      // Messages now stay in the pool.
      await fetch(`${node}/v1/messages`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ ...pending, data: Buffer.from(pending.data).toString('base64') }),
      })
      await follow(page, 'Pool')
      await page.getByRole('link', { name: `pending from ${sender.publicKey.slice(0, 32)}…` }).click()
      await seen(page, `Signed by ${sender.publicKey}`)
      assert.equal(await page.locator('pre').textContent(), 'pending')
      await follow(page, 'Overview')
      await network.stop(0)
      await seen(page, 'The node is unreachable. Showing its last known state.')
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
  await page.getByRole('link', { name: '0x00…1234abcd' }).nth(11).waitFor()
  await page
    .locator('.strip')
    .getByText(/^(just now|[\d.]+ s ago)$/)
    .first()
    .waitFor({ state: 'attached' })
  assert.equal(await page.locator('.strip a[tabindex="0"]').count(), 1)
  const top = async (selector) => (await page.locator(selector).first().boundingBox()).y
  assert.ok((await top('main')) <= 100, 'the header takes at most an eighth of the screen')
  assert.ok((await top('tbody tr')) <= 750, 'a message is on the first screen')
  await page.getByRole('link', { name: 'Send', exact: true }).click()
  await page.getByLabel('Message', { exact: true }).fill('a draft')
  await page.getByRole('button', { name: 'diseq' }).click()
  await page.getByText('Copied as').waitFor()
  assert.match(await page.evaluate('navigator.clipboard.readText()'), /^diseq send .*'a draft'$/)
})
