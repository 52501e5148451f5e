// The operator log (level info and above): validator connections, readiness, alarms, clock skew, stalled heights with
// the missing validators, and a per-minute summary of finalized messages. It polls once per second, is read-only, and
// logs only changes.
import type { AlarmView, ApiPorts, HealthView } from '../../api/index.ts'
import { isHeightStarted } from '../../../core/consensus/index.ts'
import type { Network } from '../../network/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { Clock, Log } from '../../replica/ports.ts'
import type { Genesis, Height, ValidatorIndex, View } from '../../../core/types/index.ts'
import { verdictOf } from '../../../util/verdict.ts'
import { systemClock } from '../clock.ts'

/** A snapshot of the node's state. */
export interface NodeSnapshot {
  readonly readiness: { readonly isReady: true } | { readonly isReady: false; readonly reason: string }
  readonly health: HealthView
  readonly alarms: readonly AlarmView[]
  /** Other validators that are offline or not signing. */
  readonly absent: readonly ValidatorIndex[]
  /** Other validators that this node is connected to. */
  readonly connected: readonly ValidatorIndex[]
  readonly finalHeight: Height
  /** View of the current height. */
  readonly view: View
  /** Whether any validator has something to order at the current height. */
  readonly isUnderWay: boolean
  /** Problems that need the operator's attention, as /v1/status shows them. */
  readonly warnings: readonly { readonly code: string; readonly reason: string }[]
  /** Set if the node is joining, leaving or has left the validator set. */
  readonly membership?: { readonly reason: string } | undefined
  /** Validators that sent nothing for the current height. */
  readonly unheard: readonly ValidatorIndex[]
}

interface OperatorLogOptions {
  readonly log: Log
  readonly clock: Clock
  readonly snapshot: () => NodeSnapshot
  /** A validator's name; empty if it has none. */
  readonly nameOf: (validator: ValidatorIndex) => string
}

const pollIntervalMs = 1_000
/** Polls for which a problem must persist before it is logged. Brief ones are normal: nodes start at different times,
 *  and a block in progress briefly puts a node behind. */
const unreadyAfterPolls = 10
/** A height that takes this long is logged as stalled. That is well above the timeouts of its first views. */
const stuckAfterMs = 15_000
const summaryMs = 60_000

/** Warnings that are logged again when their text changes. The others may contain a measurement, and would then be
 *  logged at every poll. */
const listingCodes = [
  'reload-failed',
  'restart-required',
  'setting-ignored',
  'old-tokens-valid',
  'validator-without-accounts',
  'duplicate-peer',
  'former-validator-allowed',
]

export class OperatorLog {
  readonly #options: OperatorLogOptions
  #cancel: (() => void) | undefined
  #isReady: boolean | undefined
  #differsFor = 0
  /** The last reported health state, including the absent validators. */
  #health = 'well'
  #healthDiffersFor = 0
  /** Consecutive polls for which each alarm has been active, by name. */
  #alarms: ReadonlyMap<string, number> = new Map()
  #connected: ReadonlySet<ValidatorIndex> = new Set()
  /** The active warnings, which have already been logged. */
  #warned: NodeSnapshot['warnings'] = []
  readonly #loggedMembership = new Set<string>()
  #height: Height = -1
  #sinceMs = Number.NEGATIVE_INFINITY
  #warnAfterMs = stuckAfterMs
  #summaryAtMs = 0
  #blocks = 0
  #messages = 0
  #failedViews = 0

  constructor(options: OperatorLogOptions) {
    this.#options = options
  }

  start(): void {
    this.#summaryAtMs = this.#options.clock.elapsedMs() + summaryMs
    this.#poll()
  }

  stop(): void {
    this.#cancel?.()
    this.#reportSummary()
  }

  /** Call when a block is finalized. @param failedViews number of views that failed at its height. */
  onFinal({ messageCount, failedViews }: { messageCount: number; failedViews: number }): void {
    this.#blocks += 1
    this.#messages += messageCount
    this.#failedViews += failedViews
  }

