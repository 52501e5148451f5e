import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { networkOf, Replay } from '../../../../../src/node/check/check-chain.ts'
import type { FinalBlock } from '../../../../../src/core/codec/index.ts'
import { nativeSchemes, type ReplicaOptions } from '../../../../../src/node/replica/index.ts'
import { ChainStore } from '../../../../../src/state/storage/index.ts'
import { verifyAhead } from '../../../../../src/node/threads/index.ts'
import { findingsOf } from '../../../../../src/node/threads/verifying-thread.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { aFollower } from '../../../../support/follower.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'

test('block sync applies a block that a quorum finalized, and reports a peer whose block lacks a signature', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages: [aMessage('quorum')], signers: [0, 1, 2] })
  await chain.addBlock({ messages: [aMessage('no quorum')], signers: [0, 1] })
  const { replica, reports, failures } = await aFollower(chain, {
    verifier: networkOf(chain.genesis).verifier,
  })
  while (replica.head.state.height < 2 && reports.length + failures.length === 0) await turn()
  await replica.stop()
  assert.deepEqual([replica.head.state.height, reports.length, failures], [1, 1, []])
})

const signature = new Uint8Array(64)

/** Whether a new node takes the chain's only block. */
async function syncs(chain: ChainBuilder, options: Partial<ReplicaOptions> = {}): Promise<boolean> {
  const { verifier } = networkOf(chain.genesis)
  const { replica, reports, failures } = await aFollower(chain, { verifier, ...options })
  while (replica.head.state.height + reports.length + failures.length === 0) await turn()
  await replica.stop()
  assert.deepEqual(failures, [])
  return replica.head.state.height === 1
}

const lastUnsigned = <T>(all: readonly T[]): T[] => all.with(-1, { ...all[all.length - 1], signature })
const forgeries: Record<string, (final: FinalBlock) => Partial<FinalBlock>> = {
  finalization: ({ finalization }) => ({
    finalization: { ...finalization, signatures: lastUnsigned(finalization.signatures) },
  }),
  leader: ({ block }) => ({ block: { ...block, signature } }),
  commitment: ({ block }) => ({ block: { ...block, commitments: lastUnsigned(block.commitments) } }),
  batch: ({ batches }) => ({ batches: lastUnsigned(batches) }),
}

for (const faultModel of ['byzantine', 'crash', 'synchronous'] as const) {
  test(`block sync verifies only what the finalization does not cover (${faultModel})`, async () => {
    const chain = await ChainBuilder.create({ faultModel })
    await chain.addBlocksUpTo(1)
    const { verifier } = networkOf(chain.genesis)
    const schemes = { ...nativeSchemes, verifyVrf: () => assert.fail('verified the VRF proof') }
    assert.ok(await syncs(chain, { verifier, schemes }))
    assert.equal(verifier.verifications, 4 + 1 + 1, 'the votes, the leader and the batch')
  })

  test(`block sync refuses a block in which a peer replaced any signature (${faultModel})`, async () => {
    const chain = await ChainBuilder.create({ faultModel })
    const { final } = await chain.addBlock({ messages: [aMessage('genuine')] })
    for (const [name, forge] of Object.entries(forgeries)) {
      chain.readFinal = async () => ({ ...final, ...forge(final) })
      assert.equal(await syncs(chain), false, name)
    }
  })
}

/** A block that only a dishonest quorum would finalize. The forged commitment is that of validator 3. */
async function aFinalForgery(forged: 'commitment' | 'VRF proof') {
  const store = new MemoryStore()
  const chain = await ChainBuilder.create({ store })
  const signVote = chain.signVote.bind(chain)
  if (forged === 'VRF proof') for (const { vrfSeed } of chain.keys) vrfSeed.fill(1)
  else
    chain.signVote = (validator, kind, bytes) =>
      validator === 3 && kind === 'pool-commitment' ? signature : signVote(validator, kind, bytes)
  const { final } = await chain.addBlock({ messages: [aMessage('forged')] })
  return { chain, store, final }
}

test('a signature that block sync skipped is not cached as valid', async () => {
  const { chain, final } = await aFinalForgery('commitment')
  const { verifier } = networkOf(chain.genesis)
  await verifyAhead(final, verifier, { find: async (claims) => findingsOf(claims) })
  assert.ok(await syncs(chain, { verifier }))
  assert.ok(!verifier.verifyFrame({ kind: 'pool-commitment', commitment: final.block.commitments[3] }).ok)
})

test('block sync verifies a commitment in the name of its own validator', async () => {
  const { chain } = await aFinalForgery('commitment')
  const keysOf = (validator: number) => ({
    ...chain.genesis.validators[validator],
    signBatch: () => assert.fail(),
    proveVrf: () => assert.fail(),
  })
  assert.equal(await syncs(chain, { keys: keysOf(2) }), true)
  assert.equal(await syncs(chain, { keys: keysOf(3) }), false)
})

test('check finds the forgeries that block sync leaves to the finalization', async () => {
  for (const [forged, problem] of [
    ['commitment', /signature/],
    ['VRF proof', /VRF proof is wrong/],
  ] as const) {
    const {
      chain: { genesis },
      store: stored,
    } = await aFinalForgery(forged)
    const rebuilt = await ChainStore.open({ store: new MemoryStore(), genesis })
    const replay = await Replay.of({ network: networkOf(genesis), stored, rebuilt })
    assert.match(JSON.stringify(await replay.next()), problem)
  }
})
