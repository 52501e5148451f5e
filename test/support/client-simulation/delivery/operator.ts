// The operators of all nodes. They make backups, restore them, read each node's real status and follow its advice. They answer
// the questions of `signing resume --now` truthfully, so a fork is never their fault.
import type { SimulatedNode } from '../../../../src/simulation/node.ts'
import type { Chain } from '../chain.ts'
import type { Context } from '../history.ts'
import type { Host } from '../host.ts'
import type { World } from '../world.ts'
import {
  adoptDatabase,
  type Backup,
  backUp,
  checkpointOf,
  deleteDatabase,
  keysOnly,
  restore,
} from './homes.ts'
import type { DeliveryScenario, Loss, Rollback } from './scenario.ts'

const lookMs = 2_000
/** How long a careful operator watches a restored validator that gets no blocks. */
const patienceMs = 4_000
/** A node that can catch up by itself gets a block within this time. */
const lastResortMs = 30_000
/** How often hasty operators override without advice. A later block postpones an override, and each one restarts the node,
 *  so endless repeats would never leave it the minute that it waits before a state sync. */
const hastyOverridesMax = 3

export class Operator {
  readonly counts = { restores: 0, rollbacks: 0, overrides: 0 }
  readonly #scenario: DeliveryScenario
  readonly #chain: Chain
  readonly #hosts: readonly Host[]
  readonly #context: Context
  /** From then on, all nodes run and are connected. */
  readonly #healedMs: number
  #hasAbandoned = false
  /** When each node's process started, or it last got a block. */
  readonly #progress = new Map<SimulatedNode, { mark: unknown; atMs: number }>()

  constructor(scenario: DeliveryScenario, { chain, hosts }: World, context: Context) {
    this.#scenario = scenario
    this.#chain = chain
    this.#hosts = hosts
    this.#context = context
    const outages = [...scenario.faults.filter((fault) => 'node' in fault), ...scenario.losses]
    this.#healedMs = Math.max(0, ...outages.map(({ atMs, forMs }) => atMs + forMs))
  }

  start(): void {
    for (const loss of this.#scenario.losses) this.#schedule(loss)
    if (this.#scenario.rollback !== undefined) void this.#rollBack(this.#scenario.rollback)
    setInterval(() => {
      for (const host of this.#hosts) this.#look(host)
    }, lookMs)
  }

  #schedule({ node: number, atMs, forMs, backupAtMs }: Loss): void {
    const { clock, trace } = this.#context
    const node = this.#chain.nodes[number] as SimulatedNode
    let backup: Backup | undefined
    if (backupAtMs !== undefined)
      clock.at(backupAtMs, async () => {
        backup = node.replica === undefined ? keysOnly : await backUp(node)
        trace(`node${number}`, `is backed up at block ${backup.checkpoint?.height ?? 0}`)
      })
    clock.at(atMs, () => {
      trace('FAULT', `node${number} fails`)
      node.crash({ losesPower: true })
    })
    clock.at(atMs + forMs, () => this.#chain.restart(node, () => this.#replace(node, backup)))
  }

  /** "No other node has the blocks" in the manual. */
  async #rollBack({ backupAtMs, atMs, downMs }: Rollback): Promise<void> {
    const [chain, { clock, trace }] = [this.#chain, this.#context]
    const validator = chain.nodes[0] as SimulatedNode
    await clock.sleep(backupAtMs - clock.nowMs)
    const backup = validator.replica === undefined ? keysOnly : await backUp(validator)
    await clock.sleep(atMs - clock.nowMs)
    while (chain.isBeingRepaired) await clock.sleep(100)
    const height = backup.checkpoint?.height ?? 0
    trace('OPERATOR', `rolls the chain back from block ${chain.height} to block ${height}`)
    this.counts.rollbacks += 1
    for (const node of chain.nodes) node.crash({ losesPower: false })
    const ahead = chain.rollBack(height)
    for (const node of chain.nodes)
      void chain.restart(node, async () => {
        if (node === validator || ahead.includes(node)) {
          chain.noteReset(node.number, node === validator ? 'restore' : 'lost disk')
          node.history.checkpoint = undefined
          deleteDatabase(node)
        }
        if (node === validator) await restore(node, backup).then(() => node.resume({ isDecided: true }))
        await clock.sleep(downMs[node.number] ?? 0)
      })
  }

  /** The disk survives if the manual promises nothing without it: no other node has the last block, or another validator
   *  is still recovering. */
  async #replace(node: SimulatedNode, backup: Backup | undefined): Promise<void> {
    const chain = this.#chain
    // The record of a node that is down cannot be seen.
    const mayRecover = (other: SimulatedNode) =>
      other !== node &&
      chain.isMember(other) &&
      (other.signing === undefined || other.signing.gap !== undefined)
    if (!chain.canSpare(node) || (chain.isMember(node) && chain.nodes.some(mayRecover))) return
    chain.noteReset(node.number, backup === undefined ? 'lost disk' : 'restore')
    if (backup === undefined) return deleteDatabase(node)
    this.counts.restores += 1
    await restore(node, backup)
  }

  #look(host: Host): void {
    const { node } = host
    const { replica, signing } = node
    if (replica === undefined) return
    const stalledMs = this.#stalledMs(node)
    const isBehind = replica.head.state.height < this.#chain.height
    const isRecovering = replica.validator !== undefined && signing?.gap !== undefined
    const status = host.status()
    if (status === undefined) return
    const advice = [
      status.signing.reason,
      ...status.alarms.map(({ problem, remedy }) => `${problem} ${remedy}`),
    ].join()
    const { temper } = this.#scenario
    const isCautious = isRecovering && isBehind && temper === 'careful'
    const isHasty = isRecovering && temper === 'hasty' && this.counts.overrides < hastyOverridesMax
    if (isCautious && stalledMs >= patienceMs) void this.#giveCheckpoint(node)
    if (advice.includes('set "history: eras"'))
      this.#run(node, 'history: eras', () =>
        Object.assign(node.history, { keepsEras: true, retentionMs: undefined }),
      )
    else if (advice.includes("Start from another node's database") && stalledMs >= lastResortMs)
      void this.#giveDatabase(node)
    else if (advice.includes('No other node has the blocks') && !isBehind && stalledMs >= lastResortMs)
      this.#abandonVote(node)
    else if (isCautious) return
    else if (status.signing.reason.includes('signing resume --now') || isHasty) this.#override(node)
    else if (status.signing.reason.includes('"diseq signing resume"'))
      this.#run(node, 'diseq signing resume', () => node.resume({ isDecided: false }))
  }

