// Validators whose pools are full, each with other batches, must still agree on some (protocol 3.10 and K5).
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import {
  decodeBatch,
  encodeBatchBody,
  encodeFrame,
  releaseOf,
  trailerOf,
} from '../../src/core/codec/index.ts'
import { sha256, signingInput } from '../../src/core/crypto/native/index.ts'
import { ChainReplica } from '../../src/node/replica/index.ts'
import type { MakeBehaviour } from '../../src/simulation/behaviour.ts'
import { behaviourFactories } from '../../src/simulation/byzantine/index.ts'
import { identityOf } from '../../src/simulation/schemes.ts'
import { passes } from './scripted.ts'

const large = (timestamp: number) => ({ timestamp, data: new Uint8Array(42_000) })

/** A Byzantine validator gives each of the others its own batches, and then falls silent. In these pools, a large batch
 *  fits once in its author's partition, and in no other. `lastMs` is the time of the last block. */
async function split(t: TestContext, requestsFor) {
  const open = t.mock.method(ChainReplica, 'open')
  const splitter: MakeBehaviour = ({ self, genesis, after }) => {
    const identity = identityOf(self)
    const { limits, hash: genesisHash } = genesis
    let isSilent = false
    after(2_000, async () => {
      const { schemes, transport } = open.mock.calls
        .map(({ arguments: [options] }) => options)
        .find(({ keys }) => keys.nodeKey === identity.nodeKey)
      const batchOf = (...messages) => {
        const bytes = encodeBatchBody(identity.nodeKey, messages, limits)
        const signature = schemes
          .secretsOf(identity, 'node')
          .sign(signingInput({ kind: 'batch', genesisHash, bytes }))
        return decodeBatch({ bytes, signature }, { limits, sha256 }).value
      }
      // Unlike gossip, a request is not relayed.
      const give = async ({ peerId, validator }) => {
        for (const batches of requestsFor(validator, batchOf)) {
          const pushed = batches.map((batch) => encodeFrame({ kind: 'batch', batch }))
          await transport.ask(peerId, 'batches', { wanted: [], pushed })
        }
      }
      await Promise.all(transport.peers().map(give))
      isSilent = true
    })
    return { onReceive: () => false, asks: (name) => name === 'batches' && !isSilent }
  }
  Object.assign(behaviourFactories, { splitter })
  let lastMs = 0
  const { messages } = await passes(
    {
      distance: { kind: 'uniform', minMs: 50, maxMs: 51 },
      limits: { maxCommitmentEntries: 2 },
      settings: { poolMaxBytes: 1024 * 1024 },
      byzantine: [{ node: 3, lies: ['splitter'] }],
      submissions: [{ atMs: 3_000, node: 0, messages: [large(9)] }],
      healMs: 60_000,
    },
    {
      onFinal(_, atMs) {
        lastMs = atMs
      },
    },
  )
  return { messages, lastMs }
}

test('batches that only one validator each has room for become final within seconds', async (t) => {
  const { messages, lastMs } = await split(t, (to, batchOf) => [[batchOf(large(to))]])
  assert.equal(messages, 4)
  assert.ok(lastMs < 10_000, `${lastMs} ms`)
})

test('pools that false releases have jammed are cleared, and the chain comes to rest', async (t) => {
  const { lastMs } = await split(t, (to, batchOf) => {
    // Each validator's oldest batch has a predecessor at each of the others, whose commitments cannot take both.
    const predecessors = [0, 1, 2].map((validator) => batchOf(large(validator)))
    const small = [0, 1, 2].map((byte) => ({ timestamp: to, data: Uint8Array.of(byte) }))
    const oldest = batchOf(...small, trailerOf(predecessors.map(({ id }) => id)))
    const release = batchOf(releaseOf([oldest.id], { nonce: 0, maxMessageBytes: 1_000 }))
    return [[oldest], [release], [predecessors[to]]]
  })
  assert.ok(lastMs > 20_000 && lastMs < 60_000, `${lastMs} ms`)
})
