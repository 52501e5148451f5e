import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Command } from 'commander'
import { homeOption, nodeOption } from '../../../src/cli/command.ts'
import { askNodeOfHome } from '../../../src/cli/home-node.ts'
import { runCli } from '../../../src/cli/program.ts'
import type { Terminal } from '../../../src/cli/terminal.ts'
import { peerIdOfHome, writeKeys } from '../../../src/state/home/keys.ts'
import { FakeNode } from '../../support/api-node.ts'
import { idOf } from '../../support/api-samples.ts'
import { fetchOf } from '../../support/chain-node.ts'
import { tempDir } from '../../support/scope.ts'
import { keysOf } from '../../support/set-changes.ts'

const node = new FakeNode()
const other = new FakeNode()
globalThis.fetch = fetchOf({ 'http://127.0.0.1:8080': node, 'http://127.0.0.1:9997': other })

async function run(...args: readonly string[]) {
  const [out, err]: [string[], string[]] = [[], []]
  const terminal: Terminal = {
    env: {},
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {},
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  }
  const code = await runCli(args, terminal)
  return { code, out: out.join('\n'), err: err.join('\n') }
}

test('a message is shown wherever it is: waiting, then in its block', async () => {
  const message = { data: new TextEncoder().encode('hello'), namespace: 'a', timestamp: 7 }
  const id = idOf(message)
  await node.submitMessages([message], { address: '' })
  assert.match((await run('message', id)).out, /^state +pending\ndata +\[a\] "hello"$/)
  const proof = await run('proof', id)
  assert.equal(proof.code, 1)
  assert.match(proof.err, /still pending; a proof will be available once it is final$/)

  node.finalise()
  const { code, out, err } = await run('message', ` 0x${id.toUpperCase()}`)
  assert.equal(code, 0, err)
  assert.match(out, /^state +final\nposition +message 0 of block \d+\ndata +\[a\] "hello"$/)
  const json = JSON.parse((await run('message', '--json', id)).out)
  assert.deepEqual([json.state, Buffer.from(json.data, 'base64').toString()], ['final', 'hello'])
})

test('a message that will never be final says why, and an unknown one is no success', async () => {
  const message = { data: new Uint8Array(3), timestamp: 8 }
  await node.submitMessages([message], { address: '' })
  node.expire(idOf(message), 'its last height has passed')
  assert.match((await run('message', idOf(message))).out, /^state +expired: its last height has passed$/)
  const unknown = '0'.repeat(64)
  const { code, err } = await run('message', unknown)
  assert.deepEqual([code, err], [1, `diseq: http://127.0.0.1:8080 does not know message ${unknown}`])
})

test('a command with --home asks the node of that home, unless --node names another', async () => {
  const home = tempDir()
  writeFileSync(join(home, 'config.yaml'), 'http: 0.0.0.0:9998\n')
  const asked: unknown[] = []
  for (const words of [['--home', home], ['--home', home, '--node', 'http://other:1'], []]) {
    const command = askNodeOfHome(new Command('x'))
      .addOption(homeOption().makeOptionMandatory(false))
      .addOption(nodeOption())
    command.action((options) => asked.push(options.node))
    await command.parseAsync(words, { from: 'user' })
  }
  assert.deepEqual(asked, ['http://127.0.0.1:9998', 'http://other:1', 'http://127.0.0.1:8080'])
})

test('--home finds a node that flags gave another address, and refuses another node at its port', async () => {
  const home = tempDir()
  assert.match((await run('status', '--home', home)).err, /not a node's home$/)
  writeKeys(home, keysOf(1))
  writeFileSync(join(home, 'genesis.json'), '')
  mkdirSync(join(home, 'database'))
  const status = { ...other.status(), peerId: peerIdOfHome(home) }
  other.status = () => status
  for (const command of [['status'], ['pool'], ['checkpoint'], ['validators', 'list']]) {
    const { code, err } = await run(...command, '--home', home)
    assert.equal(code, 1)
    assert.match(err, /127\.0\.0\.1:8080: the node at this address does not belong to /)
  }
  writeFileSync(join(home, 'node.url'), 'http://0.0.0.0:9997\n')
  assert.equal(JSON.parse((await run('status', '--json', '--home', home)).out).peerId, status.peerId)
})

test('the list of validators ends with the sentence of the status while one is missing', async () => {
  assert.equal((await run('validators', 'list')).err, '')
  const all = other.validators()
  const signing = { isSigning: false, code: 'absent', reason: 'offline for 40 s' } as const
  other.validators = () => ({ ...all, validators: all.validators.map((each) => ({ ...each, signing })) })
  const { out, err } = await run('validators', 'list', '--node', 'http://127.0.0.1:9997')
  assert.match(out, /offline for 40 s\nQuorum: .* faulty\.$/)
  assert.equal(err, `Health: ${other.status().health.sentence}`)
})

test('a comment that zsh passes on is left out, unless it may be an argument', async () => {
  assert.equal((await run('pool', '--limit', '1', '#', 'what', 'waits')).code, 0)
  assert.equal((await run('send', 'a', '#', 'b')).out.split('\n').length, 3)
})
