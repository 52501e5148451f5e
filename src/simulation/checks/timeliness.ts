// Checks assumption T1 of spec/synchronous.spec: what one honest core forwards, every other has less than D later. The
// simulated links keep that bound, so a violation means that a node dropped or delayed a frame that it needs.
import { type CoreState, type Input, leaderOf, type Output } from '../../core/consensus/index.ts'
import type { Height, Proposal } from '../../core/types/index.ts'
import type { CheckContext } from './context.ts'
import type { CoreEvent } from './rules.ts'

/** V8s: a view's first two proposals are all that a node needs. */
const proposalsMax = 2

interface Receiver {
  core?: CoreState
  /** The certificates that its core has had. */
  readonly certificates: Set<string>
  /** The blocks that were proposed to it, by `slotOf`. */
  readonly proposed: Map<string, Set<string>>
}

interface Sent {
  readonly atMs: number
  readonly height: Height
  readonly what: string
  readonly hasReached: (receiver: Receiver, core: CoreState) => boolean
}

export class TimelinessCheck {
  checkedCount = 0
  readonly #context: CheckContext
  readonly #receivers: ReadonlyMap<number, Receiver>
  /** Oldest first. */
  readonly #underWay: Sent[] = []

  /** @param timely the honest nodes that the scenario keeps online and within the bound. */
  constructor(context: CheckContext, timely: readonly number[]) {
    this.#context = context
    this.#receivers = new Map(timely.map((node) => [node, { certificates: new Set(), proposed: new Map() }]))
  }

  /** Call after each step of a core, with the events that were new in it. */
  onStep(
    node: number,
    step: { input: Input; outputs: readonly Output[]; core: CoreState; events: readonly CoreEvent[] },
  ): void {
    const { input, outputs, core, events } = step
    const receiver = this.#receivers.get(node)
    if (receiver === undefined) return
    this.#checkDue()
    receiver.core = core
    const atMs = this.#context.nowMs()
    // The events have a proposal only once its height has started.
    if (input.kind === 'proposal') {
      const slot = slotOf(input.proposal)
      receiver.proposed.set(slot, (receiver.proposed.get(slot) ?? new Set()).add(input.proposal.blockId))
    }
    for (const output of outputs)
      if (output.kind === 'forward-statement' && output.statement.kind === 'proposal')
        this.#underWay.push({ atMs, ...sentProposal(output.statement.proposal) })
    for (const event of events) {
      const [, verb, kind] = /^(has|sends)(N|U|Strong)$/.exec(event.name) ?? []
      const what = `${kind}(height ${event.height}, view ${event.view}, block ${event.blockId})`
      if (verb === 'has') receiver.certificates.add(what)
      if (verb === 'sends')
        this.#underWay.push({
          atMs,
          height: event.height,
          what,
          hasReached: (to) => to.certificates.has(what),
        })
    }
  }

  #checkDue(): void {
    const { genesis, nowMs, report } = this.#context
    const dueMs = nowMs() - (genesis.deltaMs ?? Number.POSITIVE_INFINITY)
    const due = this.#underWay.splice(0, this.#underWay.findLastIndex(({ atMs }) => atMs <= dueMs) + 1)
    for (const { atMs, height, what, hasReached } of due)
      for (const [node, receiver] of this.#receivers) {
        const { core } = receiver
        if (core === undefined || isOver(core, height)) continue
        this.checkedCount += 1
        if (!hasReached(receiver, core))
          report('timeliness', `${what} was forwarded at ${atMs}, but D later node ${node} lacks it`)
      }
  }
}

function sentProposal(proposal: Proposal): Omit<Sent, 'atMs'> {
  const { height, view, leader, blockId } = proposal
  const hasReached: Sent['hasReached'] = ({ proposed }, { context }) => {
    // The sender may not have known the height's leaders yet.
    if (context.height === height && leaderOf(context.leaders, view) !== leader) return true
    const blocks = proposed.get(slotOf(proposal)) ?? new Set()
    return blocks.has(blockId) || blocks.size >= proposalsMax
  }
  return { height, what: `the proposal of ${blockId} in ${slotOf(proposal)}`, hasReached }
}

function slotOf({ height, view, leader }: Proposal): string {
  return `view ${view} of height ${height} by validator ${leader}`
}

function isOver({ context, finalization }: CoreState, height: Height): boolean {
  return height < context.height || (height === context.height && finalization !== undefined)
}
