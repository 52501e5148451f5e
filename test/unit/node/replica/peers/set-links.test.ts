import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Input } from '../../../../../src/core/consensus/index.ts'
import { sha256, sha256Hex, verifySignature } from '../../../../../src/core/crypto/native/index.ts'
import { FrameVerifier } from '../../../../../src/node/network/frames/verify.ts'
import { SetLinks } from '../../../../../src/node/replica/peers/set-links.ts'
import { AnchorFetcher } from '../../../../../src/node/replica/sync/anchor.ts'
import { ownIds, readOwnFacts } from '../../../../../src/node/replica/sync/own-chain.ts'
import { ChainTrust } from '../../../../../src/node/replica/trust/chain-trust.ts'
import { ValidatorSets } from '../../../../../src/node/replica/validator-sets.ts'
import type { PeerId, SetLink } from '../../../../../src/core/types/index.ts'
import { askBy } from '../../../../support/ask-by.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { powerChange } from '../../../../support/power-change.ts'

const peer = 'a peer' as PeerId
const silent = () => {}
const log = { debug: silent, info: silent, warn: silent, error: silent }

/** A chain that changed its validators twice, and a node at genesis that asks for links.
 *  @param anchorHeight the node rebuilds a database of which only the id of this block is left. */
async function aBeginner(bend: (links: SetLink[]) => SetLink[] = (links) => links, anchorHeight = 0) {
  const chain = await ChainBuilder.create()
  await chain.addBlock()
  for (const powers of [
    [1, 1, 1, 0],
    [0, 1, 1, 1],
  ]) {
    await chain.addBlock({ messages: [powerChange(chain, powers)] })
    for (let block = 0; block < 3; block++) await chain.addBlock()
  }
  const { genesis } = chain
  const sets = new ValidatorSets(genesis)
  const reports: string[] = []
  const asked: number[] = []
  const clock = { ms: 0, elapsedMs: () => clock.ms }
  const { genesisSet } = chain.store
  const head = { state: { height: 0, set: genesisSet, nextSet: genesisSet } }
  const inputs: Input[] = []
  const transport = {
    peers: () => [],
    ask: askBy({
      headers: (_, { from, count }) => chain.store.readHeadersDown(from, count),
      sets: async (from, after) => {
        if (from !== peer) await new Promise(silent)
        asked.push(after)
        return { firstBlock: 1, links: bend(await chain.store.readSetLinks(after)) }
      },
    }),
    reportPeer: (_, reason) => reports.push(reason),
  }
  const tip = { height: anchorHeight, blockId: chain.store.blockIdAt(anchorHeight) }
  const trust = new ChainTrust({
    genesis,
    own: anchorHeight === 0 ? await readOwnFacts(genesis) : ownIds({ tip, recordedIdAt: silent }),
    verifier: new FrameVerifier({ genesis, sets, crypto: { sha256, sha256Hex, verifySignature } }),
  })
  const links = new SetLinks({
    transport,
    trust,
    sets,
    anchor: new AnchorFetcher({ trust, transport }),
    head,
    inputs: { add: (...more) => inputs.push(...more) },
    clock,
    log,
    onFatal: assert.ifError,
  })
  const hear = async (finalHeight: number, from = peer) => {
    links.onPeerHeight(from, finalHeight)
    for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve))
  }
  const begin = async (height: number, signers = height) => {
    const { validatorsHash } = (await chain.readFinal(signers)).block.header
    head.state = { height: height - 1, set: { hash: validatorsHash } }
    links.offerFinalization()
  }
  return { chain, links, sets, head, trust, hear, begin, inputs, asked, reports, clock }
}

test('a node that is behind learns of the newest validators, from one set to the next', async () => {
  const { chain, sets, hear, asked, reports } = await aBeginner()
  await hear(2)
  assert.deepEqual(asked, [], 'blocks tell the next two heights themselves')
  await hear(9)
  assert.deepEqual(reports, [])
  assert.deepEqual([sets.newest.set.hash, sets.newestFrom], [chain.state.set.hash, 8])
  assert.equal(sets.provenFrom, 8)
  assert.deepEqual(asked, [1, 7])
})

test('a peer that never answers delays the links by four seconds', async () => {
  const { sets, hear, asked, clock } = await aBeginner()
  await hear(9, 'silent' as PeerId)
  clock.ms += 3_999
  await hear(9)
  assert.deepEqual(asked, [])
  clock.ms += 1
  await hear(9)
  assert.equal(sets.provenFrom, 8)
})

