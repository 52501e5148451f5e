// The time that a simulated machine takes to send and to write.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { generateScenario } from '../../../../src/simulation/index.ts'
import { SimulatedDisk } from '../../../../src/simulation/world/disk.ts'
import { Hardware } from '../../../../src/simulation/world/hardware.ts'
import { Random } from '../../../../src/simulation/world/random.ts'
import { Scheduler } from '../../../../src/simulation/world/scheduler.ts'
import { poolBatchKey } from '../../../../src/state/storage/index.ts'
import type { BatchId } from '../../../../src/core/types/index.ts'

type Transfer = readonly [atMs: number, connection: string, sizeBytes: number]

/** When each transfer has left an uplink of 1,000 bytes/ms. */
async function sentAt(transfers: readonly Transfer[], crashMs?: number): Promise<(number | undefined)[]> {
  const scheduler = new Scheduler()
  const hardware = new Hardware(scheduler, { uplinkMegabits: 8 })
  const times: (number | undefined)[] = transfers.map(() => undefined)
  for (const [at, [atMs, connection, sizeBytes]] of transfers.entries())
    scheduler.after(atMs, () =>
      hardware.send(connection, sizeBytes, () => {
        times[at] = Number(scheduler.nowMs.toFixed(3))
      }),
    )
  if (crashMs !== undefined) scheduler.after(crashMs, () => hardware.crash())
  await scheduler.runUntil(10_000, () => false)
  return times
}

test('a connection sends its bytes in order, and idle time earns no credit', async () => {
  const times = await sentAt([
    [0, 'a', 10_000],
    [1, 'a', 1_000],
    [100, 'a', 2_000],
  ])
  assert.deepEqual(times, [10, 11, 102])
})

test('busy connections share the uplink equally, so a vote overtakes batches', async () => {
  const times = await sentAt([
    [0, 'a', 100_000],
    [0, 'b', 50_000],
    [10, 'votes', 1_000],
  ])
  assert.deepEqual(times, [151, 101, 13])
})

test('a crash loses what has not left, and frees the uplink', async () => {
  const times = await sentAt(
    [
      [0, 'a', 1_000],
      [0, 'a', 50_000],
      [20, 'a', 40_000],
    ],
    10,
  )
  assert.deepEqual(times, [1, undefined, 60])
})

test('a write with 32 KiB of values takes two fsyncs, and a slow disk adds to each', async () => {
  const scheduler = new Scheduler()
  const hardware = new Hardware(scheduler, { syncMs: 5 })
  const random = new Random(1)
  const disk = new SimulatedDisk({
    scheduler,
    hardware,
    random,
    pageRandom: random,
    lagMs: () => 0,
    onWrite: () => false,
  })
  const store = disk.open()
  const writeMs = async (sizeBytes: number) => {
    const startMs = scheduler.nowMs
    const key = poolBatchKey('0a'.repeat(32) as BatchId)
    let isWritten = false
    void store.write([{ type: 'put', key, value: new Uint8Array(sizeBytes) }], { sync: true }).then(() => {
      isWritten = true
    })
    await scheduler.runUntil(startMs + 1_000, () => isWritten)
    return scheduler.nowMs - startMs
  }
  assert.equal(await writeMs(32 * 1024 - 1), 5)
  assert.equal(await writeMs(32 * 1024), 10)
  hardware.slowMs['slow-disk'] = 100
  assert.equal(await writeMs(32 * 1024), 210)
})

test('seeds draw a bandwidth and a write cost, each with its group of faults', () => {
  const drawn = (group: 'network' | 'disk') => {
    const seeds = Array.from({ length: 20 }, (_, at) => 1 + at)
    return [
      ...new Set(
        seeds.flatMap((seed) => Object.keys(generateScenario({ seed, faults: [group] }).hardware ?? {})),
      ),
    ]
  }
  assert.deepEqual(drawn('network'), ['uplinkMegabits'])
  assert.deepEqual(drawn('disk'), ['syncMs'])
})
