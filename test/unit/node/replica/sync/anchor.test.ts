// The rule of trust: blocks up to the anchor are accepted only by hash links from it, whoever has signed others.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { networkOf } from '../../../../../src/node/check/check-chain.ts'
import { sha256Hex } from '../../../../../src/core/crypto/native/index.ts'
import { encodeCertificate, encodeHeader } from '../../../../../src/core/codec/index.ts'
import { withDisk } from '../../../../../src/node/replica/index.ts'
import { AnchorFetcher } from '../../../../../src/node/replica/sync/anchor.ts'
import { createBlockRepair } from '../../../../../src/node/replica/sync/block-repair.ts'
import { ownIds, readOwnFacts, readServedFacts } from '../../../../../src/node/replica/sync/own-chain.ts'
import { PeerSource } from '../../../../../src/node/replica/sync/peer-source.ts'
import { ChainTrust } from '../../../../../src/node/replica/trust/chain-trust.ts'
import { OldDatabase } from '../../../../../src/state/storage/index.ts'
import { heightKey } from '../../../../../src/state/storage/keys.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { aFollower } from '../../../../support/follower.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { powerChange } from '../../../../support/power-change.ts'
import { waitFor } from '../../../../support/wait.ts'

const quiet = () => undefined
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet }
const clock = {
  schedule: (_, action) => {
    const timer = setTimeout(action, 1)
    return () => clearTimeout(timer)
  },
  nowMs: Date.now,
  elapsedMs: () => 1_000 * performance.now(),
}

/** Validator 0 is a quorum by itself. It leaves with block 4 of the real chain, and stays on a forged one, which
 *  differs from block 3 on. */
async function aChain(kind: 'real' | 'forged', height: number, disk = new MemoryStore()) {
  const chain = await ChainBuilder.create({ powers: [10, 1], store: disk })
  while (chain.state.height < height) {
    const next = chain.state.height + 1
    const isChange = kind === 'real' && next === 4
    const text = `${next < 3 ? 'real' : kind} ${next}`
    await chain.addBlock({ messages: [isChange ? powerChange(chain, [0, 1]) : aMessage(text)] })
  }
  return chain
}

const checkpointOf = ({ state }) => ({
  height: state.height,
  blockId: state.blockId,
  from: 6,
  set: state.set,
})

/** Peers that serve these chains, in this order. The map may change later. */
function peersOf(chains: Map<string, ChainBuilder>) {
  const reported = new Set<string>()
  const transport = {
    peers: () => [...chains.keys()].map((peerId) => ({ peerId, validator: null })),
    publish: quiet,
    reportPeer: (peer) => void reported.add(peer),
    ask: (peer, name, request) => {
      if (!['headers', 'blocks', 'sets'].includes(name)) return new Promise(quiet)
      return withDisk(chains.get(peer).store, { onFault: assert.fail }).ask(peer, name, request)
    },
  }
  return { transport, reported }
}

/** Starts a node, which keeps hearing its peers' heights until `reach` resolves. */
async function aNode(t, chains: Map<string, ChainBuilder>, options) {
  const [first] = chains.values()
  const { transport, reported } = peersOf(chains)
  const { verifier } = networkOf(first.genesis)
  const lenient = {
    verifyFrame: () => ({ ok: true }),
    verifyCertificateBy: (...given) => verifier.verifyCertificateBy(...given),
    verifyFinalBlock: (final, rules) => (rules ? verifier.verifyFinalBlock(final, rules) : { ok: true }),
  }
  const node = await aFollower(first, { transport, clock, verifier: lenient, ...options }, { hears: false })
  t.after(() => node.replica.stop())
  const until = (what, holds) =>
    waitFor(what, () => {
      for (const [peer, { state }] of chains)
        node.replica.onPeerStatus(peer, {
          finalHeight: state.height,
          holding: { height: 0, view: 0, commitments: [], views: [] },
        })
      return holds()
    })
  return { ...node, reported, until }
}

test('no forged block below the checkpoint is stored, and the real ones are', async (t) => {
  const [real, forged] = [await aChain('real', 9), await aChain('forged', 12)]
  const chains = new Map([['forger', forged]])
  const { replica, failures, reported, until } = await aNode(t, chains, {
    checkpoint: checkpointOf(real),
  })
  await until('the forger is reported', () => reported.has('forger') || replica.head.state.height > 0)
  assert.equal(replica.head.state.height, 0)
  assert.equal(replica.bestKnownHeight, 9, 'the block is final, whatever peers say')
  chains.set('honest', real)
  await until('it has the chain', () => replica.head.state.height >= 9 || failures.length > 0)
  assert.deepEqual(
    [replica.head.state.blockId, failures, [...reported]],
    [real.state.blockId, [], ['forger']],
  )
})

