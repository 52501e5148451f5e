// A chain that stalls while all validators are online says what it is waiting for.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Client } from '../../src/client/index.ts'
import { Requests } from '../../src/node/network/requests/requests.ts'
import { ChainReplica, Signing } from '../../src/node/replica/index.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { waitFor } from '../support/wait.ts'

function withholding(kind: 'pool-commitment' | 'vote'): (t: TestContext) => void {
  return (t) => {
    const { signAll } = Signing.prototype
    t.mock.method(
      Signing.prototype,
      'signAll',
      async function (this: Signing, ...args: Parameters<typeof signAll>) {
        return (await signAll.apply(this, args)).filter((statement) => {
          if (statement.kind === 'vote') return kind !== 'vote' || statement.vote.validator !== 1
          return statement.kind !== kind || statement.commitment.validator !== 1
        })
      },
    )
  }
}

function losingBatches(t: TestContext): void {
  const { onFrame } = ChainReplica.prototype
  t.mock.method(
    ChainReplica.prototype,
    'onFrame',
    function (this: ChainReplica, ...args: Parameters<typeof onFrame>) {
      if (args[0].kind !== 'batch') onFrame.apply(this, args)
    },
  )
  const { ask } = Requests.prototype
  t.mock.method(Requests.prototype, 'ask', async function* (this: Requests, ...args: Parameters<typeof ask>) {
    if (args[0].name !== 'batches') yield* ask.apply(this, args)
  })
}

for (const [what, breakNetwork, expected] of [
  ["a validator's commitment", withholding('pool-commitment'), /waiting for pool commitments from node1$/],
  ["a validator's votes", withholding('vote'), /waiting for votes from node1 in view \d+$/],
  ['a batch', losingBatches, /for 1 batch from peers$/],
] as const)
  test(`a chain that lacks ${what} says so`, async (t) => {
    const network = await aLocalNetwork(t, { validators: 2 })
    breakNetwork(t)
    const clients = network.addresses.map((address) => new Client({ nodes: [address] }))
    for (const [at, client] of clients.entries()) await client.send([{ data: Uint8Array.of(at) }])
    const { now } = Date
    t.mock.method(Date, 'now', () => now() + 121_000)
    const health = await waitFor(`the alarm matches ${expected}`, async () => {
      const { alarms = [], health } = (await clients[0]?.status()) ?? {}
      const { problem = '' } = alarms.find(({ name }) => name === 'DiseqChainStalled') ?? {}
      if (!expected.test(problem)) throw new Error(problem)
      return health
    })
    assert.equal(health.state, 'halted')
    assert.match(health.sentence.replace('Waiting', 'waiting').replace(/\.$/, ''), expected)
  })
