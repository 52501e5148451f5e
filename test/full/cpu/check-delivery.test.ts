// The two parts of an outbox, in TypeScript and both Python clients: a message as text, and what has become of it (protocol N9).
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import {
  connect,
  messageFromText,
  messageToText,
  signMessage,
  trustGenesis,
  verifySignedMessage,
} from '../../../src/index.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { ann } from '../../support/consuming.ts'
import { isLong } from '../../support/extent.ts'
import { provenChain } from '../../support/proven-chain.ts'
import { clientPython, lacksPythonClient, pythonFolder } from '../../support/python.ts'
import { childEnvironment, spawn } from '../../support/spawn.ts'

const chain = await provenChain({ validatorCount: 1 })
const signed = (text: string, expiresAt: number, namespace = 'log', trust = chain.trust) =>
  signMessage({ trust, sender: ann, message: { namespace, data: Buffer.from(text), expiresAt } })

// The chain has eight blocks. The window of a message that expires at 8,197 starts at block 6.
const first = await signed('in the first block', 7)
const atExpiry = await signed('in the block of its expiry', 4)
const elsewhere = await signed('in another namespace', 7, 'other')
const tooEarly = await signed('before its window', 8_197)
const atStart = await signed('in the first block of its window', 8_197)
const atTip = await signed('in the latest block', 100)
const [expired, justExpired, open] = await Promise.all([3, 8, 9].map((height) => signed('unsent', height)))
const longChain = await provenChain({ validatorCount: 1 })
for (const messages of [[first], [], [], [elsewhere, atExpiry], [tooEarly], [atStart], [], [atTip]])
  for (const { builder } of [chain, longChain]) await builder.addBlock({ messages })
// A whole window takes half a minute to build.
while (isLong && longChain.builder.state.height < 8_197) await longChain.builder.addBlock()

/** Claims that no message is final. */
const denying = (more = {}, of = chain) =>
  Object.assign(new ChainNode(of), { finalityProof: async () => undefined }, more)
const fetch = fetchOf({
  'http://good': new ChainNode(chain),
  'http://denying': denying(),
  'http://omitting': denying({
    lie: (text: string) =>
      JSON.stringify(JSON.parse(text), (key, value) => (key === 'messages' ? [] : value)),
  }),
  'http://pruned': denying({ first: 2 }),
  'http://long': new ChainNode(longChain),
  'http://long-denying': denying({}, longChain),
})
const paths: string[] = []
/** The first segment of a path selects the node. */
const server = createServer(async ({ url = '' }, response) => {
  paths.push(url)
  if (url.startsWith('/down')) return response.destroy()
  if (url === '/boasting/v1/status') return response.end('{"finalHeight":99,"isReady":true}')
  if (/^\/withholding.*(namespace|span)/.test(url)) return
  const reply = await fetch(`http:/${url.replace(/^\/(boasting|withholding)/, '/denying')}`)
  return response.writeHead(reply.status, Object.fromEntries(reply.headers)).end(await reply.text())
}).listen(0, '127.0.0.1')
await once(server, 'listening')
after(() => server.close().closeAllConnections())

const lacksPython = lacksPythonClient()
const env = { ...childEnvironment, PYTHONPATH: pythonFolder }
const python = lacksPython
  ? undefined
  : spawn({ after }, clientPython(), ['-B', join(pythonFolder, 'tests/delivery.py')], { env })
const replies = python && createInterface(python.process.stdout)[Symbol.asyncIterator]()

async function askPython(call: object) {
  python.process.stdin.write(`${JSON.stringify(call)}\n`)
  const { result, error } = JSON.parse((await replies.next()).value ?? assert.fail(python.err))
  if (error !== undefined) throw new Error(error)
  return result
}

const urlsOf = (names: string[]) => names.map((name) => `http://127.0.0.1:${server.address().port}/${name}`)
const inPython =
  (isAsync: boolean) =>
  (names: string[], given, timeoutMs = 120_000) => {
    const messages = Array.isArray(given) ? given.map(messageToText) : messageToText(given)
    return askPython({ nodes: urlsOf(names), genesis: chain.genesisText, messages, timeoutMs, isAsync })
  }
