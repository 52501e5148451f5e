import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Stranding } from '../../../../../src/node/process/health/stranding.ts'

/** Without `firstBlock`, a peer does not answer. */
type Peer = { readonly finalHeight: number; readonly firstBlock?: number }
const pruned: Peer = { finalHeight: 950, firstBlock: 12 }
const archive: Peer = { finalHeight: 950, firstBlock: 11 }

function aNode(
  peers: Peer[],
  { history = 'all', best = 950, height = 10, isRebuilding = false, powers = [] as number[] } = {},
) {
  const state = { height }
  const warnings: string[] = []
  let nowMs = 0
  const stranding = new Stranding({
    replica: {
      head: { state },
      sets: { newest: { set: { eraBlocks: 100, firstEra: 101 }, powers, thresholds: { quorum: 3 } } },
      validator: powers.length > 0 ? 0 : undefined,
      bestKnownHeight: best,
      statusOf: (at: number) => peers[at],
    },
    transport: {
      peers: () => peers.map((_, peerId) => ({ peerId })),
      ask: async (at: number) => ({ firstBlock: peers[at]?.firstBlock ?? assert.fail('timed out') }),
    },
    history,
    lost: { isRebuilding: () => isRebuilding },
    clock: { elapsedMs: () => nowMs },
    log: { warn: (_: object, text: string) => warnings.push(text) },
  } as unknown as ConstructorParameters<typeof Stranding>[0])
  const refusesAfter = async (ms = 10_000) => {
    await stranding.check()
    nowMs += ms
    await stranding.check()
    return stranding.refusal !== undefined
  }
  return { stranding, state, warnings, refusesAfter }
}

describe('a node whose peers prune', () => {
  it('takes writes at first, and then says why it cannot catch up, until a block arrives', async () => {
    const { stranding, state, warnings, refusesAfter } = aNode([pruned, { finalHeight: 10, firstBlock: 1 }])
    assert.deepEqual(
      [await refusesAfter(9_999), await refusesAfter(1), await refusesAfter()],
      [false, true, true],
    )
    assert.equal(stranding.readiness?.code, 'catching-up')
    assert.equal(warnings.length, 1)
    assert.match(String(warnings), /pruned block 11.*set "history: eras"/)
    state.height += 1
    assert.equal(stranding.refusal, undefined)
  })

  it('stays stranded without peers, but not with one that has the block', async () => {
    const peers = [pruned]
    const { refusesAfter } = aNode(peers)
    await refusesAfter()
    peers.pop()
    assert.equal(await refusesAfter(), true)
    peers.push(archive)
    assert.equal(await refusesAfter(), false)
  })

  it('is not stranded while any peer may have its next block', async () => {
    for (const peers of [[], [pruned, archive], [pruned, { finalHeight: 950 }]])
      assert.equal(await aNode(peers).refusesAfter(), false)
  })

  it('is not stranded by its only peer, unless the validators are ahead', async () => {
    assert.equal(await aNode([pruned], { best: 11 }).refusesAfter(), false)
  })

  it('is not stranded while it has another way forward', async () => {
    for (const way of [{ history: 'eras' }, { history: '30d' }, { isRebuilding: true }])
      assert.equal(await aNode([pruned], way).refusesAfter(), false)
  })

  it('is stranded if it is too close for state sync', async () => {
    const { stranding, refusesAfter } = aNode([{ ...pruned, firstBlock: 837 }], {
      history: 'eras',
      height: 810,
    })
    assert.equal(await refusesAfter(), true)
    assert.match(stranding.readiness?.remedy ?? '', /wait for the next era/)
  })

  it('does not advise waiting for an era that cannot come without it', async () => {
    for (const [powers, advice] of [
      [[1, 1, 1, 1], /wait for/],
      [[1, 1, 1], /another node's database/],
    ] as const) {
      const node = aNode([{ ...pruned, firstBlock: 837 }], {
        history: 'eras',
        height: 810,
        powers: [...powers],
      })
      await node.refusesAfter()
      assert.match(node.stranding.readiness?.remedy ?? '', advice)
    }
  })
})
