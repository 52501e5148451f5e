// The liveness phase at the end of a run, after the network has healed. Every accepted message must become final on
// all nodes; then the network must quiesce and stay idle. Advances time until then, and reports whatever did not
// happen.

import type { Height } from '../core/types/index.ts'
import { queueFlooderBehaviour } from './byzantine/index.ts'
import type { Violation } from './checks/context.ts'
import type { Checks } from './checks/index.ts'
import type { DedupProbe } from './dedup-probe.ts'
import type { FaultInjector } from './faults.ts'
import type { SimulatedNode } from './node.ts'
import type { Scenario } from './scenario.ts'
import type { SetChanges } from './set-changes.ts'
import type { Scheduler } from './world/scheduler.ts'

interface SettlingOptions {
  readonly scenario: Scenario
  readonly scheduler: Scheduler
  readonly nodes: readonly SimulatedNode[]
  readonly faults: FaultInjector
  readonly checks: Checks
  readonly changes: Pick<SetChanges, 'isDone'>
  readonly client: Pick<DedupProbe, 'isDone'>
  /** Describes what the operators are still waiting for. */
  readonly awaited: () => string | undefined
  readonly violate: (check: Violation['check'], text: string) => void
  /** Whether a violation has been found, which ends the run. */
  readonly isViolated: () => boolean
}

/** How long the network has to quiesce once everything is final, and how long it must then stay idle. */
const quiesceMs = 5_000
const idleMs = 20_000
const joiningMs = 60_000
/** The maximum number of empty blocks in an idle network, plus an allowance per block of messages that a Byzantine
 *  validator withheld: heights pass until every node lists a batch that only one of them was given. */
const emptyMax = 2
const emptyPerLateMax = 5

export class Settling {
  readonly #options: SettlingOptions

  constructor(options: SettlingOptions) {
    this.#options = options
  }

  /** Call when the network heals. @returns the time until everything was final. */
  async run(): Promise<number> {
    const { scenario, scheduler, isViolated } = this.#options
    await this.#settleUntil(scenario.healMs + scenario.settleMs)
    const recoveryMs = scheduler.nowMs - scenario.healMs
    // Nodes that are left broken may deliver their messages at any time.
    if (!isViolated() && scenario.healed === undefined) await this.#stayIdle()
    return recoveryMs
  }

  /** Waits until everything is final, or until `untilMs`. Anything not final by then is a violation. */
  async #settleUntil(untilMs: number): Promise<void> {
    const { scheduler, checks, isViolated } = this.#options
    await scheduler.runUntil(untilMs, () => isViolated() || this.#isSettled())
    const { height } = checks.agreement
    // While the chain advances, nodes are never at the same height: when a distant node gets here, the others have
    // moved on.
    if (this.#isAdvancing)
      await scheduler.runUntil(
        scheduler.nowMs + this.#catchUpMs,
        () => isViolated() || this.#haveAllReached(height),
      )
    if (!this.#options.changes.isDone && !isViolated())
      this.#options.violate('liveness', 'a valid change request was never accepted')
    const awaited = this.#options.awaited()
    if (awaited !== undefined && !isViolated()) this.#options.violate('liveness', awaited)
    if (!isViolated()) checks.onSettled(this.#heights(), height)
  }

  /** An idle network sends no commitments and produces no blocks, whatever Byzantine validators do short of submitting
   *  messages. */
  async #stayIdle(): Promise<void> {
    const { scheduler, checks, violate, isViolated } = this.#options
    await scheduler.runUntil(scheduler.nowMs + quiesceMs, isViolated)
    const { height } = checks.agreement
    await scheduler.runUntil(scheduler.nowMs + idleMs, isViolated)
    if (isViolated()) return
    const blocks = checks.agreement.blocks.slice(height)
    const emptyCount = blocks.filter(({ messageIds }) => messageIds.length === 0).length
    const mostEmpty = emptyMax + emptyPerLateMax * (blocks.length - emptyCount)
    if (emptyCount > mostEmpty && !this.#isAdvancing)
      violate('idle', `${emptyCount} empty blocks were produced during ${idleMs} ms of idle time`)
    // A message that a Byzantine validator withheld may have just become final.
    await this.#settleUntil(scheduler.nowMs + quiesceMs)
  }

  /** Whether the network produces blocks even without client submissions. */
  get #isAdvancing(): boolean {
    const { settings, byzantine } = this.#options.scenario
    return (
      settings.emptyBlockIntervalMs > 0 ||
      byzantine.some((attacker) => attacker.lies.includes(queueFlooderBehaviour))
    )
  }

  /** How long nodes get to reach a height while the chain advances. State sync may first try Byzantine peers that never
   *  respond. On a graph, a block may take a status round for each link (protocol LV1), so nodes get the rest of the
   *  settling time, as they do on an idle chain. */
  get #catchUpMs(): number {
    const { scenario, scheduler } = this.#options
    const leftMs = scenario.links === undefined ? 0 : scenario.healMs + scenario.settleMs - scheduler.nowMs
    return Math.max(leftMs, scenario.eraNodes === undefined ? quiesceMs : joiningMs)
  }

  #isSettled(): boolean {
    const { scenario, scheduler, checks, changes, client } = this.#options
    if (!changes.isDone || !client.isDone) return false
    const lastMs = scenario.submissions.at(-1)?.atMs ?? 0
    if (scheduler.nowMs < lastMs + 1_000 || checks.promises.open().next().done !== true) return false
    if (this.#options.awaited() !== undefined) return false
    return this.#isAdvancing || this.#haveAllReached(checks.agreement.height)
  }

  #haveAllReached(height: Height): boolean {
    return this.#heights().every((node) => node.height !== undefined && node.height >= height)
  }

  #heights(): { node: number; height: number | undefined }[] {
    const { nodes, faults, scenario } = this.#options
    return nodes
      .filter(({ number }) => scenario.healed?.nodes.includes(number) !== false)
      .filter((node) => !faults.isGone(node) && !node.isByzantine)
      .map((node) => ({ node: node.number, height: node.replica?.head.state.height }))
  }
}
