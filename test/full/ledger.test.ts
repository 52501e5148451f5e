// The replicated ledger of examples/, in both languages, on two nodes that need tokens.
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { join, resolve } from 'node:path'
import { Database } from 'node:sqlite'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { apply, namespaces, owner } from '../../examples/ledger/rules.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { connect, replicate, senderOfKey } from '../../src/index.ts'
import { closed, setAccounts, tokenOf, tokensOf } from '../support/accounts.ts'
import { isLong } from '../support/extent.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { root } from '../support/manual/steps.ts'
import { clientPython, lacksPythonClient, pythonFolder } from '../support/python.ts'
import { Random } from '../support/random.ts'
import { testSeed } from '../support/seed.ts'
import { type Child, childEnvironment, runProgram, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const names = ['acme', 'bolt', 'cask']

const example = join(root, 'examples', 'ledger')
const env = { ...childEnvironment, PYTHONPATH: pythonFolder, PYTHONDONTWRITEBYTECODE: '1' }

type Ledger = Awaited<ReturnType<typeof aLedger>>

test('the replicas of the ledger', { skip: lacksPythonClient() }, async (t) => {
  const ledger = await aLedger(t)
  await t.test('agree, and apply each request once, although they are killed', () => killAndRepeat(ledger))
  await t.test('find the message at which one with a wrong rule diverged', () => plantWrongRule(ledger))
  await t.test('take a pruned copy of the database as a snapshot', () => joinLate(ledger))
  await t.test('pay once across kills, a rebuild, a snapshot, a key rotation and a change of rules', () =>
    payThroughChanges(ledger),
  )
  await t.test('report a request as expired only if it was not applied', (t) => expire(t, ledger))
  await t.test('submit no part of a truncated request', () => truncateRequests(ledger))
  await t.test('frame their responses, so that a caller notices a truncated one', () => checkFraming(ledger))
})

async function aLedger(t: TestContext) {
  const { folder, addresses: nodes, testnet } = await aLocalNetwork(t, { validators: 2 })
  const [genesisFile, tokenFile] = [homePaths(testnet.nodes[0].home).genesis, join(folder, 'tokens')]
  writeFileSync(tokenFile, nodes.map((url, at) => `${url} ${tokenOf(`node${at}x`)}\n`).join(''))
  for (const [at, { home }] of testnet.nodes.entries()) {
    const account = { namespaces: ['ledger/*'], read: 'own', ...tokensOf(`node${at}x`) } as const
    await setAccounts(home, { ...closed, accounts: { account } })
  }
  const keys: Record<string, string> = {}
  for (const name of [...names, 'dune', 'wrong', 'rotated']) {
    const pem = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
    writeFileSync(join(folder, `${name}.key`), pem)
    keys[name] = senderOfKey(pem).publicKey
  }
  writeFileSync(join(folder, 'founder.txt'), `${keys.acme} acme\n`)

  const replicas: Record<string, Child> = {}
  const start = (
    name: string,
    { company = name, file = name === 'cask' ? 'service.py' : 'service.ts', rules = '2' } = {},
  ) => {
    const network = [
      '--genesis',
      genesisFile,
      '--token-file',
      tokenFile,
      ...nodes.flatMap((url) => ['--node', url]),
    ]
    const args = [resolve(example, file), '--company', company, '--port', '0', '--rules', rules, ...network]
    replicas[name] = spawn(t, file.endsWith('.py') ? clientPython() : process.execPath, args, {
      cwd: folder,
      env,
    })
  }
  const urlOf = async (name: string) => (await replicas[name].waitForOutput(/serving (\S+)\n/))[1]
  const put = async (name: string, path: string, key: string, body: string | Uint8Array) => {
    const response = await fetch(`${await urlOf(name)}/${path}?key=${key}`, { method: 'PUT', body })
    return `${response.status} ${(await response.text()).trim()}`
  }
  const get = async (name: string, path: string) =>
    (await (await fetch(`${await urlOf(name)}/${path}`)).text()).trim()
  const compare = async (name: string, other: string) => get(name, `compare?with=${await urlOf(other)}`)
  const open = (name: string) => new Database(join(folder, `${name}.sqlite`), { timeout: 5_000 })
  const rowsOf = (name: string, table: string) => {
    using db = open(name)
    return db.prepare(`SELECT * FROM ${table} ORDER BY 1, 2`).all()
  }
  const diseq = await connect({ nodes, genesisFile, tokenFile, keyFile: join(folder, 'acme.key') })
  const network = [genesisFile, tokenFile, ...nodes]
  return { folder, network, keys, replicas, diseq, start, urlOf, put, get, compare, open, rowsOf }
}

async function killAndRepeat({
  keys,
  replicas,
  diseq,
  start,
  urlOf,
  put,
  get,
  rowsOf,
}: Ledger): Promise<void> {
  const random = new Random(testSeed)
  for (const name of names) start(name)

  await diseq.send({ namespace: 'ledger/payments/\0é', data: Uint8Array.of(255) })
  const script: [name: string, path: string, body: string | Uint8Array, outcome: string][] = [
    ['cask', 'members', `admit cask ${keys.cask}`, 'not a member'],
    ['acme', 'members', `admit bolt ${keys.bolt}`, 'passed'],
    ['acme', 'members', `admit cask ${keys.cask}`, 'voted'],
    ['acme', 'members', `admit cask ${keys.cask}`, 'voted'],
    ['acme', 'payments/EUR', 'pay cask 1', 'unknown payee'],
    ['bolt', 'members', `admit cask ${keys.cask}`, 'passed'],
    ['cask', 'payments/USD', 'pay acme 1000', 'paid'],
    ['cask', 'payments/USD', 'pay acme 1', 'over the limit'],
    ['cask', 'payments/EUR', 'pay acme 1\n', 'malformed'],
    ['bolt', 'payments/EUR', Uint8Array.of(255, 0), 'malformed'],
  ]
  for (const [at, [name, path, body, outcome]] of script.entries())
    assert.equal(await put(name, path, `script${at}`, body), `200 ${outcome}`, `step ${at}`)
  assert.match(await put('cask', 'members', 'script0', 'other'), /^422 /)
  assert.match(await put('acme', 'members', 'script1', 'other'), /^422 /)
  for (const name of ['acme', 'cask'])
    assert.match(await put(name, 'members', 'large', 'x'.repeat(300_000)), /^413 /)

  // A second process, in the other language, shares Acme's database and gets the same requests.
  start('twin', { company: 'acme', file: 'service.py' })
  await urlOf('twin')
  const balances = { acme: 0, bolt: 0, cask: 0 }
  const [rounds, paymentsPerRound] = [isLong ? 30 : 3, 12]
  for (let round = 0; round < rounds; round++) {
    const payments = Array.from({ length: paymentsPerRound }, (_, at) => {
      const [payer, payee, amount] = [names[at % 3], random.pick(names), 1 + random.below(900)]
      const send = (name = payer) => put(name, 'payments/EUR', `${round}.${at}`, `pay ${payee} ${amount}`)
      return { payer, payee, amount, send }
    })
    // The victim dies while requests are being signed, sent and applied. Then every request is repeated.
    const victim = names[(testSeed + round) % 3]
    const attempts = payments.map(({ send }) => send().catch(() => undefined))
    const doubled = payments.filter(({ payer }) => payer === 'acme').map(({ send }) => send('twin'))
    await Promise.race([random.pick(attempts), random.pick(attempts)])
    assert.equal(await replicas[victim].stop('SIGKILL'), 'SIGKILL', replicas[victim].output)
    const early = await Promise.all(attempts)
    start(victim)
    const twins = await Promise.all(doubled)
    for (const [at, { payer, payee, amount, send }] of payments.entries()) {
      const outcome = await send()
      assert.match(outcome, /^200 (paid|over the limit)$/)
      assert.equal(early[at] ?? outcome, outcome)
      if (payer === 'acme') assert.equal(twins.shift(), outcome)
      if (outcome !== '200 paid') continue
      balances[payer] -= amount
      balances[payee] += amount
    }
  }
  await replicas.twin.stop('SIGKILL')

  const removal = `remove bolt ${keys.bolt}`
  assert.equal(await put('acme', 'members', 'removal', removal), '200 voted')
  assert.equal(await put('cask', 'members', 'removal', removal), '200 passed')
  assert.equal(await put('bolt', 'payments/EUR', 'late', 'pay acme 1'), '200 not a member')
  assert.match(await put('cask', 'members', 'audit', 'audit'), /^200 [\da-f]{64}$/)
  // A replica serves only once it has caught up, whether or not there is anything to read.
  for (const name of names) {
    await replicas[name].stop('SIGKILL')
    start(name)
  }
  const euros = names.map((name) => `EUR ${name} ${balances[name]}\n`).join('')
  for (const name of names) assert.equal(await get(name, ''), `${euros}USD acme 1000\nUSD cask -1000`)
  const applied = rowsOf('acme', 'diseq_outcomes').filter(({ outcome }) => outcome !== '')
  assert.equal(applied.length, 1 + script.length + rounds * paymentsPerRound + 4)
  for (const table of ['members', 'votes', 'balances', 'diseq_outcomes', 'diseq_keys'])
    for (const name of ['bolt', 'cask']) assert.deepEqual(rowsOf(name, table), rowsOf('acme', table))
}

/** Python with a credit limit that is off by one: it first matters for the script's payment of 1 over the limit. */
async function plantWrongRule({ folder, replicas, start, compare, rowsOf }: Ledger): Promise<void> {
  const copy = join(folder, 'planted')
  cpSync(example, copy, { recursive: true })
  const rules = readFileSync(join(copy, 'rules.py'), 'utf8')
  writeFileSync(join(copy, 'rules.py'), rules.replace('else 1_000', 'else 1_001'))
  start('wrong', { file: join(copy, 'service.py') })
  const outcomes = rowsOf('acme', 'diseq_outcomes')
  const first = outcomes.find(({ outcome }) => outcome === '"over the limit"')
  assert.equal(await compare('acme', 'wrong'), `diverged at message ${first?.number}`)
  assert.equal(await compare('wrong', 'acme'), `diverged at message ${first?.number}`)
  assert.equal(await compare('acme', 'cask'), `equal at message ${outcomes.length}`)
  assert.equal(await compare('cask', 'bolt'), `equal at message ${outcomes.length}`)
  await replicas.wrong.stop('SIGKILL')
}

async function joinLate({ folder, diseq, start, put, get, compare, open, rowsOf }: Ledger): Promise<void> {
  using original = open('acme')
  original.prepare('VACUUM INTO ?').run(join(folder, 'dune.sqlite'))
  using copy = open('dune')
  const { length } = rowsOf('dune', 'diseq_outcomes')
  const pruner = replicate(diseq, copy, { namespaces, apply, owner })
  pruner.prune(new Date(Number(rowsOf('dune', 'diseq_outcomes')[2].time)))
  await pruner.close()
  assert.ok(rowsOf('dune', 'diseq_outcomes').length < length)
  assert.equal(await put('acme', 'payments/USD', 'after', 'pay cask 5'), '200 paid')
  start('dune', { file: 'service.py' })
  // The copy has this request of Acme's, under the same key.
  assert.equal(await put('dune', 'payments/EUR', '0.0', 'pay acme 1'), '200 not a member')
  await waitFor('Acme has it too', () => rowsOf('acme', 'diseq_outcomes').length === length + 2)
  assert.equal(await compare('dune', 'acme'), `equal at message ${length + 2}`)
  assert.equal(await get('dune', ''), await get('acme', ''))
}

/** Acme runs TypeScript, and Cask Python. After each change, both repeat every request so far. */
async function payThroughChanges(ledger: Ledger): Promise<void> {
  const { folder, keys, replicas, start, urlOf, put, get, compare, open } = ledger
  for (const name of ['bolt', 'dune']) await replicas[name].stop('SIGKILL')
  const members = ['acme', 'cask']
  const path = (name: string) => join(folder, name)
  const requests: (() => Promise<string>)[] = []
  // Each amount is a power of two, so the balance shows how often each was paid.
  let balance = 0
  const payAndRestart = async (victim: string, change = () => {}) => {
    const attempts = members.map((payer, at) => {
      const [amount, payee] = [2 ** requests.length, members[1 - at]]
      const request = () => put(payer, 'payments/GBP', `pound${amount}`, `pay ${payee} ${amount}`)
      requests.push(request)
      balance += payee === 'acme' ? amount : -amount
      return request().catch(() => undefined)
    })
    await Promise.race(attempts)
    await replicas[victim].stop('SIGKILL')
    await Promise.all(attempts)
    change()
    start(victim, { rules: '1' })
    for (const request of requests) assert.equal(await request(), '200 paid')
  }
  const removeDatabase = (name: string) => {
    for (const suffix of ['', '-wal', '-shm']) rmSync(path(`${name}.sqlite${suffix}`), { force: true })
  }
  const pass = async (motion: string) => {
    assert.equal(await put('cask', 'members', motion, motion), '200 voted')
    assert.equal(await put('acme', 'members', motion, motion), '200 passed')
  }

  await payAndRestart('cask', () => removeDatabase('cask'))
  // This snapshot lacks the requests that follow it.
  {
    using giver = open('cask')
    giver.prepare('VACUUM INTO ?').run(path('snapshot.sqlite'))
  }
  await payAndRestart('acme', () => {
    removeDatabase('acme')
    renameSync(path('snapshot.sqlite'), path('acme.sqlite'))
  })
  await pass(`admit cask ${keys.rotated}`)
  await payAndRestart('cask', () => renameSync(path('rotated.key'), path('cask.key')))
  await pass(`remove cask ${keys.cask}`)

  await replicas.acme.stop('SIGKILL')
  start('acme')
  await pass('upgrade 2')
  await replicas.cask.waitForOutput(/needs version 2 of the rules/)
  assert.equal(await put('acme', 'payments/GBP', 'large-payment', 'pay cask 4000'), '200 paid')
  await replicas.cask.ended
  {
    using stopped = open('cask')
    assert.equal(stopped.prepare('SELECT version FROM diseq_rules').get()?.version, 1)
  }
  start('cask')
  await urlOf('cask')
  for (const request of requests) assert.equal(await request(), '200 paid')
  assert.match(
    await get('cask', ''),
    RegExp(`^GBP acme ${balance - 4_000}\nGBP cask ${4_000 - balance}$`, 'm'),
  )
  await waitFor(
    'they compare their tables',
    async () => !(await compare('acme', 'cask')).startsWith('same-outcomes'),
  )
  assert.match(await compare('cask', 'acme'), /^equal /)
}

/** A new replica has to learn from the log what the nodes now refuse as expired. */
async function expire(t: TestContext, { folder, network, diseq, open }: Ledger): Promise<void> {
  const options = { namespaces: ['ledger/expiry'], apply: () => 'applied', owner: () => 'acme' }
  const { height } = await diseq.send({ namespace: 'ledger/other', data: 'now' }, { wait: 'final' })
  const [timely, late] = [height + 5, height].map((expiresAt) => ({
    namespace: 'ledger/expiry',
    data: 'a',
    expiresAt,
  }))
  for (const name of ['first', 'expiry']) {
    using db = open(name)
    await using replica = replicate(diseq, db, options)
    await Promise.all([
      replica.submit(timely, { key: 'timely' }).then((outcome) => assert.equal(outcome, 'applied')),
      assert.rejects(replica.submit(late, { key: 'late' }), { code: 'expired' }),
    ])
    await waitFor('the chain has passed both', async () => {
      const filler = { namespace: 'ledger/other', data: String(replica.status.height) }
      return (await diseq.send(filler, { wait: 'final' })).height > timely.expiresAt
    })
  }
  const program = `
import asyncio, sqlite3, sys, diseq
async def main(genesis, token_file, *nodes):
    client = diseq.AsyncClient(nodes, trust=diseq.Trust(genesis), token_file=token_file)
    options = {'namespaces': ['ledger/expiry'], 'apply': lambda *_: 'applied', 'owner': lambda *_: 'acme', 'sender': diseq.Sender.load('acme.key')}
    async with client, diseq.replicate(client, sqlite3.connect('python.sqlite'), **options) as replica:
        calls = (replica.submit(diseq.Message(b'a', 'ledger/expiry', 0, last), key=key) for key, last in [('timely', 1), ('late', 1), ('late', None)])
        await replica.caught_up()
        for call in calls:
            (result,) = await asyncio.gather(call, return_exceptions=True)
            print(getattr(result, 'code', result))
asyncio.run(main(*sys.argv[1:]))`
  const { out, err } = await runProgram(t, clientPython(), ['-c', program, ...network], { cwd: folder, env })
  assert.deepEqual([out, err], ['applied\nexpired\napplied\n', ''])
}

/** A caller may die at any byte. If `pay acme 1` or an empty message were submitted, its retry would be a key conflict. */
async function truncateRequests({ urlOf, put }: Ledger): Promise<void> {
  const endings = [
    'content-length: 11\r\n\r\npay acme 10',
    'transfer-encoding: chunked\r\n\r\nb\r\npay acme 10\r\n0\r\n\r\n',
  ]
  for (const name of ['acme', 'cask']) {
    const { hostname, port } = new URL(await urlOf(name))
    for (const ending of endings) {
      const request = `PUT /payments/CHF?key=truncated HTTP/1.1\r\nhost: ${hostname}\r\n${ending}`
      for (let length = 1; length < request.length; length++) {
        const sent = request.slice(0, length)
        const response = await text(createConnection(Number(port), hostname).end(sent))
        assert.doesNotMatch(response, /^HTTP\S+ [25]/, `${name}: ${sent}`)
      }
    }
    assert.equal(await put(name, 'payments/CHF', 'truncated', 'pay acme 10'), '200 paid')
  }
}

async function checkFraming({ urlOf }: Ledger): Promise<void> {
  for (const name of ['acme', 'cask']) {
    const response = await fetch(await urlOf(name))
    const { length } = await response.bytes()
    if (response.headers.get('transfer-encoding') !== 'chunked')
      assert.equal(response.headers.get('content-length'), String(length), name)
  }
}
