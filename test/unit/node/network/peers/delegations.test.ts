import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeDelegationBody, peerIdOf } from '../../../../../src/core/codec/index.ts'
import { createSigner, publicKeyOf, signingInput } from '../../../../../src/core/crypto/native/index.ts'
import { acceptDelegation } from '../../../../../src/node/network/peers/delegations.ts'
import type { Hash, PeerId } from '../../../../../src/core/types/index.ts'

const seed = new Uint8Array(32).fill(1)
const peer = peerIdOf(publicKeyOf(new Uint8Array(32).fill(2)))
const genesis = { hash: 'ab'.repeat(32) as Hash }
const [nowMs, day] = [5_000, 86_400_000]

/** Presents a delegation that was signed for `signedUntil`. */
function present({ validator = 0, until = nowMs + day, signedUntil = until }) {
  const added: unknown[] = []
  const sets = {
    newest: { set: { validators: [{ votingKey: publicKeyOf(seed) }] } } as never,
    addDelegation: (...call: [PeerId, object]) => void added.push(call),
  }
  const bytes = encodeDelegationBody({ peer, until: signedUntil })
  const signature = createSigner(seed).sign(
    signingInput({ kind: 'validator-node', genesisHash: genesis.hash, bytes }),
  )
  const options = { genesis, sets, wallClock: () => nowMs }
  return { isHonest: acceptDelegation(options, peer, { validator, until, signature }), added }
}

test('a valid delegation is registered', () => {
  assert.deepEqual(present({}), {
    isHonest: true,
    added: [[peer, { validator: 0, until: nowMs + day }]],
  })
})

test('an expired or overlong delegation, or one of an unknown validator, is ignored without a penalty', () => {
  for (const delegation of [{ until: nowMs }, { until: nowMs + 2 * day + 1 }, { validator: 1 }])
    assert.deepEqual(present(delegation), { isHonest: true, added: [] })
})

test("a delegation with an invalid signature is the peer's fault", () => {
  assert.deepEqual(present({ signedUntil: nowMs + 1 }), { isHonest: false, added: [] })
})
