import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { FinalBlock } from '../../../../../src/core/codec/index.ts'
import { sha256, sha256Hex, verifySignature } from '../../../../../src/core/crypto/native/index.ts'
import { FrameVerifier } from '../../../../../src/node/network/frames/verify.ts'
import { HeightProofs } from '../../../../../src/node/replica/peers/height-proofs.ts'
import { PeerHeights } from '../../../../../src/node/replica/peers/peer-heights.ts'
import { ValidatorSets } from '../../../../../src/node/replica/validator-sets.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'

const nothing = () => undefined
const chain = await ChainBuilder.create()
for (let count = 0; count < 8; count += 1) await chain.addBlock()
const { genesis } = chain
const blocks = await Promise.all(
  Array.from({ length: 9 }, (_, height) => (height === 0 ? undefined : chain.store.readFinal(height))),
)

/** A validator without blocks. Peers whose names start with "silent" never reply. */
function aValidator({
  isRecovering = true,
  bend = (final: FinalBlock) => final,
  place = 0,
  eraBlocks = 0,
} = {}) {
  const sets = new ValidatorSets(genesis)
  if (eraBlocks > 0) sets.prove(3, { ...sets.newest.set, number: 1, eraBlocks, firstEra: 1 })
  const heights = new PeerHeights(sets)
  const world = { nowMs: 0, asked: [] as string[], reports: [] as string[], held: [] as number[] }
  const proven: number[] = []
  const connected = new Set<string>()
  const proofs = new HeightProofs({
    ...{ sets, heights, head: { state: { height: 0 } }, onFatal: assert.ifError },
    keys: { votingKey: genesis.validators[place]?.votingKey },
    signing: { gap: isRecovering ? {} : undefined },
    verifier: new FrameVerifier({ genesis, sets, crypto: { sha256, sha256Hex, verifySignature } }),
    links: { followPeer: async () => undefined, hold: ({ height }) => world.held.push(height) },
    transport: {
      peers: () => [...connected].map((peerId) => ({ peerId })),
      reportPeer: (_, reason) => world.reports.push(reason),
      async *ask(peer, _, { from }) {
        world.asked.push(peer)
        if (peer.startsWith('silent')) await new Promise(nothing)
        const final = blocks[from]
        if (final !== undefined) yield bend(final)
      },
    },
    onProven: ({ height }) => proven.push(height),
    clock: { elapsedMs: () => world.nowMs },
    log: { debug: nothing, info: nothing, error: nothing },
  })
  const claim = async (peer: string, height: number, afterMs = 0) => {
    world.nowMs += afterMs
    connected.add(peer)
    proofs.onPeerHeight(peer, height)
    await turn()
    return heights.knownFinal
  }
  return { sets, world, proven, claim }
}

test("a peer's height counts once it sends that block's finalization, and signing starts above it", async () => {
  const { sets, world, proven, claim } = aValidator()
  assert.equal(await claim('boaster', 1_000), 0)
  assert.equal(await claim('follower', 8), 8)
  assert.deepEqual([sets.provenFrom, world.held, proven, world.reports], [9, [8], [8], []])
})

test('a finalization that lacks a quorum, or is of another block, proves nothing and is reported', async () => {
  const bends = [
    (final: FinalBlock) => ({
      ...final,
      finalization: { ...final.finalization, signatures: final.finalization.signatures.slice(0, 1) },
    }),
    (final: FinalBlock) => ({ ...final, finalization: { ...blocks[2].finalization, height: 8 } }),
    () => blocks[2],
  ]
  for (const bend of bends) {
    const { world, claim } = aValidator({ bend })
    assert.deepEqual([await claim('forger', 8), world.reports.length], [0, 1])
  }
})

test('a proof by validators that turn out to have left before its height no longer counts', async () => {
  const { sets, claim } = aValidator()
  await claim('former validator', 8)
  sets.prove(4, { ...sets.newest.set, number: 1, hash: 'another' })
  assert.equal(sets.provenFrom, 4)
})

test('silent peers do not keep a recovering validator from asking another, and cost others four requests', async () => {
  for (const isRecovering of [true, false]) {
    const { world, claim } = aValidator({ isRecovering })
    for (let at = 0; at < 20; at += 1) await claim(`silent ${at}`, 1_000)
    assert.deepEqual([await claim('follower', 8), world.asked.length], isRecovering ? [8, 21] : [0, 4])
  }
})

test('a peer is asked every two seconds at most, and once a minute by a validator that knows it is behind', async () => {
  const { world, claim } = aValidator()
  for (const afterMs of [0, 1_999, 1]) await claim('peer', 1_000, afterMs)
  assert.equal(world.asked.length, 2)
  assert.deepEqual(
    [await claim('peer', 4, 2_000), await claim('peer', 8, 59_999), await claim('peer', 8, 1)],
    [4, 4, 8],
  )
})

test('outside a recovery, a lead of two blocks is left to block sync, and a follower that needs no state sync asks for no proof', async () => {
  const { claim } = aValidator({ isRecovering: false })
  assert.deepEqual([await claim('peer', 2), await claim('peer', 3)], [0, 3])
  assert.equal(await aValidator().claim('peer', 1), 1)
  assert.equal(await aValidator({ place: -1 }).claim('peer', 8), 0)
})

test('a follower that is eras behind asks four peers at once, also while its new home is in a recovery', async () => {
  const { world, claim } = aValidator({ place: -1, eraBlocks: 100 })
  await claim('silent in the next era', 150)
  for (let at = 0; at < 20; at += 1) await claim(`silent ${at}`, 1_000)
  assert.deepEqual(world.asked, ['silent 0', 'silent 1', 'silent 2', 'silent 3'])
})
