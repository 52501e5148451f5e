// One validator, one signer, three nodes. The validator's vote is needed for every block, because another one is down.
// The node that signs is killed again and again. test/full/simulation/standby.test.ts checks how long a failover takes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { heightOf } from '../support/chains.ts'
import { startLoad } from '../support/load.ts'
import type { NodeProcess } from '../support/node-process.ts'
import { TestNetwork } from '../support/processes.ts'
import { SignatureLedger } from '../support/signature-ledger.ts'
import { SignerProcess } from '../support/signer-process.ts'
import { waitFor } from '../support/wait.ts'
import { WireListener } from '../support/wire-listener.ts'

const takeovers = 3

test('a second node takes over after the first was killed, and nothing is signed twice', async (t) => {
  const network = await TestNetwork.make(t)
  const [first, witness, other] = network.nodes as [NodeProcess, NodeProcess, NodeProcess]
  const [second, third] = [await network.addFollower(witness), await network.addFollower(other)]
  const signer = new SignerProcess(t, first.home)
  await signer.start()
  const ours = [first, second, third]
  const start = (node: NodeProcess) => node.start('--signer', signer.socket)
  await Promise.all([...ours.map(start), witness.start(), other.start()])
  const ledger = new SignatureLedger()
  const others = [witness, other]
  const heard = { genesis: network.genesis, nodes: others, running: others }
  const listener = await WireListener.join(t, heard, ledger)
  const load = startLoad(() => others, { perSecond: 10 })
  // From height 17 on the validator that is down leads last, and costs no view any more.
  await waitFor('blocks are made', async () => (await heightOf(witness)) >= 24, { timeoutMs: 600_000 })

  const codeOf = async (node: NodeProcess) => {
    if (!node.isRunning) return 'down'
    const { signing } = await node.json<{ signing: { code: string } }>('/v1/status')
    return signing.code
  }
  await waitFor('the others know all three as nodes of the validator', async () => {
    const { peers } = await witness.json<{ peers: { validator: number | null }[] }>('/v1/peers')
    return peers.filter(({ validator }) => validator === 0).length === ours.length
  })
  let restarted = Promise.resolve()
  for (let round = 0; round < takeovers; round++) {
    const active = await waitFor('one signs and another stands by', async () => {
      const codes = await Promise.all(ours.map((node) => codeOf(node).catch(() => 'starts')))
      return codes.includes('stands-by') && ours[codes.indexOf('signing')]
    })
    await active.kill()
    const height = await heightOf(witness)
    // One more block may have had all its votes.
    await waitFor('the chain goes on', async () => (await heightOf(witness)) >= height + 2)
    await restarted
    restarted = start(active)
  }
  await restarted
  await load.stop()
  ledger.addRecordOf(signer.home, 0)
  assert.deepEqual(ledger.conflicts, [])
  listener.assertHeard()
  assert.ok(ledger.hasSigned({ validator: 0, kind: 'finalize', from: 3 }))
})
