// A network whose nodes know only a bootstrap peer. It forms, continues without that peer, and forms again from the
// addresses that each node stored.
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Client } from '../../src/client/index.ts'
import { loadConfig } from '../../src/state/home/config.ts'
import { makeHome } from '../../src/state/home/home.ts'
import { publicKeysOf, randomKeys, readKeys, writeKeys } from '../../src/state/home/keys.ts'
import { makeTestnet } from '../../src/state/home/testnet.ts'
import type { RunningNode } from '../../src/node/process/node.ts'
import { waitForMesh } from '../support/cluster.ts'
import { freePorts } from '../support/free-ports.ts'
import { startLocalNode } from '../support/local-network.ts'
import { NodeHttp } from '../support/node-http.ts'
import { tempDir } from '../support/scope.ts'

const bootstrapFolder = fileURLToPath(new URL('../../bootstrap', import.meta.url))

async function aJoinedNetwork(context: TestContext) {
  const folder = tempDir(context)
  const base = await freePorts(9)
  const home = join(folder, 'bootstrap')
  writeKeys(home, randomKeys())
  const address = `/ip4/127.0.0.1/tcp/${base + 8}/p2p/${publicKeysOf(readKeys(home)).peerId}`
  const testnet = makeTestnet(
    join(folder, 'net'),
    {
      chain: 'test',
      validators: 4,
      faultModel: 'byzantine',
      baseHttpPort: base,
      baseP2pPort: base + 4,
      bootstrap: [address],
    },
    Date.now(),
  )
  makeHome({ home, genesis: testnet.genesis, config: {} })
  // The published config, with a free port.
  copyFileSync(join(bootstrapFolder, 'config.yaml'), join(home, 'config.yaml'))
  const bootstrap = await startLocalNode(context, home, {
    p2p: `/ip4/127.0.0.1/tcp/${base + 8}`,
    http: '127.0.0.1:0',
  })
  const startAll = async () => {
    const nodes = await Promise.all(testnet.nodes.map((node) => startLocalNode(context, node.home)))
    const apis = nodes.map(({ httpAddress }, index) => new NodeHttp(`node${index}`, httpAddress))
    await waitForMesh(apis, apis)
    return nodes
  }
  return { bootstrap, startAll }
}

test('a network forms through its bootstrap peer, goes on after its death and remembers its peers', async (context) => {
  const { bootstrap, startAll } = await aJoinedNetwork(context)
  const nodes = await startAll()
  const send = async (node: RunningNode | undefined, text: string) => {
    const client = new Client({ nodes: [node?.httpAddress ?? ''] })
    const [state] = await client.send([{ data: new TextEncoder().encode(text) }], { isFinalAwaited: true })
    return state?.state
  }
  assert.equal(await send(nodes[0], 'with it'), 'final')
  // The bootstrap peer follows the chain too.
  assert.equal(await send(bootstrap, 'through it'), 'final')

  await bootstrap.stop()
  assert.equal(await send(nodes[1], 'without it'), 'final')

  for (const node of nodes) await node.stop()
  const again = await startAll()
  assert.equal(await send(again[2], 'from memory'), 'final')
})

test('the notes name files and options that are there', () => {
  const notes = readFileSync(join(bootstrapFolder, 'README.md'), 'utf8')
  for (const [, name = ''] of notes.matchAll(/^\| `([a-z.]+)` \|/gm))
    readFileSync(join(bootstrapFolder, name))
  const config = loadConfig({ home: bootstrapFolder, flags: {}, env: {} })
  assert.equal(config.http.host, '127.0.0.1')
})
