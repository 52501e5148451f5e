// Proposals by reference on real connections.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, heightOf } from '../../src/core/codec/index.ts'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain } from '../unit/node/network/signed-frames.ts'
import { isFullMesh, startedNodes, stopAll } from './network-nodes.ts'

test('four validators rebuild a large proposal, and request a commitment that only the leader has', async (t) => {
  const chain = aChain()
  const nodes = await startedNodes(chain, 4)
  defer(t, () => stopAll(nodes))
  const [leader, ...voters] = nodes
  const counted = (name: string) => nodes.map(({ network }) => network.counters()[name] ?? 0)
  const rebuiltSince = (before: readonly number[]) =>
    counted('references_rebuilt').map((count, node) => count - before[node])
  await waitFor('all are connected', () => isFullMesh(nodes))
  for (const [validator, { network }] of nodes.entries()) {
    const commitment = chain.commitment({ validator, entryCount: 60 })
    const before = counted('references_rebuilt')
    let view = 0
    await waitFor('its streams for references are open', () => {
      if (rebuiltSince(before).every((count, node) => count > 0 || node === validator)) return true
      const block = chain.block({ view: view++, leader: validator, commitments: [commitment] })
      network.publish({ kind: 'pool-commitment', commitment })
      network.publish({ kind: 'proposal', proposal: chain.proposal({ block }) })
      return false
    })
  }

  /** @returns the bytes that the leader has sent for the proposal. */
  async function propose(height: number, withheld?: number): Promise<number> {
    for (const { handler } of nodes) handler.final = height - 1
    const rebuilt = counted('references_rebuilt')
    const commitments = nodes.map((_, validator) => chain.commitment({ validator, height, entryCount: 200 }))
    const published = commitments.filter(({ validator }) => validator !== withheld)
    for (const commitment of published)
      nodes[commitment.validator].network.publish({ kind: 'pool-commitment', commitment })
    const framesOf = (node: number, kind: string) =>
      nodes[node].handler.frames
        .map(({ frame }) => frame)
        .filter((frame) => frame.kind === kind && heightOf(frame) === height)
    await waitFor('the commitments arrive', () =>
      nodes.every((_, node) => {
        const expected = published.filter(({ validator }) => validator !== node)
        return framesOf(node, 'pool-commitment').length === expected.length
      }),
    )
    const sentBytes = () => counted('direct_bytes_out')[0] + counted('gossip_bytes_out')[0]
    const before = sentBytes()
    const proposal = chain.proposal({ block: chain.block({ height, commitments }) })
    leader.network.publish({ kind: 'proposal', proposal })
    await waitFor('the proposal arrives', () =>
      voters.every((_, at) => framesOf(at + 1, 'proposal').length > 0),
    )
    for (const node of [1, 2, 3])
      assert.deepEqual(framesOf(node, 'proposal').map(encodeFrame), [
        encodeFrame({ kind: 'proposal', proposal }),
      ])
    assert.deepEqual(rebuiltSince(rebuilt), [0, 1, 1, 1])
    return sentBytes() - before
  }

  // The proposal has 33 KB. The heights are apart, because the first commitments may have been late.
  const [allHeld, oneWithheld] = [await propose(1_000), await propose(1_001, 3)]
  assert.ok(allHeld < 3 * 700, `${allHeld} bytes`)
  assert.ok(oneWithheld > 3 * 8_000 && oneWithheld < 3 * 9_000, `${oneWithheld} bytes`)
})
