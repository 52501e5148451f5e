// Simulates operators changing the validator set, as "diseq validators submit" does: they sign a change request,
// collect the incoming validators' readiness confirmations, and resend it until a block accepts it.
import { encodeReadyBody, encodeSetRequest } from '../core/codec/index.ts'
import { sha256Hex, signingInput } from '../core/crypto/native/index.ts'
import { eraStart, messageOfSetChange } from '../core/sequencing/index.ts'
import type {
  Hash,
  Message,
  SetChange,
  SetRequest,
  SetSignatureKind,
  ValidatorSet,
} from '../core/types/index.ts'
import { validatorsOf } from './genesis.ts'
import type { SimulatedNode } from './node.ts'
import type { Common } from './process.ts'
import type { PlannedChange } from './scenario.ts'
import { identityOf } from './schemes.ts'

interface SetChangesOptions {
  readonly common: Common
  readonly plans: readonly PlannedChange[]
  /** Excludes twins. */
  readonly nodes: readonly SimulatedNode[]
  readonly isGone: (node: SimulatedNode) => boolean
  /** Whether the liveness mode has left a node out. Operators then do without it. */
  readonly isLeftBroken: (node: SimulatedNode) => boolean
  readonly trace: (text: string) => void
}

const retryMs = 400
/** Shorter than the block time. */
const pollIntervalMs = 10
/** After this many attempts at a change, operators send only every tenth, because each would slow a congested network
 *  further. */
const eagerTries = 10
const weekMs = 7 * 24 * 3_600_000

export class SetChanges {
  readonly #options: SetChangesOptions
  #doneCount = 0
  #request: SetRequest | undefined
  #attempts = 0
  /** For the current change. */
  #tries = 0
  /** The highest height for which each validator has sent a commitment. */
  readonly #committed = new Map<number, number>()

  constructor(options: SetChangesOptions) {
    this.#options = options
  }

  get isDone(): boolean {
    return this.#doneCount === this.#options.plans.length
  }

  get doneCount(): number {
    return this.#doneCount
  }

