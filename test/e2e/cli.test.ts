// Commands that inspect and move a real node.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { runCli } from '../../src/cli/program.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { waitFor } from '../support/wait.ts'

async function run(...args: string[]): Promise<{ code: number; out: string[]; err: string[] }> {
  const out: string[] = []
  const err: string[] = []
  const code = await runCli(args, {
    env: {},
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {},
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  })
  return { code, out, err }
}

const textOf = (data: string) => Buffer.from(data, 'base64').toString()

async function aNetwork(context: TestContext) {
  const network = await aLocalNetwork(context)
  const [first = '', second = ''] = network.addresses
  const homes = network.testnet.nodes.map(({ home }) => home)
  return { ...network, first, second, homes }
}

test('follow prints each message once, though the node it asks stops', async (context) => {
  const { first, second, stop } = await aNetwork(context)
  const args = ['--node', first, '--node', second, '--from', '1', '--count', '3', '--json']
  const followed = run('follow', '--namespace', 'mine', ...args)
  await run('send', '--node', second, '--namespace', 'mine', '--wait', 'a')
  await run('send', '--node', second, '--wait', 'not mine')
  await stop(0)
  await run('send', '--node', second, '--namespace', 'mine', '--wait', 'b', 'c')
  const { code, out } = await followed
  assert.equal(code, 0)
  assert.deepEqual(
    out.map((line) => textOf(JSON.parse(line).data)),
    ['a', 'b', 'c'],
  )
})

test('send, follow and status find the node of a home, and status --check fails once the chain halts', async (context) => {
  const { testnet, running, stop } = await aLocalNetwork(context, { validators: 2 })
  const home = ['--home', testnet.nodes[1].home]
  assert.equal((await run('send', ...home, '--wait', 'at home')).code, 0)
  assert.deepEqual((await run('follow', ...home, '--raw', '--from', '1', '--count', '1')).out, ['at home'])
  await waitFor('both versions are known', async () =>
    /^versions +\S+: node0, node1$/m.test((await run('status', ...home)).out.join('\n')),
  )
  const { code, out } = await run('status', ...home, '--check')
  assert.equal(code, 0)
  assert(out.join('\n').includes(running(1).p2pAddresses[0]))
  assert.match(out.join('\n'), /^memory +\d.* of \d/m)
  await stop(0)
  await waitFor(
    'the halt is noticed',
    async () => (await run('status', ...home, '--check', '--json')).code === 1,
  )
  assert.equal((await run('status', ...home)).code, 0)
})

test('pool shows what waits; debug dump gathers all but keys; inspect looks at a stopped node', async (context) => {
  const { first, homes, folder, stop, finalize } = await aNetwork(context)
  const [home = ''] = homes
  await finalize('in the chain')
  await stop(2)
  await stop(3)
  await run('send', '--node', first, 'waits for a quorum')
  const pool = await run('pool', '--node', first)
  assert.match(pool.out.join('\n'), /^1 message, .*\n.*"waits for a quorum"$/)
  assert.equal(JSON.parse((await run('pool', '--node', first, '--json')).out[0] ?? '').messageCount, 1)

  const output = join(folder, 'dump')
  const dump = await run('debug', 'dump', '--home', home, '--output', output)
  assert.equal(dump.code, 0, dump.err.join('\n'))
  const files = readdirSync(output)
  for (const name of [
    'status.json',
    'metrics.txt',
    'config.yaml',
    'genesis.json',
    'machine.json',
    'pool.json',
  ])
    assert.ok(files.includes(name), name)
  const seeds = readdirSync(join(home, 'keys')).map((name) =>
    readFileSync(join(home, 'keys', name), 'utf8').trim(),
  )
  for (const name of files) {
    const text = readFileSync(join(output, name), 'utf8')
    assert.ok(!seeds.some((seed) => text.includes(seed)), `${name} holds a key`)
  }

  const running = await run('inspect', '--home', home)
  assert.equal(running.code, 1)
  assert.match(running.err.join('\n'), /^diseq: .* is in use by another diseq process; stop it first$/)
  await stop(0)
  const seen = JSON.parse((await run('inspect', '--home', home, '--json')).out[0] ?? '')
  assert.equal(seen.tip.height, 1)
  assert.equal(seen.pool.messageCount, 1)
  assert.ok(seen.record.number > 0)
  assert.match((await run('inspect', '--home', home)).out.join('\n'), /^final height +1 /m)
  assert.match((await run('inspect', '--home', home, '--block', '1')).out.join('\n'), /"in the chain"/)
  assert.equal((await run('inspect', '--home', home, '--block', '9')).code, 1)
})
