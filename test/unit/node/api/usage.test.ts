// The bill and the customer's account: the routes, the client and the commands, on a real chain and index.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Accounts } from '../../../../src/state/accounts/index.ts'
import { csvRow } from '../../../../src/cli/csv.ts'
import { Client } from '../../../../src/client/index.ts'
import { bearerOf, closed, tokenOf, tokensOf } from '../../../support/accounts.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { idOf } from '../../../support/api-samples.ts'
import { aMessage, builderTimeMs } from '../../../support/chain-builder.ts'
import { anIndexedNode } from '../../../support/chains/indexed-node.ts'
import { diseq } from '../../../support/operators.ts'
import { tempDir } from '../../../support/scope.ts'

const sized = (namespace: string, bytes: number) => aMessage('x'.repeat(bytes), { namespace })
/** Block h has the time `timeOf(h)`. Each size is a power of two, so a sum shows which messages it counts. */
const blocks = [
  [sized('acme/a', 1), sized('bolt/a', 2), sized('acme/a', 4), undefined],
  [],
  [sized('acme/b', 8), sized('shared', 16)],
  [sized('acme/a', 32), sized('acme', 64)],
  [sized('acme/b', 0)],
]
const timeOf = (height: number) => builderTimeMs + 1_000 * height
const terms = {
  acme: { namespaces: ['acme/*', 'shared'], read: 'own', bytesPerDay: 86_400_000, burstBytes: 50_000 },
  dropper: { namespaces: ['bolt/*'] },
  admin: { namespaces: ['admin/*'], read: 'all', bytesPerDay: 0 },
  auditor: { read: 'all', bytesPerDay: 0 },
} as const

function someAccounts(now = () => 0): Accounts {
  const accounts = new Accounts({ now, validatorCount: () => 1 })
  const entries = Object.entries(terms).map(([name, own]) => [name, { ...own, ...tokensOf(name) }])
  accounts.replace({ ...closed, accounts: Object.fromEntries(entries) })
  return accounts
}

function tokenFlags(t: TestContext, name: string): string[] {
  const path = join(tempDir(t), 'token')
  writeFileSync(path, tokenOf(name))
  return ['--token-file', path]
}

async function aServer(
  t: TestContext,
  chain: Parameters<typeof anIndexedNode>[0] = blocks,
  accounts = new Accounts(),
) {
  const indexed = await anIndexedNode(chain)
  const { get, server } = callsTo(t, { accounts }, indexed.node)
  /** The total's bytes, the blocks that were counted, and the flags that are set. */
  const count = async (query: string, name = 'acme') => {
    const reply = await get(`/v1/usage?${query}`, bearerOf(name))
    assert.equal(reply.statusCode, 200, reply.body)
    const { total, from, to, isPruned, isOpen } = reply.json()
    return `${total.bytes} in ${from}-${to}${isPruned ? ' pruned' : ''}${isOpen ? ' open' : ''}`
  }
  const prune = (whole: number) => Array.fromAsync(indexed.builder.store.prune({ whole, ids: 2 }))
  return { ...indexed, get, count, prune, listen: () => server.app.listen({ host: '127.0.0.1', port: 0 }) }
}

test('usage counts the data of each namespace, selected by name, pattern or prefix', async (t) => {
  const { get, count } = await aServer(t)
  assert.deepEqual((await get('/v1/usage?namespace=acme/*&to=5')).json(), {
    patterns: ['acme/*'],
    namespaces: [
      { namespace: 'acme/a', messages: 3, bytes: 37 },
      { namespace: 'acme/b', messages: 2, bytes: 8 },
    ],
    total: { messages: 5, bytes: 45 },
    ...{ next: null, from: 1, to: 5, isPruned: false, isOpen: false },
  })
  assert.equal(await count(''), '127 in 1-5 open')
  assert.equal(await count('namespace=acme'), '64 in 1-5 open')
  assert.equal(
    await count('prefix=acme&namespace=acme/a&namespace=acme/*&namespace=shared'),
    '125 in 1-5 open',
  )
})

