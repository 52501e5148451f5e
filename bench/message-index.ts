// Measures the index of messages by id alone, which reaches a hundred million entries in minutes. For each block it
// looks up new ids and adds them, as a node does. After each window it looks up samples of all earlier ones. Linux
// only. Run:
// node bench/message-index.ts --messages 100000000 [--window 10000000] [--block 3000] [--folder PARENT]
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { usageOf } from '../src/cli/load/processes.ts'
import { checked } from '../src/state/storage/checked-store.ts'
import { LevelStore } from '../src/state/storage/index.ts'
import { entriesOfBlock } from '../src/state/storage/message-index/entries.ts'
import { MessageIndex } from '../src/state/storage/message-index/message-index.ts'
import type { MessageId } from '../src/core/types/index.ts'
import './steal-time.ts'

const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '10000000' },
    window: { type: 'string', default: '1000000' },
    block: { type: 'string', default: '3000' },
    folder: { type: 'string', default: tmpdir() },
  },
})
const [messages, windowMessages] = [Number(values.messages), Number(values.window)]
const blockMessages = Number(values.block)
const sampleEveryBlocks = 20
const usage = () => usageOf(process.pid) ?? assert.fail('this benchmark needs the /proc of Linux')

const folder = mkdtempSync(join(values.folder, 'diseq-message-index-'))
try {
  const store = checked(await LevelStore.open(folder))
  const index = await MessageIndex.open(store)
  const samples = new Map<MessageId, number>()
  let before = { made: 0, ...usage() }
  for (let height = 1; before.made < messages; height += 1) {
    const bytes = randomBytes(32 * blockMessages)
    const idAt = (at: number) => bytes.toString('hex', 32 * at, 32 * (at + 1)) as MessageId
    const ids = Array.from({ length: blockMessages }, (_, at) => idAt(at))
    assert((await index.find(ids)).every((position) => position === undefined))
    await index.add(entriesOfBlock(height, ids), (operations) => store.write(operations, { sync: true }))
    if (height % sampleEveryBlocks === 1) samples.set(idAt(0), height)
    const made = height * blockMessages
    const count = made - before.made
    if (count < windowMessages && made < messages) continue
    const after = usage()
    const cpuUs = (1e6 * (after.cpuSeconds - before.cpuSeconds)) / count
    const written = (after.diskBytes - before.diskBytes) / count
    const memory = after.residentBytes / 2 ** 20
    console.log(
      `${made} messages: ${cpuUs.toFixed(2)} µs and ${written.toFixed(0)} bytes each, ${memory.toFixed(0)} MiB`,
    )
    const heights = (await index.find([...samples.keys()])).map((position) => position?.height)
    assert.deepEqual(heights, [...samples.values()])
    before = { made, ...usage() }
  }
  const startedMs = performance.now()
  await MessageIndex.open(store)
  console.log(`opens in ${(performance.now() - startedMs).toFixed(0)} ms`)
  await store.close()
} finally {
  rmSync(folder, { recursive: true, force: true })
}
