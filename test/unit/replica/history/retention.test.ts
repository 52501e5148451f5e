import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Pruning } from '../../../../src/replica/index.ts'
import type { KeptFrom } from '../../../../src/types/index.ts'

const dayMs = 86_400_000
const quiet = () => undefined
/** The first height of a node that keeps the eras from this day on. */
const fromDay = (day: number) => day * 100_000 + 1 - 64

/** A chain that makes an era a day, at noon of day 365. */
async function aNode({
  days = 30,
  eraBlocks = 100_000,
  clockDay = 365.5,
  firstHeight = 1,
  isReadable = true,
} = {}) {
  const state = { set: { eraBlocks, firstEra: 100_001 }, height: 36_550_000, time: 365.5 * dayMs }
  const times = { nowMs: clockDay * dayMs, elapsedMs: 0 }
  const store = {
    firstHeight,
    readCount: 0,
    pruned: [] as number[],
    async readHeader(height: number) {
      this.readCount += 1
      return isReadable ? { header: { time: height * 864 } } : undefined
    },
    prune({ whole }: KeptFrom) {
      this.firstHeight = whole
      this.pruned.push(whole)
      return []
    },
  }
  const listeners: (() => void)[] = []
  new Pruning({
    replica: { head: { state }, onFinal: (listener: () => void) => listeners.push(listener) },
    store,
    retentionMs: days * dayMs,
    clock: { nowMs: () => times.nowMs, elapsedMs: () => times.elapsedMs },
    log: { info: quiet },
    onFatal: assert.fail,
  } as never).start()
  await nextTurn()
  const addBlock = async (afterMs: number, elapsedMs = afterMs) => {
    state.height += 1
    state.time += afterMs
    times.nowMs += afterMs
    times.elapsedMs += elapsedMs
    listeners[0]?.()
    await nextTurn()
    return store.firstHeight
  }
  return { store, addBlock }
}

describe('a retention period', () => {
  it('keeps an era until its last block is older than the period', async () => {
    const { store, addBlock } = await aNode()
    assert.deepEqual(
      [store.firstHeight, await addBlock(dayMs / 2), await addBlock(1)],
      [335, 335, 336].map(fromDay),
    )
  })

  it('costs a few reads for each era, and none for each block', async () => {
    const { store, addBlock } = await aNode()
    for (let count = 0; count < 100; count += 1) await addBlock(864)
    assert.ok(store.readCount < 20, `${store.readCount} reads`)
  })

  it('keeps the last two eras of a quiet chain, however old they are', async () => {
    assert.equal(await (await aNode({ days: 1 / 24 })).addBlock(1_000 * dayMs), fromDay(364))
  })

  it('deletes nothing early if either the clock or the block time is ahead', async () => {
    assert.equal((await aNode({ clockDay: 9_999 })).store.firstHeight, fromDay(335))
    assert.equal((await aNode({ clockDay: 100.5 })).store.firstHeight, fromDay(70))
  })

  it('deletes nothing early if the clock jumps and takes the block time with it', async () => {
    assert.equal(await (await aNode()).addBlock(1_000 * dayMs, 1_000), fromDay(335))
  })

  it('deletes nothing without eras, without readable times, or on a younger chain', async () => {
    for (const options of [{ eraBlocks: 0 }, { isReadable: false }, { days: 365 }])
      assert.deepEqual((await aNode(options)).store.pruned, [])
  })

  it('finishes an interrupted deletion after the period was raised', async () => {
    assert.deepEqual((await aNode({ firstHeight: fromDay(360) })).store.pruned, [fromDay(360)])
  })
})