test('a period includes its start and excludes its end, so adjacent periods count each block once', async (t) => {
  const { get, count } = await aServer(t)
  assert.equal(await count(`until=${timeOf(3)}`), '7 in 1-2')
  assert.equal(await count(`since=${timeOf(3)}&until=${timeOf(4)}`), '24 in 3-3')
  assert.equal(await count(`since=${timeOf(3) + 1}&until=${timeOf(4) + 1}`), '96 in 4-4')
  assert.equal(await count(`since=${timeOf(3)}&until=${timeOf(3)}`), '0 in 3-2')
  assert.equal(await count(`from=0&to=3&since=${timeOf(2)}&until=${timeOf(99)}`), '24 in 2-3')
  for (const [query, sentence] of [
    ['from=3&to=2', /ends before it starts/],
    [`since=${timeOf(2)}&until=${timeOf(1)}`, /ends before it starts/],
    ['until=2030-01-31T12:00', /parameter until is invalid: the time zone is missing/],
    [`namespace=${'é'.repeat(33)}`, /1 to 64 bytes/],
  ] as const) {
    const reply = await get(`/v1/usage?${query}`)
    assert.equal(reply.statusCode, 400, query)
    assert.match(reply.json().detail, sentence)
  }
})

test("a period stays open if the block after it is dated in the node's future", async (t) => {
  const { count, get } = await aServer(t)
  const clock = t.mock.method(Date, 'now', () => timeOf(3) - 60_000)
  assert.equal(await count(`until=${timeOf(3)}`), '7 in 1-2')
  assert.equal((await get(`/v1/usage?until=${timeOf(3) - 1}`)).json().endTime, timeOf(3))
  clock.mock.mockImplementation(() => timeOf(3) - 60_001)
  assert.equal(await count(`until=${timeOf(3)}`), '7 in 1-2 open')
  assert.equal(await count(`until=${timeOf(3)}&to=2`), '7 in 1-2')
})

test('usage says if the end of the period is not reached, or its start is pruned', async (t) => {
  const { count, prune } = await aServer(t)
  assert.equal(await count(`until=${timeOf(5)}`), '127 in 1-4')
  assert.equal(await count(`until=${timeOf(5) + 1}`), '127 in 1-5 open')
  assert.equal(await count('to=6'), '127 in 1-5 open')
  assert.equal(await count(`since=${timeOf(9)}`), '0 in 6-5 open')
  await prune(4)
  assert.equal(await count('to=5'), '96 in 4-5 pruned')
  assert.equal(await count(`since=${timeOf(3)}&to=5`), '96 in 4-5 pruned')
  assert.equal(await count(`since=${timeOf(3) + 1}&to=5`), '96 in 4-5')
  assert.equal(await count('to=2'), '0 in 4-2 pruned')
})

test('usage is refused, not understated, while the index lacks blocks of the period', async (t) => {
  const { get, count, addBlock } = await aServer(t)
  await addBlock(['acme/a'])
  const reply = await get('/v1/usage')
  assert.deepEqual([reply.statusCode, reply.headers['retry-after']], [503, '1'])
  assert.match(reply.json().detail, /still counting its blocks \(block 5 of 6\)/)
  assert.equal(await count('to=4'), '127 in 1-4')
})

test("a customer's usage covers its own namespaces and no others", async (t) => {
  const { get, count } = await aServer(t, blocks, someAccounts())
  assert.equal(await count('to=5'), '61 in 1-5')
  assert.equal(await count('to=5&prefix=acme/b'), '8 in 1-5')
  assert.equal(await count('to=5', 'auditor'), '127 in 1-5')
  assert.equal(await count('to=5&namespace=*', 'admin'), '127 in 1-5')
  const unclear = await get('/v1/usage', bearerOf('admin'))
  assert.equal(unclear.statusCode, 400)
  assert.match(unclear.json().detail, /name the namespaces to count/)
  const foreign = [
    'prefix=',
    'prefix=acme',
    'namespace=*',
    'namespace=shared*',
    'namespace=acme/a&prefix=bolt/',
  ]
  for (const query of [...foreign, 'namespace=acme/a&namespace=bolt/a'])
    assert.equal((await get(`/v1/usage?${query}`, bearerOf('acme'))).statusCode, 403, query)
  assert.equal((await get('/v1/usage', bearerOf('dropper'))).statusCode, 403)
  for (const headers of [{}, bearerOf('revoked')])
    assert.equal((await get('/v1/usage', headers)).statusCode, 401)
})

