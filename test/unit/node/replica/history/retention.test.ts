import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Pruning } from '../../../../../src/node/replica/index.ts'
import type { KeptFrom } from '../../../../../src/core/types/index.ts'

const dayMs = 86_400_000
const quiet = () => undefined
/** The first height of a node that keeps the eras from this day on. */
const fromDay = (day: number) => day * 100_000 + 1 - 64

/** The record of a node that has had a period since day 0. */
const recordOf = (days: number) => [
  365.5 * dayMs,
  0,
  ...Array.from({ length: 101 }, (_, step) =>
    Array(2).fill(Math.round((365.5 - days + (days * step) / 100) * dayMs)),
  ).flat(),
]

/** A chain that makes an era a day, at noon of day 365. */
async function aNode({
  days = 30,
  eraBlocks = 100_000,
  clockDay = 365.5,
  firstHeight = 1,
  isReadable = true,
  record = recordOf(days) as readonly number[],
} = {}) {
  const state = { set: { eraBlocks, firstEra: 100_001 }, height: 36_550_000, time: 365.5 * dayMs }
  const times = { nowMs: clockDay * dayMs, elapsedMs: 0 }
  /** The times of the blocks that a test adds, as the last height and time of each call. */
  const added: { height: number; time: number }[] = []
  const timeOf = (height: number) =>
    height <= 36_550_000 ? height * 864 : added.find((each) => each.height >= height)?.time
  const store = {
    firstHeight,
    readCount: 0,
    pruned: [] as number[],
    async readHeader(height: number) {
      this.readCount += 1
      return isReadable ? { header: { time: timeOf(height) } } : undefined
    },
    prune({ whole }: KeptFrom) {
      this.firstHeight = whole
      this.pruned.push(whole)
      return []
    },
  }
  const ageRecord = {
    numbers: record,
    read: async () => ageRecord.numbers,
    save: async (numbers: readonly number[]) => {
      ageRecord.numbers = numbers
    },
  }
  let onFinal = quiet
  const listen = (listener: typeof quiet) => {
    onFinal = listener
    return quiet
  }
  const start = async () => {
    const pruning = new Pruning({
      replica: { head: { state }, onFinal: listen },
      store,
      ageRecord,
      retentionMs: days * dayMs,
      clock: { nowMs: () => times.nowMs, elapsedMs: () => times.elapsedMs },
      log: { info: quiet },
      onFatal: assert.fail,
    } as never)
    pruning.start()
    await nextTurn()
    return pruning
  }
  let running = await start()
  /** As a sole validator, whose clock decides the block time. */
  const addBlock = async (afterMs: number, elapsedMs = afterMs, count = 1) => {
    times.nowMs += afterMs
    times.elapsedMs += elapsedMs
    state.height += count
    state.time = Math.max(state.time + count, times.nowMs)
    added.push({ height: state.height, time: state.time })
    onFinal()
    await nextTurn()
    return store.firstHeight
  }
  const run = async (dayCount: number) => {
    for (let count = 0; count < dayCount * 4; count += 1) await addBlock(dayMs / 4, dayMs / 4, 25_000)
    return store.firstHeight
  }
  const restart = async ({ clockDays = 0, isKilled = false } = {}) => {
    if (!isKilled) await running.stop()
    times.nowMs += clockDays * dayMs
    times.elapsedMs = 0
    running = await start()
  }
  return { store, ageRecord, addBlock, run, restart }
}

describe('a retention period', () => {
  it('keeps an era until its last block is older than the period', async () => {
    const { store, run } = await aNode()
    assert.deepEqual([store.firstHeight, await run(1), await run(30)], [335, 336, 366].map(fromDay))
  })

  it('starts when it is first set, however old the block times are', async () => {
    const { store, run } = await aNode({ record: [] })
    assert.deepEqual([store.firstHeight, await run(29), await run(2)], [1, 1, fromDay(366)])
  })

  it('ignores the age that release 0.10.0 has derived from block times', async () => {
    const { run } = await aNode({ record: [dayMs, 365.5 * dayMs, 0, 364.5 * dayMs] })
    assert.deepEqual([await run(28), await run(3)], [1, fromDay(366)])
  })

  it('costs a few reads for each era, and none for each block', async () => {
    const { store, addBlock } = await aNode()
    for (let count = 0; count < 100; count += 1) await addBlock(864)
    assert.ok(store.readCount < 30, `${store.readCount} reads`)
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

  it('deletes nothing at several starts with a wrong clock, however many blocks they make', async () => {
    for (const isKilled of [false, true]) {
      const { addBlock, restart } = await aNode()
      for (const clockDays of [60, 0, 60, -120, 3_650]) {
        await restart({ clockDays, isKilled })
        assert.equal(await addBlock(1_000, 1_000, 300_000), fromDay(335))
      }
    }
  })

  it('deletes nothing at a second such start that has lost its record', async () => {
    const { ageRecord, addBlock, restart } = await aNode()
    await addBlock(60 * dayMs, 1_000)
    ageRecord.numbers = []
    await restart({ isKilled: true })
    assert.equal(await addBlock(1_000), fromDay(335))
  })

  it('keeps the blocks that a slow clock has backdated for a whole period', async () => {
    const { run, restart } = await aNode()
    await restart({ clockDays: -1_000 })
    await run(20)
    await restart({ clockDays: 1_000 })
    assert.equal(await run(15), fromDay(370))
  })

  it('adds up the running time across restarts, in a bounded record, and outgrows downtime', async () => {
    const { store, ageRecord, run, restart } = await aNode()
    for (let count = 0; count < 40; count += 1) {
      await restart({ clockDays: count === 0 ? 100 : 0, isKilled: count % 2 === 0 })
      await run(1)
    }
    assert.equal(store.firstHeight, fromDay(375))
    assert.ok(ageRecord.numbers.length <= 2 + 2 * 102, `${ageRecord.numbers.length} numbers`)
  })

  it('deletes nothing without eras, without readable times, or on a younger chain', async () => {
    for (const options of [{ eraBlocks: 0 }, { isReadable: false }, { days: 365 }])
      assert.deepEqual((await aNode(options)).store.pruned, [])
  })

  it('finishes an interrupted deletion after the period was raised', async () => {
    assert.deepEqual((await aNode({ firstHeight: fromDay(360) })).store.pruned, [fromDay(360)])
  })
})
