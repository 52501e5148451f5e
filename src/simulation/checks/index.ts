// Runs all invariant checks of a simulation, and counts how often each was evaluated.
import type { CoreState, Input, Output } from '../../core/consensus/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import type { ChainReplica } from '../../node/replica/index.ts'
import type { BlockId, Height, ValidatorIndex } from '../../core/types/index.ts'
import type { SignatureLog } from '../signature-log.ts'
import { AgreementCheck } from './agreement.ts'
import { AuthenticityCheck } from './authenticity.ts'
import { BoundsCheck } from './bounds.ts'
import { ContentCheck } from './content.ts'
import { DurabilityCheck, type Sender } from './durability.ts'
import type { CheckContext, FinalEvent, Frame } from './context.ts'
import { FairnessCheck } from './fairness.ts'
import { JustificationCheck } from './justification.ts'
import { OrderCheck } from './order.ts'
import { DeliveryCheck } from './delivery.ts'
import type { ClientRequest } from './requests.ts'
import { RuleCheck } from './rules.ts'
import { SetTracker } from './set-tracker.ts'
import { SignatureCheck } from './signatures.ts'
import { SummariesCheck } from './summaries.ts'
import { TimelinessCheck } from './timeliness.ts'
import { ViewsCheck } from './views.ts'
import { WaitCheck } from './waits.ts'

/** Time and circumstances of an event. */
interface Moment {
  readonly atMs: number
  readonly hasFaults: boolean
  readonly isHealed: boolean
  readonly hasByzantine: boolean
}

/** Checks that a short run may never exercise. */
const optionalChecks: ReadonlySet<string> = new Set([
  'inclusion',
  'justification',
  'durability',
  'order',
  'waits',
  'summaries',
  'timeliness',
])

/** A node that the checks hear from. */
interface Observed {
  readonly number: number
  readonly isByzantine: boolean
}

interface ChecksOptions {
  readonly log: SignatureLog
  /** When the bounds on waiting time start to apply; undefined disables that check. */
  readonly waitsFromMs: number | undefined
  /** The bound of fair order; undefined disables that check. */
  readonly overtakingMaxMs?: number | undefined
  /** The nodes to which the synchronous model's delay bound applies. */
  readonly timely: readonly number[]
}

export class Checks {
  readonly agreement: AgreementCheck
  readonly promises: DeliveryCheck
  readonly #rules: RuleCheck
  readonly #authenticity: AuthenticityCheck
  readonly #timeliness: TimelinessCheck
  readonly #order: OrderCheck
  readonly #fairness: FairnessCheck | undefined
  readonly #waits: WaitCheck | undefined
  readonly #signatures: SignatureCheck
  readonly #content: ContentCheck
  readonly #summaries: SummariesCheck
  readonly #justification: JustificationCheck
  readonly #durability: DurabilityCheck
  readonly #bounds: BoundsCheck
  readonly #views: ViewsCheck
  readonly #sets: SetTracker
  readonly #context: CheckContext
  #heightsWithMessages = 0
  #heightsUnderFaults = 0
  #messages = 0

  constructor(
    given: Omit<CheckContext, 'sets'>,
    { log, waitsFromMs, overtakingMaxMs, timely }: ChecksOptions,
  ) {
    this.#sets = new SetTracker(given.genesis, given.report)
    const context = { ...given, sets: this.#sets }
    this.#context = context
    this.agreement = new AgreementCheck(context)
    this.#signatures = new SignatureCheck(context)
    this.#content = new ContentCheck(context)
    this.#summaries = new SummariesCheck(context)
    this.#justification = new JustificationCheck(context)
    this.#durability = new DurabilityCheck(context)
    this.#bounds = new BoundsCheck(context)
    this.#views = new ViewsCheck(context)
    this.promises = new DeliveryCheck(context)
    this.#rules = new RuleCheck((text) => context.report('rules', text))
    this.#authenticity = new AuthenticityCheck(context, { sets: this.#sets, log })
    this.#timeliness = new TimelinessCheck(context, timely)
    this.#order = new OrderCheck(context)
    this.#fairness = overtakingMaxMs === undefined ? undefined : new FairnessCheck(context, overtakingMaxMs)
    this.#waits = waitsFromMs === undefined ? undefined : new WaitCheck(context, waitsFromMs)
  }

  /** Call when a verified frame arrives at any node. */
  onFrame(frame: Frame, { number: node, isByzantine }: Observed): void {
    if (!isByzantine) this.#authenticity.onAdmitted(node, frame)
    if (frame.kind === 'batch') this.#content.onBatch(frame.batch)
    this.#signatures.onFrame(frame, node)
    this.#justification.onFrame(frame)
  }

  /** Call after each step of any node's core. */
  onStep(
    node: Observed,
    { input, outputs, core }: { input: Input; outputs: readonly Output[]; core: CoreState },
  ): void {
    if (!node.isByzantine) this.#authenticity.onStep(node.number, input, outputs)
    const events = this.#rules.onStep(input, outputs, core)
    this.#timeliness.onStep(node.number, { input, outputs, core, events })
  }

  /** Call when an honest node broadcasts a frame. */
  onSent(frame: Frame, sender: Sender): void {
    if (frame.kind === 'batch') this.#content.onBatch(frame.batch)
    this.#durability.onSent(frame, sender)
    this.#signatures.onFrame(frame)
    this.#justification.onFrame(frame)
    this.#justification.onSent(frame)
    if (frame.kind === 'pool-commitment') this.#content.onCommitmentSent(frame.commitment)
  }

  /** Call when a validator discards its pool commitment for a height. */
  onDiscarded(validator: ValidatorIndex, height: Height): void {
    this.#signatures.onDiscarded(validator, height)
  }

  onFinal(node: number, event: FinalEvent, moment: Moment): void {
    this.#authenticity.onFinal(node, event.final)
    if (!this.agreement.onFinal(node, event, moment.atMs)) return
    this.#content.onBlock(event)
    this.#summaries.onBlock(event)
    this.#sets.onBlock(event)
    this.promises.onBlock(event)
    this.#order.onBlock(event, moment)
    this.#fairness?.onBlock(event)
    this.#waits?.onBlock(event)
    this.#justification.onBlock(event.height, moment)
    this.#views.onBlock(event, moment)
    this.#signatures.pruneBelow(event.height - 50)
    if (event.messageIds.length === 0) return
    this.#heightsWithMessages += 1
    this.#messages += event.messageIds.length
    if (moment.hasFaults) this.#heightsUnderFaults += 1
  }

  onStarted(node: number, details: { height: Height; blockId: BlockId; wasRolledBack: boolean }): void {
    this.#checkFaultModel()
    this.agreement.onStarted(node, details)
  }

  /** A hand-written scenario may have too many Byzantine validators. The other checks would misreport the result as a
   *  bug in the node. */
  #checkFaultModel(): void {
    const { isHonest, report, sets } = this.#context
    const power = sets.powersAt(1).reduce((sum, each, index) => sum + (isHonest(index) ? 0 : each), 0)
    const { faulty } = sets.thresholdsAt(1)
    if (power > faulty)
      report('scenario', `voting power ${power} is faulty, but the fault model tolerates ${faulty}`)
  }

