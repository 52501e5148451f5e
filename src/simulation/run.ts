// Runs a scenario: wires up nodes, network, faults and checks, and drives them from the first event to the last. Runs
// are deterministic: the same scenario gives the same run, bit for bit.
import { defaultProtocol } from '../core/codec/index.ts'
import { goodSignatures } from '../node/network/frames/verify.ts'
import type { FinalEvent } from '../node/replica/index.ts'
import type { MessageId, PeerId } from '../core/types/index.ts'
import { errorStack } from '../util/errors.ts'
import { listenToMarks, type Mark } from '../util/marks.ts'
import { Behaviours } from './behaviours.ts'
import { behaviourFactories, copiedHomeBehaviour, twinBehaviour } from './byzantine/index.ts'
import { slowSource } from './byzantine/slow-source.ts'
import { staller } from './byzantine/staller.ts'
import { createByzantineTools } from './byzantine-tools.ts'
import type { Violation } from './checks/context.ts'
import { Checks } from './checks/index.ts'
import { sentMessagesOf } from './checks/requests.ts'
import { DedupProbe } from './dedup-probe.ts'
import { FaultInjector } from './faults.ts'
import { attackWithFormerKeys } from './former-keys/index.ts'
import { genesisOf, peerIdOfNode } from './genesis.ts'
import { SimulatedNode } from './node.ts'
import { ForkChoice } from './operators/fork-choice.ts'
import { Resuming } from './operators/resuming.ts'
import { OutgoingValidators } from './outgoing-validators.ts'
import type { Common } from './process.ts'
import type { RunReport } from './report.ts'
import { RetentionCheck } from './retention.ts'
import type { ByzantineValidator, Scenario, Submission } from './scenario.ts'
import { fakeSchemes, identityOf, realSchemes, standbyOf } from './schemes.ts'
import { SetChanges } from './set-changes.ts'
import { Settling } from './settling.ts'
import { SignatureLog } from './signature-log.ts'
import { StandbySigners } from './standby-signers.ts'
import { timelyValidatorsOf } from './synchronous-runs.ts'
import { type CarriedKind, Links } from './world/links.ts'
import { NetworkConditions } from './world/network-conditions.ts'
import { Random } from './world/random.ts'
import { Scheduler } from './world/scheduler.ts'

export interface RunOptions {
  /** Called with one line per event, for debugging a failed run. */
  readonly trace?: (line: string) => void
  /** Called as things happen, for measurements. */
  readonly onAccepted?: (node: number, atMs: number, ids: readonly MessageId[], submittedMs: number) => void
  readonly onFinal?: (node: number, atMs: number, event: FinalEvent) => void
  /** Called when a node sends bytes to another: a frame, a request or a response. */
  readonly onCarried?: (from: number, to: number, sizeBytes: number, kind: CarriedKind) => void
  readonly accountsOf?: Common['accountsOf']
}

/** The interval at which bounds are checked and Byzantine behaviors act. */
const tickMs = 100
/** The maximum number of events in a run; more indicate a livelock. The limit grows with larger networks, because every
 *  node sends to all others. */
const eventsMax = 4_000_000
const eventsMaxNodes = 20
/** A real node's. Behind relays, the time lost on a peer that never responds decides how fast a node recovers. */
const requestTimeoutMs = 5_000
const lastMessage = { data: Buffer.from('all sign again'), timestamp: 0 }

/** Runs a scenario to its end, or to the first violation. */
export async function run(scenario: Scenario, options: RunOptions = {}): Promise<RunReport> {
  const reached: Partial<Record<Mark, number>> = {}
  listenToMarks((mark) => {
    reached[mark] = (reached[mark] ?? 0) + 1
  })
  const each = new Run(scenario, options)
  // Such an error would crash a real process.
  const onUncaught = (error: unknown) => each.onUncaught(error)
  process.on('unhandledRejection', onUncaught)
  try {
    return { ...(await each.execute()), marks: reached }
  } finally {
    process.off('unhandledRejection', onUncaught)
    listenToMarks(undefined)
  }
}

class Run {
  readonly #scenario: Scenario
  readonly #options: RunOptions
  readonly #scheduler = new Scheduler()
  readonly #common: Common
  readonly #nodes: SimulatedNode[] = []
  readonly #signers: StandbySigners
  readonly #links: Links
  readonly #retention = new RetentionCheck()
  readonly #checks: Checks
  readonly #faults: FaultInjector
  readonly #changes: SetChanges
  readonly #outgoing: OutgoingValidators | undefined
  readonly #client: DedupProbe
  readonly #resuming: Resuming | undefined
  readonly #fork: ForkChoice | undefined
  #violation: Violation | undefined
  #isVacuous = false
  #recoveryMs: number | undefined

