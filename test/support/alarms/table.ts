// How to provoke each alert of config/prometheus/alerts.yml on real nodes. The rows of a scene share a network, and run in
// order. test/compat/alarms.test.ts runs them.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { Client, type NodeStatus } from '../../../src/client/index.ts'
import { encodeVoteBody, protocolNumber } from '../../../src/core/codec/index.ts'
import { createSigner, sha256, signingInput } from '../../../src/core/crypto/native/index.ts'
import { lastBackupPath, writeLastBackup } from '../../../src/state/home/backup/last-backup.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { readKeys } from '../../../src/state/home/keys.ts'
import { requestsNamespace } from '../../../src/state/membership/board.ts'
import { readRequestFile, requestFileOf } from '../../../src/state/membership/files.ts'
import { topicOf } from '../../../src/node/network/frames/topics.ts'
import { gossipOptions } from '../../../src/node/network/gossip/gossip-options.ts'
import { createNode } from '../../../src/node/network/transport/libp2p.ts'
import { ChainReplica, Signing } from '../../../src/node/replica/index.ts'
import type { BlockId } from '../../../src/core/types/index.ts'
import { setAccounts } from '../accounts.ts'
import { succeeds } from '../backups.ts'
import { waitForReady } from '../cluster.ts'
import { approvalOf, junkEntries } from '../consortium/dishonest-proposer.ts'
import { nodesIn, writeChain } from '../damage/homes.ts'
import { aForkedNetwork } from '../forked-network.ts'
import { aLocalNetwork } from '../local-network.ts'
import { NodeHttp, type Reply } from '../node-http.ts'
import { Operators } from '../operators.ts'
import { powerChange } from '../power-change.ts'
import { type NetworkShape, type NodeProcess, TestNetwork } from '../processes.ts'
import { defer, tempDir } from '../scope.ts'
import { addTwin } from '../twin.ts'
import { waitFor } from '../wait.ts'
import { FaultyHost } from './faulty-host.ts'

export interface Row<World> {
  readonly alert: string
  readonly when: string
  /** Brings the condition about. What it defers is undone after the row. */
  provoke?(world: World, t: TestContext): unknown
  /** For an alert that only Prometheus has: a metric shows the condition. Called after `provoke`, until it is true. */
  until?(world: World): Promise<boolean>
  /** What the node's alarm says. */
  readonly says?: RegExp
  /** An alert that would be a wrong diagnosis. */
  readonly not?: string
}

interface Scene<World extends { readonly node: NodeHttp }> {
  readonly title: string
  /** `node` is the one that is watched. */
  start(t: TestContext): Promise<World>
  readonly rows: readonly Row<World>[]
}

interface Hosted {
  readonly network: TestNetwork
  readonly node: NodeProcess
  readonly host: FaultyHost
}

const otherBlock = 'ee'.repeat(32) as BlockId

const oneValidator: Scene<Hosted> = {
  title: 'one validator',
  start: (t) => hosted(t, { powers: [1] }),
  rows: [
    {
      alert: 'DiseqRestartRequired',
      when: 'a setting changes',
      provoke: ({ node }, t) => appendToConfig(t, node, 'maxPeers: 7'),
      says: /maxPeers/,
    },
    {
      alert: 'DiseqReloadFailed',
      when: 'config.yaml becomes invalid',
      provoke: ({ node }, t) => appendToConfig(t, node, 'maxPeers: ['),
      says: /config\.yaml/,
    },
    {
      alert: 'DiseqSlowDisk',
      when: 'each sync takes 600 ms',
      provoke: ({ host, network }, t) => {
        slowSyncs(t, host, 600)
        return network.finalize('slow disk')
      },
    },
    {
      alert: 'DiseqDiskStalled',
      when: 'a sync hangs',
      provoke: ({ host, node }, t) => {
        slowSyncs(t, host, 600_000)
        return post(node)
      },
      not: 'DiseqNoQuorum',
    },
    {
      alert: 'DiseqEventLoopLag',
      when: 'the process is starved of CPU',
      // Reading the metric would reset it, so the row's own scrape has to be the next one.
      provoke: async ({ node }) => {
        for (let count = 0; count < 4; count++) await pause(node, () => sleep(800)).then(() => sleep(50))
      },
    },
    {
      alert: 'DiseqGenesisTime',
      when: 'the clock is set to an hour before the genesis',
      provoke: ({ host }) => host.setClock(-3_600_000),
      says: /the genesis time is/,
    },
    {
      alert: 'DiseqClockOff',
      when: 'the clock is set back by an hour after a block',
      provoke: async ({ host, network, node }) => {
        host.setClock(3_600_000)
        await waitFor('it is idle', async () =>
          /Last block .*(hour|\d\d minutes)/.test(await sentenceOf(node)),
        )
        await network.finalize('an hour later')
        host.setClock(0)
      },
      says: /behind the latest block time/,
    },
    {
      alert: 'DiseqNodeBehind',
      when: 'it has lost blocks that it voted for',
      provoke: async ({ node }) => {
        await node.stop()
        rmSync(homePaths(node.home).database, { recursive: true })
        await node.start()
      },
      says: /it has 0 of \d+ blocks/,
      not: 'DiseqNoQuorum',
    },
    { alert: 'DiseqNotSigning', when: 'no peer has those blocks', says: /it signed up to block/ },
  ],
}