test('forged frames below the checkpoint never reach consensus, and saved ones add no block', async (t) => {
  const [real, forged] = [await aChain('real', 9), await aChain('forged', 3)]
  const { block, finalization, batches } = await forged.readFinal(3)
  const frames = [
    { kind: 'block', block },
    { kind: 'certificate', certificate: finalization },
  ]
  for (const isSaved of [false, true]) {
    const { store } = await aChain('real', 2)
    const pooled = batches.map((batch) => ({ batch, receivedAt: 0, pinned: true }))
    if (isSaved) await store.saveStep({ frames, batches: pooled })
    const seen = []
    const observe = ({ kind }) => seen.push(kind)
    const options = { store, observe, checkpoint: checkpointOf(real) }
    const { replica, failures, until } = await aNode(t, new Map([['honest', real]]), options)
    for (const frame of frames) replica.onFrame(frame, { peerId: 'forger', validator: null })
    await waitFor('its blocks are tied', () => replica.anchor.isTied)
    await until('it goes on', () => store.tip.height >= 9 || store.blockIdAt(3) === block.id)
    assert.deepEqual([store.tip.blockId, failures], [real.state.blockId, []])
    assert.ok(!seen.includes('certificate'))
  }
})

test('a checkpoint that its own validators contradict stops the node, and nobody is blamed', async (t) => {
  const real = await aChain('real', 9)
  const checkpoint = { ...checkpointOf(real), blockId: 'ab'.repeat(32) }
  const { replica, failures, reported, until } = await aNode(t, new Map([['honest', real]]), { checkpoint })
  await until('it stops', () => failures.length > 0)
  assert.match(String(failures[0]), /has block (ab){32} at height 9, but .* finalized block \w{64} there/)
  assert.deepEqual([replica.head.state.height, reported.size], [0, 0])
})

test('a node on a forged history does not start with a checkpoint that its blocks contradict', async (t) => {
  const real = await aChain('real', 9)
  const start = async (height) =>
    aNode(t, new Map([['honest', real]]), {
      store: (await aChain('forged', height)).store,
      checkpoint: checkpointOf(real),
    })
  await assert.rejects(start(9), /at height 9, but the local chain has \w{64}/)
  await assert.rejects(start(8), /the local chain has other validators at height 10/)
  await assert.rejects(start(4), /the local chain has other validators at height 6/)
})

