// Drives the explorer in Chromium with a customer's token.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import { Client } from '../../../src/index.ts'
import { closed, setAccounts, tokenOf, tokensOf } from '../../support/accounts.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const acme = { namespaces: ['acme/*', 'shared'], read: 'own', bytesPerDay: 1e9, burstBytes: 5e6 } as const

test('the explorer shows a customer its account and its namespaces', { skip: noBrowser }, async (t) => {
  const network = await aLocalNetwork(t, { validators: 1 })
  const [url = ''] = network.addresses
  const accounts = {
    acme: { ...acme, ...tokensOf('acme') },
    admin: { read: 'all', ...tokensOf('admin') },
  } as const
  await setAccounts(network.testnet.nodes[0]?.home ?? '', { ...closed, accounts })
  const texts = { 'acme/orders': 'order 17', shared: 'hello', 'bolt/orders': 'secret' }
  await new Client({ nodes: [{ url, token: tokenOf('admin') }] }).send(
    Object.entries(texts).map(([namespace, text]) => ({ namespace, data: Buffer.from(text) })),
    { isFinalAwaited: true },
  )
  const browser = await aBrowser(t)
  const refused: string[] = []
  const pageOf = async (name: string) => {
    const httpCredentials = { username: 'anybody', password: tokenOf(name) }
    const page = await browser.newPage({ httpCredentials, bypassCSP: true, locale: 'en-US' })
    page.setDefaultTimeout(20_000)
    page.on('pageerror', (error: Error) => assert.fail(error))
    page.on('response', (reply: { status(): number; url(): string }) => {
      if (reply.status() === 403) refused.push(reply.url())
    })
    await page.goto(url)
    return page
  }
  const page = await pageOf('acme')
  const seen = (text: string | RegExp) => page.getByText(text).first().waitFor()
  const click = (name: string) => page.getByRole('link', { name }).first().click()

  for (const text of [
    'Account acme',
    'acme/*, shared',
    '1,000,000,000 bytes/day',
    '5,000,000 of 5,000,000 bytes',
    'Total',
  ])
    await seen(text)
  const cells = await page.locator('tbody td').allTextContents()
  assert.deepEqual(cells, ['acme/orders', '1', '8', 'shared', '1', '5', 'Total', '2', '13'])
  await page.evaluate(axe)
  assert.deepEqual(
    await page.evaluate('axe.run().then(({ violations }) => violations.map(({ id }) => id))'),
    [],
  )
  await page.getByLabel('Period').selectOption({ index: 3 })
  await seen('No messages in this period.')
  await page.getByLabel('Period').selectOption({ index: 1 })
  await seen('This period is still open')

  for (const namespace of ['shared', 'acme/orders'] as const) {
    await page.goto(`${url}/#/namespaces`)
    await click(namespace)
    await seen(texts[namespace])
    await click('Verify completeness')
    await seen('Verified in your browser: this namespace has exactly 1 message')
  }
  await click('Account')
  await click('Send a message')
  await page.getByLabel('Message', { exact: true }).fill('order 18')
  await page.getByLabel('Namespace (optional)').fill('acme/orders')
  await page.getByRole('button', { name: 'Send' }).click()
  await seen('The inclusion proof was verified in your browser')
  await page.goto(`${url}/#/block/1`)
  await seen('This view requires an account that may read everything.')

  const admin = await pageOf('admin')
  await admin.getByText(/\d blocks verified/).waitFor()
  await admin.getByRole('link', { name: 'Account' }).click()
  await admin.getByRole('link', { name: 'bolt/orders' }).waitFor()
  assert.deepEqual(refused, [])
})
