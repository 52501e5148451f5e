// One hostile run: a network under load and faults in rounds. After each round the network has to continue. At the end
// no message may be lost or duplicated, and no validator may have double-signed.
import assert from 'node:assert/strict'
import { assertOneSequence, isSettled, sequenceOf, statusOf } from '../support/chains.ts'
import { Random } from '../support/random.ts'
import { waitFor } from '../support/wait.ts'
import { WireListener } from '../support/wire-listener.ts'
import { checkDeployment } from './deployment-checks.ts'
import { describeDeployment } from './describe.ts'
import { Faults, isReady } from './faults.ts'
import { Finals } from './finals.ts'
import { Load } from './load.ts'
import { type FaultKind, faultKinds, type Manifest, roundsInTime } from './manifest.ts'
import type { Testbed } from './testbed.ts'
import { Watch } from './watch.ts'

export interface Outcome {
  readonly seed: number
  readonly minutes: number
  readonly deployment: string
  /** Number of rounds that the minutes allowed, at least one. Recovery takes its time. */
  readonly rounds: number
  readonly roundsPlanned: number
  readonly faults: Partial<Record<FaultKind, number>>
  /** Kinds of faults that this machine cannot inject, with the reason. */
  readonly leftOut: Partial<Record<FaultKind, string>>
  readonly messages: number
  /** Messages that only one node had acknowledged when it lost its disk. */
  readonly messagesLostWithDisks: number
  readonly blocks: number
  /** Number of different signed statements in records and on the wire. */
  readonly statements: number
  readonly droppedPackets: number
  /** From the end of a round's faults until all nodes continue. */
  readonly recoverySeconds: { readonly median: number; readonly longest: number }
  readonly memory: readonly string[]
}

/** After healing, all nodes have to be ready and have a new block within this time. Time during which the last node
 *  catches up does not count. View timers may have grown to 30 s. */
const recoveryTimeoutMs = 180_000
const settleTimeoutMs = 180_000
const lookedUp = 60

export async function runCampaign(options: {
  manifest: Manifest
  testbed: Testbed
  note: (line: string) => void
}): Promise<Outcome> {
  const { manifest, testbed, note } = options
  const { nodes } = testbed
  const deployment = describeDeployment(manifest.deployment)
  note(`deployment: ${deployment}`)
  const random = new Random(manifest.seed ^ 0x10ad)
  const load = new Load({ nodes, random, ...manifest.load })
  const finals = new Finals(nodes)
  const watch = new Watch(nodes)
  const faults = new Faults({ deployment: manifest.deployment, testbed, load, finals, watch, note })
  const closing: (() => Promise<void>)[] = []
  try {
    await Promise.all(nodes.map((node) => node.start()))
    const allReady = async () => (await Promise.all(nodes.map(isReady))).every(Boolean)
    await waitFor('all nodes are ready', allReady, { timeoutMs: recoveryTimeoutMs })
    await listen(testbed, watch, closing)
    load.start()
    await awaitProgress(testbed)

    const recoveries: number[] = []
    const rounds: Manifest['rounds'][number][] = []
    const startedAt = performance.now()
    for (const [at, round] of roundsInTime(manifest, () => performance.now() - startedAt)) {
      note(`round ${at + 1} of ${manifest.rounds.length}`)
      rounds.push(round)
      await Promise.all(round.faults.map((fault) => faults.perform(fault)))
      await faults.heal()
      const healedAt = performance.now()
      await awaitProgress(testbed)
      const seconds = (performance.now() - healedAt) / 1_000
      recoveries.push(seconds)
      await finals.update()
      await checkRound({ testbed, load, finals, watch })
      await checkDeployment(manifest.deployment, testbed)
      note(
        `all go on after ${seconds.toFixed(1)} s; block ${finals.height}, ${load.promisedCount} messages promised`,
      )
    }

    await load.stop()
    await waitFor('all nodes have one tip and nothing is pending', () => isSettled(nodes, 1), {
      timeoutMs: settleTimeoutMs,
    })
    const blocks = await checkSequence(testbed, load)
    await finals.update()
    await checkRound({ testbed, load, finals, watch })
    const growth = watch.growth(manifest.witness.node)
    assert.deepEqual(growth.problems, [])
    const droppedPackets = await testbed.droppedPackets()

    // The nodes' data has to agree with the chain.
    for (const index of nodes.keys()) watch.mayEnd.add(index)
    await Promise.all(nodes.map((node) => node.stop()))
    watch.poll()
    assert.deepEqual(watch.problems, [])
    for (const node of nodes) {
      const { code, output } = await node.diseq('check')
      assert.equal(code, 0, `diseq check of ${node.name}:\n${output}`)
    }

    const leftOut = Object.fromEntries(testbed.missing)
    const counts = Object.fromEntries(faults.counts)
    checkSomethingHappened({ rounds, counts, leftOut, droppedPackets, blocks, load, watch })
    const sorted = recoveries.map((seconds) => Math.round(seconds * 10) / 10).sort((a, b) => a - b)
    return {
      seed: manifest.seed,
      minutes: manifest.minutes,
      deployment,
      rounds: rounds.length,
      roundsPlanned: manifest.rounds.length,
      faults: counts,
      leftOut,
      messages: load.promisedCount,
      messagesLostWithDisks: load.lostCount,
      blocks,
      statements: watch.ledger.size,
      droppedPackets,
      recoverySeconds: { median: sorted[Math.floor(sorted.length / 2)] ?? 0, longest: sorted.at(-1) ?? 0 },
      memory: growth.lines,
    }
  } finally {
    watch.stop()
    for (const close of closing) await close()
  }
}

/** Listens to the network's gossip, which would show a signature that no record has. */
async function listen(testbed: Testbed, watch: Watch, closing: (() => Promise<void>)[]): Promise<void> {
  const { genesis, p2pAddresses, listenerSeed } = testbed
  const network = {
    genesis,
    nodes: p2pAddresses.map((p2pAddress) => ({ p2pAddress })),
    running: p2pAddresses,
    listenerSeed,
  }
  await WireListener.join({ after: (end) => void closing.push(end) }, network, watch.ledger)
}

/** Resolves when every node is ready and has a block that no node has now. */
async function awaitProgress(testbed: Testbed): Promise<void> {
  const { nodes } = testbed
  const heights = async () => (await Promise.all(nodes.map(statusOf))).map(({ finalHeight }) => finalHeight)
  let now = await waitFor('all nodes answer', heights, { timeoutMs: recoveryTimeoutMs })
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
  await waitFor(what, haveGoneOn, { timeoutMs: recoveryTimeoutMs, hasProgressed: comesCloser })
}

/** Checks that have to pass after every round. */
async function checkRound(parts: {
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
async function checkSequence({ nodes }: Testbed, load: Load): Promise<number> {
  const blocks = await assertOneSequence(nodes, [])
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
function checkSomethingHappened(seen: {
  rounds: Manifest['rounds']
  counts: Partial<Record<FaultKind, number>>
  leftOut: Partial<Record<FaultKind, string>>
  droppedPackets: number
  blocks: number
  load: Load
  watch: Watch
}): void {
  const { rounds, counts, leftOut, droppedPackets, blocks, load, watch } = seen
  const planned = rounds.flatMap(({ faults }) => faults)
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
  assert.ok(load.claims.length > 0, 'nobody waited for a message to be final')
  assert.ok(watch.ledger.size >= 4 * blocks, `${watch.ledger.size} signatures in ${blocks} blocks`)
}
