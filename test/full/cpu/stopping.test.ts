// O6 in a whole node: it publishes what it has acknowledged before it stops. Whether a peer still reads that is a race with the
// closing connections, which handover repairs at the next start. The nodes run in this process, so that mutants reach them.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { Gossip } from '../../../src/node/network/gossip/gossip.ts'
import { Network } from '../../../src/node/network/index.ts'
import { aLocalNetwork, startLocalNode } from '../../support/local-network.ts'
import { diseq } from '../../support/operators.ts'
import { waitFor } from '../../support/wait.ts'

test('a stopping validator hands its logged messages to its peers', async (t) => {
  const network = await aLocalNetwork(t, { validators: 1, flags: { batchMaxDelayMs: '10000' } })
  // After this batch, no other is due.
  await network.finalize('first', 0)
  const { publish } = Network.prototype
  const published: string[] = []
  t.mock.method(Network.prototype, 'publish', function (this: Network, frame, withinMs) {
    const isRunning = this.addresses().length > 0
    if (frame.kind === 'batch' && isRunning) published.push(...frame.batch.messageIds)
    publish.call(this, frame, withinMs)
  })
  const [sent] = await network.client.send([{ data: Buffer.from('logged') }])
  assert.deepEqual(published, [])
  await network.stop(0)
  assert.ok(published.includes(sent.id))
})

test('a stopping validator hands its logged messages to its sentry, which only gossip reaches', async (t) => {
  const starts = [t.mock.method(Gossip.prototype, 'start'), t.mock.method(Network.prototype, 'start')]
  const network = await aLocalNetwork(t, { validators: 1, flags: { batchMaxDelayMs: '10000' } })
  const { genesis } = homePaths(network.testnet.nodes[0]?.home ?? '')
  const home = join(network.folder, 'sentry')
  const bootstrap = network.running(0).p2pAddresses[0] ?? ''
  const ports = ['--http', '127.0.0.1:0', '--p2p', '/ip4/127.0.0.1/tcp/0', '--bootstrap', bootstrap]
  assert.equal((await diseq(['init', '--home', home, '--genesis', genesis, ...ports])).code, 0)
  const { httpAddress, p2pAddresses } = await startLocalNode(t, home)
  await new Client({ nodes: [httpAddress] }).send([{ data: Buffer.from('joined') }], { isFinalAwaited: true })
  const [gossip, validator] = starts.map(({ mock }) => mock.calls[0].this) as [Gossip, Network]
  await waitFor('the sentry has subscribed', () => gossip.areFollowing(p2pAddresses[0].split('/').slice(-1)))
  await network.finalize('first', 0)
  // From here on, only the stop empties the queue.
  await waitFor('an empty queue', () => gossip.queuedBytes === 0)
  t.mock.method(gossip, 'publish', (channel, bytes) =>
    Gossip.prototype.publish.call(gossip, channel, bytes, 600_000),
  )
  const data = Buffer.alloc(20_000)
  await network.client.send([{ data }])
  // This counts a frame once for each recipient, and the sentry is the only peer.
  const sentBytes = () => validator.counters().gossip_bytes_out ?? 0
  assert.ok(sentBytes() < data.length)
  await network.stop(0)
  assert.ok(sentBytes() > data.length)
})
