// The rule of trust, by enumeration: a node's blocks × its lost records × its checkpoint × forged links.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { sha256, verifySignature } from '../../../src/core/crypto/native/index.ts'
import { validatorSetView } from '../../../src/node/process/api/membership-view.ts'
import { verifySets } from '../../../src/proofs/index.ts'
import { makeSetChain } from '../../../src/proofs/make.ts'
import { trustedSet, withSets } from '../../../src/proofs/trust.ts'
import { ValidatorSets } from '../../../src/node/replica/index.ts'
import { isLong } from '../../support/extent.ts'
import { base, forgedLinks, kept, losses, safeFrom, tip, trustWorld } from './trust-cases.ts'

/** In each validator set, at its last two blocks, and on both sides of the oldest kept header and of the base. */
const ownHeights = [0, 10, 20, 21, 40, kept.ids - 1, 110]
const checkpointHeights = [3, 10, 21, 50, kept.ids - 2, kept.ids - 1, 101, base, base + 3]
const world = await trustWorld(ownHeights)
const { real, forged } = world
const realLinks = await real.chain.store.readSetLinks(0)
const archive = real.chain.store
const forger = forged.chain.store
const usurper = world.usurped.chain.store
const pruned = await world.storeOf(await world.prunedDisk())
const misled = new Map()
for (const name of Object.keys(forgedLinks))
  misled.set(name, await world.storeOf(await world.prunedDisk(name)))
/** State sync rejects the others, so no honest peer has them. */
const storable = ['skip a set', 'date the sets early', 'date the sets late', 'name other blocks']

async function* nodesOf(history) {
  for (const height of ownHeights)
    for (const loss of height === 0 ? ['nothing'] : Object.keys(losses))
      yield { height, loss, databases: await world.databasesOf(history.disks.get(height), loss) }
}

const describe = ({ height, loss }, checkpoint, peers) =>
  `block ${height}, lost ${loss}, checkpoint ${checkpoint?.height ?? 'none'}, ${peers}`

/** The new database has the real chain, whatever older links it has. */
async function assertReal(store, checkpoint, title) {
  assert.deepEqual(store.tip, { height: base, blockId: real.checkpoints[base].blockId }, title)
  const sets = (await store.readSets()).map(({ from, set }) => [from, set.hash])
  const expected = [kept.ids, 102].map((from) => [from, real.checkpoints[from].set.hash])
  assert.deepEqual(sets, expected, title)
  await assert.doesNotReject(world.start({ store }, checkpoint), title)
  return store.readSetLinks(0)
}

const served = new Map()
function assertServable(links, title) {
  const proof = JSON.stringify(makeSetChain(links))
  const { genesis } = world
  const trust = withSets({ genesis, sha256, verifySignature }, [trustedSet(genesis, 1, archive.genesisSet)])
  if (!served.has(proof)) served.set(proof, verifySets({ trust, proof }))
  assert.equal(served.get(proof).sets?.at(-1).set.hash, real.checkpoints[base].set.hash, title)
}

test('a protected node joins the real chain, whatever it has lost and whoever offers forged links first', async () => {
  const firsts = [['a forged history', forger], ...misled]
  let turn = 0
  for await (const node of nodesOf(real))
    for (const checkpoint of [undefined, ...checkpointHeights.map((height) => real.checkpoints[height])]) {
      if (Math.max(node.height, checkpoint?.height ?? 0) < safeFrom) continue
      // The soak tier tries every first peer in every case, and the gate each in turn.
      for (const [name, first] of isLong ? firsts : [firsts[turn++ % firsts.length]]) {
        const title = describe(node, checkpoint, name)
        const { outcome, store, blamed, message } = await world.join(node.databases, checkpoint, {
          first,
          archive,
        })
        assert.equal(outcome, 'joins', `${title}: ${message}`)
        assert.deepEqual([...blamed.difference(new Set(first === forger ? ['first'] : []))], [], title)
        const links = await assertReal(store, checkpoint, title)
        assertServable(links, title)
        if (node.loss === 'nothing' && node.height >= safeFrom)
          assert.ok(isDeepStrictEqual(links, realLinks), title)
      }
    }
})

test('a protected node never joins a forged history, and does not stop for one', async () => {
  for await (const node of nodesOf(real))
    for (const checkpoint of [undefined, ...checkpointHeights.map((height) => real.checkpoints[height])]) {
      if (Math.max(node.height, checkpoint?.height ?? 0) < safeFrom) continue
      // It supplies the header and set that the node has lost.
      const lagging = await world.storeOf(real.disks.get(node.height))
      for (const peers of [{ forger }, { usurper }, { usurper, lagging }]) {
        const { outcome } = await world.join(node.databases, checkpoint, peers)
        assert.equal(outcome, 'waits', describe(node, checkpoint, Object.keys(peers)))
      }
    }
})

test('forged links that all peers hold do not keep a node from joining', async () => {
  for (const name of storable)
    for (const height of [0, 40, 110])
      for (const checkpoint of [undefined, real.checkpoints[50], real.checkpoints[base + 3]]) {
        // These links claim that the set of such a node's blocks was not in force yet: see the test below.
        if (name === 'date the sets late' && height === 40 && checkpoint !== undefined) continue
        const title = describe({ height, loss: 'nothing' }, checkpoint, name)
        const databases = await world.databasesOf(real.disks.get(height), 'nothing')
        const { outcome, store, blamed, message } = await world.join(databases, checkpoint, {
          peer: misled.get(name),
        })
        assert.deepEqual([outcome, [...blamed]], ['joins', []], `${title}: ${message}`)
        assertServable(await assertReal(store, checkpoint, title), title)
      }
})

