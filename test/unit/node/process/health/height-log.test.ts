import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HeightLog } from '../../../../../src/node/process/health/height-log.ts'

const aFinal = (height) => ({
  block: {
    id: `${height}`,
    header: { height, time: height, view: 0, leader: 1, messageCount: 2 },
    commitments: [{ validator: 0 }, { validator: 2 }],
  },
  finalization: { signatures: [{ validator: 1 }, { validator: 2 }] },
})

/** A store with blocks up to `tip`. `read` lists the heights that were read. */
function aStore(tip) {
  const read = []
  const of = (height) => (height <= tip ? aFinal(height) : undefined)
  return {
    read,
    firstHeight: 1,
    withRepair: (_, readBlock) => readBlock(),
    readCertified: (height) => {
      read.push(height)
      const final = of(height)
      return final && { block: () => final.block, finalization: () => final.finalization }
    },
  }
}

test('recent blocks are served from memory, older ones from the store, and none beyond the last', async () => {
  const log = new HeightLog()
  log.onFinal({ height: 3, final: aFinal(3) })
  const store = aStore(3)
  const found = await log.summaries(store, { from: 1, count: 10 })
  assert.deepEqual(
    found.map(({ height }) => height),
    [1, 2, 3],
  )
  assert.deepEqual(store.read, [1, 2, 4])
  assert.deepEqual([found[2].attached, found[2].voted, found[2].phases], [[0, 2], [1, 2], null])
})

test('what is remembered is bounded', async () => {
  const log = new HeightLog()
  for (let height = 1; height <= 4_100; height += 1) log.onFinal({ height, final: aFinal(height) })
  const store = aStore(4_100)
  await log.summaries(store, { from: 1, count: 6 })
  assert.deepEqual(store.read, [1, 2, 3, 4])
})