  /** Whether a node is in the current or a planned validator set. A lagging node may not know that it has rejoined. */
  isWanted(node: number): boolean {
    return this.#options.plans
      .slice(Math.max(0, this.#doneCount - 1))
      .some(({ powers }) => (powers[node] ?? 0) > 0)
  }

  onCommitmentSent({ validator, height }: { readonly validator: number; readonly height: number }): void {
    this.#committed.set(validator, Math.max(height, this.#committed.get(validator) ?? 0))
  }

  start(): void {
    const { common, plans } = this.#options
    const plan = plans[this.#doneCount]
    if (plan === undefined) return
    const { scheduler } = common
    const leftMs = Math.max(0, plan.atMs - scheduler.nowMs)
    if (plan.blocksBeforeEra === undefined || leftMs === 0) scheduler.after(leftMs, () => this.#try(plan))
    else if (this.#isEraWithin(plan.blocksBeforeEra)) this.#try(plan)
    else scheduler.after(pollIntervalMs, () => this.start())
  }

  #isEraWithin(blocks: number): boolean {
    const states = this.#options.nodes.flatMap(({ replica }) => replica?.head.state ?? [])
    const [best] = states.sort((a, b) => b.height - a.height)
    return best !== undefined && (eraStart(best.set, best.height + blocks) ?? 0) > best.height
  }

  #try(plan: PlannedChange): void {
    const { common, nodes, isLeftBroken, trace } = this.#options
    const [best] = nodes
      .filter((node) => !node.isByzantine && node.replica !== undefined && !isLeftBroken(node))
      .sort((a, b) => heightOf(b) - heightOf(a))
    const set = best?.replica?.head.state.nextSet
    if (best !== undefined && set !== undefined) {
      this.#request ??= this.#requestOf(set, plan)
      const isTaken = set.number >= this.#request.number
      // The last change must also take effect, even though no messages are pending by then.
      const isLast = this.#doneCount === this.#options.plans.length - 1
      if (isTaken && isLast && (best.replica?.head.state.set.number ?? 0) < this.#request.number) {
        common.scheduler.after(retryMs, () => this.#try(plan))
        return
      }
      if (isTaken || this.#isUnreachable(plan, set)) {
        trace(`validator set ${this.#request.number} was ${isTaken ? 'accepted' : 'abandoned'}`)
        this.#request = undefined
        this.#doneCount += 1
        this.#tries = 0
        this.start()
        return
      }
      this.#tries += 1
      if (this.#tries <= eagerTries || this.#tries % 10 === 0) this.#send(this.#request, { to: best, set })
    }
    common.scheduler.after(retryMs, () => this.#try(plan))
  }

  #send(request: SetRequest, { to, set }: { readonly to: SimulatedNode; readonly set: ValidatorSet }): void {
    const change = this.#changeOf(request, set)
    this.#attempts += 1
    if (isReady(change, set)) this.#submit(to, messageOfSetChange(change, this.#attempts))
    const halting = this.#haltingChange(set, heightOf(to))
    if (halting !== undefined) this.#submit(to, messageOfSetChange(halting, this.#attempts))
  }

  /** A request that would halt the chain permanently by giving dead nodes half of the voting power. All validators
   *  approve it, but no block may accept it. Undefined while all nodes are alive, or a block after `final` could
   *  still attach a dead node's commitment, which counts as a sign of life (protocol S5). */
  #haltingChange(set: ValidatorSet, final: number): SetChange | undefined {
    const { nodes, isGone } = this.#options
    const dead = nodes.filter(isGone)
    if (dead.length === 0 || dead.some(({ number }) => (this.#committed.get(number) ?? 0) > final))
      return undefined
    const living = nodes.map((node, index) => (isGone(node) ? 0 : (set.validators[index]?.power ?? 0)))
    const sum = living.reduce((total, power) => total + power, 0)
    const powers = nodes.map((node, index) => (isGone(node) ? sum : (living[index] ?? 0)))
    return this.#changeOf(this.#requestOf(set, { atMs: 0, powers }), set)
  }

  /** An incoming validator that is permanently down or cut off can never confirm readiness. */
  #isUnreachable({ powers }: PlannedChange, set: ValidatorSet): boolean {
    const { nodes, isGone, isLeftBroken } = this.#options
    return nodes.some(
      (node, index) =>
        (powers[index] ?? 0) > 0 &&
        (set.validators[index]?.power ?? 0) === 0 &&
        (isGone(node) || isLeftBroken(node)),
    )
  }

  #submit(node: SimulatedNode, message: Message): void {
    const { trace } = this.#options
    node.submit([message]).then(
      (result) => {
        if (result.kind === 'refused') trace(`node ${node.number} rejects a change request: ${result.reason}`)
      },
      () => trace(`node ${node.number} goes down while handling a change request`),
    )
  }

  #requestOf(
    set: ValidatorSet,
    { powers, limits = set.limits, protocol = set.protocol, eraBlocks = set.eraBlocks }: PlannedChange,
  ): SetRequest {
    const { number } = set
    const validators = validatorsOf(powers)
    const { genesis, scheduler } = this.#options.common
    const until = Math.floor(genesis.time + scheduler.nowMs) + weekMs
    return { number: number + 1, until, protocol, eraBlocks, limits, validators }
  }

  /** Includes the confirmations of all validators that are ready so far. */
  #changeOf(request: SetRequest, set: ValidatorSet): SetChange {
    const requestBytes = encodeSetRequest(request)
    const requestHash = sha256Hex(requestBytes) as Hash
    // An operator does not approve a protocol version that their own node does not support.
    const knows = (validator: number) =>
      (this.#options.nodes[validator]?.knownProtocol ?? 0) >= request.protocol
    const approvals = set.validators.flatMap(({ power }, validator) =>
      power > 0 && knows(validator)
        ? [{ validator, signature: this.#sign(validator, 'set-approval', requestBytes) }]
        : [],
    )
    const ready = this.#options.nodes.flatMap((node, validator) => {
      const state = node.replica?.head.state
      const isMember = (request.validators[validator]?.power ?? 0) > 0 && knows(validator)
      if (!isMember || state === undefined || state.height === 0 || this.#options.isLeftBroken(node))
        return []
      const confirmation = { time: node.nowMs(), height: state.height, blockId: state.blockId }
      const signature = this.#sign(validator, 'set-ready', encodeReadyBody(requestHash, confirmation))
      return [{ validator, ...confirmation, signature }]
    })
    return { request, requestBytes, approvals, ready }
  }

  #sign(validator: number, kind: SetSignatureKind, bytes: Uint8Array): Uint8Array {
    const { genesis, schemes } = this.#options.common
    return schemes
      .secretsOf(identityOf(validator), 'voting')
      .sign(signingInput({ kind, genesisHash: genesis.hash, bytes }))
  }
}

/** Whether all incoming validators have confirmed readiness. */
function isReady({ request, ready }: SetChange, set: ValidatorSet): boolean {
  return request.validators.every(
    ({ power }, index) =>
      power === 0 ||
      (set.validators[index]?.power ?? 0) > 0 ||
      ready.some(({ validator }) => validator === index),
  )
}

function heightOf({ replica }: SimulatedNode): number {
  return replica?.head.state.height ?? 0
}
