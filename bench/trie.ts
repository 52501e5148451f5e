// Measures the cost of a message in the trie: key and leaf hash, the insertion, and its share of changed and written
// pages. The store is in memory, so the figures contain no disk time. Run:
// node bench/trie.ts [--groups 100,1000] [leaves …]

import { parseArgs } from 'node:util'
import { sha256 } from '../src/core/crypto/native/hash.ts'
import { insertGroup, LeafGroup, StoredTrie, TriePages } from '../src/core/trie/index.ts'
import { MemoryPageLog } from '../test/support/memory-store.ts'
import './steal-time.ts'

const DATA_BYTES = 200

/** CPU time of this process. On a shared machine elapsed time would include other work. */
function cpuMs(): number {
  return process.cpuUsage().user / 1000
}

/** Message n of a fixed series. */
function dataOf(n: number): Uint8Array {
  const data = new Uint8Array(DATA_BYTES)
  new DataView(data.buffer).setUint32(0, n)
  return data
}

async function measure({ leafCount, groupSize }: { leafCount: number; groupSize: number }): Promise<void> {
  const log = new MemoryPageLog()
  let reads = 0
  const get = (id: number) => {
    reads += 1
    return log.get(id)
  }
  const source = { get, from: (id: number) => log.from(id) }
  const pages = new TriePages({ source, hash: sha256 })
  const trie = new StoredTrie({ pages, checkpoint: undefined, pastMax: 64 })
  let writtenBytes = 0
  let [totalMs, lastTenthMs, leavesMs] = [0, 0, 0]
  for (let from = 0, height = 1; from < leafCount; from += groupSize, height += 1) {
    const messages = Array.from({ length: groupSize }, (_, index) => dataOf(from + index))
    const startMs = cpuMs()
    const group = LeafGroup.ofBlock(height, messages)
    leavesMs += cpuMs() - startMs
    const inserted = insertGroup(trie.root, group, pages)
    const writes = trie.append({ height, inserted })
    const tookMs = cpuMs() - startMs
    for (const piece of writes.pages) {
      await log.append(piece)
      writtenBytes += piece.bytes.length
    }
    if (writes.checkpoint !== undefined) await log.release(writes.checkpoint.firstPageId)
    totalMs += tookMs
    if (from >= leafCount * 0.9) lastTenthMs += tookMs
  }
  const perLeaf = (amount: number, leaves = leafCount) => (amount / leaves).toFixed(2)
  console.log(
    `${leafCount} leaves of ${DATA_BYTES} B in groups of ${groupSize}: ${perLeaf(1000 * totalMs)} µs a leaf, ` +
      `the last tenth ${perLeaf(1000 * lastTenthMs, leafCount / 10)} µs, of it hashing leaves ${perLeaf(1000 * leavesMs)} µs; ` +
      `${perLeaf(writtenBytes)} B written and ${perLeaf(reads)} pages read a leaf`,
  )
}

const options = { groups: { type: 'string', default: '100,1000' } } as const
const { values, positionals } = parseArgs({ options, allowPositionals: true })
const asked = positionals.map(Number)
for (const leafCount of asked.length > 0 ? asked : [100_000, 500_000]) {
  for (const groupSize of values.groups.split(',').map(Number)) await measure({ leafCount, groupSize })
}
