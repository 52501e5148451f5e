// The explorer's main views in Firefox. The gate tests their behavior in Chromium.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { senderOfSeed, signMessage, trustGenesis } from '../../src/index.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { aFirefoxTab, noFirefox } from '../support/programs/firefox.ts'
import { waitFor } from '../support/wait.ts'

const bytes = (text: string) => new TextEncoder().encode(text)

test('the explorer works in Firefox', { skip: noFirefox }, async (t) => {
  const { client, addresses, stop } = await aLocalNetwork(t, { validators: 1 })
  const trust = trustGenesis(await client.genesis()).value
  const message = { data: bytes('ship 40 crates'), namespace: 'orders', expiresAt: 100 }
  const document = JSON.stringify({ text: 'word '.repeat(40_000), end: 'the last word' })
  const [signed, large] = await client.send(
    [
      await signMessage({ trust, message, sender: senderOfSeed(new Uint8Array(32).fill(1)) }),
      { data: bytes(document), namespace: 'orders' },
    ],
    { isFinalAwaited: true },
  )
  const tab = await aFirefoxTab(t, addresses[0])
  const textOf = async (selector: string) =>
    String(await tab.evaluate(`document.querySelector('${selector}').textContent`))
  const seen = (text: string) =>
    waitFor(`the page has "${text}"`, async () => (await textOf('body')).includes(text))
  const go = (route: string) => tab.evaluate(`location.hash = '#/${route}'`)
  const typeInto = async (selector: string, keys: string) => {
    await tab.evaluate(`document.querySelector('${selector}').focus()`)
    await tab.type(keys)
  }

  const views = {
    '': ['Healthy', '1 block verified', '1 / 1', 'ship 40 crates', 'Awaiting messages'],
    blocks: ['Verified in your browser as they arrive.', 'Finality'],
    'block/1': ['a quorum finalized this block'],
    'order/1': ['Recomputed in your browser'],
    namespaces: ['First block', 'orders'],
    'namespace/orders': ['Namespace with 2 messages'],
    'namespace/orders?from=1': ['this namespace has exactly 2 messages'],
    [`message/${signed.id}`]: ['The inclusion proof was verified', 'signature verified'],
    pool: ['The pool is empty.'],
    node: ['Stored blocks', 'Log level'],
    verification: ['verified, no failures.'],
  }
  for (const [route, texts] of Object.entries(views))
    await t.test(`#/${route.slice(0, 24)}`, async () => {
      await go(route)
      for (const text of texts) await seen(text)
    })

  await t.test('a large message is shown whole, and its time can be searched for', async () => {
    await typeInto('search input', `${large.id}\n`)
    await seen('Show all')
    await typeInto('pre + p button', '\n')
    await seen('the last word')
    assert.deepEqual(JSON.parse(await textOf('pre')), JSON.parse(document))
    await typeInto('search input', `${await textOf('time')}\n`)
    await seen('a quorum finalized this block')
  })

  await t.test('a message is sent', async () => {
    await go('send')
    await seen('Namespace (optional)')
    await typeInto('textarea', 'from Firefox')
    await typeInto('form button', '\n')
    await seen('The inclusion proof was verified')
  })

  await t.test('the validators stay when the node stops', async () => {
    await go('validators')
    await seen('No validator is known to have double-signed.')
    await stop(0)
    for (const text of ['Showing its last known state.', '1 / 1', '2 of 2 blocks']) await seen(text)
  })

  assert.deepEqual(tab.errors, [])
})
