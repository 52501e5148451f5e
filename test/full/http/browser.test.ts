// Verifier and clients in a browser, bundled as for a page, with proofs of a running network and all vectors. Needs
// Chromium (Debian's `chromium`, or the one in CHROMIUM_PATH).
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import type * as Clients from '../../../src/client/index.ts'
import type * as Light from '../../../src/client/consumer/index.ts'
import type * as Verifier from '../../../src/proofs/index.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { type ProofVectors, vectorsPath } from '../../support/vectors/proof-vectors.ts'
import { waitFor } from '../../support/wait.ts'

/** Globals that the bundles define in the page. */
declare const diseqVerify: typeof Verifier
declare const diseqClients: typeof Clients & typeof Light

async function bundleOf(globalName: string, ...rooms: readonly string[]): Promise<string> {
  const contents = rooms.map((room) => `export * from './${room}/index.ts'`).join('\n')
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: fileURLToPath(new URL('../../../src', import.meta.url)) },
    bundle: true,
    minify: true,
    write: false,
    format: 'iife',
    globalName,
    platform: 'browser',
    logLevel: 'silent',
  })
  return outputFiles[0]?.text ?? ''
}

interface Question {
  readonly genesis: string
  readonly proofs: readonly string[]
}

/** Runs in the page: returns the result of each proof, or the check that failed. */
function answer({ genesis, proofs }: Question): string[] {
  const trust = diseqVerify.trustGenesis(genesis)
  if (!trust.ok) return [trust.reason]
  return proofs.map((proof) => {
    const verdict = diseqVerify.verifyProof({ trust: trust.value, proof })
    return verdict.ok ? `proven: ${verdict.kind}` : verdict.reason
  })
}

interface Errand {
  readonly genesis: string
  readonly nodes: readonly string[]
}

/** Runs in the page: sends, waits, streams, and follows without trust in a node. */
async function runClients({ genesis, nodes }: Errand): Promise<object> {
  const { Client, LightClient, VerifiedClient, trustGenesis } = diseqClients
  const trusted = trustGenesis(genesis)
  if (!trusted.ok) return trusted
  const trust = trusted.value
  const client = new Client({ nodes })
  const data = new TextEncoder().encode('sent by a page')
  const [sent] = await client.send([{ data, namespace: 'sent' }])
  const id = sent?.id ?? ''
  const { state, height } = await client.wait(id)
  const streamed = await client.stream({ from: 1, namespace: 'sent' }).next()
  const verified = new VerifiedClient({ trust, nodes })
  const proven = await verified.wait(id)
  const receipt = await verified.send([{ data, namespace: 'again' }])
  const light = new LightClient({ trust, nodes })
  const headers = await light.nextHeaders()
  return {
    state,
    isStreamed: streamed.value?.height === height,
    isProven: proven.block.header.height === height,
    receiptIds: receipt.ids.length,
    isFollowed: headers.some((header) => header.header.height === height),
  }
}

/** Runs in the page: resolves to the number of the first message. */
async function consumeOne({ genesis, nodes }: Errand): Promise<number> {
  const { value: trust } = diseqClients.trustGenesis(genesis)
  for await (const item of diseqClients.consume({ trust, nodes, namespace: 'tabs' }))
    if (item.kind === 'message') return item.number
  return 0
}

async function consumeInTabs(browser: Awaited<ReturnType<typeof aBrowser>>, errand: Errand): Promise<void> {
  const [context, bundle] = [
    await browser.newContext(),
    await bundleOf('diseqClients', 'client', 'client/consumer'),
  ]
  const consumers: Promise<number>[] = []
  const held = new Set<unknown>()
  context.on('request', (request) => request.url().includes('waitMs') && held.add(request))
  for (const end of ['requestfinished', 'requestfailed']) context.on(end, (request) => held.delete(request))
  for (let count = 0; count < 6; count++) {
    const tab = await context.newPage()
    await tab.goto(`${errand.nodes[0]}/health/live`)
    await tab.evaluate(bundle, undefined)
    const isIdle = tab.waitForResponse(
      (response) => response.url().includes('-proofs') && response.status() === 404,
    )
    consumers.push(tab.evaluate(consumeOne, errand))
    await isIdle
  }
  // With six held requests, no tab would poll.
  for (let count = 0; count < 4; count++)
    await context.waitForEvent('response', (response) => /-proofs(?!.*waitMs)/.test(response.url()))
  await waitFor('four tabs hold a request', () => held.size === 4)
  const send = ({ nodes }: Errand) =>
    new diseqClients.Client({ nodes }).send({ namespace: 'tabs', data: Uint8Array.of(1) })
  await context.pages()[0].evaluate(send, errand)
  assert.deepEqual(await Promise.all(consumers), Array(6).fill(1))
  await context.close()
}