const smallHost: Scene<{ readonly network: TestNetwork; readonly node: NodeProcess }> = {
  title: 'a validator on a small host',
  start: async (t) => {
    const preload = JSON.stringify(join(import.meta.dirname, 'small-host.cjs'))
    const NODE_OPTIONS = `--max-old-space-size=200 --max-semi-space-size=1 --expose-gc --require ${preload}`
    const network = await TestNetwork.running(t, {
      powers: [1],
      config: { scrubCpuPercent: 20 },
      environment: () => ({ NODE_OPTIONS }),
    })
    return { network, node: network.node(0) }
  },
  rows: [
    { alert: 'DiseqDiskNearlyFull', when: '1 GiB is free', says: /only 1024 MiB free/ },
    {
      alert: 'DiseqBackupFailed',
      when: 'the last backup is two days old',
      provoke: ({ node }, t) => {
        writeLastBackup(node.home, { time: Date.now() - 2 * 86_400_000, hasSucceeded: true })
        defer(t, () => rmSync(lastBackupPath(node.home)))
      },
      says: /no backup has reached the repository for 2 days/,
    },
    {
      alert: 'DiseqStorageDamaged',
      when: 'the only copy of a batch is overwritten',
      provoke: async ({ network, node }) => {
        await network.finalize(randomBytes(100_000))
        await network.finalize('later')
        const folder = join(homePaths(node.home).database, 'values')
        for (const file of readdirSync(folder).map((name) => join(folder, name)))
          writeFileSync(file, readFileSync(file).fill(0, 50_000, 50_100), { flag: 'r+' })
      },
      says: /damaged and not repaired yet/,
    },
    {
      alert: 'DiseqHeapGrows',
      when: 'it leaks',
      provoke: ({ node }) => process.kill(pidOf(node), 'SIGUSR2'),
      until: async ({ node }) => (await metric(node, 'nodejs_heap_size_used_bytes')) > 170 * 2 ** 20,
    },
    { alert: 'DiseqMemoryNearlyFull', when: 'it has leaked', says: /90% of its 200 MiB/ },
  ],
}

const fourValidators: Scene<Hosted> = {
  title: 'four validators',
  start: (t) => hosted(t, { config: { poolMaxBytes: 16 * 2 ** 20 } }),
  rows: [
    {
      alert: 'DiseqLeadersFail',
      when: 'leaders take longer to sign than a view lasts',
      provoke: ({ host, node }, t) => {
        slowSyncs(t, host, 2_000, 'signing')
        return post(node)
      },
      until: async ({ node }) => (await metric(node, 'diseq_consensus_timeouts_total{timer="view"}')) > 0,
    },
    {
      alert: 'DiseqValidatorSlow',
      when: "one validator's disk is slow",
      provoke: ({ host, node }, t) => {
        slowSyncs(t, host, 500, '/node3/')
        keepSending(t, node)
      },
      says: /node3 is slow/,
    },
    {
      alert: 'DiseqValidatorAbsent',
      when: 'one is stopped',
      provoke: async ({ network }) => {
        await network.node(3).stop()
        for (let count = 0; count < 8; count++) await network.finalize(`without node3, ${count}`)
      },
    },
    {
      alert: 'DiseqNoQuorum',
      when: 'a second one is stopped',
      provoke: ({ network }) => network.node(2).stop(),
      says: /2 of 4 voting power/,
      not: 'DiseqNodeBehind',
    },
    { alert: 'DiseqNotReady', when: 'that lasts' },
    {
      alert: 'DiseqChainStalled',
      when: 'a message has waited for two minutes',
      provoke: async ({ host, node }) => {
        await post(node)
        host.setClock(125_000)
      },
      says: /waiting for pool commitments from node2 and node3$/,
    },
    {
      alert: 'DiseqPoolNearlyFull',
      when: 'clients write until they are refused',
      provoke: ({ node }) =>
        waitFor('the pool is full', async () => (await post(node, 200_000)).text.includes('pool-full')),
    },
    {
      alert: 'DiseqSlowFinality',
      when: 'the chain resumes, and those messages have waited',
      provoke: async ({ host, network, node }) => {
        host.setClock(150_000)
        await network.start([2])
        await waitFor('the pool is empty', async () => (await statusOf(node)).pool.messageCount === 0)
      },
    },
    {
      alert: 'DiseqKeyUsedElsewhere',
      when: 'another process votes with its key',
      provoke: ({ network }) => voteWithKeyOf(network, 0, network.node(1)),
      says: /another process/,
    },
    {
      alert: 'DiseqDuplicatePeer',
      when: "another process has a peer's keys",
      provoke: async ({ network, node }) => (await addTwin(network, network.node(1), node)).start(),
      says: /peer id of node1/,
    },
    { alert: 'DiseqNodeDown', when: 'it is killed', provoke: ({ node }) => node.kill() },
  ],
}

