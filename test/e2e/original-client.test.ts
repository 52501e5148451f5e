// A client of the original DISEQ. It schedules a message, polls the root, requests the proof and verifies it by the
// original's rules, with code that shares nothing with this project.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { keyBitsOf, type OriginalProof, pollRoot, verifyMerkleProof } from '../support/original-client.ts'
import { TestNetwork } from '../support/processes.ts'

test('a client of the original schedules, polls the root, and verifies the proof of its message', async (t) => {
  const network = await TestNetwork.running(t)
  const [first] = network.nodes
  assert.ok(first)
  const data = [1, 2, 3, 4, 5]
  const reply = await first.post('/schedule', { data, timestamp: 0 })
  assert.equal(reply.status, 200)
  assert.equal(reply.text, `[Ok] Message is being sequenced: Message { data: [1, 2, 3, 4, 5], timestamp: 0 }`)

  // Asks every node, no matter which one received the message.
  for (const node of network.nodes) {
    const root = await pollRoot(node)
    const text = (await node.post('/merkle_proof', keyBitsOf(data))).text
    const { nodes } = JSON.parse(text) as OriginalProof
    verifyMerkleProof(nodes, root)
    const [, leaf] = nodes.at(-1) ?? []
    assert.deepEqual(leaf?.Leaf?.data, data)
  }
  const height = (await first.get('/get/height')).text
  assert.equal(height, '2')
  const block = JSON.parse((await first.get('/get/block/1')).text)
  assert.deepEqual(block.messages, [{ data, timestamp: 0 }])
  assert.equal((await first.get('/get/pool')).text, '[]')
  assert.equal((await first.get('/get/block/2')).text, '[Warning] Requested Block that does not exist')

  // A proof request for a pending message waits for its block.
  const later = [7, 7, 7]
  await first.post('/schedule', { data: later, timestamp: 3 })
  const proof = await first.post('/merkle_proof', keyBitsOf(later))
  assert.equal(proof.status, 200, proof.text)
  verifyMerkleProof((JSON.parse(proof.text) as OriginalProof).nodes, await pollRoot(first))
})
