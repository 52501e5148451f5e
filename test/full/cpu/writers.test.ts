// Ordering and failover (protocol O5): one table of cases, which the TypeScript client and the Python client both pass.
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { lacksPythonClient } from '../../support/python.ts'
import { Random } from '../../support/random.ts'
import { testSeed } from '../../support/seed.ts'
import { pythonWriters, typeScriptWriter, type Writer } from '../../support/writers/clients.ts'
import { type Fault, ModelNetwork } from '../../support/writers/model-network.ts'

interface Case {
  readonly title: string
  /** What the client is given; by default all three nodes. */
  readonly addresses?: 'one' | 'two' | 'balancer'
  readonly busyTimeoutMs?: number
  readonly play: (client: Writer, network: ModelNetwork) => Promise<void>
}

const full = { status: 503, code: 'pool-full', retryAfter: 1 }
const overQuota = (retryAfter: number) => ({ status: 429, code: 'over-quota', retryAfter })
const requestsOf = ({ nodes }: ModelNetwork) => nodes.map(({ requests }) => requests)

/** Sends each message by itself, and expects it to be accepted as new. */
async function sendEach(client: Writer, ...texts: string[]): Promise<void> {
  for (const text of texts) assert.deepEqual(await client.send(text), [false], text.slice(0, 12))
}

const failures: Readonly<Record<string, Fault>> = {
  'is down': 'down',
  'is frozen': 'frozen',
  'has a stalled disk': 'stalled',
  'denies access': 'denies',
  'fails internally': { status: 500, code: 'internal' },
  'reaches no validator': { status: 503, code: 'no-validator' },
  'has no quota for an hour': overQuota(3_600),
}