const follower: Scene<Hosted & { readonly validator: NodeProcess }> = {
  title: 'a follower',
  start: async (t) => {
    const world = await hosted(t, { powers: [1] })
    const node = await world.network.addFollower(world.node)
    await world.network.start([1])
    return { ...world, node, validator: world.node }
  },
  rows: [
    {
      alert: 'DiseqNodeBehind',
      when: 'its disk cannot keep up',
      provoke: ({ host, validator }, t) => {
        slowSyncs(t, host, 2_500, '/node1/')
        keepSending(t, validator)
      },
      says: /\d+ blocks behind/,
      not: 'DiseqNoQuorum',
    },
    {
      alert: 'DiseqPeersMisbehave',
      when: 'a peer sends invalid frames',
      provoke: ({ network, node }, t) => sendInvalidFrames(t, node, network.genesis.chainId),
      until: async ({ node }) => (await metric(node, 'diseq_network_lowest_score')) < -20,
    },
    {
      alert: 'DiseqWritesNotAccepted',
      when: 'it has no account at the validator',
      provoke: async ({ node, validator }) => {
        await setAccounts(validator.home, { anonymousPeers: { bytesPerDay: 0 } })
        await waitForReady(node.url)
        assert.equal((await post(node)).status, 202)
      },
    },
    {
      alert: 'DiseqNoQuorum',
      when: 'its only validator is stopped',
      provoke: ({ validator }) => validator.stop(),
      says: /not connected to any validator/,
    },
  ],
}

const synchronous: Scene<{ readonly node: NodeProcess; readonly other: NodeProcess }> = {
  title: 'two synchronous validators, one of them permissioned',
  start: async (t) => {
    const network = await TestNetwork.running(t, {
      powers: [1, 1],
      faultModel: 'synchronous',
      deltaMs: 4_000,
      environment: (index) => (index === 0 ? { DISEQ_PERMISSIONED: 'on' } : {}),
    })
    return { node: network.node(0), other: network.node(1) }
  },
  rows: [
    { alert: 'DiseqPeerOpen', when: 'the other is not', says: /node1$/ },
    {
      alert: 'DiseqValidatorOpen',
      when: 'only one has accounts',
      provoke: ({ node }) => setAccounts(node.home, { anonymousClients: { bytesPerDay: 1e9, read: 'all' } }),
      says: /node1$/,
    },
    {
      alert: 'DiseqDelaysNearBound',
      when: 'one pauses for half of the bound',
      provoke: async ({ node, other }) => {
        const longestMs = async () => (await statusOf(node)).synchrony?.longestDelayMs ?? 0
        await waitFor('delays are measured', async () => (await longestMs()) > 0)
        await pause(other, () => waitFor('a probe is late', async () => (await longestMs()) > 2_000))
      },
      says: /node1/,
      not: 'DiseqDelaysAboveBound',
    },
    {
      alert: 'DiseqDelaysAboveBound',
      when: 'one hangs',
      provoke: ({ other }) => process.kill(pidOf(other), 'SIGSTOP'),
      says: /node1/,
    },
    { alert: 'DiseqNoQuorum', when: 'it is still connected', not: 'DiseqNodeBehind' },
  ],
}