test('the client joins pages of the same blocks, and prefers the node that has the whole period', async (t) => {
  const [whole, pruned, behind] = [await aServer(t), await aServer(t), await aServer(t, blocks.slice(0, 3))]
  await pruned.prune(4)
  const growing = await whole.listen()
  const paging = new Client({
    nodes: [growing],
    fetch: async (url, init) => {
      if (!String(url).includes('/v1/usage')) return fetch(url, init)
      if (String(url).includes('after=acme%2Fa')) await whole.addBlock(['shared'])
      while (await whole.index.step());
      return fetch(`${url}&limit=2`, init)
    },
  })
  const { namespaces, total, to } = await paging.usage()
  assert.deepEqual([namespaces.length, total, to], [5, { messages: 8, bytes: 127 }, 5])
  const nodes = [await pruned.listen(), await behind.listen(), growing]
  const usage = await new Client({ nodes }).usage({ namespaces: ['*'], until: new Date(timeOf(5)) })
  assert.deepEqual([usage.total.bytes, usage.isPruned, usage.isOpen], [127, false, false])
})

test('a bill from several nodes must name its namespaces, and never mixes two choices', async (t) => {
  const nodes = [await (await aServer(t)).listen(), await (await aServer(t)).listen()]
  await new Client({ nodes }).usage({ namespaces: ['acme/*'] })
  await new Client({ nodes: nodes.slice(1) }).usage()
  await assert.rejects(new Client({ nodes }).usage(), /^RangeError: namespaces: with several nodes/)
  const changing = new Client({
    nodes: nodes.slice(1),
    fetch: (url, init) => {
      if (!String(url).includes('/v1/usage')) return fetch(url, init)
      return fetch(`${url}&limit=2${String(url).includes('after=') ? '&prefix=bolt/' : ''}`, init)
    },
  })
  await assert.rejects(changing.usage(), /counts other namespaces than for the first page/)
})

test('diseq usage prints a table, JSON or CSV, and fails for an incomplete period', async (t) => {
  const { listen, prune } = await aServer(t, blocks, someAccounts())
  const flags = ['--node', await listen(), ...tokenFlags(t, 'acme')]
  const usage = (...args: string[]) => diseq(['usage', ...flags, ...args])
  assert.deepEqual(await usage('--to', '4'), {
    code: 0,
    out: `namespace  messages  bytes
acme/a            3     37
acme/b            1      8
shared            1     16
total             5     61
Counted acme/* shared in blocks 1 to 4.
`,
    err: '',
  })
  const running = await usage('--since', '2023-11-14', '--prefix', 'acme/a', '--csv')
  assert.equal(running.out, 'namespace,messages,bytes,from,to,period\n"acme/a",3,37,1,5,"open"\n')
  for (const end of ['--month=2023-11', '--until=2023-11-15', '--to=6']) {
    const open = await usage(end, '--csv')
    assert.deepEqual([open.code, open.out.trim()], [1, ''])
    assert.match(
      open.err,
      /the period is incomplete, because no node has a block after 5.*emptyBlockIntervalMs/,
    )
  }
  const clock = t.mock.method(Date, 'now', () => timeOf(3) - 60_001)
  const ahead = await usage('--until', String(timeOf(3)), '--csv')
  clock.mock.restore()
  assert.match(`${ahead.code} ${ahead.out.trim()} ${ahead.err}`, /^1 {2}.*block 3 cannot prove the end/)
  assert.equal(JSON.parse((await usage('--since', '2000-01-01', '--to', '4', '--json')).out).from, 1)
  assert.equal((await usage('--to', '5')).code, 0)
  assert.equal(JSON.parse((await usage('--until', '2023-11-14', '--json')).out).total.messages, 0)
  assert.match((await usage('--since', '2023-02-30')).err, /no such date/)
  const earlier = JSON.parse((await usage('--month', '2023-10', '--json')).out)
  assert.deepEqual([earlier.total, earlier.isOpen], [{ messages: 0, bytes: 0 }, false])
  assert.match((await usage('--month', '2023-13')).err, /Expected a year and a month/)
  assert.match((await usage('--namespace', 'bolt/*')).err, /Account acme may not list/)
  await prune(4)
  const { code, out, err } = await usage('--to', '4', '--csv')
  assert.match(
    `${code} ${out} ${err}`,
    /^1 \s+diseq: .*has pruned the blocks before 4, so the period is incomplete/,
  )
  assert.match((await usage('--from', '4', '--to', '4', '--csv')).out, /\n"acme\/a",1,32,4,4,"complete"\n$/)
  assert.match(
    (await diseq(['usage', '--node', 'http://b', '--node', 'http://c'])).err,
    /with several nodes, pass --namespace/,
  )
})