const cases: readonly Case[] = [
  ...Object.entries(failures).map(
    ([words, fault]): Case => ({
      title: `when a node ${words}, the next one first gets what is not final, and the client stays there`,
      play: async (client, network) => {
        const [first] = network.nodes
        await sendEach(client, '1', '2', '3')
        network.finalize(first, 1)
        first.fault = fault
        const startedAt = performance.now()
        await sendEach(client, '4')
        assert.ok(performance.now() - startedAt < 15_000, 'it does not wait for a timeout')
        first.fault = undefined
        await sendEach(client, '5')
        assert.deepEqual(requestsOf(network), [['1', '2', '3'], ['2 3', '4', '5'], []])
      },
    }),
  ),
  {
    title: 'a client stays with a node that is only slow',
    play: async (client, network) => {
      network.nodes[0].fault = 'slow'
      await sendEach(client, '1')
      assert.deepEqual(requestsOf(network), [['1'], [], []])
    },
  },
  {
    title: 'a message whose reply is lost is final once, and is not reported as a duplicate',
    play: async (client, network) => {
      const [first, second] = network.nodes
      await sendEach(client, '1')
      assert.deepEqual(await client.send('1'), [true])
      first.fault = 'loses-reply'
      second.heard.add('2')
      await sendEach(client, '2', '3')
      for (const node of [second, first]) network.finalize(node)
      assert.deepEqual(network.chain, ['1', '2', '3'])
    },
  },
  {
    title: 'a node that failed gets everything again when the client returns to it',
    addresses: 'two',
    play: async (client, { nodes: [first, second] }) => {
      await sendEach(client, '1')
      first.fault = 'down'
      await sendEach(client, '2')
      Object.assign(first, { fault: undefined, queue: [] })
      second.fault = 'down'
      await sendEach(client, '3')
      assert.deepEqual(first.queue, ['1', '2', '3'])
    },
  },
  {
    title: 'a failover resends no message that has expired, or that a pruned node may have sequenced',
    play: async (client, { nodes: [first, second, third] }) => {
      await client.sendMany([{ text: 'expired', expiresAt: 9 }, { text: 'in time', expiresAt: 10 }, 'heard'])
      second.status = { finalHeight: 9 }
      first.fault = 'down'
      await sendEach(client, 'new')
      assert.deepEqual(second.queue, ['in time', 'heard', 'new'])
      third.heard.add('heard')
      // An era of 5 ms.
      third.status = { finalHeight: 9, firstHeight: 2, eraBlocks: 1 }
      second.fault = 'frozen'
      await sendEach(client, 'last')
      assert.deepEqual(third.queue, ['heard', 'last'])
    },
  },
  {
    title: 'a group is resent as a group, once the next node no longer has it pending',
    play: async (client, network) => {
      const [first, second] = network.nodes
      await client.sendGroup(['1', '2'])
      await sendEach(client, '3')
      await client.sendGroup(['4', '5'])
      second.heard.add('1').add('2')
      first.fault = 'down'
      let askedCount = 0
      second.onAsked = () => ++askedCount === 2 && network.finalize(first, 2)
      await sendEach(client, '6')
      assert.deepEqual(second.requests.slice(-3), ['3', '[4 5]', '6'])
      network.finalize(second)
      assert.equal(network.chain.join(' '), '1 2 3 4 5 6')
    },
  },
  {
    title: 'messages that are too old to resend are awaited first',
    play: async (client, network) => {
      const [first, second] = network.nodes
      await sendEach(client, ...['1', '2', '3'].map((name) => name.padEnd(9_000_000)))
      first.fault = 'down'
      second.heard.add('1')
      let askedCount = 0
      second.onAsked = () => ++askedCount === 3 && network.finalize(first, 1)
      await sendEach(client, '4')
      network.finalize(second)
      assert.deepEqual(network.chain, ['1', '2', '3', '4'])
    },
  },
  {
    title: 'an invalid message goes to no other node, and ends an import after the messages before it',
    play: async (client, network) => {
      assert.equal(await client.send('invalid'), 'refused')
      assert.equal(await client.sendMany(['1', '2', '3', 'invalid', '4']), 'refused')
      assert.deepEqual(
        network.nodes.map(({ queue }) => queue),
        [['1', '2', '3'], [], []],
      )
    },
  },
  {
    title: "an import keeps its order in requests below a proxy's limit",
    play: async (client, { nodes: [first] }) => {
      await client.sendMany(['1', '2', '3', '4', '5'].map((name) => name.padEnd(300_000)))
      assert.equal(first.requests.join(' '), '1 2 3 4 5')
      assert.equal(Math.max(...first.requests.map((names) => names.split(' ').length)), 2)
    },
  },
  ...Object.entries({ full, throttling: overQuota(1) }).map(
    ([word, fault]): Case => ({
      title: `a client waits as long as a ${word} node asks it to`,
      addresses: 'one',
      play: async (client, { nodes: [node] }) => {
        const startedAt = performance.now()
        Object.assign(node, { fault, onAsked: () => Object.assign(node, { fault: undefined }) })
        await sendEach(client, '1')
        assert.ok(performance.now() - startedAt >= 990)
        assert.deepEqual(node.requests, ['1'])
      },
    }),
  ),
  {
    title: 'a call fails with the cause that all nodes have in common, and a later one succeeds',
    busyTimeoutMs: 0,
    play: async (client, { nodes }) => {
      const outcomes = [
        ['down', 'unavailable'],
        ['denies', 'denied'],
        [full, 'busy'],
        [overQuota(9), 'busy'],
      ] as const
      for (const [fault, outcome] of outcomes) {
        for (const node of nodes) node.fault = fault
        assert.equal(await client.send('1'), outcome)
      }
      nodes[1].fault = undefined
      await sendEach(client, '1')
    },
  },
  {
    title: 'a refusal is reported without waiting for another node that is down',
    addresses: 'two',
    busyTimeoutMs: 600_000,
    play: async (client, { nodes: [first, second] }) => {
      await sendEach(client, '1')
      first.fault = 'down'
      second.fault = 'denies'
      assert.equal(await client.send('2'), 'denied')
    },
  },
  {
    title: 'a client outlasts a restart of its only node, but does not wait for one that it never reached',
    addresses: 'one',
    play: async (client, { nodes: [node] }) => {
      node.fault = 'down'
      assert.equal(await client.send('1'), 'unavailable')
      node.fault = undefined
      await sendEach(client, '1')
      node.fault = 'down'
      setTimeout(() => Object.assign(node, { fault: undefined }), 600)
      await sendEach(client, '2')
      assert.deepEqual([...new Set(node.queue)], ['1', '2'])
    },
  },
  {
    title: 'another node behind a load balancer gets a message only when the earlier ones are final',
    addresses: 'balancer',
    play: async (client, network) => {
      const [first, second] = network.nodes
      await sendEach(client, '1', '2')
      network.balanced = 1
      second.heard.add('1').add('2')
      second.onAsked = () => network.finalize(first)
      await sendEach(client, '3')
      network.finalize(second)
      assert.deepEqual([network.chain, second.requests], [['1', '2', '3'], ['3']])
    },
  },
  ...(['drops', undefined] as const).map(
    (fault): Case => ({
      title: `a wait resends to another node when the first ${fault ? 'drops messages' : 'is cut off'}`,
      play: async (client, network) => {
        const [first, second, third] = network.nodes
        first.fault = fault
        second.fault = 'down'
        third.onAsked = () => network.finalize(third)
        await sendEach(client, '1', '2')
        assert.equal(await client.wait('2'), 'final')
        await sendEach(client, '3')
        assert.deepEqual([network.chain, third.queue], [['1', '2'], ['3']])
      },
    }),
  ),
  {
    title: 'a wait does not move the client to a node that is not ready',
    addresses: 'two',
    play: async (client, network) => {
      network.nodes[1].status = { isReady: false }
      await sendEach(client, '1')
      assert.equal(await client.wait('1', 7_000), 'timeout')
      await sendEach(client, '2')
      assert.deepEqual(requestsOf(network), [['1', '2'], ['1'], []])
    },
  },
  {
    title: 'acknowledged messages keep their order through random failures, whichever node wins a block',
    busyTimeoutMs: 0,
    play: async (client, network) => {
      const random = new Random(testSeed)
      const anyNode = () => random.pick(network.nodes) ?? assert.fail()
      const acknowledged: string[] = []
      for (let step = 0; step < 150; step++) {
        const faults = ['down', full, 'loses-reply', 'denies', undefined, undefined, undefined] as const
        if (random.chance(0.5)) anyNode().fault = random.pick(faults)
        if (random.chance(0.4)) network.finalize(anyNode(), random.below(4))
        if (Array.isArray(await client.send(`${step}`))) acknowledged.push(`${step}`)
      }
      for (const node of random.shuffled(network.nodes)) network.finalize(node)
      assert.ok(acknowledged.length > 50)
      assert.deepEqual(
        network.chain.filter((name) => acknowledged.includes(name)),
        acknowledged,
      )
    },
  },
]

const skip = lacksPythonClient()
const languages = { TypeScript: typeScriptWriter, Python: skip ? undefined : pythonWriters({ after }) }

describe('ordering and failover', { concurrency: 12 }, () => {
  for (const { title, addresses = 'all', busyTimeoutMs = 20_000, play } of cases)
    for (const [name, writerOf] of Object.entries(languages))
      test(`${name}: ${title}`, { skip: !writerOf && skip, timeout: 90_000 }, async (t) => {
        const network = new ModelNetwork()
        const { nodes, balancer } = await network.listen(t)
        const given = { one: nodes.slice(0, 1), two: nodes.slice(0, 2), balancer: [balancer], all: nodes }
        await play(writerOf?.({ nodes: given[addresses], busyTimeoutMs }) ?? assert.fail(), network)
      })
})