test('a browser checks proofs as Node does', { skip: noBrowser }, async (t) => {
  const browser = await aBrowser(t)
  const page = await browser.newPage()
  await page.addScriptTag({ content: await bundleOf('diseqVerify', 'proofs') })
  const { client, addresses, start, stop } = await aLocalNetwork(t, { validators: 2 })

  await t.test('proofs made by a running network', async () => {
    const data = new TextEncoder().encode('seen in a browser')
    const [state] = await client.send([{ data, namespace: 'page' }], { isFinalAwaited: true })
    assert(state?.height !== undefined)
    const finality = JSON.stringify(await client.proof(state.id, { withTrie: true }))
    const namespace = JSON.stringify(await client.namespaceProof('page', { from: 1, limit: 10 }))
    const trie = JSON.stringify(await client.trieProof('00'.repeat(32)))
    const forged = finality.replace('"index":0', '"index":1')
    const genesis = JSON.stringify(await client.genesis())
    const answers = await page.evaluate(answer, { genesis, proofs: [finality, namespace, trie, forged] })
    assert.deepEqual(answers, ['proven: finality', 'proven: namespace', 'proven: trie', 'not-in-sequence'])
  })

  await t.test(
    'a page sends, waits, streams and follows without trust, past a node that is down',
    async () => {
      const [node = ''] = addresses
      const own = await browser.newPage()
      // A page of the node's own origin. The operator has to allow others.
      await own.goto(`${node}/health/live`)
      await own.evaluate(await bundleOf('diseqClients', 'client', 'client/consumer'), undefined)
      const genesis = JSON.stringify(await client.genesis())
      const done = await own.evaluate(runClients, { genesis, nodes: ['http://127.0.0.1:1', node] })
      assert.deepEqual(done, {
        state: 'final',
        isStreamed: true,
        isProven: true,
        receiptIds: 1,
        isFollowed: true,
      })
    },
  )

  await t.test('six consuming tabs leave connections for a send', async () =>
    consumeInTabs(browser, { genesis: JSON.stringify(await client.genesis()), nodes: addresses.slice(0, 1) }),
  )

  await t.test('a page of another origin is told what to set, and is let in where that is set', async () => {
    const [own = '', other = ''] = addresses
    const visitor = await browser.newPage()
    await visitor.goto(`${own}/health/live`)
    await visitor.evaluate(await bundleOf('diseqClients', 'client', 'client/consumer'), undefined)
    const visit = () =>
      visitor.evaluate(async (node: string) => {
        const client = new diseqClients.Client({ nodes: [node] })
        const first = client.stream({ from: 0 }).next()
        return await first.then(
          ({ value }) => (value?.genesisHash === undefined ? 'no chain' : 'let in'),
          (error: Error) => error.message,
        )
      }, other)
    assert.match(await visit(), new RegExp(`corsOrigins option lists "${own}"`))
    await stop(1)
    await start(1, { corsOrigins: own })
    assert.equal(await visit(), 'let in')
  })

  await t.test('every vector', async () => {
    const { genesis, vectors } = JSON.parse(readFileSync(vectorsPath, 'utf8')) as ProofVectors
    const proofs = vectors.map(({ proof, text }) => text ?? JSON.stringify(proof))
    const answers = await page.evaluate(answer, { genesis: JSON.stringify(genesis), proofs })
    for (const [at, { name, valid, refusal }] of vectors.entries()) {
      if (valid) assert.match(answers[at] ?? '', /^proven: /, name)
      else assert.equal(answers[at], refusal, name)
    }
  })
})
