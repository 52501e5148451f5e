// Validators whose pools are full, each with other batches, must still agree on some (protocol 3.10).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeBatch, encodeBatchBody } from '../../src/codec/index.ts'
import { sha256, signingInput } from '../../src/crypto/native/index.ts'
import { Replica } from '../../src/replica/index.ts'
import type { MakeBehaviour } from '../../src/simulation/behaviour.ts'
import { behaviourFactories } from '../../src/simulation/byzantine/index.ts'
import { identityOf } from '../../src/simulation/schemes.ts'
import { passes, sent } from './scripted.ts'

/** With four validators and this pool, a batch fits once in its author's partition, and in no other. */
const poolMaxBytes = 1024 * 1024
const batchBytes = 42_000

test('batches that a Byzantine validator gave to different validators do not jam their pools', async (t) => {
  const open = t.mock.method(Replica, 'open')
  const splitter: MakeBehaviour = ({ self, genesis, others, random, after, sendFrame }) => {
    const identity = identityOf(self)
    const give = (to: number) => {
      const { limits } = genesis
      const secrets = open.mock.calls[0]?.arguments[0].schemes.secretsOf(identity, 'node')
      const bytes = encodeBatchBody(
        identity.nodeKey,
        [{ timestamp: to, data: random.bytes(batchBytes) }],
        limits,
      )
      const signature = secrets.sign(signingInput({ kind: 'batch', genesisHash: genesis.hash, bytes }))
      sendFrame(to, { kind: 'batch', batch: decodeBatch({ bytes, signature }, { limits, sha256 }).value })
    }
    after(2_000, () => others.forEach(give))
    return { onReceive: () => false, asks: () => false }
  }
  Object.assign(behaviourFactories, { splitter })
  const { messages } = await passes({
    distance: { kind: 'uniform', minMs: 50, maxMs: 51 },
    settings: { poolMaxBytes },
    byzantine: [{ node: 3, lies: ['splitter'] }],
    submissions: [sent(2_500, 0)],
  })
  assert.equal(messages, 4)
})
