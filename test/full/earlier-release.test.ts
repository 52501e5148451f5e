// Nodes of an earlier release and of this one make one network: operators upgrade theirs one after another.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Answers, PeerStatus, RequestName } from '../../src/core/codec/index.ts'
import { Network, type NetworkHandler } from '../../src/node/network/index.ts'
import { softwareVersion } from '../../src/node/process/version.ts'
import type { BlockId, Genesis, PeerId } from '../../src/core/types/index.ts'
import { aMessage } from '../support/chain-builder.ts'
import { assertOneSequence, type BlockSummary, heightOf, isSettled, sighting } from '../support/chains.ts'
import { commandFile } from '../support/command.ts'
import { testWithLastRelease } from '../support/programs/earlier-release.ts'
import { makeEraHome } from '../support/era-home.ts'
import { fixedSets } from '../support/fixed-sets.ts'
import { lightLoad, startLoad } from '../support/load.ts'
import { aNodeProcess, type NodeProcess } from '../support/node-process.ts'
import { TestNetwork } from '../support/processes.ts'
import { defer, tempDir, type TestScope } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'

const programOf = (release: string) => join(release, 'src', 'cli', 'main.ts')

testWithLastRelease(
  'two old and two new nodes make blocks, and upgrade one after another',
  async (t, release) => {
    const network = await TestNetwork.make(t, { protocol: 1 })
    const [first, second, third, fourth] = network.nodes as [
      NodeProcess,
      NodeProcess,
      NodeProcess,
      NodeProcess,
    ]
    for (const node of [first, second]) node.program = programOf(release)
    const accounts = 'anonymousClients: { bytesPerDay: 1TB, read: all }\nanonymousPeers: { bytesPerDay: 0 }\n'
    for (const { home } of network.nodes) writeFileSync(join(home, 'accounts.yaml'), accounts)
    await network.start()
    const load = startLoad(() => network.running, lightLoad)
    for (const validator of [0, 1, 2, 3]) {
      const isLedByIt = ({ header }: BlockSummary) => header.leader === validator
      await waitFor(`node ${validator} leads`, sighting(first, 1, isLedByIt))
    }

    const versionsAt = async (node: NodeProcess) =>
      (await (await fetch(`${node.url}/v1/validators`)).json()).validators
        .map(({ version }) => version)
        .join()
    const own = softwareVersion()
    const { version: old } = JSON.parse(readFileSync(join(release, 'package.json'), 'utf8'))
    await waitFor(
      'each release is seen',
      async () => (await versionsAt(third)) === [old, old, own, own].join(),
    )

    // Each comes back when only the two of the other release have the blocks that it missed. Meanwhile every block
    // needs the votes of all three others.
    for (const [late, other, giver] of [
      [fourth, third, first],
      [first, second, third],
    ] as const) {
      await late.stop()
      const missedAt = await heightOf(giver)
      await waitFor('blocks are missed', async () => (await heightOf(giver)) >= missedAt + 10)
      await other.stop()
      const height = await heightOf(giver)
      await late.start()
      await waitFor('it has caught up', async () => (await heightOf(late)) >= height)
      await waitFor('the three make blocks', async () => (await heightOf(late)) >= height + 3)
      await other.start()
    }

    for (const node of [first, second]) {
      await node.stop()
      node.program = commandFile
      await node.start()
      const height = await heightOf(third)
      await waitFor('it goes on with its home', async () => (await heightOf(node)) >= height + 3)
    }
    await waitFor(
      'all are seen to be new',
      async () => (await versionsAt(third)) === Array(4).fill(own).join(),
    )
    await load.stop()
    await waitFor('all have all', () => isSettled(network.nodes, 1))
    await assertOneSequence(network.nodes, load.accepted)
  },
)