const closed: Scene<{ readonly node: NodeHttp; readonly anna: NodeProcess }> = {
  title: 'a closed network',
  start: async (t) => {
    const network = await TestNetwork.make(t, { powers: [3, 1], chainId: 'e2e--closed' })
    const anna = network.node(0)
    writeFileSync(homePaths(anna.home).accounts, 'anonymousClients: { bytesPerDay: 0, read: all }\n')
    const [token] =
      /diseq_\S+/.exec(await succeeds('accounts', 'add', 'guest', '--of', 'self', '--home', anna.home)) ?? []
    await anna.start()
    await waitForReady(anna.url)
    // A change request needs a block, which the operator's token may not create.
    const message = { namespace: 'guest/first', data: '' }
    const { status, text } = await anna.post('/v1/messages?wait=final', message, {
      authorization: `Bearer ${token}`,
    })
    assert.equal(status, 200, text)
    return { node: anna, anna }
  },
  rows: [
    {
      alert: 'DiseqRequestJunk',
      when: 'a validator publishes a request with a hidden entry',
      provoke: async ({ anna }, t) => {
        const path = await new Operators(t).propose(anna, '--remove', 'node1')
        const { genesisHash, request } = readRequestFile(readFileSync(path, 'utf8'), path)
        const padded = requestFileOf(genesisHash, {
          ...request,
          validators: [...request.validators, ...junkEntries(1, 0)],
        })
        const data = Buffer.from(approvalOf(padded, 0, readKeys(anna.home).votingSeed)).toString('base64')
        const authorization = `Bearer ${readFileSync(homePaths(anna.home).token, 'utf8').trim()}`
        const message = { namespace: requestsNamespace, data }
        const { status, text } = await anna.post('/v1/messages?wait=final', message, { authorization })
        assert.equal(status, 200, text)
      },
      says: /node0$/,
    },
    {
      alert: 'DiseqValidatorDenied',
      when: 'it denies a validator',
      provoke: ({ anna }) => succeeds('access', 'deny', 'node1', '--home', anna.home),
      says: /node1$/,
    },
    {
      alert: 'DiseqAccessUnconfirmed',
      when: 'that one is removed, and an account has no owner',
      provoke: async ({ anna }, t) => {
        const operators = new Operators(t)
        const request = await operators.propose(anna, '--remove', 'node1')
        const { code, err } = await operators.submit(request, await operators.sign(request, [anna]), anna)
        assert.equal(code, 0, err)
        appendFileSync(homePaths(anna.home).accounts, '  handwritten: { bytesPerDay: 0, read: all }\n')
      },
      says: /until they have an owner: account handwritten$/,
    },
  ],
}

const attesters: Scene<{ readonly network: TestNetwork; readonly node: NodeProcess }> = {
  title: 'two validators, one of which attests',
  start: async (t) => {
    const network = await TestNetwork.running(t, {
      powers: [3, 1],
      environment: (index) => (index === 0 ? { DISEQ_ATTEST: 'on' } : {}),
    })
    return { network, node: network.node(0) }
  },
  rows: [
    {
      alert: 'DiseqNoSpareAttester',
      when: 'it has signed a list',
      provoke: ({ network }) => network.finalize('a block for the list'),
      says: /not attesting: node1$/,
    },
  ],
}

const fork: Scene<{ readonly node: NodeProcess }> = {
  title: 'a validator that voted on both sides of a partition',
  start: async (t) => ({ node: (await aForkedNetwork(t))[0] }),
  rows: [
    { alert: 'DiseqForked', when: 'the sides meet', not: 'DiseqNoQuorum' },
    { alert: 'DiseqValidatorCaught', when: 'their blocks are compared', says: /node1 double-signed/ },
  ],
}

const upgrade: Scene<{ readonly node: NodeProcess }> = {
  title: 'a chain that upgrades its protocol',
  start: async (t) => {
    const folder = tempDir(t)
    const chain = await writeChain(folder, { validators: 1 }, async (chain) => {
      await chain.addBlock()
      await chain.addBlock({ messages: [powerChange(chain, [1], { protocol: protocolNumber + 1 })] })
    })
    const { damaged: node } = await nodesIn(t, folder, chain)
    await node.start()
    return { node }
  },
  rows: [{ alert: 'DiseqOutdated', when: 'this release lacks it', says: /install the latest release/ }],
}

/** No input causes these alerts, so the node runs in this process, where a row can give it a bug. */
const bugs: Scene<{ readonly node: NodeHttp }> = {
  title: 'a validator with a bug',
  start: async (t) => ({
    node: new NodeHttp('node0', (await aLocalNetwork(t, { validators: 1 })).addresses[0] ?? ''),
  }),
  rows: [
    {
      alert: 'DiseqSignatureRefused',
      when: 'it asks to sign votes for two blocks',
      provoke: ({ node }, t) => {
        const { signAll } = Signing.prototype
        t.mock.method(Signing.prototype, 'signAll', function (this: Signing, wanted: Wanted) {
          return signAll.call(this, [...wanted, ...wanted.flatMap(contradictionOf)])
        })
        return post(node)
      },
      until: async ({ node }) => (await metric(node, 'diseq_consensus_signatures_refused_total')) > 0,
    },
    {
      alert: 'DiseqServerErrors',
      when: 'a route throws',
      provoke: async ({ node }, t) => {
        t.mock.method(ChainReplica.prototype, 'submit', () => assert.fail('a bug'))
        assert.equal((await post(node)).status, 500)
      },
    },
  ],
}

