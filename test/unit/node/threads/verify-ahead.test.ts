import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { FinalBlock } from '../../../../src/core/codec/index.ts'
import { sha256, sha256Hex, verifySignature } from '../../../../src/core/crypto/native/index.ts'
import { FrameVerifier } from '../../../../src/node/network/frames/verify.ts'
import type { Log } from '../../../../src/node/replica/ports.ts'
import { verifyAhead } from '../../../../src/node/threads/verify-ahead.ts'
import {
  type Claims,
  type Findings,
  findingsOf,
  VerifyingThread,
} from '../../../../src/node/threads/verifying-thread.ts'
import type { Genesis } from '../../../../src/core/types/index.ts'
import { ChainBuilder } from '../../../support/chain-builder.ts'
import { fixedSets } from '../../../support/fixed-sets.ts'
import { waitFor } from '../../../support/wait.ts'

const chain = await ChainBuilder.create()
await chain.addBlocksUpTo(3)
const [second, third] = [await chain.readFinal(2), await chain.readFinal(3)]
const none = () => false

function createVerifier(genesis: Genesis): FrameVerifier {
  const _powers = genesis.validators.map(({ power }) => power)
  return new FrameVerifier({
    genesis,
    sets: fixedSets(genesis),
    crypto: { sha256, sha256Hex, verifySignature },
  })
}

function anAhead(find: (claims: Claims) => Promise<Findings | undefined>) {
  const verifier = createVerifier(chain.genesis)
  return {
    verifier,
    ahead: (final: FinalBlock) => verifyAhead(final, verifier, { find }),
  }
}

function withBadBatch(final: FinalBlock): FinalBlock {
  const batches = final.batches.map((batch) => ({ ...batch, signature: new Uint8Array(64) }))
  return { ...final, batches }
}

function aLog(): { log: Log; warnings: string[] } {
  const warnings: string[] = []
  const none = () => {}
  return {
    warnings,
    log: { debug: none, info: none, error: none, warn: (_, text) => void warnings.push(text) },
  }
}

function aThread(t: TestContext, options?: ConstructorParameters<typeof VerifyingThread>[1]) {
  const { log, warnings } = aLog()
  const thread = new VerifyingThread(log, options)
  t.after(() => thread.stop())
  return { thread, warnings }
}

test('the thread finds which signatures hold', async (t) => {
  const { thread } = aThread(t)
  const verifier = createVerifier(chain.genesis)
  const signatures = verifier.unverifiedOf(second).map(({ signed }) => signed)
  // The finalization of four validators, the block and a batch.
  assert.equal(signatures.length, 4 + 1 + 1)
  const [one] = signatures
  assert(one)
  const bad = { ...one, message: Uint8Array.of(...one.message, 0) }
  const forged = await thread.find({ signatures: [one, bad, one] })
  assert.deepEqual(forged, { holds: [true, false, false] }, 'what comes after a bad one costs nothing')
  const found = await thread.find({ signatures })
  assert.ok(found?.holds.every(Boolean))
})

test('nothing that is sent makes the thread fail', () => {
  const nonsense = { publicKey: 'no key' as never, message: new Uint8Array(0), signature: new Uint8Array(7) }
  assert.deepEqual(findingsOf({ signatures: [nonsense] }), { holds: [false] })
})

test('the thread ends when nothing is asked of it, and starts again', async (t) => {
  const { thread } = aThread(t, { idleMs: 1 })
  assert.ok(!thread.isRunning)
  for (let round = 0; round < 2; round++) {
    const claims = { signatures: [] }
    const both = await Promise.all([thread.find(claims), thread.find(claims)])
    for (const found of both) assert.ok(found)
    await waitFor('the thread has ended', () => !thread.isRunning)
  }
})

test('a thread that fails or is stopped answers nothing, whatever was under way, and is not tried again', async (t) => {
  const broken = `data:text/javascript,${encodeURIComponent('throw new Error("broken")')}`
  // The second is not a thread's file, so it cannot even be started.
  for (const file of [broken, 'http://127.0.0.1/']) {
    const { thread, warnings } = aThread(t, { file: new URL(file) })
    assert.equal(await thread.find({ signatures: [] }), undefined)
    assert.equal(await thread.find({ signatures: [] }), undefined)
    assert.equal(warnings.length, 1)
  }

  const { thread: stopped } = aThread(t)
  const finding = stopped.find({ signatures: [] })
  await stopped.stop()
  assert.equal(await finding, undefined)
  assert.equal(await stopped.find({ signatures: [] }), undefined)
})

test('a valid result from verifying ahead is not computed again', async () => {
  const { verifier, ahead } = anAhead(async (claims) => findingsOf(claims))
  await ahead(second)
  const { verifications } = verifier
  assert.equal(verifications, 6)
  assert.ok(verifier.verifyFinalBlock(second, undefined, none).ok)
  assert.equal(verifier.verifications, verifications)
  assert.deepEqual(verifier.unverifiedOf(second), [])
})

test('invalid claims, and those not verified ahead, are verified as usual', async () => {
  const bad = withBadBatch(second)
  for (const find of [async (claims: Claims) => findingsOf(claims), async () => undefined]) {
    const { verifier, ahead } = anAhead(find)
    await ahead(bad)
    assert.ok(!verifier.verifyFinalBlock(bad).ok)
    assert.ok(verifier.verifyFinalBlock(second).ok)
  }
})

test('nothing is verified ahead for a block that cannot be valid', () => {
  const verifier = createVerifier(chain.genesis)
  const { finalization } = second
  const noQuorum = { ...finalization, signatures: finalization.signatures.slice(2) }
  assert.deepEqual(verifier.unverifiedOf({ ...second, finalization: noQuorum }), [])
  assert.equal(verifier.verifications, 0)
})

test('signatures are verified again after a block was listed, whether or not it could be valid', () => {
  const noQuorum = { ...second, finalization: { ...second.finalization, signatures: [] } }
  for (const listed of [second, noQuorum]) {
    const verifier = createVerifier(chain.genesis)
    verifier.unverifiedOf(listed)
    assert.equal(verifier.verifyFinalBlock(withBadBatch(third)).ok, false)
  }
})

test('a call that starts between two answers of the thread gets its own findings', async (t) => {
  const { thread } = aThread(t)
  const [{ signed: good }] = createVerifier(chain.genesis).unverifiedOf(second)
  const bad = { ...good, signature: new Uint8Array(64) }
  const holdsOf = async (signed: typeof good) => (await thread.find({ signatures: [signed] }))?.holds
  const next = holdsOf(good).then(() => holdsOf(bad))
  const underWay = holdsOf(good)
  assert.deepEqual(await next, [false])
  assert.deepEqual(await underWay, [true])
})

test('a bad signature is never remembered, wherever it is in a block, and each call gets its own findings', async (t) => {
  const { thread } = aThread(t)
  const { finalization } = second
  const forgeries = finalization.signatures.map((bad) => {
    const signatures = finalization.signatures.map((each) =>
      each === bad ? { ...each, signature: new Uint8Array(64) } : each,
    )
    return { ...second, finalization: { ...finalization, signatures } }
  })
  const blocks = [third, ...forgeries, withBadBatch(second), second]
  const { verifier, ahead } = anAhead((claims) => thread.find(claims))
  await Promise.all(blocks.map((final) => ahead(final)))
  const { verifications } = verifier
  assert.deepEqual(
    blocks.filter((final) => verifier.verifyFinalBlock(final, undefined, none).ok),
    [third, second],
  )
  assert.equal(
    verifier.verifications - verifications,
    blocks.length - 2,
    'only the bad ones are verified again',
  )
})