testWithLastRelease('old and new nodes read the same replies of each other', async (t, release) => {
  const folder = tempDir(t)
  const nodes: NodeProcess[] = []
  // Only chains with eras have all kinds of replies.
  const height = 150
  /** The blocks before the new plan is in force. */
  const planned = 3
  const { chain } = await makeEraHome(join(folder, 'current'), {
    ...{ eraBlocks: 8_192, height },
    messagesOf: (at) => (at % 10 === 0 ? [aMessage(`of block ${at}`)] : []),
  })
  const { genesis } = chain
  for (const [name, program] of [
    ['current', commandFile],
    ['earlier', programOf(release)],
  ] as const) {
    const config = { statusIntervalMs: 500, bootstrap: nodes.map(({ p2pAddress }) => p2pAddress) }
    const node = await aNodeProcess(t, { home: join(folder, name), genesis, config })
    node.program = program
    nodes.push(node)
    await node.start()
    await waitFor(`${name} has the chain`, async () => (await heightOf(node)) === height)
  }

  const askers = [Network, (await import(join(release, 'src', 'network', 'index.ts'))).Network]
  const replies: Awaited<ReturnType<typeof repliesTo>>[] = []
  for (const Asker of askers)
    for (const node of nodes) {
      const asker = await anOutsider(t, { Asker, genesis, node })
      const own = statusOf(genesis)
      const all = await repliesTo(own, (name, request) => asker.ask(peerOf(node), name, request))
      // All kinds of byte arrays become one.
      replies.push(structuredClone(all))
    }
  const [one = assert.fail()] = replies
  assert.equal(one.status.finalHeight, height)
  assert.deepEqual([one.blocks.length, one.batches.length, one.ids.length], [height, 16, height - planned])
  assert.equal(one.sets.links.length, 1)
  assert.deepEqual(one.view, [])
  for (const other of replies.slice(1)) assert.deepEqual(other, one)
})

const peerOf = ({ p2pAddress }: NodeProcess) => p2pAddress.slice(p2pAddress.lastIndexOf('/') + 1) as PeerId

/** Asks everything that a node asks its peers. */
async function repliesTo(own: PeerStatus, ask: (name: RequestName, request: unknown) => never) {
  const all = async (records: AsyncIterable<object>) => {
    const list: object[] = []
    for await (const record of records) list.push(record)
    return list
  }
  const status = await ask('status', own)
  const { finalHeight } = status
  const blocks = await all(ask('blocks', { from: 1, count: 256 }))
  const wanted = blocks.flatMap(({ batches }) => batches.map(({ id }) => id))
  const holding = { height: finalHeight + 1, view: 0, commitments: [], views: [] }
  return {
    status: { finalHeight, finalBlockId: status.finalBlockId },
    blocks,
    batches: await ask('batches', { wanted, pushed: [] }),
    ids: await all(ask('ids', { from: finalHeight, count: 256 })),
    sets: await ask('sets', 0),
    // Each node is a follower, so it holds nothing above its tip.
    view: await ask('view', { holding, pushed: [] }),
  }
}

const statusOf = ({ hash }: Genesis): PeerStatus => ({
  genesisHash: hash,
  finalHeight: 0,
  finalBlockId: hash as unknown as BlockId,
  holding: { height: 1, view: 0, commitments: [], views: [] },
})

/** A peer without a chain that is connected to one node. */
async function anOutsider(
  test: TestScope,
  options: { readonly Asker: typeof Network; readonly genesis: Genesis; readonly node: NodeProcess },
) {
  const { genesis, node } = options
  const silent = () => undefined
  const status = () => statusOf(genesis)
  const network = new options.Asker({
    genesis,
    sets: fixedSets(genesis),
    identitySeed: randomBytes(32),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    bootstrap: [node.p2pAddress],
    handler: {
      onFrame: silent,
      onAhead: silent,
      heightWindow: () => ({ final: 0 }),
      status,
      answers: { status } as Partial<Answers> as Answers,
      onPushed: silent,
      onPeerStatus: silent,
      loadPeers: async () => [],
      savePeers: async () => undefined,
      log: { debug: silent, info: silent, warn: silent, error: silent },
    } satisfies NetworkHandler,
  })
  defer(test, () => network.stop())
  await network.start()
  await waitFor('the node greets it', () => network.chainPeers().includes(peerOf(node)))
  return network
}
