// Several namespaces in one order: the node's proofs and route, and the consumer that reads them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Accounts } from '../../../../src/state/accounts/index.ts'
import { Client } from '../../../../src/client/index.ts'
import { consume } from '../../../../src/client/consumer/index.ts'
import { verifySelection } from '../../../../src/proofs/runs.ts'
import { selectionOf } from '../../../../src/proofs/selection.ts'
import { bearerOf, closed, tokensOf } from '../../../support/accounts.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { ChainNode, fetchOf, serverOf } from '../../../support/chain-node.ts'
import { LiveNode } from '../../../support/chains/live-node.ts'
import { assertProven, chainOf, indexOf, provenChain } from '../../../support/proven-chain.ts'

const longest = 'n'.repeat(64)
const names = [
  'acme',
  'acme.x',
  'acme/',
  'acme/!',
  'acme/*',
  'acme/a',
  'acme/\uffff',
  'acme/😀',
  'acme/\u{10ffff}x',
]
const all = [...names, 'acme0', 'bolt/a', 'e', longest, undefined]
const blocks = Array.from({ length: 50 }, (_, at) =>
  at > 30 && at < 48
    ? []
    : Array.from({ length: at % 4 }, (_, index) => all[(5 * at + 9 * index) % all.length]),
)
const rules = { validatorCount: 1, rules: { protocol: 4 } }
const chain = await chainOf(blocks, rules)
const fetch = fetchOf({ 'http://node': new ChainNode(chain) })

function expected(patterns: readonly string[]): string[] {
  const matches = (name: string) =>
    patterns.some((text) => (text.endsWith('*') ? name.startsWith(text.slice(0, -1)) : name === text))
  return blocks
    .flatMap((own, at) =>
      own.flatMap((name, index) => (name && matches(name) ? [`${at + 1}/${index} ${name}`] : [])),
    )
    .map((line, at) => `${at + 1} ${line}`)
}

async function read(options: object) {
  const usual = { nodes: ['http://node'], trust: chain.trust, fetch, to: blocks.length }
  const items = await Array.fromAsync(consume({ ...usual, ...options }))
  const lines = items.flatMap((item) =>
    item.kind === 'message' ? [`${item.number} ${item.height}/${item.index} ${item.namespace}`] : [],
  )
  return { items, lines }
}

test("NS11: a selection yields every matching message in the chain's order, with and without spans", async () => {
  const old = await chainOf(blocks, { validatorCount: 1 })
  const ofOld = { trust: old.trust, fetch: fetchOf({ 'http://node': new ChainNode(old) }) }
  for (const namespaces of [
    ['*'],
    ['acme/*'],
    ['acme/**'],
    ['acme/**', 'acme/*', 'acme/a'],
    ['acme', 'acme*'],
    ['e', 'acme', 'none'],
    ['a*', 'b*'],
    ['d*', 'diseq/span/1'],
    [`${longest}*`],
    ['zebra*', '!*'],
  ])
    for (const options of [{}, ofOld])
      assert.deepEqual(
        (await read({ namespaces: namespaces.map((text) => text.replace('**', '[*]*')), ...options })).lines,
        expected(namespaces),
        String(namespaces),
      )
})

test('a selection resumes from every cursor, in any spelling, and a changed one is refused', async () => {
  const { items, lines } = await read({ namespaces: ['e', 'acme/*'] })
  assert.ok(items.some(({ cursor }) => cursor.pin !== undefined && cursor.checkpoint.height === 16))
  for (const { cursor } of items) {
    const resumed = await read({ namespaces: ['acme/a', 'acme/*', 'e'], cursor: JSON.stringify(cursor) })
    assert.deepEqual(resumed.lines, lines.slice(cursor.number - 1))
  }
  const { cursor } = items[0]
  const message = 'cursor: it belongs to the selection ["acme/*","e"], not to the selection ["acme/*"]'
  await assert.rejects(read({ namespaces: ['acme/*'], cursor }), { name: 'RangeError', message })
  await assert.rejects(read({ namespace: 'e', cursor }), /not to the namespace "e"/)
  const literal = (await read({ namespace: 'acme/[*]' })).items[0].cursor
  await assert.rejects(read({ namespaces: ['acme/*'], cursor: literal }), /belongs to the namespace/)
  assert.deepEqual((await read({ namespaces: ['e'] })).items, (await read({ namespace: 'e' })).items)
})

test('an invalid selection is refused by the consumer and by the node', async () => {
  const many = Array.from({ length: 33 }, (_, at) => `n${at}`)
  for (const namespaces of [[], many, [''], [`${longest}n*`], ['\ud83d*'], [1], 'a*'])
    await assert.rejects(read({ namespaces }), { name: 'RangeError', message: /^namespaces: expected/ })
  await assert.rejects(read({ namespace: 'a', namespaces: ['b'] }), /either/)
  const statusOf = async (list: string[], more = '') =>
    (
      await fetch(
        `http://node/v1/selection-proofs?from=1${list.map((name) => `&namespace=${name}`).join('')}${more}`,
      )
    ).status
  assert.equal(await statusOf(many.slice(1)), 200)
  for (const list of [[], many, [`${longest}n`]]) assert.equal(await statusOf(list), 400)
  assert.equal(await statusOf(['a'], '&prefix=b'), 400)
})

