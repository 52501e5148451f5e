// Work of a validator for a block, in counts that do not depend on the machine: packets to the other validators,
// signature checks, and frames that had come before.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { test } from 'node:test'
import { loadConfig } from '../../src/home/config.ts'
import { makeHome } from '../../src/home/home.ts'
import { createLogger } from '../../src/node/log.ts'
import { type RunningNode, startNode } from '../../src/node/node.ts'
import { freePorts } from '../support/free-ports.ts'
import { aLocalNetwork, type LocalNetwork, until } from '../support/local-network.ts'

const measuredBlocks = 20
const measurementsMax = 10
const counters = {
  blocks: /^diseq_chain_blocks_total\{way="voting"\} (\d+)/m,
  packets: /^diseq_network_events_total\{event="direct_packets_out"\} (\d+)/m,
  checks: /^diseq_network_signatures_verified_total (\d+)/m,
  again: /^diseq_network_events_total\{event="frames_in_again"\} (\d+)/m,
}
type Counts = Record<keyof typeof counters, number>

/** No view may fail because the machine is busy. */
const patient = { viewTimeoutMs: '30000', viewTimeoutMinMs: '30000', finalizeTimeoutMs: '30000' }
/** To each of three others: a vote (a leader's with its proposal), another with the next commitment, and a batch for every
 *  second block. That makes 7.5. On a busy machine some commitments and further batches leave by themselves. */
const packetsMax = 10
/** Two votes, a commitment and at most one batch of each of three others, and their proposals: 12.75, less the votes that
 *  come after a quorum. The nodes are not all asked for their counts at the same block. */
const checksMax = 13
/** Direct streams bring each frame once. */
const againMax = 1

test('a block costs a validator few packets, checks and repeated frames, and no more with a follower', async (t) => {
  const network = await aLocalNetwork(t, { flags: patient })
  const end = keepBusy(network)
  let follower: RunningNode | undefined
  try {
    await assertCheap('alone')
    follower = await aFollower(network)
    const { httpAddress } = follower
    const newest = await heightOf(network.addresses[0])
    await until(async () => (await heightOf(httpAddress)) >= newest)
    await assertCheap('with a follower')
    assert.ok((await heightOf(httpAddress)) >= newest + measuredBlocks / 2, 'it follows')
  } finally {
    await end()
    await follower?.stop()
  }

  async function assertCheap(when: string): Promise<void> {
    const costs = await settledCosts(when)
    assert.ok(costs.packets <= packetsMax, `${costs.packets} packets ${when}`)
    assert.ok(costs.checks <= checksMax, `${costs.checks} signature checks ${when}`)
    assert.ok(costs.again <= againMax, `${costs.again} frames came again ${when}`)
  }

  /** Gossip brings copies until all direct streams are open, which may be after the first blocks. */
  async function settledCosts(when: string): Promise<Counts> {
    for (let left = measurementsMax - 1; ; left--) {
      const costs = await costsOf(network.addresses)
      t.diagnostic(`${when}: ${JSON.stringify(costs)}`)
      if (left === 0 || costs.again <= againMax) return costs
    }
  }
})

/** Starts a node without a vote. */
async function aFollower({ testnet, folder }: LocalNetwork): Promise<RunningNode> {
  const home = join(folder, 'follower')
  const port = await freePorts(2)
  const { genesis, options } = testnet
  const [first] = genesis.validators
  const bootstrap = [`/ip4/127.0.0.1/tcp/${options.baseP2pPort}/p2p/${first?.peerId}`]
  const config = { http: { host: '127.0.0.1', port }, p2p: [`/ip4/127.0.0.1/tcp/${port + 1}`], bootstrap }
  makeHome({ home, genesis, config })
  const loaded = loadConfig({ home, flags: { logLevel: 'silent' }, env: {} })
  return startNode({ home, config: loaded, log: createLogger(loaded) })
}

/** A client of each node waits for each of its messages, so every block has something. */
function keepBusy({ addresses }: LocalNetwork): () => Promise<void> {
  let isOver = false
  const send = async (address: string) => {
    while (!isOver) {
      const body = JSON.stringify({ data: randomBytes(200).toString('base64') })
      const headers = { 'content-type': 'application/json' }
      await (await fetch(`${address}/v1/messages?wait=final`, { method: 'POST', headers, body })).text()
    }
  }
  const clients = addresses.map(send)
  return async () => {
    isOver = true
    await Promise.all(clients)
  }
}

async function heightOf(address = ''): Promise<number> {
  return ((await (await fetch(`${address}/v1/status`)).json()) as { finalHeight: number }).finalHeight
}

/** Means of a block and validator. */
async function costsOf(addresses: readonly string[]): Promise<Counts> {
  const before = await countsOf(addresses)
  const end = (await heightOf(addresses[0])) + measuredBlocks
  await until(async () => (await heightOf(addresses[0])) >= end)
  const after = await countsOf(addresses)
  const blocks = after.blocks - before.blocks
  const perBlock = (name: keyof Counts) => Math.round((10 * (after[name] - before[name])) / blocks) / 10
  return { blocks, packets: perBlock('packets'), checks: perBlock('checks'), again: perBlock('again') }
}

/** Sums of all nodes. */
async function countsOf(addresses: readonly string[]): Promise<Counts> {
  const texts = await Promise.all(
    addresses.map(async (address) => (await fetch(`${address}/metrics`)).text()),
  )
  const sumOf = (line: RegExp) => texts.reduce((sum, text) => sum + Number(line.exec(text)?.[1] ?? 0), 0)
  return {
    blocks: sumOf(counters.blocks),
    packets: sumOf(counters.packets),
    checks: sumOf(counters.checks),
    again: sumOf(counters.again),
  }
}
