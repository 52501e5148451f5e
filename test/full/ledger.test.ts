// The replicated ledger of examples/: its three replicas are killed at random, and must end with the same state.
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { senderOfKey } from '../../src/client/index.ts'
import { homePaths } from '../../src/home/home-paths.ts'
import { isLong } from '../support/extent.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { root } from '../support/manual/steps.ts'
import { clientPython, lacksPythonClient, pythonFolder } from '../support/python.ts'
import { Random } from '../support/random.ts'
import { testSeed } from '../support/seed.ts'
import { type Child, childEnvironment, spawn } from '../support/spawn.ts'

const names = ['acme', 'bolt', 'cask']

test('three replicas of the ledger agree, and apply each request once, although they are killed', {
  skip: lacksPythonClient(),
}, async (t) => {
  const random = new Random(testSeed)
  const { folder, addresses, testnet, client } = await aLocalNetwork(t, { validators: 1 })
  const keys: Record<string, string> = {}
  for (const name of names) {
    const pem = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
    writeFileSync(join(folder, `${name}.key`), pem)
    keys[name] = senderOfKey(pem).publicKey
  }
  writeFileSync(join(folder, 'founder.txt'), `${keys.acme} acme\n`)

  const replicas: Record<string, Child> = {}
  const start = (name: string) => {
    const [program, file] =
      name === 'cask' ? [clientPython(), 'service.py'] : [process.execPath, 'service.ts']
    const network = ['--genesis', homePaths(testnet.nodes[0].home).genesis, '--node', addresses[0]]
    const args = [join(root, 'examples', 'ledger', file), '--company', name, '--port', '0', ...network]
    const env = { ...childEnvironment, PYTHONPATH: pythonFolder, PYTHONDONTWRITEBYTECODE: '1' }
    replicas[name] = spawn(t, program, args, { cwd: folder, env })
  }
  const urlOf = async (name: string) => (await replicas[name].waitForOutput(/serving (\S+)\n/))[1]
  const put = async (name: string, path: string, key: string, body: string | Uint8Array) => {
    const response = await fetch(`${await urlOf(name)}/${path}?key=${key}`, { method: 'PUT', body })
    return `${response.status} ${(await response.text()).trim()}`
  }
  const rowsOf = (name: string, table: string) => {
    using db = new DatabaseSync(join(folder, `${name}.sqlite`), { timeout: 5_000 })
    return db.prepare(`SELECT * FROM ${table} ORDER BY 1, 2`).all()
  }
  names.forEach(start)

  await client.send({ namespace: 'ledger/payments/\0é', data: Uint8Array.of(255) })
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

  const balances = { acme: 0, bolt: 0, cask: 0 }
  const [rounds, paymentsPerRound] = [isLong ? 30 : 3, 12]
  for (let round = 0; round < rounds; round++) {
    const payments = Array.from({ length: paymentsPerRound }, (_, at) => {
      const [payer, payee, amount] = [names[at % 3], random.pick(names), 1 + random.below(900)]
      const send = () => put(payer, 'payments/EUR', `${round}.${at}`, `pay ${payee} ${amount}`)
      return { payer, payee, amount, send }
    })
    // The victim dies while requests are being signed, sent and applied. Then every request is repeated.
    const victim = names[(testSeed + round) % 3]
    const attempts = payments.map(({ send }) => send().catch(() => undefined))
    await Promise.race([random.pick(attempts), random.pick(attempts)])
    assert.equal(await replicas[victim].stop('SIGKILL'), 'SIGKILL', replicas[victim].output)
    const early = await Promise.all(attempts)
    start(victim)
    for (const [at, { payer, payee, amount, send }] of payments.entries()) {
      const outcome = await send()
      assert.match(outcome, /^200 (paid|over the limit)$/)
      assert.equal(early[at] ?? outcome, outcome)
      if (outcome !== '200 paid') continue
      balances[payer] -= amount
      balances[payee] += amount
    }
  }

  const removal = `remove bolt ${keys.bolt}`
  assert.equal(await put('acme', 'members', 'removal', removal), '200 voted')
  assert.equal(await put('cask', 'members', 'removal', removal), '200 passed')
  assert.equal(await put('bolt', 'payments/EUR', 'late', 'pay acme 1'), '200 not a member')
  // A replica serves only once it has caught up, whether or not there is anything to read.
  for (const name of names) {
    await replicas[name].stop('SIGKILL')
    start(name)
  }
  const euros = names.map((name) => `EUR ${name} ${balances[name]}\n`).join('')
  for (const name of names)
    assert.equal(await (await fetch(await urlOf(name))).text(), `${euros}USD acme 1000\nUSD cask -1000\n`)
  assert.equal(rowsOf('acme', 'outcomes').length, 1 + script.length + rounds * paymentsPerRound + 3)
  for (const table of ['members', 'votes', 'balances', 'outcomes'])
    for (const name of ['bolt', 'cask']) assert.deepEqual(rowsOf(name, table), rowsOf('acme', table))
})