test('where a link keeps it from signing, it brings the others the finalization', async () => {
  const { chain, sets, hear, begin, inputs } = await aBeginner()
  await hear(9)
  await begin(sets.provenFrom - 2)
  assert.deepEqual(inputs, [])
  await begin(sets.provenFrom - 1)
  const { finalization } = await chain.readFinal(7)
  assert.deepEqual(inputs, [{ kind: 'certificate', certificate: finalization }])
  await begin(sets.provenFrom)
  assert.equal(inputs.length, 1)
})

test('it does not pass on a finalization by other validators than its own blocks name', async () => {
  const { sets, hear, begin, inputs } = await aBeginner()
  await hear(9)
  await begin(sets.provenFrom - 1, 1)
  assert.deepEqual(inputs, [])
})

test('it does not pass on a finalization up to its anchor', async () => {
  const { hear, begin, inputs } = await aBeginner(undefined, 7)
  await hear(9)
  await begin(7)
  assert.deepEqual(inputs, [])
})

test('a node that lacks the set after its anchor finds it by its hash, even among short replies', async () => {
  for (let height = 2; height <= 9; height++) {
    const { chain, sets, trust, hear, reports } = await aBeginner((links) => links.slice(0, 1), height)
    assert.equal(trust.newest, undefined)
    await hear(9)
    assert.deepEqual([reports, sets.newest.set.hash], [[], chain.state.set.hash])
  }
})

test('until it has that set, no link counts', async () => {
  const { sets, trust, hear } = await aBeginner((links) => links.slice(0, -1), 9)
  await hear(9)
  assert.deepEqual([trust.newest, sets.newest.set.number, sets.provenFrom], [undefined, 0, 10])
})

test('a peer cannot prolong the search for that set', async () => {
  const { chain, hear, asked } = await aBeginner(() => [first], 9)
  const [first] = await chain.store.readSetLinks(0)
  await hear(9)
  assert.ok(asked.length <= 1 + Math.ceil(Math.log2(9)), `${asked.length} requests`)
})

test('blocks supply that set too', async () => {
  const { chain, trust } = await aBeginner(undefined, 9)
  trust.advance({ height: 7, nextSet: chain.state.set })
  assert.equal(trust.newest, undefined)
  trust.advance({ height: 8, nextSet: chain.state.set })
  assert.equal(trust.newest?.from, 10)
})

test('blocks that arrive meanwhile cause no further request', async () => {
  const { head, hear, asked } = await aBeginner(() => {
    head.state = { ...head.state, height: head.state.height + 1 }
    return []
  })
  await hear(1_000)
  assert.equal(asked.length, 1)
})

test('it asks again only after a pause', async () => {
  const { hear, asked, clock } = await aBeginner(() => [])
  await hear(9)
  await hear(9)
  assert.equal(asked.length, 1)
  clock.ms = 2_000
  await hear(9)
  assert.equal(asked.length, 2)
})

test('a link that does not prove its set is refused, and its bringer reported', async () => {
  const forgeries: Record<string, [(links: SetLink[]) => SetLink[], RegExp]> = {
    'the set of another link': [
      ([first, second]) => (first && second ? [{ ...first, set: second.set }] : []),
      /not the one that its header names/,
    ],
    'the finalization of another block': [
      ([first, second]) => (first && second ? [{ ...first, finalization: second.finalization }] : []),
      /of another block/,
    ],
    'a bad signature': [
      ([first]) => (first ? [{ ...first, finalization: first.finalization.with(-1, 0xff) }] : []),
      /signature|finalize/,
    ],
  }
  for (const [what, [bend, reason]] of Object.entries(forgeries)) {
    const { sets, hear, reports } = await aBeginner(bend)
    await hear(9)
    assert.match(reports[0] ?? 'none', reason, what)
    assert.equal(sets.newest.set.number, 0, what)
  }
})

test('a link of other validators is ignored, because an honest peer may hold forged older links', async () => {
  const { sets, hear, reports } = await aBeginner((links) => links.slice(1))
  await hear(9)
  assert.deepEqual([reports, sets.newest.set.number], [[], 0])
})

test('no link below the last block is requested', async () => {
  const { chain, head, hear, asked } = await aBeginner()
  head.state = chain.state
  await hear(20)
  assert.deepEqual(asked, [10])
})

test('callers share an open request for links, because the peer would refuse a second one', async () => {
  const [alone, shared] = [await aBeginner(), await aBeginner()]
  await alone.links.followPeer(peer)
  shared.links.onPeerHeight(peer, 9)
  await shared.links.followPeer(peer)
  assert.deepEqual(shared.asked, alone.asked)
})
