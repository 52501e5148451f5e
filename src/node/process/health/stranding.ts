// Detects that the node is stranded: it cannot catch up, because its peers have pruned its next block. The peers are asked
// only after the node has found by itself that it is behind (`bestKnownHeight`) and that its height does not rise, so no
// peer can make a healthy node refuse writes.
import type { Readiness, SubmitRefusal } from '../../api/index.ts'
import type { NodeConfig } from '../../../state/home/options.ts'
import { areQuorum, behindMax, othersOf, type ChainReplica } from '../../replica/index.ts'
import type { Clock, Log, Transport } from '../../replica/ports.ts'
import { isErasBehind } from '../../../core/sequencing/index.ts'
import type { Height } from '../../../core/types/index.ts'
import { LagWatch } from './sync-status.ts'
import type { LostBlocks } from './lost-blocks.ts'

interface StrandingOptions {
  readonly replica: Pick<ChainReplica, 'head' | 'sets' | 'bestKnownHeight' | 'statusOf' | 'validator'>
  readonly transport: Pick<Transport<'sets'>, 'peers' | 'ask'>
  readonly history: NodeConfig['history']
  readonly lost: Pick<LostBlocks, 'isRebuilding'>
  readonly clock: Pick<Clock, 'elapsedMs'>
  readonly log: Pick<Log, 'warn'>
}

const checkMs = 3_000
/** How long the next block must be overdue before the peers are asked. A new node needs time to find an archive node. */
const overdueMs = 10_000

export class Stranding {
  readonly #options: StrandingOptions
  readonly #lag: LagWatch
  /** The height of the block that the peers have pruned. It stays set if those peers disconnect. */
  #pruned: Height | undefined
  #isAsking = false

  constructor(options: StrandingOptions) {
    this.#options = options
    this.#lag = new LagWatch(() => options.clock.elapsedMs())
  }

  /** Checks periodically, until the returned function is called. */
  start(): () => void {
    const timer = setInterval(() => void this.check(), checkMs).unref()
    return () => clearInterval(timer)
  }

  /** If blocks are overdue, asks the peers that are ahead for their first block. The node counts as stranded only if all
   *  of them answer, because a silent one may have the block. */
  async check(): Promise<void> {
    const { replica, transport } = this.#options
    const [{ height }, best] = [replica.head.state, replica.bestKnownHeight]
    if (this.#lag.stuckMs(height, this.#needsPeers ? best : height) < overdueMs || this.#isAsking) return
    const ahead = transport
      .peers()
      .filter(({ peerId }) => (replica.statusOf(peerId)?.finalHeight ?? 0) > height)
    this.#isAsking = true
    const replies = await Promise.allSettled(
      ahead.map(async ({ peerId }) => transport.ask(peerId, 'sets', best)),
    )
    this.#isAsking = false
    const firstBlocks = replies.flatMap((reply) =>
      reply.status === 'fulfilled' ? reply.value.firstBlock : [],
    )
    if (firstBlocks.some((first) => first <= height + 1)) this.#pruned = undefined
    else if (ahead.length > 0 && firstBlocks.length === ahead.length) this.#notePruned(height + 1)
  }

  #notePruned(height: Height): void {
    if (this.#pruned === height) return
    this.#pruned = height
    const { readiness } = this
    if (readiness !== undefined) this.#options.log.warn({}, `${readiness.reason}; ${readiness.remedy}`)
  }

  /** Undefined unless the node is stranded. The code tells clients not to trust its height. */
  get readiness(): Extract<Readiness, { isReady: false }> | undefined {
    const next = this.#options.replica.head.state.height + 1
    if (this.#pruned !== next || !this.#needsPeers) return undefined
    const reason = `cannot catch up: its peers have pruned block ${next}`
    const connect = 'add a node that has that block ("history: all") to `persistentPeers`'
    const skip = this.#isErasBehind
      ? 'set "history: eras" to skip to the latest era and give up older blocks; then restart this node'
      : this.#isNeeded
        ? 'see "Start from another node\'s database" in docs/run/restore.md; the chain is halted until then'
        : 'wait for the next era, to which a pruning node skips; restart this node after a change'
    return { isReady: false, code: 'catching-up', reason, remedy: `${connect}, or ${skip}` }
  }

  /** The refusal for submissions while the node is stranded. Its code is `no-validator`, because clients of published
   *  releases fail over at once after that code, whereas they retry `not-ready` at the same node. */
  get refusal(): SubmitRefusal | undefined {
    const { readiness } = this
    if (readiness === undefined) return undefined
    const reason = `this node ${readiness.reason}; send the messages to another node`
    return { kind: 'refused', code: 'no-validator', reasonCode: readiness.code, reason }
  }

  /** Whether the node is behind, and neither state sync nor its old database will take it further. */
  get #needsPeers(): boolean {
    const { replica, history, lost } = this.#options
    if (lost.isRebuilding() || (history !== 'all' && this.#isErasBehind)) return false
    return replica.bestKnownHeight - replica.head.state.height > behindMax
  }

  /** Whether the others are no quorum without this validator, so that no next era will come. */
  get #isNeeded(): boolean {
    const { sets, validator } = this.#options.replica
    return validator !== undefined && !areQuorum([sets.newest], othersOf([sets.newest], validator))
  }

  get #isErasBehind(): boolean {
    const { sets, head, bestKnownHeight } = this.#options.replica
    return isErasBehind(sets.newest.set, head.state.height, bestKnownHeight)
  }
}
