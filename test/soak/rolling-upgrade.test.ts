// The whole way from an earlier release to this one's newest protocol, while clients keep writing.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { protocolNumber } from '../../src/core/codec/index.ts'
import { trustGenesis, verifySpans } from '../../src/proofs/index.ts'
import {
  assertOneSequence,
  hasFinalized,
  heightOf,
  isSettled,
  sighting,
  statusOf,
} from '../support/chains.ts'
import { commandFile } from '../support/command.ts'
import { startLoad } from '../support/load.ts'
import { Operators } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { testWithLastRelease } from '../support/programs/earlier-release.ts'
import { assertProven } from '../support/proven-chain.ts'
import { waitFor } from '../support/wait.ts'

testWithLastRelease(
  'validators upgrade in turn under load, switch the protocol, and lose nothing',
  async (t, release) => {
    const network = await TestNetwork.make(t)
    const earlierProgram = join(release, 'src', 'cli', 'main.ts')
    for (const node of network.nodes) node.program = earlierProgram
    await network.start()
    const first = network.node(0)
    const load = startLoad(() => network.running, { perSecond: 20 })
    const texts: string[] = []
    async function write(text: string): Promise<void> {
      const reply = await first.post('/v1/messages?wait=final', { namespace: 'log', data: btoa(text) })
      assert.equal(reply.status, 200, reply.text)
      texts.push(text)
    }

    for (const [index, node] of network.nodes.entries()) {
      await write(`before node ${index}`)
      await node.stop()
      const other = network.node((index + 1) % 4)
      const height = await heightOf(other)
      await waitFor('the others go on', async () => (await heightOf(other)) >= height + 3)
      node.program = commandFile
      await network.start([index])
      await waitFor(`node ${index} votes again`, sighting(other, height + 3, hasFinalized(index)))
    }

    const operators = new Operators(t)
    const request = await operators.propose(first, '--set', `protocol=${protocolNumber}`)
    const { code, err } = await operators.submit(request, await operators.sign(request, network.nodes), first)
    assert.equal(code, 0, err)
    await waitFor('the protocol is in force', async () => (await statusOf(first)).rules === protocolNumber)
    await write('after the switch')
    const to = (await heightOf(first)) + 40
    await waitFor('spans have closed', async () => (await heightOf(first)) >= to, { timeoutMs: 120_000 })
    await load.stop()
    await waitFor('all have all', () => isSettled(network.nodes, to))
    await assertOneSequence(network.nodes, load.accepted)

    const trust = trustGenesis((await first.get('/v1/genesis')).text)
    assert(trust.ok)
    const proven: string[] = []
    for (let from = 1; from <= to;) {
      const proof = await network
        .node(3)
        .json(`/v1/span-proofs?namespace=log&from=${from}&to=${to}&sets=true`)
      const verdict = verifySpans({ trust: trust.value, namespace: 'log', from, proof })
      assertProven(verdict)
      for (const { messages } of verdict.blocks)
        proven.push(...messages.map(({ message }) => Buffer.from(message.data).toString()))
      from = verdict.block.header.height + 1
    }
    assert.deepEqual(proven, texts)
  },
)
