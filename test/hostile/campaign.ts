// One hostile run: a network under load and faults in rounds. After each round the network has to continue. At the end
// no message may be lost or duplicated, and no validator may have double-signed.
import assert from 'node:assert/strict'
import { isSettled } from '../support/chains.ts'
import { Random } from '../support/random.ts'
import { waitFor } from '../support/wait.ts'
import { WireListener } from '../support/wire-listener.ts'
import {
  awaitProgress,
  checkRound,
  checkSequence,
  checkSomethingHappened,
  recoveryTimeoutMs,
} from './checks.ts'
import { checkDeployment } from './deployment-checks.ts'
import { describeDeployment } from './describe.ts'
import { Faults, isReady } from './faults.ts'
import { Finals } from './finals.ts'
import { memoryUptimeMinMs } from './flatness.ts'
import { HeapWatch } from './heap-watch.ts'
import { Load } from './load.ts'
import { type FaultKind, type Manifest, roundsInTime } from './manifest.ts'
import type { Testbed } from './testbed.ts'
import { isMeasured, type Verdict } from './verdict.ts'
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
  /** Of the checks that need a long run. None has failed, but some may have no result. */
  readonly verdicts: readonly Verdict[]
}

const settleTimeoutMs = 180_000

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
  const heap = new HeapWatch(nodes[manifest.witness.node] ?? assert.fail('the witness is not a node'))
  const settle = async () => {
    await load.stop()
    await waitFor('all nodes have one tip and nothing is pending', () => isSettled(nodes, 1), {
      timeoutMs: settleTimeoutMs,
    })
  }
  const closing: (() => Promise<void>)[] = []
  try {
    await Promise.all(nodes.map((node) => node.start()))
    const allReady = async () => (await Promise.all(nodes.map(isReady))).every(Boolean)
    await waitFor('all nodes are ready', allReady, { timeoutMs: recoveryTimeoutMs })
    const listener = await listen(testbed, watch, closing)
    load.start()
    await awaitProgress(testbed)
    heap.observe(finals.height)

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
      heap.observe(finals.height)
      if (at + 1 >= manifest.witness.sparedFromRound && heap.isFirstSampleDue) {
        await settle()
        await heap.takeFirstSample()
        load.start()
      }
    }

    // A long run must not lack a verdict because its faults have halted the chain for most of the time.
    if (manifest.minutes * 60_000 >= memoryUptimeMinMs) await heap.awaitEnoughBlocks()
    await settle()
    const blocks = await checkSequence(testbed, load)
    await finals.update()
    await checkRound({ testbed, load, finals, watch })
    const verdicts = isMeasured ? [...watch.verdicts(manifest.witness.node), await heap.verdict()] : []
    assert.deepEqual(
      verdicts.filter(({ result }) => result === 'fail'),
      [],
    )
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
    checkSomethingHappened({ rounds, counts, leftOut, droppedPackets, blocks, finals, load, watch })
    listener.assertHeard()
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
      verdicts,
    }
  } finally {
    watch.stop()
    for (const close of closing) await close()
  }
}

/** Listens to the network's gossip, which would show a signature that no record has. */
async function listen(
  testbed: Testbed,
  watch: Watch,
  closing: (() => Promise<void>)[],
): Promise<WireListener> {
  const { genesis, p2pAddresses, listenerSeed } = testbed
  const network = {
    genesis,
    nodes: p2pAddresses.map((p2pAddress) => ({ p2pAddress })),
    running: p2pAddresses,
    listenerSeed,
  }
  return WireListener.join({ after: (end) => void closing.push(end) }, network, watch.ledger)
}