  /** Call with every client request. @returns the function to call when an honest node accepts it. */
  onRequest(request: ClientRequest): () => void {
    this.promises.onRequest(request)
    const onAcknowledged = this.#order.onRequest(request)
    const onTimed = this.#fairness?.onRequest(request)
    return () => {
      onAcknowledged()
      onTimed?.()
      this.promises.onAccepted(request)
      this.#waits?.onAccepted(request)
    }
  }

  onCrashed(node: number): void {
    this.#durability.onCrashed(node)
    this.#signatures.onCrashed(node)
  }

  onRecordLost(validator: ValidatorIndex): void {
    this.#signatures.onRecordLost(validator)
  }

  onDiskLost(node: number): void {
    this.promises.waiveMessagesOf(node)
    this.#order.onDiskLost(node)
  }

  /** Call when state sync has skipped blocks. They may include the node's pending messages, so it drops those (protocol E6). */
  onJoined(node: number): void {
    this.promises.waiveMessagesOf(node)
    this.#order.onJoined(node)
  }

  onPoll(
    node: number,
    replica: ChainReplica,
    limits: { poolMaxBatches: number; poolMaxBytes: number },
  ): void {
    this.#bounds.onPoll(node, replica, limits)
    const isAtTip = replica.head.state.height >= this.agreement.height
    this.#authenticity.onNewestSet(node, replica.sets.newest.set, isAtTip)
  }

  onSettled(heights: readonly { node: number; height: number | undefined }[], chainHeight: Height): void {
    this.promises.checkSettled(heights, chainHeight)
  }

  /** Reports a vacuous run, which proves nothing because a check was never evaluated. */
  onEnd(reportVacuous: (text: string) => void): void {
    const { checks, heightsWithMessages } = this.summary()
    if (heightsWithMessages === 0) reportVacuous('no block with messages became final')
    for (const [name, count] of Object.entries(checks)) {
      if (count === 0 && !optionalChecks.has(name)) reportVacuous(`the ${name} check was never evaluated`)
    }
  }

  summary() {
    const { blocks, inclusions } = this.#content.counts
    const chain = this.agreement.blocks.map(({ block }) => block.id).join()
    return {
      heights: this.agreement.height,
      heightsWithMessages: this.#heightsWithMessages,
      heightsUnderFaults: this.#heightsUnderFaults,
      messages: this.#messages,
      setChanges: this.#sets.changeCount,
      checks: {
        agreement: this.agreement.checkedCount,
        signatures: this.#signatures.checkedCount,
        rules: this.#rules.checkedCount,
        authenticity: this.#authenticity.checkedCount,
        timeliness: this.#timeliness.checkedCount,
        content: blocks,
        inclusion: inclusions,
        summaries: this.#summaries.checkedCount,
        justification: this.#justification.checkedCount,
        durability: this.#durability.checkedCount,
        promises: this.promises.acceptedCount,
        order: this.#order.checkedCount,
        waits: this.#waits?.checkedCount ?? 0,
        bounds: this.#bounds.checkedCount,
      },
      digest: sha256Hex(Buffer.from(chain)).slice(0, 16),
    }
  }
}
