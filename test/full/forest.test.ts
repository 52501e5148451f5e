// A real validator and a follower, with and without the trie's thread, close a trie of the real size.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client, dataKey } from '../../src/index.ts'
import { diseq } from '../support/operators.ts'
import { keyBitsOf, pollRoot, verifyMerkleProof } from '../support/original-client.ts'
import { TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

const dataOf = (number: number) => new Uint8Array(Uint32Array.of(number).buffer)

test('messages of a closed trie keep their proofs, also after a crash', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1] })
  const validator = network.node(0)
  const client = new Client({ nodes: [validator.url] })
  const full = 2 ** 17
  let lastHeight = 0
  for (let from = 0; from <= full; from += 8_192) {
    const length = from === full ? 1 : 8_192
    const sent = await client.send(
      Array.from({ length }, (_, at) => ({ data: dataOf(from + at) })),
      { wait: true },
    )
    lastHeight = sent.at(-1).height
  }
  await validator.kill()
  await network.start([0])
  const follower = await network.addFollower(validator)
  await follower.start()
  await waitFor(
    'the follower has the chain',
    async () => (await follower.json('/v1/status')).finalHeight === lastHeight,
  )

  const verify = ['verify', '--genesis', join(validator.home, 'genesis.json'), '-']
  for (const node of [validator, follower]) {
    for (const number of [0, full - 1, full]) {
      const { nodes } = JSON.parse((await node.post('/merkle_proof', keyBitsOf([...dataOf(number)]))).text)
      verifyMerkleProof(nodes, await pollRoot(node))
      assert.deepEqual([nodes[1][0], nodes[1][1].Branch.key.length], [number === full, 16])
    }
    const proven = async (number: number, ...options: string[]) => {
      const proof = await diseq(['proof', '--node', node.url, '--key', dataKey(dataOf(number)), ...options])
      return (await diseq(verify, { input: proof.out })).out
    }
    assert.match(await proven(full + 1), new RegExp(`not in the trie after block ${lastHeight}\\b`))
    assert.match(
      await proven(full, '--from', '1', '--to', '2'),
      new RegExp(`not in blocks 1 to ${lastHeight - 1}\\b`),
    )
  }
})