test('blocks below a later checkpoint are served only once they are tied to it, and forged ones stop the node', async (t) => {
  const real = await aChain('real', 9)
  for (const kind of ['real', 'forged']) {
    const own = await aChain(kind, 3)
    const chains = new Map([['behind', await aChain('real', 2)]])
    const { replica, failures, until } = await aNode(t, chains, {
      store: own.store,
      checkpoint: checkpointOf(real),
    })
    const served = async () =>
      [
        ...(await Array.fromAsync(replica.answers.blocks({ from: 3, count: 1 }))),
        ...(await replica.answers.headers({ from: 3, count: 1 })),
      ].length
    assert.deepEqual([replica.anchor.isTied, await served()], [false, 0])
    chains.set('honest', real)
    await until('it has decided', () => replica.anchor.isTied || failures.length > 0)
    assert.equal(await served(), kind === 'real' ? 2 : 0)
    if (kind === 'forged') assert.match(String(failures[0]), /does not descend from this node's block 3/)
  }
})

/** A chain without the headers and blocks at these heights. */
async function damaged(height: number, lost: readonly number[], kind: 'real' | 'forged' = 'real') {
  const disk = new MemoryStore()
  const chain = await aChain(kind, height, disk)
  const keys = lost.flatMap((at) => [heightKey('header', at), heightKey('blockHead', at)])
  await disk.write(
    keys.map((key) => ({ type: 'del', key })),
    { sync: true },
  )
  return { chain, disk }
}

const losses = [
  [9, [3]],
  [9, [3, 4, 5]],
  [3, [3]],
]

test('a rebuilt database takes no other block than the one that was lost', async (t) => {
  for (const [height, lost] of losses) {
    const { chain, disk } = await damaged(height, lost)
    const oldBlocks = await OldDatabase.of({ store: disk, genesis: chain.genesis, remove: async () => {} })
    const chains = new Map([['forger', await aChain('forged', 12)]])
    const { replica, failures, reported, until } = await aNode(t, chains, { oldBlocks })
    await until('the forger is reported', () => reported.has('forger') || replica.head.state.height > 2)
    assert.equal(replica.head.state.height, 2)
    chains.delete('forger')
    chains.set('honest', await aChain('real', height))
    await until('it has the chain', () => replica.head.state.height >= height)
    assert.deepEqual([replica.head.state.blockId, failures], [chain.state.blockId, []])
  }
})

test('a rebuild compares its chain with a checkpoint whose block it has lost, before it keeps any block', async (t) => {
  const checkpoint = checkpointOf(await aChain('real', 7))
  for (const kind of ['real', 'forged'] as const) {
    const { chain, disk } = await damaged(10, [7, 8], kind)
    const oldBlocks = await OldDatabase.of({ store: disk, genesis: chain.genesis, remove: async () => {} })
    const chains = new Map([['peer', await aChain(kind, 10)]])
    const { replica, failures, until } = await aNode(t, chains, { oldBlocks, checkpoint })
    await until('it has decided', () => replica.head.state.height === 10 || failures.length > 0)
    assert.equal(replica.head.state.height, kind === 'real' ? 10 : 0)
    assert.match(`${failures}`, kind === 'real' ? /^$/ : /at height 7, but the local chain has \w{64}/)
  }
})

test('a rebuild that has lost the block of its checkpoint serves nothing until it has compared it', async () => {
  const checkpoint = checkpointOf(await aChain('real', 7))
  for (const kind of ['real', 'forged'] as const) {
    const { chain, disk } = await damaged(10, [7, 8], kind)
    const oldBlocks = await OldDatabase.of({ store: disk, genesis: chain.genesis, remove: async () => {} })
    const { transport } = peersOf(new Map([['peer', await aChain(kind, 10)]]))
    const { store, genesis } = await aChain(kind, 3)
    const source = new PeerSource({ transport, clock, log })
    const trust = new ChainTrust({
      genesis,
      checkpoint,
      own: await readServedFacts(genesis, store, oldBlocks),
    })
    const anchor = new AnchorFetcher({ trust, transport, source })
    assert.equal(anchor.isTied, false)
    // State sync asks for its base in this way.
    const outcome = await anchor.idAt(5).then(() => '', String)
    assert.match(outcome, kind === 'real' ? /^$/ : /at height 7, but the local chain has/)
    assert.equal(anchor.isTied, kind === 'real')
  }
})

test('a rebuild does not go on from validators that contradict a checkpoint whose block is gone', async (t) => {
  const [real, rebuilt] = [await aChain('real', 7), await aChain('forged', 5)]
  const { chain, disk } = await damaged(10, [7, 8], 'forged')
  const oldBlocks = await OldDatabase.of({ store: disk, genesis: chain.genesis, remove: async () => {} })
  const options = { store: rebuilt.store, oldBlocks, checkpoint: checkpointOf(real) }
  await assert.rejects(aNode(t, new Map([['honest', real]]), options), /has other validators at height 7/)
})

test('a rebuild compares its checkpoint with the new database, if the damaged one has lost that block', async (t) => {
  const [real, rebuilt] = [await aChain('real', 3), await aChain('forged', 5)]
  const { chain, disk } = await damaged(10, [3, 4], 'forged')
  const oldBlocks = await OldDatabase.of({ store: disk, genesis: chain.genesis, remove: async () => {} })
  const options = { store: rebuilt.store, oldBlocks, checkpoint: { ...checkpointOf(real), from: 1 } }
  await assert.rejects(aNode(t, new Map([['honest', real]]), options), /height 3, but the local chain has/)
})

test('a rebuild follows no link of former validators, whether it has lost its last set or its last headers', async (t) => {
  const real = await aChain('real', 14)
  const { header } = (await real.readFinal(1)).block
  const linkAt = (height: number) => {
    const { set } = real.state
    const bytes = encodeHeader({ ...header, height, nextValidatorsHash: set.hash })
    const votes = real.certificate({ kind: 'finalize', height, view: 0, blockId: sha256Hex(bytes) }, [0])
    return { header: bytes, finalization: encodeCertificate(votes), set: set.bytes }
  }
  for (const lost of [[1], [1, 5, 6, 7, 8, 9, 10]]) {
    const { chain, disk } = await damaged(10, lost)
    if (lost.length === 1) await disk.write([{ type: 'del', key: heightKey('validatorSet', 6) }])
    const oldBlocks = await OldDatabase.of({ store: disk, genesis: chain.genesis, remove: async () => {} })
    let asked = 0
    const store = {
      readHeadersDown: async () => {
        asked += 1
        return []
      },
      readFinal: async () => undefined,
      readSetLinks: async () => [linkAt(1e9 + asked++)],
    }
    const chains = new Map([['forger', { genesis: real.genesis, state: real.state, store }]])
    const { replica, failures, until } = await aNode(t, chains, { oldBlocks })
    await until('the forger is asked', () => asked > 2)
    assert.equal(replica.sets.provenFrom, 11)
    chains.clear()
    chains.set('honest', real)
    await until('it has the chain', () => replica.head.state.height === 14)
    assert.deepEqual([replica.sets.provenFrom, failures], [11, []])
  }
})

test('a rebuild does not believe the height in the key of a set from before checksums', async (t) => {
  for (const height of [4, 2 ** 32 + 6]) {
    const { chain, disk } = await damaged(10, [1])
    await disk.write([
      { type: 'del', key: heightKey('validatorSet', 6) },
      { type: 'put', key: heightKey('validatorSet', height), value: chain.state.set.bytes },
    ])
    const oldBlocks = await OldDatabase.of({ store: disk, genesis: chain.genesis, remove: async () => {} })
    const { sets } = (await aNode(t, new Map([['honest', chain]]), { oldBlocks })).replica
    assert.deepEqual([sets.newest.set.hash, sets.newestFrom, sets.provenFrom], [chain.state.set.hash, 11, 11])
  }
})

test('a rebuild does not start if its last header contradicts the validators of a later checkpoint', async (t) => {
  const real = await aChain('real', 12)
  const { chain, disk } = await damaged(10, [1], 'forged')
  const oldBlocks = await OldDatabase.of({ store: disk, genesis: chain.genesis, remove: async () => {} })
  const options = { oldBlocks, checkpoint: checkpointOf(real) }
  await assert.rejects(aNode(t, new Map([['honest', real]]), options), /has other validators at height 11/)
})

test('online repair takes no other block than the one that was lost', async () => {
  for (const [height, lost] of losses) {
    const { genesis, store } = (await damaged(height, lost)).chain
    const real = await aChain('real', height)
    const chains = new Map([['forger', await aChain('forged', 12)]])
    const { transport, reported } = peersOf(chains)
    const repair = createBlockRepair({
      genesis,
      store,
      transport,
      verifier: networkOf(genesis).verifier,
      clock,
      log,
    })
    assert.deepEqual([await repair(3), [...reported]], [false, ['forger']])
    chains.set('honest', real)
    assert.equal(await repair(3), true)
    assert.equal(store.blockIdAt(3), real.store.blockIdAt(3))
  }
})

async function aLongChain(top: number) {
  const chain = await aChain('real', 1)
  const { header } = (await chain.readFinal(1)).block
  const [ids, headers] = [[chain.genesis.hash], [undefined]]
  for (let height = 1; height <= top; height += 1) {
    headers.push(encodeHeader({ ...header, height, previousBlockId: ids.at(-1) }))
    ids.push(sha256Hex(headers.at(-1)))
  }
  const counts = { requests: 0, sent: 0 }
  const ask = async (_peer, _name, { from, count }) => {
    counts.requests += 1
    counts.sent += count
    return headers.slice(from - count + 1, from + 1).reverse()
  }
  const { genesis, state } = chain
  const anchorOf = ({ own, checkpoint }) =>
    new AnchorFetcher({
      trust: new ChainTrust({
        genesis,
        own,
        checkpoint: checkpoint && { ...checkpoint, from: 1, set: state.set },
      }),
      transport: { ask },
      source: { ask: (_, of) => of('peer', { ask }) },
    })
  return { ids, counts, genesis, anchorOf, tip: { height: top, blockId: ids[top] } }
}

test('a long chain is walked with few requests, and each header at most twice', async () => {
  const top = 70_000
  const { ids, counts, genesis, anchorOf, tip } = await aLongChain(top)
  const anchor = anchorOf({ own: await readOwnFacts(genesis), checkpoint: tip })
  for (let height = 1; height <= top; height += 1) assert.equal(await anchor.idAt(height), ids[height])
  const { sent, requests } = counts
  assert.ok(sent > top && sent < top + 5_000 && requests < 80, `${sent} headers in ${requests} requests`)
})

test('the pruned heights of a damaged database are not read one by one', async () => {
  const { ids, anchorOf, tip } = await aLongChain(10_000)
  const firstHeight = 9_900
  let reads = 0
  const recordedIdAt = (height: number) => {
    reads += 1
    return height >= firstHeight ? ids[height] : undefined
  }
  const anchor = anchorOf({ own: ownIds({ tip, firstHeight, recordedIdAt }) })
  assert.equal(await anchor.idAt(1), ids[1])
  assert.ok(reads < 2_000, `${reads} reads`)
})