const clients = {
  TypeScript: async (names: string[], given, timeoutMs = 120_000) => {
    await using diseq = await connect({ nodes: urlsOf(names), genesis: chain.genesisText, onFailure() {} })
    return await diseq.checkDelivery(given, { timeoutMs })
  },
  Client: inPython(false),
  AsyncClient: inPython(true),
}

const idOf = (message) => JSON.parse(messageToText(message)).id
const final = (message, height: number, index = 0) => ({ state: 'final', id: idOf(message), height, index })
const other = (message, state: string) => ({ state, id: idOf(message) })

for (const [name, check] of Object.entries(clients)) {
  const options = { skip: name !== 'TypeScript' && lacksPython }

  test(`${name}: a delivery is final, pending or never, whatever one node claims`, options, async () => {
    const messages = [open, atTip, first, justExpired, elsewhere, atExpiry, expired, atStart, first]
    const expected = [
      other(open, 'pending'),
      final(atTip, 8),
      final(first, 1),
      other(justExpired, 'never'),
      final(elsewhere, 4),
      final(atExpiry, 4, 1),
      other(expired, 'never'),
      final(atStart, 6),
      final(first, 1),
    ]
    for (const nodes of [
      'good',
      'denying',
      'boasting good',
      'omitting denying',
      'pruned denying',
      'down good',
    ])
      assert.deepEqual(await check(nodes.split(' '), messages), expected, nodes)
    for (const [at, message] of messages.entries())
      assert.deepEqual(await check(['denying'], message), expected[at])
    assert.deepEqual(await check(['down'], []), [])
  })

  test(`${name}: one pruned block of a window rules out the answer never`, options, async () => {
    assert.deepEqual(await check(['pruned'], [first, justExpired, open, atStart]), [
      other(first, 'pruned'),
      other(justExpired, 'pruned'),
      other(open, 'pending'),
      final(atStart, 6),
    ])
  })

  test(`${name}: without proofs of the blocks, a delivery gets no answer`, options, async () => {
    await assert.rejects(check(['down'], expired), /\/down/)
    for (const node of ['withholding', 'omitting'])
      await assert.rejects(check([node], first, 500), /time|respon|malformed/)
  })

  test(`${name}: a changed, unsigned or void message gets no answer`, options, async () => {
    const foreign = { ...chain.trust, genesis: { ...chain.trust.genesis, hash: '11'.repeat(32) } }
    for (const message of [
      { ...first, timestamp: 1 },
      { ...first, expiresAt: undefined },
      { namespace: 'log', data: 'plain', expiresAt: 3 },
      await signed('for another network', 3, 'log', foreign),
    ])
      await assert.rejects(check(['good'], [first, message]), /it is not signed, has changed since, or/)
    await assert.rejects(check(['good'], { ...first, namespace: undefined }), /only in a namespace/)
    const error =
      /final in block 5, but readers ignore its signature.*rollback.*after block 8197, or sign its/
    await assert.rejects(check(['good'], tooEarly), error)
    // The search for the first message covers the block of the second.
    await assert.rejects(check(['denying'], [justExpired, tooEarly]), error)
  })

  if (isLong)
    test(`${name}: a message that is final too early is never, once it has expired`, options, async () => {
      for (const node of ['long', 'long-denying'])
        assert.deepEqual(await check([node], [justExpired, tooEarly, atStart]), [
          other(justExpired, 'never'),
          other(tooEarly, 'never'),
          final(atStart, 6),
        ])
    })

  test(`${name}: a backlog with many expiries costs one search of the blocks`, options, async () => {
    const searchesFor = async (messages) => {
      paths.length = 0
      await check(['good'], messages)
      return paths.filter((path) => /namespace|span/.test(path)).length
    }
    const backlog = await Promise.all([2, 3, 4, 5, 6, 7, 8].map((height) => signed('backlog', height)))
    const one = await searchesFor([justExpired])
    assert.ok(one > 0)
    assert.equal(await searchesFor(backlog), one)
    assert.equal(await searchesFor([first, atTip]), 0)
  })
}