  constructor(scenario: Scenario, options: RunOptions) {
    const { seed, settings, distance, standbys = [], signers = [] } = scenario
    this.#scenario = scenario
    this.#options = options
    const genesis = genesisOf(scenario)
    const log = new SignatureLog(scenario.hasRealCrypto ? realSchemes : fakeSchemes)
    const delegations = standbys.map(({ node, validator }) => ({ peer: peerIdOfNode(node), validator }))
    this.#common = {
      genesis,
      settings,
      blockIntervalsMs: scenario.blockIntervalsMs,
      schemes: log.schemes,
      delegations,
      accountsOf: options.accountsOf,
      referenceThresholdBytes: scenario.referenceThresholdBytes,
      requestTimeoutMs: scenario.links && requestTimeoutMs,
      good: goodSignatures(),
      hardware: scenario.hardware,
      hasImmediateTries: scenario.hasImmediateTries === true,
      scheduler: this.#scheduler,
    }
    const violate = (check: string, text: string) => this.#violate(check, text)
    this.#signers = new StandbySigners({ common: this.#common, seed, standbys, signers, violate })
    const trace = (text: string) => this.#trace(text)
    const conditions = new NetworkConditions({ seed, distance })
    this.#links = new Links({
      nodes: this.#nodes,
      groups: scenario.links,
      holdsCommitments: scenario.holdsCommitments === true,
      omitsCertificates:
        (scenario.omitsCertificates === true || scenario.links !== undefined) &&
        scenario.faultModel !== 'synchronous',
      conditions,
      scheduler: this.#scheduler,
      trace,
      onCarried: (...carried) => options.onCarried?.(...carried),
    })
    this.#checks = new Checks(
      {
        genesis,
        schemes: this.#common.schemes,
        isHonest: (validator) => !this.#isTainted(validator),
        isOverdue: scenario.isOverdue === true || scenario.hasFork === true,
        nowMs: () => this.#scheduler.nowMs,
        report: violate,
      },
      {
        log,
        waitsFromMs: scenario.checksWaits === true ? scenario.healMs : undefined,
        overtakingMaxMs: scenario.overtakingMaxMs,
        timely: timelyValidatorsOf(scenario),
      },
    )
    const { powers, observers, incoming } = scenario
    for (let number = 0; number < powers.length + observers + incoming; number++)
      this.#addNode(number, number)
    const nodes = [...this.#nodes]
    this.#changes = new SetChanges({
      common: this.#common,
      plans: scenario.plannedChanges,
      nodes,
      isGone: (node) => this.#faults.isGone(node),
      isLeftBroken: (node) => this.#isLeftBroken(node.number),
      trace,
    })
    if (scenario.stopsOutgoing === true)
      this.#outgoing = new OutgoingValidators({
        nodes,
        isWanted: (node) => this.#changes.isWanted(node.number),
        shutDown: (node) => {
          this.#trace(`node ${node.number} has left the validator set and is shut down`)
          this.#faults.shutDown(node)
        },
      })
    this.#client = new DedupProbe({
      common: this.#common,
      links: this.#links,
      nodes,
      submit: (node, message) => void this.#submit({ node: node.number, messages: [message] }),
      violate,
    })
    for (const attacker of scenario.byzantine) this.#createByzantine(attacker)
    this.#faults = new FaultInjector({
      scheduler: this.#scheduler,
      conditions,
      nodes: this.#nodes,
      random: Random.stream(seed, 'faults'),
      healMs: scenario.healMs,
      trace,
      onDiskLost: (node) => {
        this.#checks.onDiskLost(node.number)
      },
      onRecordLost: (node) => this.#checks.onRecordLost(node.validator),
      onFailed: (error) => this.onUncaught(error),
      violate,
    })
    const operators = {
      scenario,
      trace,
      nodes: () => nodes.filter((node) => !node.isByzantine && !this.#faults.isGone(node)),
      moveAside: (node: SimulatedNode) => this.#faults.loseDisk(node),
      sendLast: ({ number }: SimulatedNode) => this.#submit({ node: number, messages: [lastMessage] }),
      violate,
    }
    if (scenario.operators !== undefined) this.#resuming = new Resuming(operators)
    if (scenario.hasFork === true) this.#fork = new ForkChoice(operators)
  }

  async execute(): Promise<Omit<RunReport, 'marks'>> {
    const scenario = this.#scenario
    const scheduler = this.#scheduler
    const most = eventsMax * Math.max(1, this.#nodes.length / eventsMaxNodes) ** 2
    const isViolated = () =>
      this.#violation !== undefined || scheduler.eventCount > most || this.#checks.agreement.isForked
    for (const { node, atMs } of scenario.lateUpgrades ?? []) this.#upgradeLate(this.#nodes[node], atMs)
    for (const node of this.#nodes) node.start()
    for (const submission of scenario.submissions)
      scheduler.after(submission.atMs, () => void this.#submit(submission))
    for (const fault of scenario.faults) this.#faults.schedule(fault)
    this.#changes.start()
    this.#everyTick()
    await scheduler.runUntil(scenario.healMs, isViolated)
    this.#trace('the network heals')
    this.#faults.heal(scenario.healed)
    for (const { number } of this.#nodes)
      if (this.#isLeftBroken(number)) this.#checks.promises.waiveMessagesOf(number)
    // Once the delay bound has been violated, a height may stall forever.
    if (scenario.isOverdue !== true)
      this.#recoveryMs = await new Settling({
        scenario,
        scheduler,
        nodes: this.#nodes,
        faults: this.#faults,
        checks: this.#checks,
        changes: this.#changes,
        client: scenario.healed === undefined ? this.#client : { isDone: true },
        awaited: () => this.#fork?.awaited ?? this.#resuming?.awaited,
        violate: (check, text) => this.#violate(check, text),
        isViolated,
      }).run()
    if (this.#fork !== undefined && this.#checks.agreement.isForked)
      this.#violate('agreement', 'the chain forked again after the operators chose a branch')
    if (scheduler.eventCount > most) this.#violate('bounds', `more than ${most} events: probable livelock`)
    for (const { node, lies: names } of scenario.byzantine)
      if (names.includes(copiedHomeBehaviour)) this.#checkCopiedHome(node)
    if (this.#violation === undefined && scenario.isOverdue !== true)
      this.#checks.onEnd((text) => {
        this.#isVacuous = true
        if (scenario.mayBeVacuous === true) this.#trace(`the run is vacuous: ${text}`)
        else this.#violate('vacuous', text)
      })
    for (const node of this.#nodes) node.crash({ losesPower: false })
    const { seed, longRangeVictims: victims = 0 } = scenario
    if (this.#violation === undefined && victims > 0)
      await attackWithFormerKeys({
        seed,
        victims,
        common: this.#common,
        blocks: this.#checks.agreement.blocks,
        trace: (text) => this.#trace(text),
        violate: (check, text) => this.#violate(check, text),
      }).catch((error: unknown) => this.onUncaught(error))
    return this.#report()
  }

  /** Upgrades the node to the latest release at the given time, which requires a restart. */
  #upgradeLate(node: SimulatedNode | undefined, atMs: number): void {
    if (node === undefined) return
    const { knownProtocol } = node
    const requested = this.#scenario.plannedChanges?.findLast(({ protocol }) => protocol !== undefined)
    node.knownProtocol = (requested?.protocol ?? defaultProtocol) - 1
    this.#scheduler.after(atMs, () => {
      node.knownProtocol = knownProtocol
      if (!node.isUp) return
      node.crash({ losesPower: false })
      node.start()
    })
  }

  onUncaught(error: unknown): void {
    this.#violate('uncaught', errorStack(error))
  }

  /** Whether the liveness mode has left a node out. It guarantees nothing about the messages of such a node. */
  #isLeftBroken(node: number): boolean {
    const { healed, healMs } = this.#scenario
    return this.#scheduler.nowMs >= healMs && healed?.nodes.includes(node) === false
  }

  #isTainted(validator: number): boolean {
    return this.#nodes.some(
      (node) => node.validator === validator && (node.isByzantine || this.#faults.isTainted(node)),
    )
  }

  /** @param validator the index that its keys have, or would have, in the validator registry. */
  #addNode(number: number, validator: number): SimulatedNode {
    const standby = this.#scenario.standbys?.find(({ node: each }) => each === number)
    const node: SimulatedNode = new SimulatedNode({
      number,
      validator,
      peerId: peerIdOfNode(validator),
      identity: standby === undefined ? identityOf(validator) : standbyOf(number, standby.validator),
      signer: this.#signers.of(standby?.validator ?? validator),
      common: this.#common,
      random: Random.stream(this.#scenario.seed, `node ${number}`),
      pageRandom: Random.stream(this.#scenario.seed, `pages ${number}`),
      trieRandom: Random.stream(this.#scenario.seed, `trie ${number}`),
      events: {
        onBroadcast: (frame) => {
          if (!node.isByzantine) this.#checks.onSent(frame, node)
          if (frame.kind === 'pool-commitment') this.#changes.onCommitmentSent(frame.commitment)
          this.#links.broadcast(node, frame)
        },
        peers: () => this.#links.peersOf(node),
        referenceLinks: () => this.#links.referenceLinksOf(node),
        carry: (request) => this.#links.carry(node, request),
        onSeen: (frame) => this.#checks.onFrame(frame, node),
        onAccepted: (frame, from) => this.#links.gossip?.noteFrame(node, frame, from),
        onStep: (input, outputs, core) => this.#checks.onStep(node, { input, outputs, core }),
        onBlamed: (peer, reason) => this.#onBlamed(node, peer, reason),
        reportedHeight: () => this.#checks.agreement.height,
        onFinal: (event) => {
          this.#trace(
            `node ${number} finalizes ${event.height} (${event.messageIds.length} messages, view ${event.final.finalization.view})`,
          )
          this.#options.onFinal?.(node.number, this.#scheduler.nowMs, event)
          if (!node.isByzantine) this.#checkFinal(node, event)
        },
        onStarted: () => {
          this.#links.gossip?.start(node)
          const { height, blockId } = node.replica?.head.state ?? { height: 0, blockId: undefined }
          this.#trace(`node ${number} is up at height ${height}${node.refusesToSign ? ', not signing' : ''}`)
          if (!node.isByzantine && blockId !== undefined)
            this.#checks.onStarted(number, {
              height,
              blockId,
              wasRolledBack: this.#faults.wasRolledBack(node),
            })
        },
        onJoined: () => this.#checks.onJoined(number),
        onDiscarded: (height) => this.#checks.onDiscarded(standby?.validator ?? validator, height),
        onFatal: (error) => {
          if (!node.isByzantine && !this.#faults.isTainted(node))
            this.#violate('fatal', `node ${number} stopped: ${errorStack(error)}`)
        },
        onCrashed: () => {
          this.#trace(`node ${number} goes down`)
          this.#checks.onCrashed(number)
        },
        onLog: (level, text, fields) => {
          if (this.#options.trace !== undefined)
            this.#trace(`node ${number} ${level}: ${text} ${JSON.stringify(fields)}`)
        },
      },
    })
    node.clockOffsetMs = this.#scenario.clockOffsetsMs[validator] ?? 0
    node.history.keepsEras = this.#scenario.eraNodes?.includes(number) === true
    node.history.retentionMs = this.#scenario.retention?.find((each) => each.node === number)?.ms
    this.#nodes.push(node)
    return node
  }

  #checkFinal(node: SimulatedNode, event: FinalEvent): void {
    const moment = this.#moment()
    const check = () => this.#checks.onFinal(node.number, event, moment)
    if (this.#fork === undefined) check()
    else this.#fork.onFinal({ node, height: event.height, id: event.final.block.id, check })
  }

  #createByzantine(attacker: ByzantineValidator): void {
    const node = this.#nodes[attacker.node]
    if (node === undefined) return
    const sides = [node]
    if (attacker.lies.includes(twinBehaviour) || attacker.lies.includes(copiedHomeBehaviour))
      sides.push(this.#addNode(this.#nodes.length, node.validator))
    for (const [side, each] of sides.entries()) {
      const tools = createByzantineTools(each, side, {
        scenario: this.#scenario,
        common: this.#common,
        links: this.#links,
        nodes: this.#nodes,
      })
      const all = attacker.lies.map((name) => {
        const make = behaviourFactories[name]
        if (make === undefined) throw new RangeError(`unknown Byzantine behavior ${name}`)
        return make(tools)
      })
      // In this order, because the staller sends the frames that it delays itself.
      if (attacker.tactics !== undefined)
        all.push(slowSource(tools, attacker.tactics), staller(tools, attacker.tactics))
      each.behaviours = new Behaviours(all)
    }
  }

  /** At least one of two nodes with the same key must have stopped signing by the end. */
  #checkCopiedHome(number: number): void {
    const peerId = this.#nodes[number]?.peerId
    const pair = this.#nodes.filter((node) => node.peerId === peerId)
    if (!pair.some((node) => node.isHalted))
      this.#violate(
        'copied home',
        `nodes ${pair.map((node) => node.number).join(' and ')} are signing with the same key`,
      )
  }

  #onBlamed(node: SimulatedNode, peer: PeerId, reason: string): void {
    const sender = this.#nodes.find(({ peerId }) => peerId === peer)
    this.#trace(
      `node ${node.number} penalizes ${sender === undefined ? peer : `node ${sender.number}`}: ${reason}`,
    )
    // Blocks from the other branch of a fork legitimately fail verification.
    if (this.#fork?.awaited !== undefined) return
    if (sender?.isByzantine !== false || this.#faults.isTainted(sender)) return
    this.#violate('verification', `node ${node.number} penalizes honest node ${sender.number}: ${reason}`)
  }

  async #submit({ node: number, messages, isGroup, withinBlocks }: Omit<Submission, 'atMs'>): Promise<void> {
    const node = this.#nodes[number]
    if (node?.replica === undefined) return
    const onAccepted = this.#checks.onRequest({
      node: number,
      messages: sentMessagesOf(messages),
      withinBlocks,
    })
    const submittedMs = this.#scheduler.nowMs
    let submission: Awaited<ReturnType<SimulatedNode['submit']>>
    try {
      submission = await node.submit(messages, { isGroup })
    } catch (error) {
      this.#trace(`node ${number} fails to accept messages: ${String(error)}`)
      return
    }
    if (submission.kind === 'refused') {
      this.#trace(`node ${number} rejects messages: ${submission.code}`)
      return
    }
    if (node.isByzantine || this.#faults.isTainted(node)) return
    this.#options.onAccepted?.(number, this.#scheduler.nowMs, submission.ids, submittedMs)
    onAccepted()
    if (this.#isLeftBroken(number)) this.#checks.promises.waiveMessagesOf(number)
  }

  #everyTick(): void {
    this.#scheduler.after(tickMs, () => {
      this.#outgoing?.onTick()
      if (this.#scheduler.nowMs > this.#scenario.healMs) {
        this.#fork?.onTick()
        if (this.#fork?.awaited === undefined) void this.#resuming?.onTick()
      }
      if (this.#isQuiet) this.#client.onTick()
      for (const node of this.#nodes) {
        if (node.isUp) node.behaviours.onTick()
        if (node.replica === undefined || node.isByzantine) continue
        this.#checks.onPoll(node.number, node.replica, this.#scenario.settings)
        const { blocks } = this.#checks.agreement
        const fault = this.#retention.faultOf(node, (height) => blocks[height - 1]?.block.header.time)
        if (fault !== undefined) this.#violate('retention', fault)
      }
      this.#everyTick()
    })
  }

  /** Whether all clients and operators have finished sending. */
  get #isQuiet(): boolean {
    const { healMs, submissions, healed } = this.#scenario
    if (healed !== undefined) return false
    const lastMs = Math.max(healMs, submissions.at(-1)?.atMs ?? 0)
    return this.#scheduler.nowMs > lastMs && this.#changes.isDone && !this.#client.isDone
  }

  #moment() {
    return {
      atMs: this.#scheduler.nowMs,
      hasFaults: this.#faults.isActive || this.#scenario.byzantine.length > 0,
      isHealed: this.#scheduler.nowMs > this.#scenario.healMs,
      hasByzantine: this.#scenario.byzantine.length > 0 || this.#faults.hasTainted,
    }
  }

  #violate(check: string, text: string): void {
    this.#trace(`VIOLATION of ${check}: ${text}`)
    this.#violation ??= { check, text, atMs: this.#scheduler.nowMs }
  }

  #trace(text: string): void {
    this.#options.trace?.(`${this.#scheduler.nowMs.toFixed(1).padStart(9)} ${text}`)
  }

  #report(): Omit<RunReport, 'marks'> {
    return {
      seed: this.#scenario.seed,
      violation: this.#violation,
      isVacuous: this.#isVacuous,
      isForked: this.#checks.agreement.isForked,
      ...this.#checks.summary(),
      faults: this.#faults.counts,
      lies: this.#scenario.byzantine.flatMap(({ lies: names }) => names),
      recoveryMs: this.#recoveryMs,
      events: this.#scheduler.eventCount,
      virtualMs: this.#scheduler.nowMs,
    }
  }
}
