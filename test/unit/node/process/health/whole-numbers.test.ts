// Released Python clients read a node's status with the parser for proofs, which refuses a fraction in any field.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sharedSchemas } from '../../../../../src/node/api/schemas/shared.ts'
import { ChainTimes } from '../../../../../src/node/process/health/chain-times.ts'
import { Disks } from '../../../../../src/node/process/health/disk-forecast.ts'

function expanded(id: string): string {
  const schema = sharedSchemas.find(({ $id }) => $id === id) ?? assert.fail(`no schema ${id}`)
  return JSON.stringify(schema).replace(/"\$ref":"(\w+)/g, (_, name) => expanded(name))
}

test("the schema of a node's status allows no fraction", () => {
  assert.doesNotMatch(expanded('Status'), /"type":\[?"number"/)
})

test('the block rate and the disk forecast of a status are whole numbers', async () => {
  const replica = { head: { state: { height: 2, time: 7_001 } }, bestKnownHeight: 2 }
  const store = { firstHeight: 1, readHeader: async () => ({ header: { time: 1 } }) }
  const times = new ChainTimes({ replica, store, nowMs: () => 0 } as never)
  await times.refresh()
  assert.equal(times.blocksPerDay, 12_343)
  const disks = new Disks([{ forecast: { freeBytes: 25, growthBytesPerDay: 10, daysLeft: 2.5 } }] as never)
  assert.deepEqual([disks.firstToFill.daysLeft, disks.forecast.daysLeft], [2, 2.5])
})