test('a pattern is refused as the one namespace, and "[*]" spells a name that ends in a star', async () => {
  assert.equal((await read({ namespace: 'acme/[*]' })).lines.length, expected(['acme/**']).length)
  await assert.rejects(read({ namespace: 'acme/*' }), /^RangeError: namespace: .* is a pattern.*"namespaces"/)
  await assert.rejects(read({ namespaces: ['acme/[*]', 'e'] }), /cannot be part of a list/)
})

test('a consumer skips a node that lacks the route, or proves a narrower selection', async () => {
  const rewritten = (url: string) =>
    url.startsWith('http://old')
      ? url.replace('http://old', 'http://node').replace('selection-proofs', 'unknown')
      : url.replace(/^http:\/\/narrow(.*?)(namespace=e&|$)/, 'http://node$1')
  const failures: string[] = []
  const options = {
    namespaces: ['acme/*', 'e'],
    fetch: (url, init) => fetch(rewritten(String(url)), init),
    onFailure: ({ message }) => failures.push(message),
  }
  const { lines } = await read({ ...options, nodes: ['http://old', 'http://narrow', 'http://node'] })
  assert.deepEqual(lines, expected(options.namespaces))
  assert.match(failures.join('\n'), /http:\/\/old .*\n.*narrow sent an invalid proof: other-namespace/)
  const client = new Client({ nodes: ['http://old', 'http://node'], fetch: options.fetch })
  assertProven(
    verifySelection({ trust: chain.trust, proof: await client.selectionProof(['e*'], { from: 1 }) }),
  )
})

test("an account gets proofs for its own patterns only, without another's messages", async (t) => {
  const accounts = new Accounts({ now: () => 0, validatorCount: () => 1 })
  const entry = (name: string, namespace: string) => ({
    namespaces: [namespace],
    read: 'own',
    ...tokensOf(name),
  })
  accounts.replace({ ...closed, accounts: { acme: entry('acme', 'acme/*'), star: entry('star', 'bolt/**') } })
  const { get } = callsTo(t, { accounts }, new ChainNode(chain))
  const ask = (name: string, query: string) =>
    get(`/v1/selection-proofs?from=1&namespace=${query}`, bearerOf(name))
  const proven = verifySelection({ trust: chain.trust, proof: (await ask('acme', 'acme/*')).body })
  assert.equal(proven.blocks.flatMap(({ messages }) => messages).length, expected(['acme/*']).length)
  assert.equal((await ask('acme', 'acme/x*')).statusCode, 200)
  for (const query of ['acme*', '*', 'acme/*&namespace=e'])
    assert.equal((await ask('acme', query)).statusCode, 403)
  assert.equal((await ask('star', 'bolt/*')).statusCode, 403)
})

test('a jump has at most 64 names, and an index that lags only makes the proof longer', async () => {
  const namesOf = (prefix: string, count: number) =>
    Array.from({ length: count }, (_, at) => `${prefix}${at}`)
  const wide = await chainOf([namesOf('a', 64), namesOf('b', 65), ...Array(14).fill([])], rules)
  const shapeOf = async (pattern: string, index: Parameters<typeof wide.maker.selection>[2]) => {
    const proof = await wide.maker.selection(selectionOf([pattern]), { from: 1, to: 16 }, index)
    const { headers, blocks } = verifySelection({ trust: wide.trust, proof })
    return [headers.length, blocks[0].messages.length]
  }
  assert.deepEqual(await shapeOf('a*', await indexOf(wide)), [2, 64])
  assert.deepEqual(await shapeOf('b*', await indexOf(wide)), [16, 65])
  assert.deepEqual(await shapeOf('a*', { query: async () => undefined }), [16, 64])
})

test('pages of any size add up to the whole selection', async () => {
  const index = await indexOf(chain)
  for (const maxBytes of [0, 100, 500, 2_000]) {
    const found: string[] = []
    for (let from = 1; from <= blocks.length;) {
      const proof = await chain.maker.selection(selectionOf(['a*', 'e']), { from, to: 99, maxBytes }, index)
      const page = verifySelection({ trust: chain.trust, proof, from })
      for (const { height, messages } of page.blocks)
        for (const { index, message } of messages)
          found.push(`${found.length + 1} ${height}/${index} ${message.namespace}`)
      from = page.block.header.height + 1
    }
    assert.deepEqual(found, expected(['a*', 'e']))
  }
})

test('one request waits for a selection, and the first message of a new namespace ends the wait', async (t) => {
  const node = new LiveNode(await provenChain(rules))
  const { app } = serverOf(node)
  await app.ready()
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const reply = app
    .inject('/v1/selection-proofs?namespace=quiet&namespace=u*&from=1&waitMs=20000')
    .then((it) => it)
  while (node.heldCount === 0) await setImmediate()
  await node.makeBlock([aMessage('a'), aMessage('b', { namespace: 'quiet2' })])
  assert.equal(await setImmediate().then(() => node.heldCount), 1)
  await node.makeBlock([aMessage('c', { namespace: 'unheard' })])
  assert.equal(verifySelection({ trust: node.chain.trust, proof: (await reply).body }).blocks[0].height, 2)
})
