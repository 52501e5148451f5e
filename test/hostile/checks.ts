// The checks of a hostile run, after each round and at its end. test/unit/hostile/checks.test.ts plants an error for each.
import assert from 'node:assert/strict'
import { assertOneSequence, sequenceOf, statusOf } from '../support/chains.ts'
import { waitFor } from '../support/wait.ts'
import { isReady } from './faults.ts'
import type { Finals } from './finals.ts'
import type { Load } from './load.ts'
import { type FaultKind, faultKinds, type Manifest } from './manifest.ts'
import type { Testbed } from './testbed.ts'
import type { Watch } from './watch.ts'

/** After healing, all nodes have to be ready and have a new block within this time. Time during which the last node
 *  catches up does not count. View timers may have grown to 30 s. */
export const recoveryTimeoutMs = 180_000
const lookedUp = 60

/** Resolves when every node is ready and has a block that no node has now. */
export async function awaitProgress(testbed: Testbed, timeoutMs = recoveryTimeoutMs): Promise<void> {
  const { nodes } = testbed
  const heights = async () => (await Promise.all(nodes.map(statusOf))).map(({ finalHeight }) => finalHeight)
  let now = await waitFor('all nodes answer', heights, { timeoutMs })
  const highest = Math.max(...now)
  let lowest = 0
  const haveGoneOn = async () => {
    now = await heights()
    const ready = await Promise.all(nodes.map(isReady))
    return ready.every(Boolean) && now.every((height) => height > highest)
  }
  // A node that lost its database fetches the chain. This takes as long as the chain is long and is not a stall.
  const comesCloser = () => {
    const before = lowest
    lowest = Math.max(lowest, Math.min(...now, highest + 1))
    return lowest > before
  }
  const what = `all nodes are ready and beyond block ${highest}`
  await waitFor(what, haveGoneOn, { timeoutMs, hasProgressed: comesCloser })
}

/** Checks that have to pass after every round. */
export async function checkRound(parts: {
  testbed: Testbed
  load: Load
  finals: Finals
  watch: Watch
}): Promise<void> {
  const { testbed, load, finals, watch } = parts
  watch.poll()
  assert.deepEqual([...watch.problems, ...load.problems, ...finals.problems], [])
  for (const node of testbed.nodes) {
    const { evidence } = await node.json<{ evidence: readonly unknown[] }>('/v1/evidence')
    assert.deepEqual(evidence, [], `${node.name} holds evidence, and nobody lied`)
  }
}

/** Checks that all nodes have one sequence, with every acknowledged message in it once, at the position reported to
 *  its client. Returns the number of blocks. */
export async function checkSequence({ nodes }: Testbed, load: Load): Promise<number> {
  const blocks = await assertOneSequence(nodes)
  const sequence = new Set(sequenceOf(blocks))
  const lost = [...load.promised].filter((id) => !sequence.has(id))
  assert.deepEqual(
    lost.map((id) => load.describe(id)),
    [],
    'messages that were promised are not final',
  )
  for (const { id, height, index, node } of load.claims) {
    const found = blocks[height - 1]?.messages[index]?.id
    assert.equal(found, id, `node${node} said that ${id} is message ${index} of block ${height}`)
  }
  const promised = [...load.promised]
  const step = Math.max(1, Math.floor(promised.length / lookedUp))
  for (const node of nodes) {
    for (let at = 0; at < promised.length; at += step) {
      const state = await node.json<{ state: string; height: number; index: number }>(
        `/v1/messages/${promised[at]}`,
      )
      assert.equal(state.state, 'final')
      assert.equal(blocks[state.height - 1]?.messages[state.index]?.id, promised[at])
    }
  }
  return blocks.length
}

/** A run without any event proves nothing. */
export function checkSomethingHappened(seen: {
  rounds: Manifest['rounds']
  counts: Partial<Record<FaultKind, number>>
  leftOut: Partial<Record<FaultKind, string>>
  droppedPackets: number
  blocks: number
  finals: Finals
  load: Load
  watch: Watch
}): void {
  const { rounds, counts, leftOut, droppedPackets, blocks, finals, load, watch } = seen
  const planned = rounds.flatMap(({ faults }) => faults)
  assert.ok(
    planned.some(({ kind }) => leftOut[kind] === undefined),
    'no fault was injected',
  )
  for (const kind of faultKinds) {
    const due = planned.filter((fault) => fault.kind === kind).length
    if (leftOut[kind] === undefined) assert.equal(counts[kind] ?? 0, due, `faults of the kind ${kind}`)
  }
  const lossy: readonly FaultKind[] = ['partition', 'partial-partition', 'one-way', 'loss']
  const isLossy = planned.some(({ kind }) => lossy.includes(kind))
  assert.ok(!isLossy || droppedPackets > 0, 'links were cut, and not a packet was dropped')
  assert.ok(blocks >= 2 * rounds.length, `${blocks} blocks in ${rounds.length} rounds`)
  assert.ok(
    load.promisedCount >= 20 * rounds.length,
    `${load.promisedCount} messages in ${rounds.length} rounds`,
  )
  // It skips a node that does not answer, and finds no fork in blocks that it has not read.
  assert.ok(finals.height >= blocks, `the search for forks read ${finals.height} of ${blocks} blocks`)
  assert.ok(load.claims.length > 0, 'nobody waited for a message to be final')
  assert.ok(watch.ledger.size >= 4 * blocks, `${watch.ledger.size} signatures in ${blocks} blocks`)
}
