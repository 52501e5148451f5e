import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { networkOf } from '../../../../../src/node/check/check-chain.ts'
import type { FinalBlock } from '../../../../../src/core/codec/index.ts'
import { LastResort } from '../../../../../src/node/replica/index.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'

const quiet = () => undefined
const chain = await ChainBuilder.create({ validatorCount: 1 })
for (const text of ['a', 'b', 'c']) await chain.addBlock({ messages: [aMessage(text)] })
const [own, next, later] = [await chain.readFinal(1), await chain.readFinal(2), await chain.readFinal(3)]

/** Each peer claims to be far ahead, and sends these blocks when it is asked for block 2. */
type Peer = readonly (FinalBlock | Promise<never>)[]

function aNode(peers: Peer[], { height = 1, isRepairing = false } = {}) {
  const state = { height, time: 0, blockId: own.block.id }
  const anchor = { isTied: true, reachedHeight: 0 }
  const schedule = (_: number, action: () => void) => {
    const turn = setImmediate(action)
    return () => clearImmediate(turn)
  }
  const rule = new LastResort({
    replica: { head: { state }, anchor, statusOf: () => ({ finalHeight: 1_000 }) },
    transport: {
      peers: () => peers.map((_, peerId) => ({ peerId })),
      ask: (at: number) => peers[at],
      reportPeer: quiet,
    },
    verifier: networkOf(chain.genesis).verifier,
    clock: { nowMs: () => 100, schedule },
    log: { debug: quiet, info: quiet, warn: quiet },
    isRepairing,
  } as never)
  /** Seconds until state sync starts; undefined if it does not within five minutes. */
  const waitedSeconds = async (each: () => unknown = quiet) => {
    for (let seconds = 0; seconds < 300; seconds += 1) {
      if (await rule.isDue(true, 1_000)) return seconds
      each()
    }
    return undefined
  }
  return { rule, state, anchor, waitedSeconds }
}

describe('state sync at a node with a retention period', () => {
  it('never starts while one peer serves the next block', async () => {
    assert.equal(await aNode([[], [new Promise(quiet)], [next]]).waitedSeconds(), undefined)
  })

  it('is not put off by a peer that claims blocks and does not serve them', async () => {
    const unsigned = { ...next, finalization: { ...next.finalization, signatures: [] } }
    for (const peer of [[], [new Promise<never>(quiet)], [later], [unsigned], [{ ...next, batches: [] }]])
      assert.equal(await aNode([peer]).waitedSeconds(), 60)
  })

  it('waits while blocks or headers arrive, and counts no time without peers', async () => {
    const peers: Peer[] = []
    const { state, anchor, waitedSeconds } = aNode(peers)
    assert.equal(await waitedSeconds(), undefined)
    peers.push([])
    assert.equal(await waitedSeconds(() => state.height++), undefined)
    assert.equal(await waitedSeconds(() => anchor.reachedHeight--), undefined)
  })

  it('is called off if a peer with the next block connects meanwhile', async () => {
    const peers: Peer[] = [[]]
    const { rule, waitedSeconds } = aNode(peers)
    await waitedSeconds()
    peers.push([next])
    assert.equal(await rule.isStillDue(), false)
  })

  it('starts at once only if the node is new', async () => {
    const waitedAfter = async ({ time = 99, ms = 59_000, isRepairing = false }) => {
      const { rule, state, waitedSeconds } = aNode([[next]], { height: 0, isRepairing })
      Object.assign(state, { height: 1, time })
      await rule.isDue(false, ms)
      return waitedSeconds()
    }
    assert.equal(await waitedAfter({}), 0)
    for (const notNew of [{ time: 100 }, { ms: 60_000 }, { isRepairing: true }])
      assert.equal(await waitedAfter(notNew), undefined)
  })
})
