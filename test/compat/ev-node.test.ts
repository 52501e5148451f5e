// An unmodified ev-node reads through `diseq blob-proxy` while every node behind the proxy restarts, on the
// network of docs/run/launch.md. It needs ev-node's `testapp` on the PATH (docs/guides/rollups.md).
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Client } from '../../src/client/index.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { closed, tokenOf, tokensOf } from '../support/accounts.ts'
import { commandFile } from '../support/command.ts'
import { freePorts } from '../support/free-ports.ts'
import { TestNetwork } from '../support/processes.ts'
import { tempDir } from '../support/scope.ts'
import { childEnvironment, runProgram, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const skip = spawnSync('testapp', ['--help']).status === 0 ? false : "ev-node's testapp is missing"
const namespaceOf = (name: string) =>
  `0x${createHash('sha256').update(name).digest('hex').slice(0, 20).padStart(58, '0')}`
const namespace = namespaceOf('demo-txs')

/** A closed network with eras and a block interval. Each node has its own token for the rollup. */
async function launchNetwork(t: TestContext, powers: readonly number[]): Promise<TestNetwork> {
  const config = { trieThread: 'never', blockIntervalMs: 200 } as const
  const network = await TestNetwork.make(t, {
    chainId: 'harbour--closed',
    protocol: 4,
    eraBlocks: 100_000,
    powers,
    config,
  })
  const namespaces = ['demo-txs', 'demo-headers', 'demo-data'].map((name) => `${namespaceOf(name)}*`)
  for (const { home, name } of network.nodes) {
    const demo = { owner: 'self', ...tokensOf(name), namespaces, read: 'own' }
    writeFileSync(homePaths(home).accounts, JSON.stringify({ ...closed, accounts: { demo } }))
  }
  return network
}

/** Starts a based rollup as the manual does. @returns a function that lists the values it has applied, by its blocks. */
async function startRollup(t: TestContext, blobApi: string, token = ''): Promise<() => Promise<number[]>> {
  const home = tempDir(t)
  const port = await freePorts(3)
  writeFileSync(join(home, 'passphrase.txt'), 'a-passphrase')
  const settings = Object.entries({
    'node.aggregator': true,
    'node.based_sequencer': true,
    'signer.passphrase_file': join(home, 'passphrase.txt'),
    'p2p.listen_address': `/ip4/127.0.0.1/tcp/${port}`,
    'rpc.address': `127.0.0.1:${port + 1}`,
    'da.address': blobApi,
    'da.auth_token': token,
    'da.block_time': '1s',
    'da.namespace': 'demo-headers',
    'da.data_namespace': 'demo-data',
    'da.forced_inclusion_namespace': 'demo-txs',
  }).map(([name, value]) => `--evnode.${name}=${value}`)
  const { code, err } = await runProgram(t, 'testapp', [
    'init',
    '--home',
    home,
    '--chain_id',
    'demo',
    ...settings,
  ])
  assert.equal(code, 0, err)
  const genesis = join(home, 'config', 'genesis.json')
  const heights = /(?<="da_(start_height|epoch_forced_inclusion)": )\d+/g
  writeFileSync(genesis, readFileSync(genesis, 'utf8').replace(heights, '1'))
  const endpoint = `127.0.0.1:${port + 2}`
  // npm sets NODE, which makes ev-node ignore the `node` section of its config file. Set it here too, so that the test
  // does not depend on how it was started.
  const env = { ...childEnvironment, NODE: process.execPath }
  const flags = ['aggregator', 'based_sequencer', 'block_time=20ms'].map((flag) => `--evnode.node.${flag}`)
  const rollup = spawn(t, 'testapp', ['start', '--home', home, ...flags, '--kv-endpoint', endpoint], { env })
  const [, role] = await rollup.waitForOutput(/Starting (\w+) node/)
  assert.equal(role, 'aggregator')
  return async () => {
    const store = (await (await fetch(`http://${endpoint}/store`)).json()) as Record<string, string>
    return Object.entries(store)
      .flatMap(([key, value]) => {
        const [, height] = /^\/height\/(\d+)\//.exec(key) ?? []
        return height === undefined ? [] : [{ height: Number(height), value: Number(value) }]
      })
      .sort((a, b) => a.height - b.height || a.value - b.value)
      .map(({ value }) => value)
  }
}

test('ev-node applies every transaction while all nodes behind the proxy restart', { skip }, async (t) => {
  const network = await launchNetwork(t, [1, 1, 1, 1])
  const port = await freePorts(4)
  const blobApis = network.nodes.map((_, index) => `127.0.0.1:${port + index}`)
  const startAll = () =>
    Promise.all(network.nodes.map((node, index) => node.start('--blob-api', blobApis[index] ?? '')))
  const tokenFile = join(tempDir(t), 'tokens')
  writeFileSync(
    tokenFile,
    network.nodes.map(({ name }, at) => `http://${blobApis[at]} ${tokenOf(name)}\n`).join(''),
  )
  const proxy = spawn(t, process.execPath, [
    commandFile,
    'blob-proxy',
    '--listen',
    '127.0.0.1:0',
    '--token-file',
    tokenFile,
    '--upstream',
    ...blobApis,
  ])
  const [, address = ''] = await proxy.waitForOutput(/^Running: blob API at (\S+)/m)
  // The rollup starts before any node.
  const applied = await startRollup(t, address, tokenOf(network.node(0).name))
  await waitFor('the rollup runs', applied)

  const client = new Client({ nodes: network.nodes.map(({ url, name }) => ({ url, token: tokenOf(name) })) })
  const sent: number[] = []
  const sendTenBlocks = async () => {
    for (let block = 0; block < 10; block += 1) {
      const values = Array.from({ length: 10 }, (_, index) => sent.length + index)
      const messages = values.map((value) => ({ namespace, data: Buffer.from(`key${value}=${value}`) }))
      await client.send(messages, { isFinalAwaited: true })
      sent.push(...values)
    }
  }
  for (const ending of ['kill', 'stop'] as const) {
    await startAll()
    await sendTenBlocks()
    await Promise.all(network.nodes.map((node) => node[ending]()))
  }
  await startAll()
  await sendTenBlocks()
  await waitFor('the rollup has the last transaction', async () => (await applied()).at(-1) === sent.at(-1))
  assert.deepEqual(await applied(), sent)
  assert.equal(await proxy.stop(), 0)
})

test('ev-node reads with a token, directly and through the proxy', { skip }, async (t) => {
  const network = await launchNetwork(t, [1])
  const node = network.node(0)
  const blobApi = `127.0.0.1:${await freePorts(1)}`
  await node.start('--blob-api', blobApi)
  const token = tokenOf(node.name)
  const args = [commandFile, 'blob-proxy', '--listen', '127.0.0.1:0', '--upstream', blobApi]
  const proxy = spawn(t, process.execPath, args, { env: { ...childEnvironment, DISEQ_TOKEN: token } })
  const [, address = ''] = await proxy.waitForOutput(/^Running: blob API at (\S+)/m)
  const rollups = [await startRollup(t, `http://${blobApi}`, token), await startRollup(t, address, token)]
  await new Client({ nodes: [{ url: node.url, token }] }).send({ namespace, data: Buffer.from('key=7') })
  for (const applied of rollups)
    await waitFor('the rollup has the transaction', async () => (await applied()).at(-1) === 7)
})
