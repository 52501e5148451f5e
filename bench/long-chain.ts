// Measures how the cost of a message changes as the chain grows: CPU time, bytes written and memory, per window of
// messages. One node without sockets does the work that depends on the chain's length: it saves batches to its pool, looks
// up their ids, updates the trie and writes the block. Linux only. Run:
// node bench/long-chain.ts --messages 10000000 [--window 500000] [--block 3000] [--size 200] [--folder PARENT]
// The database is in a temporary folder, which is deleted. Use a real disk: tmpfs counts no bytes as written.
import { randomFillSync } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { type Usage, usageOf } from '../src/cli/load/processes.ts'
import { defaultProtocol } from '../src/core/codec/index.ts'
import { applyHeapSettings } from '../src/cli/heap-settings.ts'
import { LevelStore } from '../src/state/storage/index.ts'
import { defaultCheckpointRule } from '../src/core/trie/index.ts'
import { ChainBuilder } from '../test/support/chain-builder.ts'
import './steal-time.ts'

const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '1000000' },
    window: { type: 'string', default: '250000' },
    block: { type: 'string', default: '3000' },
    size: { type: 'string', default: '200' },
    folder: { type: 'string', default: tmpdir() },
  },
})
const [messages, windowMessages] = [Number(values.messages), Number(values.window)]
const [blockMessages, sizeBytes] = [Number(values.block), Number(values.size)]
/** A block with more messages has several batches. */
const batchMessages = Math.ceil(200_000 / Math.max(200, sizeBytes))

applyHeapSettings()
const folder = mkdtempSync(join(values.folder, 'diseq-long-chain-'))
try {
  const store = await LevelStore.open(folder)
  await measure(
    await ChainBuilder.create({
      store,
      checkpointRule: defaultCheckpointRule,
      chainId: 'bench',
      rules: { protocol: defaultProtocol },
    }),
  )
  await store.close()
} finally {
  rmSync(folder, { recursive: true, force: true })
}

async function measure(builder: ChainBuilder): Promise<void> {
  printRow(['messages', 'CPU µs/message', 'bytes/message', 'memory MiB', 'seconds'])
  let before = { made: 0, ...usage() }
  for (let made = blockMessages; before.made < messages; made += blockMessages) {
    await addBlock(builder)
    const count = made - before.made
    if (count < windowMessages && made < messages) continue
    const after = { made, ...usage() }
    printRow([
      made,
      ((1e6 * (after.cpuSeconds - before.cpuSeconds)) / count).toFixed(1),
      Math.round((after.diskBytes - before.diskBytes) / count),
      Math.round(after.residentBytes / 2 ** 20),
      Math.round(process.uptime()),
    ])
    before = after
  }
}

async function addBlock(builder: ChainBuilder): Promise<void> {
  const batches = Array.from({ length: Math.ceil(blockMessages / batchMessages) }, (_, position) => {
    const length = Math.min(batchMessages, blockMessages - position * batchMessages)
    const bytes = randomFillSync(new Uint8Array(length * sizeBytes))
    const dataAt = (at: number) => bytes.subarray(at * sizeBytes, (at + 1) * sizeBytes)
    return builder.batch(Array.from({ length }, (_, at) => ({ data: dataAt(at), timestamp: 0 })))
  })
  await builder.store.saveStep({ batches: batches.map((batch) => ({ batch, receivedAt: 1, pinned: true })) })
  await builder.addBlock({ batches })
}

function usage(): Usage {
  const found = usageOf(process.pid)
  if (found === undefined) throw new Error('this benchmark needs the /proc of Linux')
  return found
}

function printRow(cells: readonly (string | number)[]): void {
  console.log(cells.map((cell) => String(cell).padStart(16)).join(''))
}