  #poll(): void {
    const { clock, snapshot } = this.#options
    const nowMs = clock.elapsedMs()
    const now = snapshot()
    this.#notifyPeers(now)
    this.#reportReadiness(now)
    this.#reportHealth(now)
    this.#reportWarnings(now)
    this.#reportAlarms(now)
    this.#reportMembership(now)
    this.#reportProgress(now, nowMs)
    if (nowMs >= this.#summaryAtMs) {
      this.#summaryAtMs = nowMs + summaryMs
      this.#reportSummary()
    }
    this.#cancel = clock.schedule(pollIntervalMs, () => this.#poll())
  }

  #notifyPeers({ connected }: NodeSnapshot): void {
    const { log } = this.#options
    const before = this.#connected
    this.#connected = new Set(connected)
    for (const validator of connected) {
      if (!before.has(validator)) log.info({ validator: this.#name(validator) }, 'connected to a validator')
    }
    for (const validator of before) {
      if (!this.#connected.has(validator))
        log.info({ validator: this.#name(validator) }, 'disconnected from a validator')
    }
  }

  #reportReadiness({ readiness, finalHeight }: NodeSnapshot): void {
    const { log } = this.#options
    const { isReady } = readiness
    this.#differsFor = isReady === this.#isReady ? 0 : this.#differsFor + 1
    if (this.#differsFor === 0 || (!isReady && this.#differsFor < unreadyAfterPolls)) return
    this.#isReady = isReady
    this.#differsFor = 0
    if (readiness.isReady) log.info({ height: finalHeight }, 'ready')
    else log.warn({ height: finalHeight }, `not ready: ${readiness.reason}`)
  }

  /** Skips the `behind` state, which the readiness message already covers. */
  #reportHealth({ health, alarms, absent, finalHeight }: NodeSnapshot): void {
    const { state } = health
    const { sentence } = verdictOf(health, alarms)
    const news = [state, ...absent].join()
    this.#healthDiffersFor = news === this.#health || state === 'behind' ? 0 : this.#healthDiffersFor + 1
    if (this.#healthDiffersFor < unreadyAfterPolls) return
    this.#health = news
    this.#healthDiffersFor = 0
    if (state === 'well') this.#options.log.info({ height: finalHeight }, sentence)
    else this.#options.log.warn({ height: finalHeight }, sentence)
  }

  /** Logs each persistent alarm once, with the same text as the status. */
  #reportAlarms({ alarms }: NodeSnapshot): void {
    const { log } = this.#options
    const before = this.#alarms
    this.#alarms = new Map(alarms.map(({ name }) => [name, (before.get(name) ?? 0) + 1]))
    for (const { name, problem, remedy } of alarms)
      if (this.#alarms.get(name) === unreadyAfterPolls)
        log.warn({ alarm: name }, `${name}: ${problem}. Action: ${remedy}`)
    for (const [name, polls] of before)
      if (polls >= unreadyAfterPolls && !this.#alarms.has(name)) log.info({ alarm: name }, `${name} resolved`)
  }

  #reportWarnings({ warnings }: NodeSnapshot): void {
    const { log } = this.#options
    const codes = new Set(warnings.map(({ code }) => code))
    for (const { code, reason } of warnings) {
      const isSame = (old: { code: string; reason: string }) =>
        old.code === code && (old.reason === reason || !listingCodes.includes(code))
      if (this.#warned.some(isSame)) continue
      if (code === 'delays-above-bound') log.error({ code }, reason)
      else log.warn({ code }, reason)
    }
    for (const code of new Set(this.#warned.map(({ code }) => code)))
      if (!codes.has(code)) log.info({ code }, 'warning cleared')
    this.#warned = warnings
  }

  #reportMembership({ membership, finalHeight }: NodeSnapshot): void {
    if (membership === undefined) {
      this.#loggedMembership.clear()
      return
    }
    const { reason } = membership
    // Log each reason only once: the state of an outgoing validator can flap while clients still send it messages.
    const withoutCounts = reason.replace(/ \(\d.*/, '')
    if (this.#loggedMembership.has(withoutCounts)) return
    this.#loggedMembership.add(withoutCounts)
    this.#options.log.info({ height: finalHeight }, `this node ${reason}`)
  }

  #reportProgress({ finalHeight, view, isUnderWay, unheard }: NodeSnapshot, nowMs: number): void {
    const { log } = this.#options
    const wasStuck = this.#warnAfterMs > stuckAfterMs
    const hasMoved = finalHeight !== this.#height
    if (hasMoved && wasStuck) log.info({ height: finalHeight }, 'finalization resumed')
    if (hasMoved || !isUnderWay) {
      this.#height = finalHeight
      this.#sinceMs = nowMs
      this.#warnAfterMs = stuckAfterMs
      return
    }
    const waitedMs = nowMs - this.#sinceMs
    if (waitedMs < this.#warnAfterMs) return
    this.#warnAfterMs = 4 * this.#warnAfterMs
    const seconds = Math.round(waitedMs / 1_000)
    const about = {
      height: finalHeight + 1,
      view,
      seconds,
      unheard: unheard.map((index) => this.#name(index)),
    }
    log.warn(about, 'consensus is stalled at the current height')
  }

  #reportSummary(): void {
    const { log } = this.#options
    if (this.#blocks === 0) return
    const { finalHeight, readiness } = this.#options.snapshot()
    // The reason includes the progress of a sync.
    if (this.#isReady === false && !readiness.isReady)
      log.info({ height: finalHeight }, `still not ready: ${readiness.reason}`)
    log.info(
      {
        height: finalHeight,
        blocks: this.#blocks,
        messages: this.#messages,
        failedViews: this.#failedViews,
      },
      'finalized blocks',
    )
    this.#blocks = 0
    this.#messages = 0
    this.#failedViews = 0
  }

  #name(validator: ValidatorIndex): string {
    const name = this.#options.nameOf(validator)
    return name === '' ? String(validator) : `${validator} ${name}`
  }
}

interface WatchedNode {
  readonly genesis: Genesis
  readonly replica: ChainReplica
  readonly network: Network
  readonly ports: Pick<ApiPorts, 'readiness' | 'status' | 'validators'>
  readonly warnings: () => NodeSnapshot['warnings']
  readonly membership: () => NodeSnapshot['membership']
  readonly version: string
  readonly httpAddress: string
  readonly log: Log
}

/** Logs the node's identity and starts the operator log. Returns a function that stops it. */
export function watchForOperator(node: WatchedNode): () => void {
  const { genesis, replica, version, httpAddress, log } = node
  const { validator } = replica
  const about = { version, chain: genesis.chainId, genesis: genesis.hash, http: httpAddress }
  if (validator === undefined) log.info(about, 'running as a follower (non-voting)')
  else log.info({ ...about, validator }, 'running as a validator')
  const operatorLog = new OperatorLog({
    log,
    clock: systemClock,
    nameOf: (index) => replica.sets.newest.set.validators[index]?.name ?? '',
    snapshot: () => snapshotOf(node),
  })
  const end = replica.onFinal(({ messageIds, final }) =>
    operatorLog.onFinal({ messageCount: messageIds.length, failedViews: final.finalization.view }),
  )
  operatorLog.start()
  return () => {
    end()
    operatorLog.stop()
  }
}

function snapshotOf({ replica, network, ports, warnings, membership }: WatchedNode): NodeSnapshot {
  const { core, head, mempool } = replica
  const others = [...replica.sets.next.powers.entries()].flatMap(([index, power]) =>
    power > 0 && index !== replica.validator ? [index] : [],
  )
  const { health, alarms } = ports.status()
  const { validators } = ports.validators()
  return {
    readiness: ports.readiness(),
    health,
    alarms,
    absent: others.filter((index) => validators[index]?.signing.code === 'absent'),
    warnings: warnings(),
    membership: membership(),
    connected: network.peers().flatMap((peer) => peer.validator ?? []),
    finalHeight: head.state.height,
    view: core.view,
    isUnderWay: mempool.held().size > 0 || isHeightStarted(core),
    unheard: others.filter((index) => !core.heardFrom.has(index)),
  }
}