const samples = [
  first,
  { data: new Uint8Array(0) },
  { namespace: 'é\0"\u2028🙂', data: Uint8Array.of(0, 255), timestamp: 2 ** 32 - 1, expiresAt: 2 ** 53 - 1 },
]
const readers = {
  TypeScript: async (text) => messageToText(messageFromText(text)),
  Python: (text) => askPython({ text }),
}

for (const [name, rewrite] of Object.entries(readers)) {
  const options = { skip: name === 'Python' && lacksPython }

  test(`${name}: a message survives as text, also parsed or reformatted`, options, async () => {
    for (const message of samples) {
      const text = messageToText(message)
      const reformatted = JSON.stringify(
        Object.fromEntries(Object.entries(JSON.parse(text)).reverse()),
        null,
        1,
      )
      for (const stored of [text, JSON.parse(text), `${reformatted}\r\n`])
        assert.deepEqual(messageFromText(await rewrite(stored)), {
          timestamp: 0,
          ...message,
          id: idOf(message),
        })
    }
  })

  test(
    `${name}: the signed messages that both clients of release 0.9.0 stored are valid`,
    options,
    async () => {
      const file = new URL('../../data/signed-messages-of-0.9.0.json', import.meta.url)
      const { genesis, sender, content, texts } = JSON.parse(readFileSync(file, 'utf8'))
      const trust = trustGenesis(genesis).value
      assert.equal(texts.length, 2)
      for (const text of texts) {
        const message = messageFromText(await rewrite(text))
        const verdict = verifySignedMessage({ trust, message, height: 1 })
        assert.deepEqual(
          [message.id, verdict.sender, Buffer.from(verdict.content).toString()],
          [JSON.parse(text).id, sender, content],
        )
      }
    },
  )

  test(`${name}: a damaged text is refused`, options, async () => {
    const text = messageToText(first)
    const changed = (fields: object) => JSON.stringify({ ...JSON.parse(text), ...fields })
    for (const fields of [{ expiresAt: undefined }, { namespace: 'Log' }, { timestamp: 1 }, { data: '' }])
      await assert.rejects(rewrite(changed(fields)), /text: the message no longer matches its id/)
    for (const fields of [{ expiresAt: '7' }, { timestamp: -1 }, { namespace: 5 }, { id: null }])
      await assert.rejects(rewrite(changed(fields)), /text: /)
    for (const damaged of [
      '',
      'null',
      '[]',
      null,
      text.slice(0, -1),
      changed({ id: undefined }),
      changed({ data: {} }),
    ])
      await assert.rejects(rewrite(damaged), /text: expected the result of/)
  })
}

test("the example's relay publishes a backlog that is too large for one request", async () => {
  const { relay } = await import(new URL('../../../examples/outbox/relay.ts', import.meta.url).href)
  const node = new ChainNode(await provenChain({ validatorCount: 1 }))
  const served = fetchOf({ 'http://a': node })
  const behindNginx: typeof served = async (url, init) => {
    if (String(init?.body).length > 2 ** 20) return new Response('', { status: 413 })
    const reply = await served(url, init)
    // The builder puts all messages of a block into one batch, which holds only a few of this size.
    const accepted = node.waiting.splice(0)
    for (const message of accepted) {
      await node.chain.builder.addBlock({ messages: [message] })
      node.finalise(1)
    }
    return reply
  }
  const diseq = await connect({ nodes: 'http://a', fetch: behindNginx, trust: node.chain.trust })
  const rows = await Promise.all(
    Array.from({ length: 12 }, async (_, id) => ({
      id,
      signed: messageToText(await signed(String(id).padEnd(99_000), 100, 'log', node.chain.trust)),
    })),
  )
  // The relay runs until its database fails.
  const query = async (sql: string, [deleted]: unknown[] = []) =>
    sql.startsWith('DELETE') ? Promise.reject({ deleted }) : { rows }
  await assert.rejects(relay(diseq, { query }), { deleted: rows.map(({ id }) => id) })
})
