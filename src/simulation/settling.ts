// The end of a run, after the network has healed. Every accepted message has to become final on all nodes; then the
// network has to come to rest and stay idle. Lets time pass until then and reports what did not happen.

import type { Height } from '../types/index.ts'
import { busyLie } from './byzantine/index.ts'
import type { Checks } from './checks/index.ts'
import type { Violation } from './checks/judge.ts'
import type { FaultInjector } from './faults.ts'
import type { InsistentClient } from './insistent-client.ts'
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
  readonly client: Pick<InsistentClient, 'isDone'>
  /** Text of what operators still wait for. */
  readonly awaited: () => string | undefined
  readonly violate: (check: Violation['check'], text: string) => void
  /** Whether a violation was found already, which ends the run. */
  readonly isViolated: () => boolean
}

/** Time in which the network has to come to rest once all is final, and time for which it must then stay idle. */
const calmingMs = 5_000
const idleMs = 20_000
const joiningMs = 60_000
/** Most empty blocks of a resting network, also for each block of messages that a liar had withheld: heights pass until
 *  every node lists the batch that one of them was given. */
const emptyMax = 2
const emptyPerLateMax = 5

export class Settling {
  readonly #options: SettlingOptions

  constructor(options: SettlingOptions) {
    this.#options = options
  }

  /** Call at the time of healing. */
  async run(): Promise<void> {
    const { scenario, isViolated } = this.#options
    await this.#settleUntil(scenario.healMs + scenario.settleMs)
    if (!isViolated()) await this.#stayIdle()
  }

  /** Waits until all is final, at most until `untilMs`. What is not final by then is a violation. */
  async #settleUntil(untilMs: number): Promise<void> {
    const { scheduler, checks, isViolated } = this.#options
    await scheduler.runUntil(untilMs, () => isViolated() || this.#isSettled())
    const { height } = checks.agreement
    // Nodes of a moving chain are never level: when a distant node reaches the present height, the others are further.
    if (this.#isMoving)
      await scheduler.runUntil(scheduler.nowMs + this.#levelMs, () => isViolated() || this.#isLevelAt(height))
    if (!this.#options.changes.isDone && !isViolated())
      this.#options.violate('liveness', 'a valid request for another validator set was never taken')
    const awaited = this.#options.awaited()
    if (awaited !== undefined && !isViolated()) this.#options.violate('liveness', awaited)
    if (!isViolated()) checks.onSettled(this.#heights(), height)
  }

  /** An idle network sends no commitments and makes no blocks, whatever liars do without messages of their own. */
  async #stayIdle(): Promise<void> {
    const { scheduler, checks, violate, isViolated } = this.#options
    await scheduler.runUntil(scheduler.nowMs + calmingMs, isViolated)
    const { height } = checks.agreement
    await scheduler.runUntil(scheduler.nowMs + idleMs, isViolated)
    if (isViolated()) return
    const blocks = checks.agreement.blocks.slice(height)
    const emptyCount = blocks.filter(({ messageIds }) => messageIds.length === 0).length
    const mostEmpty = emptyMax + emptyPerLateMax * (blocks.length - emptyCount)
    if (emptyCount > mostEmpty && !this.#isMoving)
      violate('idle', `${emptyCount} empty blocks were made within ${idleMs} ms of idleness`)
    // A message that a liar withheld may have become final just now.
    await this.#settleUntil(scheduler.nowMs + calmingMs)
  }

  /** Whether the network makes blocks although nobody submits anything. */
  get #isMoving(): boolean {
    const { settings, liars } = this.#options.scenario
    return settings.emptyBlockIntervalMs > 0 || liars.some((liar) => liar.lies.includes(busyLie))
  }

  /** Time in which nodes of a moving chain reach a height. One that joins at an era may first ask liars that never answer. */
  get #levelMs(): number {
    return this.#options.scenario.eraNodes === undefined ? calmingMs : joiningMs
  }

  #isSettled(): boolean {
    const { scenario, scheduler, checks, changes, client } = this.#options
    if (!changes.isDone || !client.isDone) return false
    const lastMs = scenario.submissions.at(-1)?.atMs ?? 0
    if (scheduler.nowMs < lastMs + 1_000 || checks.promises.open().next().done !== true) return false
    if (this.#options.awaited() !== undefined) return false
    return this.#isMoving || this.#isLevelAt(checks.agreement.height)
  }

  #isLevelAt(height: Height): boolean {
    return this.#heights().every((node) => node.height !== undefined && node.height >= height)
  }

  #heights(): { node: number; height: number | undefined }[] {
    const { nodes, faults } = this.#options
    return nodes
      .filter((node) => !faults.isGone(node) && !node.isByzantine)
      .map((node) => ({ node: node.number, height: node.replica?.head.state.height }))
  }
}
