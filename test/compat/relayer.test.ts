// examples/relayer.mjs against anvil, on a closed network whose nodes need tokens and have pruned.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Client } from '../../src/client/index.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { closed, tokenOf, tokensOf } from '../support/accounts.ts'
import { waitForReady } from '../support/cluster.ts'
import { freePorts } from '../support/free-ports.ts'
import { Operators } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { tempDir } from '../support/scope.ts'
import { changeValidators, enableEras, importShortEras } from '../support/short-eras.ts'
import { childEnvironment, runProgram, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'
import { anvilPackage, toolsOf } from './manifest.mjs'

const root = join(import.meta.dirname, '..', '..')

/** A project with the relayer. Its `diseq` is the sources, because the build refuses short eras. */
async function install(t: TestContext): Promise<string> {
  const cwd = tempDir(t)
  writeFileSync(join(cwd, 'package.json'), '{}')
  const args = [
    'install',
    '--no-audit',
    '--no-fund',
    '--ignore-scripts',

    ...toolsOf.relayer.npm,
  ]
  const { code, err } = await runProgram(t, 'npm', args, { cwd })
  assert.equal(code, 0, err)
  const diseq = join(cwd, 'node_modules', 'diseq')
  mkdirSync(diseq)
  for (const name of ['src', 'contracts']) symlinkSync(join(root, name), join(diseq, name))
  const exports = {
    './contracts/*': './contracts/*',
    './verify': './src/proofs/index.ts',
    './client': './src/client/index.ts',
    './ethereum': './src/client/ethereum/index.ts',
  }
  writeFileSync(join(diseq, 'package.json'), JSON.stringify({ exports }))
  copyFileSync(join(root, 'examples', 'relayer.mjs'), join(cwd, 'relayer.mjs'))
  return cwd
}

async function startAnvil(t: TestContext, folder: string) {
  const port = await freePorts(1)
  const program = join(folder, 'node_modules', anvilPackage, 'bin', 'anvil')
  const anvil = spawn(t, program, ['--host', '127.0.0.1', '--port', String(port)])
  const [, key, otherKey] = await anvil.waitForOutput(
    /\(0\) (0x\w{64})\s+\(1\) (0x\w{64})[\s\S]*Listening on/,
  )
  const url = `http://127.0.0.1:${port}`
  const call = async (method: string, ...params: unknown[]) => {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
    const reply = await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
    const { result, error } = await reply.json()
    assert.equal(error, undefined)
    return result
  }
  const [account] = await call('eth_accounts')
  const minedCount = async () => Number(await call('eth_getTransactionCount', account, 'latest'))
  /** In gwei. */
  const pendingFees = async () =>
    Object.values<object>((await call('txpool_content')).pending)
      .flatMap(Object.values)
      .map(({ maxFeePerGas }) => Number(maxFeePerGas) / 1e9)
  return { url, key, otherKey, call, minedCount, pendingFees }
}

async function setUp(t: TestContext) {
  const cwd = await install(t)
  const ethereum = await startAnvil(t, cwd)
  const network = await TestNetwork.make(t, {
    chainId: 'harbour--closed',
    powers: [3, 1],
    protocol: 4,
    config: { attest: 'blocks', history: 'eras', trieThread: 'never' },
    environment: () => ({ NODE_OPTIONS: importShortEras }),
  })
  for (const node of network.nodes) {
    const anna = { owner: 'self', ...tokensOf(node.name), namespaces: ['anna/*'], read: 'own' }
    writeFileSync(homePaths(node.home).accounts, JSON.stringify({ ...closed, accounts: { anna } }))
    await node.start()
  }
  for (const { url } of network.nodes) await waitForReady(url)
  const nodes = network.nodes.map(({ url, name }) => ({ url, token: tokenOf(name) }))
  writeFileSync(join(cwd, 'tokens'), nodes.map(({ url, token }) => `${url}/ ${token} # anna\n`).join(''))
  const client = new Client({ nodes: nodes.slice(0, 1) })
  let sentCount = 0
  const send = async (namespace = 'anna/rollup', blockCount = 1) => {
    for (let left = blockCount; left > 0; left--)
      await client.send([{ namespace, data: Buffer.from(`${sentCount++}`) }], { isFinalAwaited: true })
  }
  const pruneBeyond = async (height: number) => {
    while (((await client.status()).firstHeight ?? 1) <= height) await send('anna/other', 8)
  }
  await send('anna/other')
  await enableEras(network, new Operators(t))
  await pruneBeyond(1)
  const restart = async (...flags: string[]) => {
    for (const node of network.nodes) {
      await node.stop()
      await node.start(...flags)
    }
    for (const { url } of network.nodes) await waitForReady(url)
  }
  const common = [importShortEras, 'relayer.mjs', '--rpc', ethereum.url, '--namespace', 'anna/rollup']
  common.push('--genesis', homePaths(network.node(0).home).genesis)
  const access = [...nodes.toReversed().flatMap(({ url }) => ['--node', url]), '--token-file', 'tokens']
  const optionsOf = (env = {}) => ({ cwd, env: { ...childEnvironment, PRIVATE_KEY: ethereum.key, ...env } })
  /** With DISEQ_NODE in `env`, it gets no nodes or tokens as arguments. */
  const run = async (args: readonly string[], env = {}) => {
    const before = await ethereum.minedCount()
    const all = [...common, ...('DISEQ_NODE' in env ? [] : access), ...args]
    const result = await runProgram(t, process.execPath, all, optionsOf(env))
    return { ...result, paidCount: (await ethereum.minedCount()) - before }
  }
  const untilPending = (count = 1) =>
    waitFor('the transaction is pending', async () => (await ethereum.pendingFees()).length === count)
  const killWhenPending = async (args: readonly string[]) => {
    const relayer = spawn(t, process.execPath, [...common, ...access, ...args], optionsOf())
    await untilPending()
    relayer.process.kill('SIGKILL')
    await relayer.ended
  }
  return { ethereum, network, client, send, pruneBeyond, restart, run, untilPending, killWhenPending }
}

test('the relayer', async (t) => {
  const { ethereum, network, client, send, pruneBeyond, restart, run, untilPending, killWhenPending } =
    await setUp(t)
  let inbox: string[] = []
  const relay = async (args: string[], paidCount: number, messageCount: number, env = {}) => {
    const result = await run([...inbox, ...args], env)
    assert.equal(result.code, 0, result.err)
    assert.equal(result.paidCount, paidCount, result.out)
    assert.match(result.out, new RegExp(`^messages in the inbox: ${messageCount}$`, 'm'))
    return result.out
  }
  const refuse = async (args: string[], sentence: RegExp, env = {}) => {
    const { code, err, paidCount } = await run([...inbox, ...args], env)
    assert.deepEqual([code, paidCount], [1, 0], err)
    assert.match(err, sentence)
  }

  await t.test('deploys at a block that is kept, and each contract once although it is killed', async () => {
    await refuse([], /lacks "attest: on"/)
    await restart('--attest', 'on', '--history', 'all')
    await send()
    await refuse(['--from', '1'], /Block 1 is pruned: .* quorum of validators/)
    await ethereum.call('evm_setAutomine', false)
    for (const _ of ['light client', 'inbox']) {
      await killWhenPending([])
      await ethereum.call('evm_mine')
    }
    await ethereum.call('evm_setAutomine', true)
    const [, address = ''] = /inbox at (\w+)\nit starts at block/.exec(await relay([], 1, 1)) ?? assert.fail()
    inbox = ['--inbox', address]
  })

  await t.test('pays for a contract once although the RPC service does not show it', async (t) => {
    const lagging = createServer(async (request, response) => {
      const { id, method, params = [] } = (await json(request)) as { id: 1; method: string; params?: [] }
      const result = method === 'eth_call' ? '0x' : await ethereum.call(method, ...params)
      response.setHeader('content-type', 'application/json').end(JSON.stringify({ id, result }))
    })
    const port = await freePorts(1)
    await once(lagging.listen(port, '127.0.0.1'), 'listening')
    t.after(() => lagging.close())
    const { code, err, paidCount } = await run(['--rpc', `http://127.0.0.1:${port}`])
    assert.deepEqual([code, paidCount], [1, 1], err)
    assert.match(err, /does not show the new contract at 0x/)
  })

  await t.test('names a wrong namespace and a missing token', async () => {
    await refuse(['--namespace', 'anna/other'], /check --namespace/)
    await refuse([], /token/, { DISEQ_NODE: network.node(0).url })
  })

  await t.test('sends an empty range only if asked, or after half an era', async () => {
    await send('anna/other', 2)
    await relay([], 0, 1, { DISEQ_NODE: network.node(0).url, DISEQ_TOKEN: tokenOf('node0') })
    await relay(['--max-lag', '0'], 1, 1)
    await send('anna/other', 9)
    await relay([], 1, 1)
  })

  await t.test('relays a validator change first, and does without a node that is down', async () => {
    const before = (await client.attesters()).newest?.height ?? 0
    await changeValidators(network, new Operators(t), '--power', 'node0=4')
    await send()
    await waitFor('the list is signed', async () => ((await client.attesters()).newest?.height ?? 0) > before)
    await network.node(1).stop()
    assert.match(await relay([], 2, 2), /^relayed the validator set .*\nrelayed blocks/)
  })

  await t.test(
    "replaces a killed run's transaction up to the cap, and ends at its first height",
    async () => {
      await ethereum.call('evm_setAutomine', false)
      await send()
      await killWhenPending(inbox)
      await refuse(['--replace-after', '0', '--max-fee', '10'], /cap of 10 gwei/)
      assert.deepEqual(await ethereum.pendingFees(), [10])
      await ethereum.call('anvil_setNextBlockBaseFeePerGas', `0x${(50e9).toString(16)}`)
      await send()
      const relayed = relay([], 1, 4)
      await waitFor('it is replaced', async () => (await ethereum.pendingFees()).some((fee) => fee >= 50))
      await send()
      await ethereum.call('evm_mine')
      await relayed
    },
  )

  await t.test('succeeds if another relayer is first', async () => {
    const both = [relay([], 1, 5), relay([], 1, 5, { PRIVATE_KEY: ethereum.otherKey })]
    await untilPending(2)
    await ethereum.call('evm_mine')
    assert.equal((await Promise.all(both)).filter((out) => out.includes('relayed blocks')).length, 1)
  })

  await t.test('sends the empty ranges before a message, but not those after it', async () => {
    await ethereum.call('evm_setAutomine', true)
    const file = join(tempDir(t), 'one-block-ranges.mjs')
    writeFileSync(
      file,
      `const original = fetch
      globalThis.fetch = (url, init) => original(url.replace(/from=([0-9]+)&to=[0-9]+/, 'from=$1&to=$1'), init)`,
    )
    for (const name of ['other', 'other', 'rollup', 'other']) await send(`anna/${name}`)
    await relay([], 3, 6, { NODE_OPTIONS: `--import=${pathToFileURL(file)}` })
  })

  await t.test("says that the inbox's next block is pruned", async () => {
    await restart()
    await pruneBeyond((await client.status()).finalHeight + 1)
    await refuse([], /Block \d+ is pruned/)
  })
})
