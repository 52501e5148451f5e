// Measures what a quiet namespace pays among other namespaces' blocks: the transactions that bring an inbox 10 messages,
// and the proof of an auction with 10 bids. The chain has one validator and the launch page's rules, and is built in
// memory with a node's code. Run `node bench/quiet-namespace.ts [BLOCKS]`.
import assert from 'node:assert/strict'
import { Ranges } from '../src/node/replica/attesting/ranges.ts'
import { openAuction, verifyAuction } from '../src/client/sealed/index.ts'
import { verifySpans } from '../src/proofs/index.ts'
import { defaultCheckpointRule } from '../src/core/trie/index.ts'
import { aMessage, builderTimeMs } from '../test/support/chain-builder.ts'
import { assertProven, indexOf, spanProofOf } from '../test/support/proven-chain.ts'
import { World } from '../test/unit/client/sealed/world.ts'
import './steal-time.ts'

const blockCount = Number(process.argv[2] ?? 200_000)
const bidCount = 10
const rules = { protocol: 4, eraBlocks: 100_000 }
const world = await World.make({ validatorCount: 1, rules, checkpointRule: defaultCheckpointRule })
const { builder, maker, trust } = world.chain
const terms = { namespace: 'lot', from: 1, opensAt: builderTimeMs + 1_000 * (blockCount + 1) }

const every = Math.floor(blockCount / bidCount)
for (let height = 1; height <= blockCount; height++) {
  const message =
    height % every === (every >> 1) + 7
      ? await world.bid(`${height}`, terms)
      : aMessage(`${height}`.padEnd(200), { namespace: `tenant-${height % 20}` })
  await builder.addBlock({ messages: [{ ...message, lastHeight: height }] })
}

const ranges = new Ranges({ store: builder.store, head: builder, clock: { elapsedMs: () => 0 } } as never)
for (const isLong of [false, true]) {
  const before = process.cpuUsage()
  let [rangeCount, messageCount] = [0, 0]
  for (let from = 1; from <= blockCount; rangeCount++) {
    const range = await ranges.of({ namespace: 'lot', from, to: blockCount, isLong })
    assert(typeof range === 'object')
    messageCount += range.count
    from = range.to + 1
  }
  assert.equal(messageCount, bidCount)
  const cpuMs = Math.round(process.cpuUsage(before).user / 1_000)
  console.log(`${isLong ? 'long' : 'short'} ranges: ${rangeCount} transactions, ${cpuMs} ms of CPU time`)
}

// Otherwise the reader's first request would build the index, and time out.
await indexOf(world.chain)
world.timeMs = terms.opensAt
await openAuction({ ...world.reader(), ...terms })
const proofs: string[] = []
for (let from = 1; from <= builder.state.height;) {
  const proof = JSON.stringify(await spanProofOf(world.chain, 'lot', { from, to: Infinity }))
  const verdict = verifySpans({ trust, proof })
  assertProven(verdict)
  proofs.push(proof)
  from = verdict.block.header.height + 1
}
const opened = verifyAuction({ ...terms, trust, proofs }).filter(({ verdict }) => verdict === 'opened')
assert.equal(opened.length, bidCount)
console.log(`auction by span proofs: ${proofs.join('').length} bytes`)
const pageBytes = JSON.stringify(await maker.namespace('lot', { from: 1, count: 1_000 })).length
console.log(
  `auction by namespace proofs: ${(pageBytes * blockCount) / 1_000} bytes, extrapolated from 1,000 blocks`,
)