test('a name in CSV stays text in a spreadsheet, and can be restored', () => {
  const changed = [
    '=1+1',
    '+1',
    '-1',
    '@A1',
    '\t=1',
    ' =1',
    '＝1',
    '007',
    '1e5',
    '2030-01',
    'TRUE',
    'Mar-1',
    "'a",
  ]
  for (const name of changed) assert.equal(csvRow([name, 1]), `"'${name}",1`)
  for (const name of ['acme/1', 'a,b;=c', 'é', 'market', 'a\nb']) assert.equal(csvRow([name]), `"${name}"`)
  assert.equal(csvRow(['a"b']), '"a""b"')
})

test('a customer sees its namespaces, quota and balance', async (t) => {
  let nowMs = 0
  const accounts = someAccounts(() => nowMs)
  const { get, listen } = await aServer(t, [], accounts)
  const account = accounts.callerOf(bearerOf('acme').authorization).account ?? assert.fail()
  const write = { messages: 1, bytes: 700 }
  account.charge(write)
  nowMs += 500
  const balanceBytes = 50_000 - account.costOf(write) + 500
  const accountOf = async (name: string) => (await get('/v1/account', bearerOf(name))).json()
  assert.deepEqual(await accountOf('acme'), { name: 'acme', ...terms.acme, balanceBytes })
  const unlimited = { bytesPerDay: null, burstBytes: null, balanceBytes: null }
  assert.deepEqual(await accountOf('dropper'), {
    name: 'dropper',
    ...terms.dropper,
    read: 'none',
    ...unlimited,
  })
  assert.equal((await accountOf('admin')).balanceBytes, 0)
  assert.equal((await accountOf('revoked')).code, 'unauthorized')
  const open = (await callsTo(t).get('/v1/account')).json()
  assert.deepEqual(open, { name: null, namespaces: null, read: 'all', ...unlimited })
  const { out } = await diseq(['account', '--node', await listen(), ...tokenFlags(t, 'acme')])
  const rows = [
    'account     acme',
    'namespaces  acme/* shared',
    'read        own',
    'quota       86,400,000 bytes/day',
  ]
  assert.equal(
    out,
    `${rows.join('\n')}\nbalance     ${balanceBytes.toLocaleString('en-US')} of 50,000 bytes\n`,
  )
})

test("diseq message shows a customer its own message, and not another's", async (t) => {
  const node = new FakeNode()
  const { server } = callsTo(t, { accounts: someAccounts() }, node)
  const flags = ['--node', await server.app.listen({ host: '127.0.0.1', port: 0 }), ...tokenFlags(t, 'acme')]
  const [own, foreign] = [
    aMessage('mine', { namespace: 'acme/a' }),
    aMessage('secret', { namespace: 'bolt/a' }),
  ]
  await node.submitMessages([own, foreign], { address: '' })
  assert.match((await diseq(['message', idOf(own), ...flags])).out, /^state +pending\n$/)
  node.finalise()
  assert.match((await diseq(['message', idOf(own), ...flags])).out, /\ndata +\[acme\/a\] "mine"\n$/)
  const { code, out, err } = await diseq(['message', idOf(foreign), ...flags])
  assert.notEqual(code, 0)
  assert.doesNotMatch(out + err, /secret|bolt/)
})

test('a pattern in place of a name is refused, but a name may end in a star', async (t) => {
  const { get } = await aServer(t, [...blocks, ['acme/b*']], someAccounts())
  const statusOf = async (name: string, url: string) => (await get(url, bearerOf(name))).statusCode
  const plain = ['/v1/namespace-messages?namespace=acme/*', '/v1/namespaces/acme%2F*/messages']
  const streams = ['/v1/stream?to=1&namespace=acme/a&namespace=acme/*']
  const proofs = ['namespace-proofs', 'span-proofs'].map((path) => `/v1/${path}?namespace=acme/*&from=1`)
  for (const url of [...plain, ...streams, ...proofs]) {
    const reply = await get(url, bearerOf('acme'))
    assert.equal(reply.statusCode, 400, url)
    assert.match(
      reply.json().detail,
      /"\*" is not a wildcard here; .* \/v1\/namespaces\?prefix=acme%2F lists/,
    )
  }
  for (const url of [...plain, ...streams]) assert.equal(await statusOf('admin', url), 400, url)
  // Nobody can prevent a proof of absence by writing to a similar name.
  for (const url of proofs) assert.notEqual(await statusOf('admin', url), 400, url)
  const literal = await get('/v1/namespace-messages?namespace=acme/b*', bearerOf('acme'))
  assert.equal(literal.json().messages.length, 1)
  assert.equal(await statusOf('acme', '/v1/namespace-messages?namespace=acme/c*'), 200)
})