test('links that contradict a checkpoint or a tied header are replaced if any peer has the real ones', async () => {
  const databases = await world.databasesOf(real.disks.get(0), 'nothing')
  for (const [name, first] of misled) {
    const checkpoint =
      real.checkpoints[name === 'name other blocks' ? safeFrom : storable.includes(name) ? 10 : base]
    const { store } = await world.join(databases, checkpoint, { first, pruned })
    assert.ok(isDeepStrictEqual(await store.readSetLinks(0), realLinks), name)
  }
})

test("a node's own forged links neither stop it at startup nor block its rebuild", async () => {
  for (const name of storable)
    for (const loss of Object.keys(losses))
      for (const checkpoint of [undefined, ...checkpointHeights.map((height) => real.checkpoints[height])]) {
        // Nothing shows that these links are forged rather than the node's whole chain.
        const isDoubtful = name === 'skip a set' && checkpoint?.height === 10 && loss === 'nothing'
        const title = describe({ height: tip, loss }, checkpoint, name)
        const databases = await world.databasesOf(await world.prunedDisk(name), loss)
        const { outcome, store, blamed, message } = await world.join(databases, checkpoint, { pruned })
        assert.deepEqual([outcome, [...blamed]], [isDoubtful ? 'stops' : 'joins', []], `${title}: ${message}`)
        if (!isDoubtful) assertServable(await assertReal(store, checkpoint, title), title)
      }
})

test('a checkpoint of another history never replaces the blocks of a node, and no honest peer is blamed', async () => {
  for (const [own, other] of [
    [real, forged],
    [forged, real],
  ])
    for await (const node of nodesOf(own))
      for (const checkpoint of checkpointHeights.map((height) => other.checkpoints[height])) {
        const isLater = checkpoint.height > node.height
        if (node.height === 0 || !isLater) continue
        const title = describe(node, checkpoint, own === real ? 'a wrong checkpoint' : 'a fooled node')
        const { outcome, blamed } = await world.join(node.databases, checkpoint, { peer: other.chain.store })
        // Without a header or a set, and below the headers that it fetches, a node has nothing to compare.
        const hasSets =
          node.loss !== 'all headers and sets' && !(own === forged && node.loss === 'all headers')
        if (hasSets || node.height >= kept.ids - 1) assert.notEqual(outcome, 'joins', title)
        assert.deepEqual([...blamed], [], title)
      }
})

test('an earlier checkpoint of another history stops a node, even if it has pruned that block', async () => {
  for (const height of checkpointHeights.filter((each) => each >= 5)) {
    await assert.rejects(world.start({ store: forger }, real.checkpoints[height]), /the local chain has/)
    await assert.rejects(world.start({ store: archive }, forged.checkpoints[height]), /the local chain has/)
  }
  for await (const _ of forger.prune(kept));
  for (const height of checkpointHeights.filter((each) => each >= 5))
    await assert.rejects(world.start({ store: forger }, real.checkpoints[height]), /the local chain has/)
})

test('a wrong checkpoint among the kept headers, or just below them, stops a state sync', async () => {
  const databases = await world.databasesOf(real.disks.get(0), 'nothing')
  for (const height of [kept.ids - 1, kept.ids, 101, base - 1]) {
    const checkpoint = { ...real.checkpoints[height], blockId: 'ab'.repeat(32) }
    const { outcome, message, blamed } = await world.join(databases, checkpoint, { pruned })
    assert.deepEqual([outcome, [...blamed]], ['stops', []], `${height}`)
    assert.match(message, /later blocks descend from .* remove the checkpoint if it is wrong/)
  }
})

test('a node keeps its blocks, and names the remedy, if no links lead from them to a later checkpoint', async () => {
  const databases = await world.databasesOf(real.disks.get(10), 'nothing')
  const { outcome, message } = await world.join(databases, real.checkpoints[base], {
    peer: misled.get('skip a set'),
  })
  assert.equal(outcome, 'waits')
  assert.match(message, /connect to a peer that keeps all blocks, or confirm the checkpoint/)
})

test('a node reports which heights of a set rest on older links alone', async () => {
  const heightsAt = async (store, height) => {
    const { from, verifiedFrom } = await validatorSetView(store, height)
    return [from, verifiedFrom]
  }
  assert.deepEqual(await heightsAt(archive, 90), [22, 22])
  assert.deepEqual(await heightsAt(pruned, 10), [6, 6], 'it has verified that set itself')
  assert.deepEqual(await heightsAt(misled.get('name other blocks'), 10), [6, 6], 'the sets are the same')
  assert.deepEqual(await heightsAt(misled.get('date the sets early'), 3), [3, null])
  assert.deepEqual(await heightsAt(misled.get('skip a set'), 90), [2, kept.ids])
  assert.deepEqual(await heightsAt(misled.get('skip a set'), tip), [102, 102])
})

test('a node that joined trusts no older set, even after it has pruned, but knows when a validator left', async () => {
  const databases = await world.databasesOf(real.disks.get(0), 'nothing')
  const { store } = await world.join(databases, undefined, { archive })
  for await (const _ of store.prune({ ...kept, whole: kept.whole + 1 }));
  assert.equal((await store.readSets())[0].from, kept.ids)
  const sets = await ValidatorSets.of(world.genesis, store)
  assert.equal(sets.leftAt(world.genesis.validators[0].votingKey), 6)
})
