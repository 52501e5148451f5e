// An open explorer recovers by itself from faults of its node and of the path to it, and says when its data is outdated.
import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { createServer, type IncomingMessage, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { keyOfData } from '../../../src/core/trie/verify.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { defer, type TestScope } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const bytes = (text: string) => new TextEncoder().encode(text)

/** A reverse proxy that serves a node under `prefix`. It answers 502 while the node is down. */
async function aProxy(scope: TestScope, target: string, prefix = '') {
  const proxy = {
    target,
    address: '',
    /** The live streams so far. */
    streams: [] as IncomingMessage[],
    /** Requests for these paths get no response. */
    stalled: undefined as RegExp | undefined,
    /** Requests for these paths get 502. */
    refused: undefined as RegExp | undefined,
    /** The paths of the requests that were refused. */
    refusals: [] as string[],
  }
  const server = createServer((incoming, reply) => {
    const { method, url = '', headers } = incoming
    if (!url.startsWith(prefix)) return void reply.writeHead(404).end()
    const path = url.slice(prefix.length) || '/'
    if (proxy.stalled?.test(path)) return
    if (proxy.refused?.test(path)) {
      proxy.refusals.push(path)
      return void reply.writeHead(502).end()
    }
    const outgoing = request(proxy.target + path, { method, headers, agent: false }, (answer) => {
      answer
        .on('error', () => reply.destroy())
        .pipe(reply.writeHead(answer.statusCode ?? 502, answer.headers))
      if (path === '/v1/live') proxy.streams.push(answer)
    })
    outgoing.on('error', () => (reply.headersSent ? reply.destroy() : reply.writeHead(502).end()))
    reply.on('close', () => outgoing.destroy())
    incoming.pipe(outgoing)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  defer(scope, () => server.close().closeAllConnections())
  proxy.address = `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}`
  return proxy
}

const seen = (page, text: string | RegExp) =>
  page
    .getByText(text)
    .first()
    .waitFor()
    .catch(async (cause) => {
      throw new Error(`the page lacks ${text}:\n${await page.locator('body').textContent()}`, { cause })
    })
const lacks = async (page, text: string | RegExp) => assert.equal(await page.getByText(text).count(), 0)

// The cases mostly wait for the page's polls, so they run side by side.
test('the explorer recovers', { skip: noBrowser, concurrency: 4 }, async (t) => {
  const browser = await aBrowser(t)
  const aNode = async (scope: TestScope) => {
    const network = await aLocalNetwork(scope, { validators: 1, flags: { corsOrigins: '*' } })
    const send = async (text: string, namespace = 'orders') =>
      (await network.client.send([{ data: bytes(text), namespace }], { isFinalAwaited: true }))[0]
    return { network, address: network.addresses[0] ?? '', send }
  }
  const open = async (scope: TestScope, url: string) => {
    const page = await browser.newPage()
    defer(scope, () => page.close())
    page.on('pageerror', (error) => assert.fail(error))
    await page.goto(url)
    return page
  }
  const shared = await aNode(t)
  await shared.send('first order')
  const anOverview = async (scope: TestScope) => {
    const proxy = await aProxy(scope, shared.address)
    const page = await open(scope, proxy.address)
    await page.locator('.strip a').first().waitFor()
    await seen(page, 'Healthy')
    await seen(page, /(Finality|Idle).* All validators online\./)
    await seen(page, '1 / 1')
    return { proxy, page }
  }

  await Promise.all([
    t.test('from a silent stream, and works without any', async (t) => {
      const { proxy, page } = await anOverview(t)
      proxy.stalled = /^\/v1\/live/
      for (const stream of proxy.streams) stream.unpipe()
      await shared.send('past a silent stream')
      await seen(page, 'past a silent stream')
      // Only the stream says which validators are online.
      await page.getByText('1 / 1').waitFor({ state: 'detached' })
      proxy.stalled = undefined
      await seen(page, '1 / 1')
    }),

    t.test('from a status that fails or hangs beside a working stream, on every view', async (t) => {
      const { proxy, page } = await anOverview(t)
      proxy.refused = /^\/v1\/status/
      await seen(page, 'status 502. Showing its last known state.')
      const { height } = await shared.send('without a status')
      await page.locator('.strip a', { hasText: `#${height}` }).waitFor()
      await lacks(page, 'Healthy')
      proxy.refused = undefined
      await seen(page, 'Healthy')
      proxy.stalled = /^\/v1\/status/
      await seen(page, /^(Outdated|Offline)$/)
      await page.getByRole('link', { name: 'Node', exact: true }).click()
      await page.getByRole('alert').getByText('Showing its last known state.').waitFor()
    }),

    t.test('from a stopped node or a failing request, and keeps the last state meanwhile', async (t) => {
      const { network, address, send } = await aNode(t)
      await send('the last order')
      const proxy = await aProxy(t, address)
      const views = [
        ['validators', /^\/v1\/heights/, ['1 of 1 blocks', '1 / 1', 'No validator is known']],
        ['namespace/orders', /^\/v1\/namespaces/, ['the last order', 'Namespace with 1 message']],
        ['pool', /^\/v1\/pool/, ['The pool is empty.']],
      ] as const
      const pages = await Promise.all(views.map(([route]) => open(t, `${proxy.address}/#/${route}`)))
      const showAll = async (notice: string) => {
        for (const [at, [, , texts]] of views.entries())
          for (const text of [notice, ...texts]) await seen(pages[at], text)
      }
      await showAll('1 block verified')
      proxy.refused = new RegExp(views.map(([, path]) => path.source).join('|'))
      await showAll('This view is outdated.')
      proxy.refused = undefined
      for (const page of pages) await page.getByRole('alert').waitFor({ state: 'detached' })
      const failures = pages.map((page, at) =>
        page.waitForResponse(
          (reply) => reply.status() === 502 && views[at][1].test(new URL(reply.url()).pathname),
        ),
      )
      await Promise.all([network.stop(0), ...failures])
      await showAll('Showing its last known state.')
    }),

    t.test('from blocks that do not arrive', async (t) => {
      const { proxy, page } = await anOverview(t)
      proxy.refused = /^\/v1\/headers/
      await shared.send('withheld')
      await seen(page, 'The node does not return its latest blocks.')
      await lacks(page, 'Healthy')
      proxy.refused = undefined
      await seen(page, 'withheld')
      await seen(page, 'Healthy')
    }),

    t.test('from summaries that end before the headers', async (t) => {
      const { address, send } = await aNode(t)
      await send('first')
      await send('second')
      const page = await open(t, 'about:blank')
      await page.route(
        '**/v1/heights?*',
        (route) => route.continue({ url: `${address}/v1/heights?from=1&limit=1` }),
        { times: 1 },
      )
      await page.goto(address)
      await seen(page, 'second')
      await seen(page, '2 blocks verified')
    }),

    t.test('from a lost acknowledgement, without doubling the message', async (t) => {
      const { network, address } = await aNode(t)
      const page = await open(t, `${address}/#/send`)
      await page.route('**/v1/messages*', (route) => route.fetch(), { times: 1 })
      await page.getByLabel('Message', { exact: true }).fill('pay 100')
      await page.getByRole('button', { name: 'Send', exact: true }).click()
      await seen(page, '1 block verified')
      const [{ id }] = (await network.client.block(1)).messages
      await page.route('**/v1/messages*', () => undefined)
      await network.stop(0)
      await Promise.all([page.waitForEvent('load'), network.start(0)])
      await page.unrouteAll({ behavior: 'ignoreErrors' })
      await page.getByRole('button', { name: 'Send', exact: true }).click()
      await page.waitForURL(/#\/message\//)
      assert.equal(page.url(), `${address}/#/message/${id}`)
    }),

    t.test(
      'from a node that returns with a new key or other blocks, but takes an older one for a second node',
      async (t) => {
        const { page } = await anOverview(t)
        const answerAs = (peerId: string, startedAt: number, fields = {}) =>
          page.route('**/v1/status', async (route) => {
            const response = await route.fetch()
            await route.fulfill({
              response,
              json: { ...(await response.json()), peerId, startedAt, ...fields },
            })
          })
        const loadedAt = await page.evaluate('performance.timeOrigin')
        await answerAs('an older node', 1)
        await page.getByRole('link', { name: 'Node', exact: true }).click()
        await seen(page, 'an older node')
        assert.equal(await page.evaluate('performance.timeOrigin'), loadedAt)
        await Promise.all([page.waitForEvent('load'), answerAs('a new key', Date.now())])
        await seen(page, /\d+ blocks? verified/)
        const otherChain = { finalHeight: 1, finalBlockId: 'ab'.repeat(32) }
        await Promise.all([page.waitForEvent('load'), answerAs('another chain', 1, otherChain)])
        await page.unrouteAll({ behavior: 'ignoreErrors' })
      },
    ),

    t.test('from a page of a namespace that lags behind its summary', async (t) => {
      const page = await open(t, 'about:blank')
      const lagging = { json: { messages: [], next: null, isEnd: true } }
      await page.route('**/v1/namespace-messages?*', (route) => route.fulfill(lagging), { times: 1 })
      const { address, send } = await aNode(t)
      await send('the newest')
      await page.goto(`${address}/#/namespace/orders`)
      await seen(page, 'the newest')
    }),

    t.test('from a restart, a restored chain and another chain', async (t) => {
      const { network, address, send } = await aNode(t)
      const [home, copy] = [network.testnet.nodes[0]?.home ?? '', join(network.folder, 'copy')]
      const proxy = await aProxy(t, address)
      const page = await open(t, `${proxy.address}/#/send`)
      await page.getByLabel('Message', { exact: true }).fill('a draft')
      await send('before the backup')
      await seen(page, '1 block verified')
      await network.stop(0)
      await seen(page, 'Showing its last known state.')
      cpSync(home, copy, { recursive: true })
      await Promise.all([page.waitForEvent('load'), network.start(0)])
      assert.equal(await page.getByLabel('Message', { exact: true }).inputValue(), 'a draft')
      await page.getByRole('link', { name: 'Overview' }).click()
      await send('lost by the restore')
      await seen(page, 'lost by the restore')
      await lacks(page, 'is not the one')

      await network.stop(0)
      rmSync(home, { recursive: true })
      cpSync(copy, home, { recursive: true })
      await network.start(0)
      // The earlier client has seen a block that is gone, so it refuses this node.
      const message = { data: bytes('after the restore'), namespace: 'orders' }
      await new Client({ nodes: [address] }).send(message, { isFinalAwaited: true })
      await seen(page, 'after the restore')
      await seen(page, 'Block 2 is not the one that this page verified before the node restarted.')
      await lacks(page, /lost by the restore|Do not trust/)

      proxy.target = shared.address
      await page.getByRole('link', { name: 'Blocks', exact: true }).click()
      // A poll may notice the other chain first, and its reload would interrupt the script.
      await waitFor('the address changes', () => page.evaluate("location.hash = '#/block/1'"))
      await seen(page, 'first order')
      await lacks(page, /is not the one|failed verification/)
    }),

    t.test('on views that were opened before their subject existed', async (t) => {
      const { address, send } = await aNode(t)
      const key = Buffer.from(keyOfData(bytes('late'))).toString('hex')
      await send('early')
      const views = [
        ['block/2', 'This block is not final yet.', 'a quorum finalized this block'],
        ['order/2', 'This block is not final yet.', 'Recomputed in your browser'],
        ['namespace/orders?from=2', 'These blocks are not final yet.', 'exactly 1 message in block 2'],
        ['blocks?to=2', /^1$/, /^2$/],
        [`compare?with=${address}`, 'up to block 1.', 'up to block 2.'],
      ] as const
      const pages = []
      for (const [route, before] of views) {
        pages.push(await open(t, `${address}/#/${route}`))
        await seen(pages.at(-1), before)
      }
      const trie = await open(t, `${address}/#/key/${key}`)
      await seen(trie, /^Absent$/)
      await send('late')
      for (const [at, [, , after]] of views.entries()) await seen(pages[at], after)
      await seen(trie, /^Present$/)
    }),

    t.test('from a failure to load its scripts or a view, under a prefix without its slash', async (t) => {
      const proxy = await aProxy(t, shared.address, '/diseq')
      proxy.refused = /^\/page\/app/
      const page = await open(t, `${proxy.address}#/block/1`)
      await seen(page, 'The explorer did not load.')
      assert.equal(page.url(), `${proxy.address}/#/block/1`)
      proxy.refused = /^\/(page\/checker|v1\/blocks\/)/
      await seen(page, 'status 502')
      await waitFor(
        'the page has asked again for its verifier',
        () => proxy.refusals.filter((path) => path.includes('checker')).length > 1,
      )
      proxy.refused = undefined
      await seen(page, 'first order')
    }),

    t.test('from a sleep, without calling the old state healthy', async (t) => {
      const { proxy, page } = await anOverview(t)
      proxy.stalled = /^\/v1\//
      const health = await page.evaluate(`{
        const { now } = Date
        Date.now = () => now() + 3_600_000
        document.dispatchEvent(new Event('visibilitychange'))
        new Promise(requestAnimationFrame).then(() => document.querySelector('.health').textContent)
      }`)
      assert.equal(health, 'Outdated Waiting for the node. Showing its last known state.')
      proxy.stalled = undefined
      await seen(page, 'Healthy')
    }),
  ])
})
