// The leak check of the hostile and soak runs, on two real validators, of which one has a planted leak.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { patchOf } from '../hostile/bugs.ts'
import { judgeHeap, sampleHeap, warmUpBlocks } from '../hostile/live-heap.ts'
import { describeVerdict } from '../hostile/verdict.ts'
import { patchedEnvironment } from '../mutants/patch.ts'
import { heightOf } from '../support/chains.ts'
import { waitForHeight } from '../support/cluster.ts'
import { TestNetwork } from '../support/processes.ts'

const sampleCount = 7
const blocksPerSample = 500

test('the leak check finds 1 KB per block in one node, and nothing in its peer', async (t) => {
  const network = await TestNetwork.running(t, {
    powers: [1, 1],
    config: { rateLimitPerSecond: 0, trieThread: 'never' },
    environment: (index) => (index === 0 ? patchedEnvironment(patchOf('memory-leak')) : {}),
  })
  const { nodes } = network
  const sampleAfter = async (blocks: number) => {
    const height = (await heightOf(network.node(0))) + blocks
    // Each message waits for its own block.
    for (let count = 0; count < blocks; count++) {
      const message = { namespace: 'orders', data: btoa(`${height}/${count}`) }
      const { status, text } = await network.node(count % 2).post('/v1/messages?wait=final', message)
      assert.equal(status, 200, text)
    }
    await waitForHeight(nodes, height)
    return Promise.all(nodes.map(sampleHeap))
  }
  const samples = [await sampleAfter(warmUpBlocks)]
  while (samples.length < sampleCount) samples.push(await sampleAfter(blocksPerSample))

  const verdicts = nodes.map((_, index) => judgeHeap(samples.map((ofNodes) => ofNodes[index])))
  const lines = verdicts.map(describeVerdict)
  for (const line of lines) t.diagnostic(line)
  assert.deepEqual(
    verdicts.map(({ result }) => result),
    ['fail', 'pass'],
    lines.join('\n'),
  )
})
