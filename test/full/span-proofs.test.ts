// Every reader of span proofs against a real validator of protocol 4, whose chain a quiet namespace shares with others.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Client, VerifiedClient } from '../../src/client/index.ts'
import { homePaths } from '../../src/state/home/home.ts'
import { consume, trustGenesis } from '../../src/client/consumer/index.ts'
import { checkpointAt, trustedBlockOf } from '../../src/proofs/index.ts'
import { openAuction } from '../../src/client/sealed/index.ts'
import { writeSharedChain } from '../support/chains/shared-chain-home.ts'
import { startLocalNode } from '../support/local-network.ts'
import { diseq, Operators } from '../support/operators.ts'
import { aBrowser, noBrowser } from '../support/programs/browser.ts'
import { lacksPython, pythonVerifier } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

test('a quiet namespace among 2,000 blocks', async (t) => {
  const home = tempDir(t)
  const url = `http://127.0.0.1:${await writeSharedChain(home, 2_000, 10)}`
  await startLocalNode(t, home)
  const { genesis } = homePaths(home)
  const trust = trustGenesis(readFileSync(genesis)).value
  const operators = new Operators(t)
  const client = new Client({ nodes: [url] })
  const run = async (...args: string[]) => {
    const { code, out, err } = await diseq(args)
    assert.equal(code, 0, err)
    return out
  }
  const ids = await waitFor('the index has the entries', async () => {
    const entries = await Array.fromAsync(client.read('quiet'))
    return entries.length === 10 && entries.map(({ id }) => id)
  })
  const { block } = await new VerifiedClient({ trust, nodes: [url] }).headers({ from: 1_111, to: 1_111 })
  const checkpoint = operators.file(
    'checkpoint',
    JSON.stringify(checkpointAt(trust, trustedBlockOf(trust, block))),
  )
  const exported = (...args: string[]) =>
    run('proof', '--node', url, '--namespace', 'quiet', '--to', '2000', ...args)
  const urls: string[] = []
  const watched = {
    nodes: [url],
    trust,
    fetch: (input, init) => urls.push(String(input)) && fetch(input, init),
  }

  await t.test('its ten entries take under 30 KB, and "verify" accepts the proof', async () => {
    const text = await exported('--spans')
    t.diagnostic(`${text.length} bytes`)
    assert.ok(text.length < 30_000, `${text.length} bytes`)
    const verify = ['verify', '--genesis', genesis, operators.file('proof', text)]
    assert.match(await run(...verify, '--spans'), /blocks 1 to 2000: 10 messages, none missing/)
    const { blocks } = JSON.parse(await run(...verify, '--spans', '--json'))
    assert.deepEqual(
      blocks.flatMap(({ messages }) => messages.map(({ id }) => id)),
      ids,
    )
    assert.equal(await run(...verify), await run(...verify, '--spans'))
  })

  await t.test(
    'an export that ends a proof at the checkpoint passes the audit',
    { skip: lacksPython() },
    async (t) => {
      const file = operators.file('export', await exported('--spans', '--checkpoint', checkpoint))
      const inputs = ['--genesis', genesis, '--checkpoint', checkpoint, '--namespace', 'quiet', '--json']
      const { out, err } = await runProgram(t, 'python3', [pythonVerifier, 'audit', ...inputs, file])
      assert.match(err, /^OK: nothing is missing from block 1 to block 2000 /)
      assert.deepEqual(out.match(/[0-9a-f]{64}(?=", "sender)/g), ids)
    },
  )

  await t.test('the consumer reads it in one request', async () => {
    const items = await Array.fromAsync(consume({ ...watched, namespace: 'quiet', to: 2_000 }))
    assert.deepEqual(
      items.flatMap(({ id }) => id ?? []),
      ids,
    )
    assert.deepEqual(urls, [`${url}/v1/span-proofs?namespace=quiet&from=1&to=2000&maxBytes=65536`])
  })

  await t.test('the explorer verifies all of it at once', { skip: noBrowser }, async (t) => {
    const page = await (await aBrowser(t)).newPage()
    await page.goto(`${url}/#/namespace/quiet`)
    await page.locator('a[href$="to=2000"]', { hasText: 'Verify completeness' }).click()
    await page.getByText('this namespace has exactly 10 messages in blocks 1 to 2,000').waitFor()
    await page.goto(`${url}/#/namespace/quiet?to=1900`)
    await page.getByText('this namespace has exactly 10 messages in blocks 1 to 1,900').waitFor()
    await page.getByRole('link', { name: '← Newer' }).click()
    await page.getByText('No messages in blocks 1,901 to 2,000').waitFor()
  })

  await t.test('an auction from block 1 on is opened with span proofs', async () => {
    const opensAt = Date.now() + 4_000
    const sealing = [
      '--genesis',
      genesis,
      '--namespace',
      'lot',
      '--opens-at',
      new Date(opensAt).toISOString(),
    ]
    await run('send', '--node', url, ...sealing, '--wait', '120')
    const bids = await openAuction({ ...watched, namespace: 'lot', opensAt, from: 1 })
    assert.deepEqual(
      bids.map(({ content }) => String(Buffer.from(content))),
      ['120'],
    )
    assert.doesNotMatch(urls.join(), /namespace-proofs/)
  })
})
