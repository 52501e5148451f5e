// Messages become final in the order in which one node acknowledged them, through every entry point, on real processes.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Client } from '../../src/client/index.ts'
import { type BlobJson, BlobClient, blobNamespace, blobOf, requestOf } from '../support/blob-client.ts'
import { waitForMesh } from '../support/cluster.ts'
import { isLong } from '../support/extent.ts'
import { freePorts } from '../support/free-ports.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

const allTransactions = readFileSync(
  new URL('../data/ethereum-mainnet-transactions.hex', import.meta.url),
  'utf8',
)
  .split('\n')
  .filter((line) => line !== '')
const transactions = isLong ? allTransactions : allTransactions.slice(0, 400)
const digits = [...'123456789']

function signal(name: 'SIGSTOP' | 'SIGCONT', ...nodes: readonly NodeProcess[]): void {
  for (const node of nodes) process.kill(node.pid ?? assert.fail(`${node.name} is not running`), name)
}

/** Data of a namespace's messages in the chain's order, once there are `count` of them. */
async function finalData(node: NodeProcess, namespace: string | undefined, count: number): Promise<Buffer[]> {
  const client = new Client({ nodes: [node.url] })
  const found: Buffer[] = []
  let height = 1
  await waitFor(`${node.name} has ${count} final messages in ${namespace}`, async () => {
    for (let block = await client.block(height); block !== undefined; block = await client.block(++height))
      for (const each of block.messages) if (each.namespace === namespace) found.push(Buffer.from(each.data))
    return found.length >= count
  })
  return found
}

async function assertDigits(node: NodeProcess, namespace: string | undefined): Promise<void> {
  assert.deepEqual((await finalData(node, namespace, digits.length)).map(String), digits, namespace)
}

test('messages become final in the order in which they were sent', async (t) => {
  const network = await TestNetwork.make(t)
  const [first, second, third, fourth] = network.nodes as [NodeProcess, NodeProcess, NodeProcess, NodeProcess]
  const follower = await network.addFollower(first)
  const blobAddress = `127.0.0.1:${await freePorts(1)}`
  await Promise.all(
    network.nodes.map((node) => node.start(...(node === first ? ['--blob-api', blobAddress] : []))),
  )
  await waitForMesh(network.nodes, network.nodes)

  await t.test('through each entry point of a node, while the other validators are paused', async () => {
    const client = new Client({ nodes: [first.url] })
    const rollup = blobNamespace('rollup')
    // Each call is a batch of its own, and the fifth blob is sent in pieces.
    const blobs = digits.map((digit) => blobOf(rollup, digit === '5' ? digit.repeat(300_000) : digit))
    signal('SIGSTOP', second, third, fourth)
    const submitted = fetch(`http://${blobAddress}`, {
      method: 'POST',
      body: `[${blobs.map((blob, at) => requestOf('blob.Submit', [[blob]], at))}]`,
    })
    try {
      for (const digit of digits) {
        await client.send({ data: Buffer.from(digit), namespace: 'v1' })
        const line = JSON.stringify({ data: btoa(digit), namespace: 'lines' })
        assert.equal(
          (await first.post('/v1/messages', line, { 'content-type': 'application/x-ndjson' })).status,
          202,
        )
        assert.equal(
          (await first.post('/schedule', { data: [...Buffer.from(digit)], timestamp: 0 })).status,
          200,
        )
      }
    } finally {
      signal('SIGCONT', second, third, fourth)
    }
    for (const namespace of ['v1', 'lines', undefined]) await assertDigits(first, namespace)
    const heights = ((await (await submitted).json()) as { result: number }[]).map(({ result }) => result)
    const read: string[] = []
    for (const height of new Set(heights.toSorted((a, b) => a - b)))
      for (const { data } of await new BlobClient(`http://${blobAddress}`).call<BlobJson[]>(
        'blob.GetAll',
        height,
        [rollup],
      ))
        read.push(atob(data).charAt(0))
    assert.deepEqual(read, digits)
  })

  await t.test('across a client’s failover while no block can be made, with a group among them', async () => {
    const client = new Client({ nodes: [second.url, third.url] })
    const messages = digits.map((digit) => ({ data: Buffer.from(digit), namespace: 'failover' }))
    signal('SIGSTOP', first, fourth)
    try {
      await client.send(messages.slice(0, 1))
      await client.send(messages.slice(1, 3), { isGroup: true })
      // The node that takes over has heard of the first messages, and probably not of these.
      signal('SIGSTOP', third)
      for (const message of messages.slice(3, 6)) await client.send(message)
      await second.kill()
      signal('SIGCONT', third)
      for (const message of messages.slice(6)) await client.send(message)
    } finally {
      signal('SIGCONT', first, third, fourth)
    }
    await assertDigits(third, 'failover')
  })

  await t.test('real transactions, one by one through a follower, while validators fail', async () => {
    const client = new Client({ nodes: [follower.url] })
    const starts = [second.start()]
    // Keyed by the percentage of transactions sent.
    const faults = new Map<number, () => unknown>([
      [20, () => Promise.all(starts)],
      [25, () => signal('SIGSTOP', first)],
      [30, () => signal('SIGSTOP', third)],
      [45, () => signal('SIGCONT', first, third)],
      [55, () => fourth.kill()],
      [65, () => signal('SIGSTOP', second)],
      [70, () => starts.push(fourth.start())],
      [90, () => signal('SIGCONT', second)],
    ])
    for (const [at, hex] of transactions.entries()) {
      const percent = Math.floor((100 * at) / transactions.length)
      await faults.get(percent)?.()
      faults.delete(percent)
      await client.send({ data: Buffer.from(hex, 'hex'), namespace: 'ethereum' })
    }
    await Promise.all(starts)
    const final = await finalData(follower, 'ethereum', transactions.length)
    assert.equal(faults.size, 0)
    assert.deepEqual(
      final.map((data) => transactions.indexOf(data.toString('hex'))),
      [...transactions.keys()],
    )
    // The killed node has come back with its own copies.
    await assertDigits(follower, 'failover')
  })
})
