// Runs a validator's home twice. This mistake can convict an honest validator.
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { loadConfig } from '../../../src/home/config.ts'
import { createLogger } from '../../../src/node/log.ts'
import { type RunningNode, startNode } from '../../../src/node/node.ts'
import { freePorts } from '../../support/free-ports.ts'
import { aLocalNetwork, until, untilReady } from '../../support/local-network.ts'

test('of two nodes with one key one stops signing, says so, and stays silent over a restart', {
  timeout: 240_000,
}, async (context) => {
  let copy: RunningNode | undefined
  // Hooks run in the order of these calls, and the network's removes the home of the copy.
  context.after(() => copy?.stop())
  const network = await aLocalNetwork(context)
  await network.stop(2)
  const home = join(network.folder, 'copy')
  cpSync(network.testnet.nodes[2]?.home ?? '', home, { recursive: true })
  const port = await freePorts(2)
  const flags = { logLevel: 'silent', http: `127.0.0.1:${port}`, p2p: `/ip4/127.0.0.1/tcp/${port + 1}` }
  const config = loadConfig({ home, flags, env: {} })
  const startCopy = () => startNode({ home, config, log: createLogger(config) })
  copy = await startCopy()
  await network.start(2)
  const addresses = [copy.httpAddress, network.addresses[2] ?? '']
  await Promise.all(addresses.map(untilReady))

  const codes = async () => {
    const statuses = await Promise.all(addresses.map((address) => new Client({ nodes: [address] }).status()))
    return statuses.map(({ signing }) => signing?.code)
  }
  const others = new Client({ nodes: network.addresses.filter((_, index) => index !== 2) })
  let sent = 0
  await until(async () => {
    await others.send([{ data: new TextEncoder().encode(`message ${sent++}`) }], { isFinalAwaited: true })
    return (await codes()).includes('used-elsewhere')
  })

  const isCopySilent = (await codes())[0] === 'used-elsewhere'
  if (isCopySilent) {
    await copy.stop()
    copy = await startCopy()
  } else {
    await network.stop(2)
    await network.start(2)
  }
  assert.equal((await codes())[isCopySilent ? 0 : 1], 'used-elsewhere')
  const silent = addresses[isCopySilent ? 0 : 1] ?? ''
  const metrics = await (await fetch(`${silent}/metrics`)).text()
  assert.match(metrics, /^diseq_node_key_used_elsewhere 1$/m)
  assert.match(metrics, /^diseq_node_signing 0$/m)
})