  /** "Are you sure that the disconnected validators will never return, or have no later block?" Of two restored validators,
   *  only one is overridden. */
  #override(node: SimulatedNode): void {
    if (this.#context.clock.nowMs < this.#healedMs + lookMs) return
    if (this.#chain.nodes.some(({ signing }) => signing === undefined || signing.gap?.isDecided)) return
    this.counts.overrides += 1
    this.#run(node, 'diseq signing resume --now', () => node.resume({ isDecided: true }))
  }

  /** "No other node has the blocks" in the manual, for a block that was lost with a sole validator's disk between its vote
   *  and its first copy. A second attempt also removes that block's certificate from the database. */
  #abandonVote(validator: SimulatedNode): void {
    const { nodes } = this.#chain
    const isSole = validator.replica?.sets.next.powers.filter((power) => power > 0).length === 1
    if (!isSole || this.#context.clock.nowMs < this.#healedMs + lookMs) return
    const isRepeated = this.#hasAbandoned
    this.#hasAbandoned = true
    for (const node of nodes) node.crash({ losesPower: false })
    for (const node of nodes)
      this.#run(node, 'abandons a vote', async () => {
        if (node !== validator) return
        if (isRepeated) await restore(node, await backUp(node))
        node.history.checkpoint = undefined
        node.record.restore(undefined)
        await node.resume({ isDecided: true })
      })
  }

  /** `diseq restore` of a member's `--no-keys` backup. */
  async #giveCheckpoint(node: SimulatedNode): Promise<void> {
    const checkpoint = await checkpointOf(this.#chain.best ?? node)
    if ((checkpoint?.height ?? 0) > ((await checkpointOf(node))?.height ?? 0))
      this.#run(node, `a checkpoint of block ${checkpoint?.height}`, () =>
        Object.assign(node.history, { checkpoint }),
      )
  }

  async #giveDatabase(node: SimulatedNode): Promise<void> {
    const { best, height } = this.#chain
    if (best === node || best?.replica?.head.state.height !== height) return
    const backup = await backUp(best)
    this.#run(node, `the database of node${best.number}`, () => {
      this.#chain.noteReset(node.number, 'restore')
      adoptDatabase(node, backup)
    })
  }

  #run(node: SimulatedNode, title: string, change: () => unknown): void {
    this.#context.trace('OPERATOR', `node${node.number}: ${title}`)
    void this.#chain.restart(node, change)
  }

  #stalledMs(node: SimulatedNode): number {
    const { nowMs } = this.#context.clock
    const [mark, last] = [node.replica?.head.state, this.#progress.get(node)]
    if (last !== undefined && last.mark === mark) return nowMs - last.atMs
    this.#progress.set(node, { mark, atMs: nowMs })
    return 0
  }
}
