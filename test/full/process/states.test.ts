// States of messages that a node accepted while the chain continued without it: pending, final, expired or refused,
// with the reason.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client, type MessageState, type OutgoingMessage } from '../../../src/client/index.ts'
import { encodeVoteBody } from '../../../src/core/codec/index.ts'
import { createSigner, signingInput } from '../../../src/core/crypto/native/index.ts'
import { readKeys } from '../../../src/state/home/keys.ts'
import { trustGenesis, verifyReceipt } from '../../../src/proofs/index.ts'
import { makeEvidence, messageOfEvidence } from '../../../src/core/sequencing/index.ts'
import type { BlockId, Hash } from '../../../src/core/types/index.ts'
import { waitForReady } from '../../support/cluster.ts'
import { aLocalNetwork, type LocalNetwork } from '../../support/local-network.ts'
import { waitFor } from '../../support/wait.ts'

/** This validator's node stops signing when it sees evidence of another process with its key. The others can do without
 *  it. */
const culprit = 0

/** Evidence against the culprit. Other digits make other evidence. */
function evidenceOf(
  network: LocalNetwork,
  genesisHash: Hash,
  digits: readonly [string, string],
): OutgoingMessage {
  const signer = createSigner(readKeys(network.testnet.nodes[culprit]?.home ?? '').votingSeed)
  const payloadOf = (digit: string) => {
    const bytes = encodeVoteBody({
      kind: 'notarize',
      height: 1,
      view: 9,
      blockId: digit.repeat(64) as BlockId,
    })
    const signature = signer.sign(signingInput({ kind: 'notarize', genesisHash, bytes }))
    return { kind: 'notarize', bytes, signature } as const
  }
  const payloads = [payloadOf(digits[0]), payloadOf(digits[1])] as const
  const evidence = makeEvidence({ validator: culprit, payloads })
  assert(evidence !== undefined)
  return messageOfEvidence(evidence)
}

test('a node says what became of each message: pending, then final, expired or refused, with the reason', async (t) => {
  const network = await aLocalNetwork(t)
  const genesis = trustGenesis(JSON.stringify(await network.client.genesis()))
  assert(genesis.ok)
  const trust = genesis.value
  const [first = '', ...others] = network.addresses
  // A node that is cut off could not tell a repeat from a new message.
  const alone = new Client({ nodes: [first], repeatsAreRetries: true })
  const rest = new Client({ nodes: others })
  const text = (data: string): OutgoingMessage => ({ data: new TextEncoder().encode(data) })
  const { height: finalHeight } = await network.finalize('before')

  // Without the others the first node accepts messages but cannot make blocks.
  await Promise.all([1, 2, 3].map((index) => network.stop(index)))
  const sent = await alone.send([
    { ...text('too late'), expiresAt: finalHeight + 1 },
    evidenceOf(network, trust.genesis.hash, ['a', 'b']),
    text('in time'),
  ])
  const states = () => Promise.all(sent.map(async ({ id }) => (await alone.message(id)) as MessageState))
  assert.deepEqual(
    (await states()).map(({ state, height }) => [state, height]),
    [
      ['pending', undefined],
      ['pending', undefined],
      ['pending', undefined],
    ],
  )

  // The other nodes continue: two blocks, with other evidence against the same validator.
  await network.stop(0)
  await Promise.all([1, 2, 3].map((index) => network.start(index)))
  await Promise.all(others.map((address) => waitForReady(address)))
  const accused = evidenceOf(network, trust.genesis.hash, ['c', 'd'])
  const [conviction] = await rest.send([accused], { isFinalAwaited: true })
  assert.equal(conviction?.state, 'final')
  await rest.send([text('another block')], { isFinalAwaited: true })

  await network.start(0)
  await waitForReady(first)
  const settled = async (): Promise<void> => {
    await waitFor('no message is pending', async () =>
      (await states()).every(({ state }) => state !== 'pending'),
    )
    const [expired, refused, final] = await states()
    assert.deepEqual([expired?.state, expired?.reason], ['expired', 'its expiresAt passed'])
    assert.deepEqual(
      [refused?.state, refused?.reason],
      ['refused', `evidence against validator ${culprit} is already in the chain`],
    )
    assert.equal(final?.state, 'final')
    assert((final?.height ?? 0) > finalHeight && final?.index !== undefined)
    // The first node may have saved the block before the one that is asked here.
    await waitFor(
      'the other nodes have the block',
      async () => (await rest.message(final.id))?.state === 'final',
    )
    assert.deepEqual(await rest.message(final?.id ?? ''), final)
  }
  await settled()
  await network.stop(0)
  await network.start(0)
  await waitForReady(first)
  await settled()
  assert.equal(await alone.message('00'.repeat(32)), undefined)
  // The node refuses messages that can no longer become final.
  const fresh = new Client({ nodes: [first] })
  await assert.rejects(fresh.send([evidenceOf(network, trust.genesis.hash, ['e', 'f'])]), { status: 422 })
  await assert.rejects(fresh.send([{ ...text('past'), expiresAt: finalHeight }]), { status: 422 })

  const reply = await fetch(`${first}/v1/messages?receipt=true&wait=final`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify([{ data: 'YQ==' }, { data: 'Yg==' }]),
  })
  const { messages, receipt } = (await reply.json()) as { messages: MessageState[]; receipt: unknown }
  assert(messages.every(({ state }) => state === 'final'))
  const promise = verifyReceipt({ trust, receipt, node: trust.genesis.validators[0]?.nodeKey ?? '' })
  assert(promise.ok)
  assert.deepEqual([promise.validator, promise.ids], [0, messages.map(({ id }) => id)])
})