export const scenes: readonly Scene<{ readonly node: NodeHttp }>[] = [
  follower,
  fourValidators,
  oneValidator,
  synchronous,
  closed,
  attesters,
  fork,
  smallHost,
  upgrade,
  bugs,
]

type Wanted = Parameters<Signing['signAll']>[0]

function contradictionOf(item: Wanted[number]): Wanted {
  if (item.kind !== 'vote' || item.body.kind !== 'notarize') return []
  return [{ kind: 'vote', body: { ...item.body, blockId: otherBlock } }]
}

export async function hosted(t: TestContext, shape: NetworkShape): Promise<Hosted> {
  const host = new FaultyHost(t)
  const network = await TestNetwork.running(t, { ...shape, environment: () => host.environment })
  return { network, host, node: network.node(0) }
}

export function statusOf(node: NodeHttp): Promise<NodeStatus> {
  return node.json<NodeStatus>('/v1/status')
}

export async function sentenceOf(node: NodeProcess): Promise<string> {
  return (await statusOf(node)).health?.sentence ?? ''
}

/** Sends one message after the other, each once the last is final, until the test ends. */
export function keepSending(t: TestContext, node: NodeHttp): void {
  const client = new Client({ nodes: [node.url] })
  let isOver = false
  const sending = (async () => {
    while (!isOver) await client.send([{ data: randomBytes(100) }], { isFinalAwaited: true })
  })()
  defer(t, () => {
    isOver = true
    return sending
  })
}

function post(node: NodeHttp, sizeBytes = 8): Promise<Reply> {
  return node.post('/v1/messages', { data: randomBytes(sizeBytes).toString('base64') })
}

async function metric(node: NodeHttp, series: string): Promise<number> {
  const lines = (await node.get('/metrics')).text.split('\n')
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length))
}

function slowSyncs(t: TestContext, host: FaultyHost, delayMs: number, part?: string): void {
  host.slowSyncs(delayMs, part)
  defer(t, () => host.repairDisks())
}

function appendToConfig(t: TestContext, { home }: NodeProcess, line: string): void {
  const { config } = homePaths(home)
  const text = readFileSync(config)
  appendFileSync(config, `${line}\n`)
  defer(t, () => writeFileSync(config, text))
}

function pidOf({ pid, name }: NodeProcess): number {
  return pid ?? assert.fail(`${name} is not running`)
}

async function pause(node: NodeProcess, meanwhile: () => Promise<unknown>): Promise<void> {
  process.kill(pidOf(node), 'SIGSTOP')
  await meanwhile()
  process.kill(pidOf(node), 'SIGCONT')
}

async function voteWithKeyOf(network: TestNetwork, validator: number, at: NodeProcess): Promise<void> {
  const signer = createSigner(readKeys(network.node(validator).home).votingSeed)
  const { height } = await statusOf(at)
  const bytes = encodeVoteBody({ kind: 'notarize', height, view: 0, blockId: otherBlock })
  const signature = signer.sign(signingInput({ kind: 'notarize', genesisHash: network.genesis.hash, bytes }))
  const key = Buffer.from(signer.publicKey, 'hex')
  const reply = await at.post('/commit', {
    bytes: [...bytes],
    signature: [...signature],
    validator: [...key],
  })
  assert.equal(reply.status, 200, reply.text)
}

/** Too few to be disconnected. */
async function sendInvalidFrames(t: TestContext, node: NodeProcess, chainId: string): Promise<void> {
  const peer = await createNode({
    identitySeed: randomBytes(32),
    listen: [],
    announce: [],
    maxConnections: 10,
    pingIntervalMs: 10_000,
    gossip: gossipOptions({ chainId, sha256, pointsOf: () => 0 }),
    gater: {},
  })
  await peer.start()
  defer(t, () => peer.stop())
  await peer.dial(multiaddr(node.p2pAddress))
  const topic = topicOf(chainId, 'messages')
  const { pubsub } = peer.services
  pubsub.subscribe(topic)
  await waitFor('the node has subscribed', () => pubsub.getSubscribers(topic).length > 0)
  for (let count = 0; count < 4; count++) await pubsub.publish(topic, Uint8Array.of(255, count))
}
