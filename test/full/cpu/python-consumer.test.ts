// `diseq-verify follow` against `consume`: the same items and cursors, and the same refusals.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { consume } from '../../../src/client/consumer/index.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { logChain, sendersText } from '../../support/consuming.ts'
import { chainOf } from '../../support/proven-chain.ts'
import {
  clientPython,
  lacksPython,
  lacksPythonClient,
  pythonFolder,
  pythonVerifier,
} from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'
import { childEnvironment, runProgram, spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const skip = lacksPython()
const chain = await logChain()
const shortPages = (node: ChainNode) =>
  Object.assign(node, {
    namespaceProof: (name, { from, count }) =>
      ChainNode.prototype.namespaceProof.call(node, name, { from, count: Math.min(count, 2) }),
  })
const omitting = new ChainNode(chain)
omitting.lie = (text) =>
  JSON.stringify(JSON.parse(text), (key, value) => (key === 'messages' ? value.slice(1) : value))
const fetch = fetchOf({
  'http://good': shortPages(new ChainNode(chain)),
  'http://omitting': omitting,
  'http://lagging': new ChainNode(await chainOf([['log'], ['log']])),
  'http://pruned': Object.assign(new ChainNode(chain), { first: 7 }),
  'http://forged': shortPages(new ChainNode(await chainOf(Array(7).fill(['log'])))),
})

let lateRefusals = 2
/** The first segment of a path selects the node. */
const server = createServer(async ({ url, headers }, response) => {
  if (url.startsWith('/frozen')) return
  if (url === '/boasting/v1/status') return response.end('{"finalHeight":99}')
  if (url.startsWith('/late') && lateRefusals-- > 0) return response.writeHead(502).end()
  if (url.startsWith('/junk')) return response.end('{"type":[],"links":1}')
  if (url.startsWith('/locked') && headers.authorization !== `Basic ${btoa('ann:p@ss')}`)
    return response.writeHead(401).end()
  const path = url.replace(/^\/(locked|older|late|boasting|balanced(?=\/v1\/messages))/, '/good')
  const reply = await fetch(`http:/${path.replace('/balanced', '/lagging')}`)
  if (url.startsWith('/older')) reply.headers.delete('diseq-final-height')
  response.writeHead(reply.status, Object.fromEntries(reply.headers)).end(await reply.text())
}).listen(0, '127.0.0.1')
await once(server, 'listening')
after(() => server.close().closeAllConnections())
const urlOf = (name: string, login = '') => `http://${login}127.0.0.1:${server.address().port}/${name}`

const scratch = tempDir()
function file(name: string, content: unknown): string {
  writeFileSync(join(scratch, name), typeof content === 'string' ? content : JSON.stringify(content))
  return join(scratch, name)
}
const endless = ['follow', '--genesis', file('genesis', chain.genesisText), '--namespace', 'log']
const usual = [...endless, '--to', '7']

async function follow(t: TestContext, nodes: string[], ...args: string[]) {
  const all = [pythonVerifier, ...usual, ...nodes.flatMap((name) => ['--node', urlOf(name)]), ...args]
  const result = await runProgram(t, 'python3', all)
  return { ...result, items: result.out.match(/.+/g)?.map((line) => JSON.parse(line)) ?? [] }
}

async function expected(options = {}) {
  const items = consume({
    trust: chain.trust,
    nodes: ['http://good'],
    fetch,
    namespace: 'log',
    to: 7,
    ...options,
  })
  const asText = (value) => value && Buffer.from(value).toString('base64')
  const json = (item) => JSON.stringify({ ...item, data: asText(item.data), content: asText(item.content) })
  return Array.fromAsync(items, (item) => JSON.parse(json(item)))
}

test('Python yields the same items and cursors, from the start and from every cursor', {
  skip,
}, async (t) => {
  assert.deepEqual((await follow(t, ['good'])).items, await expected())
  assert.deepEqual((await follow(t, ['good'], '--from', '5')).items, await expected({ from: 5 }))
  const senders = ['--senders', file('senders', sendersText)]
  const items = await expected({ senders: sendersText })
  for (const { cursor } of items) {
    const path = file('cursor', cursor)
    const rest = await follow(t, ['good'], ...senders, '--cursor', path, '--allow-dropped-lines')
    assert.deepEqual(rest.items, await expected({ senders: sendersText, cursor }), rest.err)
    assert.deepEqual(JSON.parse(readFileSync(path, 'utf8')), items.at(-1).cursor)
  }
})

for (const [name, title] of [
  ['interrupted_readers', 'loses no item to a timeout, a cancellation or a signal'],
  ['bounded_readers', 'ends where its period or its own writes say, and rereads its list of senders'],
])
  test(`a Python consumer ${title}`, { skip: lacksPythonClient() }, async (t) => {
    const env = {
      ...childEnvironment,
      PYTHONPATH: pythonFolder,
      GENESIS: join(scratch, 'genesis'),
      SERVER: urlOf(''),
      SENDERS: sendersText,
    }
    const program = join(pythonFolder, `tests/${name}.py`)
    const { code, err } = await runProgram(t, clientPython() as string, ['-B', program], { env })
    assert.equal(code, 0, err)
  })

test('Python starts at the same block for a time, also before or after a checkpoint', { skip }, async (t) => {
  const items = await expected()
  const times = [...new Set(items.map(({ time }) => time))]
  for (const since of [times[0], times[1] + 1, times.at(-1), 9e12])
    assert.deepEqual((await follow(t, ['good'], '--since', `${since}`)).items, await expected({ since }))
  const since = new Date(times[2]).toISOString()
  const rest = await expected({ since })
  assert.equal(rest[0].number, 1)
  for (const { cursor } of [items[2], items.at(-1)]) {
    const checkpoint = ['--checkpoint', file('checkpoint', cursor.checkpoint)]
    const { items, err } = await follow(t, ['pruned', 'good'], '--since', since, ...checkpoint)
    assert.deepEqual(items, rest, err)
  }
  const late = await follow(t, ['good'], '--since', since, '--from', '6')
  assert.deepEqual(late.items, await expected({ since, from: 6 }))
  for (const bad of ['2030-01-31T12:00:00', '1896091200']) {
    const { code, err } = await follow(t, ['good'], '--since', bad)
    assert.match(err, /--since: expected a time such as/)
    assert.equal(code, 2)
  }
})

test('Python says when it has caught up: after the latest block, after a restart, and with an older node', {
  skip,
}, async (t) => {
  const untilCaughtUp = async (node: string, ...args: string[]) => {
    const child = spawn(t, 'python3', [pythonVerifier, ...endless, '--node', urlOf(node), ...args])
    await waitFor('it has caught up', () => /"lag":0.*\n/.test(child.out) || !child.isRunning)
    child.process.kill()
    assert.equal(await child.ended, 'SIGTERM', child.err)
    return child.out.match(/.+/g).map((line) => JSON.parse(line))
  }
  for await (const item of consume({
    trust: chain.trust,
    nodes: ['http://good'],
    fetch,
    namespace: 'log',
    from: 'latest',
  })) {
    assert.deepEqual(await untilCaughtUp('boasting', '--node', urlOf('late'), '--from', 'latest'), [item])
    break
  }
  const items = await expected()
  const resumed = ['--cursor', file('cursor', items.at(-1).cursor), '--from', 'latest']
  assert.deepEqual(await untilCaughtUp('good', ...resumed), items.slice(-1))
  assert.deepEqual(await untilCaughtUp('older'), [...items.map(({ lag: _, ...item }) => item), items.at(-1)])
})

test('Python refuses an option that is repeated with another value', { skip }, async (t) => {
  assert.equal((await follow(t, ['good', 'good'], '--to', '7', '--namespace', 'log')).code, 0)
  const { code, out, err } = await follow(t, ['good'], '--to', '3')
  assert.deepEqual([code, out], [2, ''])
  assert.match(err, /--to is given more than once/)
})

test('Python leaves nodes that are frozen, omit a message, send junk or have pruned', { skip }, async (t) => {
  const { items, err } = await follow(t, ['frozen', 'omitting', 'junk', 'pruned', 'good'])
  assert.deepEqual(items, await expected())
  // A node that takes over a second is asked along with the next, so the order varies.
  for (const cause of [/omitting: not-in-namespaces\n/, /junk: malformed/, /pruned: pruned: /])
    assert.match(err, cause)
})

test('before a trusted checkpoint, Python yields only blocks that lead to it', { skip }, async (t) => {
  const items = await expected()
  const checkpoint = ['--checkpoint', file('checkpoint', items.at(-1).cursor.checkpoint)]
  const alone = await follow(t, ['forged'], ...checkpoint)
  assert.deepEqual([alone.code, alone.out], [1, ''])
  assert.match(alone.err, /other-history: its blocks do not lead to the checkpoint/)
  assert.deepEqual((await follow(t, ['forged', 'good'], ...checkpoint)).items, items)
})

test('Python sends a password, and names the cause when it cannot go on', { skip }, async (t) => {
  assert.equal((await follow(t, [], '--node', urlOf('locked', 'ann:p%40ss@'))).code, 0)
  const [{ cursor }] = await expected()
  for (const [args, cause] of [
    [['--node', urlOf('locked', 'ann:secret@')], /denied: HTTP 401\n$/],
    [
      ['--node', urlOf('pruned')],
      /every node failed: .*start at block \d+ or later.* pruned: it no longer has block 1\n$/,
    ],
    [['--node', 'ann:secret@node'], /expected a URL/],
    ...[
      [{ ...cursor, namespace: 'other' }, /cursor: refused: other-namespace/],
      [{ ...cursor, number: 0 }, /cursor: refused: malformed/],
      ['', /malformed/],
      ['null', /expected an object/],
    ].map(([bad, cause], at) => [['--node', urlOf('good'), '--cursor', file(`bad${at}`, bad)], cause]),
  ]) {
    const { code, out, err } = await follow(t, [], ...args)
    assert.match(err, cause)
    assert.doesNotMatch(err, /secret|Traceback/)
    assert.deepEqual([code, out], [1, ''])
  }
})

test('Python saves no cursor past output that it could not write', {
  skip: skip || !existsSync('/dev/full'),
}, async (t) => {
  const path = join(scratch, 'unwritten')
  const command = ['python3', pythonVerifier, ...usual, '--node', urlOf('good'), '--cursor', path]
  const { err } = await runProgram(t, 'sh', ['-c', '"$@" > /dev/full', 'sh', ...command])
  assert.match(err, /No space left/)
  assert.equal(existsSync(path), false)
})
