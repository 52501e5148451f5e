// Signing recovery, part of double-sign protection (protocol D6). Before it signs, a validator asks the others for its
// own past signatures. It does so after a restart, and while its signing record has a gap, meaning that this file of
// its latest signatures may be incomplete. This file sends those requests and evaluates the replies; signing-gate.ts
// determines what a validator reports about itself.
import type { PeerStatus, VerifiedFrame } from '../../../core/codec/index.ts'
import { Rotation } from '../../../util/in-turn.ts'
import { mark } from '../../../util/marks.ts'
import { type ChainStore, type Gap, type HeightFrame, isDecidedAt } from '../../../state/storage/index.ts'
import type { Genesis, Height, PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import { logFailure } from '../failed-requests.ts'
import type { Clock, ConnectedPeer, Keys, Log, SignerStateCode, Transport } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import {
  type RecoveryEnd,
  type RecoverySituation,
  awaitsProof,
  connectMs,
  decideRecovery,
  hasAsked,
  needsDecision,
  nextRulesOf,
  othersOf,
  quietMs,
  type PeerReport,
} from './recovery-decision.ts'
import type { PeerAnswers } from '../peers/peer-answers.ts'
import type { PeerHeights } from '../peers/peer-heights.ts'
import { isWitnessBy, type SigningGate } from './signing-gate.ts'

export interface SigningRecoveryOptions {
  readonly genesis: Pick<Genesis, 'faultModel'>
  readonly keys: Pick<Keys, 'votingKey'>
  readonly sets: Pick<ValidatorSets, 'indexOf'>
  readonly signingGate: SigningGate
  readonly signing: {
    readonly gap: Gap | undefined
    readonly signerState?: SignerStateCode
    readonly firstHeight: Height
    /** Asks to close the named gap. When the promise resolves, the change is on disk, or the gap is still open. */
    finishRecovery(
      end: RecoveryEnd & {
        readonly name: string
        readonly saved?: readonly HeightFrame[]
        readonly isWitnessed?: boolean
      },
    ): Promise<void>
    postponeDecision(finalHeight: Height): Promise<void>
  }
  readonly store: Pick<ChainStore, 'loadFrames'>
  readonly heights: Pick<PeerHeights, 'knownFinal' | 'claimed' | 'isFinalInEveryQuorum' | 'statusOf'>
  readonly head: { readonly state: Pick<ChainHead['state'], 'height' | 'time' | 'set' | 'nextSet'> }
  readonly transport: Pick<Transport<'status' | 'view'>, 'ask' | 'peers'>
  readonly answers: Pick<PeerAnswers, 'status'>
  readonly clock: Pick<Clock, 'nowMs' | 'elapsedMs' | 'schedule'>
  readonly log: Log
  readonly onFrame: (frame: VerifiedFrame, peer: ConnectedPeer) => void
  readonly onStatus: (peer: PeerId, status: PeerStatus) => void
  /** Called whenever this validator gains or loses permission to sign. */
  readonly onChange: () => void
  readonly onFatal: (error: unknown) => void
}

const askEveryMs = 500
/** Maximum number of non-validator nodes to ask at a time. They take turns. */
const followersMax = 16

/** Safety margin in heights. Add it to the highest height that the other validators are working on: this validator
 *  cannot have signed at the resulting height or above. In the synchronous model, a Byzantine validator can lead this
 *  validator 32 blocks ahead of the others (V8t). */
export function signsAbove({ faultModel }: Pick<Genesis, 'faultModel'>): number {
  return faultModel === 'synchronous' ? 35 : 3
}

export class SigningRecovery {
  readonly #options: SigningRecoveryOptions
  readonly #asking = new Set<PeerId>()
  readonly #reports = new Map<ValidatorIndex, PeerReport>()
  readonly #followers = new Rotation<ConnectedPeer>()
  #gap: string | undefined
  /** When this process started or detected the gap. */
  #sinceMs: number
  /** The local tip, and when it arrived. */
  #grown: { readonly height: Height; readonly atMs?: number }
  #oldBlockMs: number | undefined
  #hasRelay = false
  #firstReplyMs: number | undefined
  /** Set when the remote signer has refused requests because its record was stale. The consensus core does not retry
   *  those requests. */
  #wasRefused = false
  #isClosing = false
  #cancel = () => {}

  constructor(options: SigningRecoveryOptions) {
    this.#options = options
    this.#gap = options.signing.gap?.name
    this.#sinceMs = options.clock.elapsedMs()
    this.#grown = { height: options.head.state.height }
  }

  start(): void {
    const { signingGate, signing, head } = this.#options
    this.#poll()
    // Each request also announces the height that this validator is waiting for. Until the chain reaches that height,
    // this validator cannot vote, so no other validator may fail (D7).
    if (!signingGate.maySign || signing.firstHeight > head.state.height + 1)
      for (const peer of this.#peersToAsk) void this.#ask(peer)
    this.#cancel = this.#options.clock.schedule(askEveryMs, () => this.start())
  }

  stop(): void {
    this.#cancel()
  }

  /** No decision overrides a later block (D9). What this node knows of such a block is only in memory, so the record
   *  must note it. Call when the known final height may have risen. */
  noteLaterBlock(): void {
    const { signing, heights, onFatal } = this.#options
    if (signing.gap !== undefined && this.#isBehind && isDecidedAt(signing.gap, heights.knownFinal))
      signing.postponeDecision(heights.knownFinal).catch(onFatal)
  }

  /** Validators whose replies this validator needs before it signs; empty once it may sign. */
  get awaited(): readonly ValidatorIndex[] {
    if (this.#options.signingGate.maySign) return []
    const { rules, self } = this.#situation
    const isAwaited = (validator: ValidatorIndex) => {
      const report = this.#reports.get(validator)
      return report === undefined || (this.#gap !== undefined && !report.isWitness)
    }
    return othersOf(rules, self).filter(isAwaited)
  }

  /** Validators that have this node's blocks, and reply that they cannot vouch for their own signatures either. */
  get recovering(): readonly ValidatorIndex[] {
    const { height } = this.#options.head.state
    return [...this.#reports].flatMap(([each, { isWitness, final }]) =>
      !isWitness && final === height ? each : [],
    )
  }

  /** Whether only an operator can let this validator sign again (`diseq signing resume --now`). */
  get needsDecision(): boolean {
    return this.#gap !== undefined && !this.#isBehind && needsDecision(this.#situation)
  }

  /** Whether there is no other validator to ask. */
  get isSole(): boolean {
    const { rules, self } = this.#situation
    return othersOf(rules, self).length === 0
  }

  /** The highest later block that a peer claims, while this validator waits for its proof. */
  get unprovenHeight(): Height | undefined {
    if (this.#gap === undefined || this.#isBehind || !awaitsProof(this.#situation)) return undefined
    const highest = Math.max(...this.#claims.map((claim) => claim ?? 0))
    return highest > this.#options.head.state.height ? highest : undefined
  }

  /** The final height of each connected peer; undefined if it has reported none. */
  get #claims(): readonly (Height | undefined)[] {
    const { transport, heights } = this.#options
    return transport.peers().map(({ peerId }) => heights.statusOf(peerId)?.finalHeight)
  }

  /** The other validators, and during a gap other nodes too: a follower may hold a signature that reached no
   *  validator. */
  get #peersToAsk(): readonly ConnectedPeer[] {
    const peers = this.#options.transport.peers()
    const validators = peers.filter((peer) => this.#otherValidatorOf(peer) !== undefined)
    if (this.#gap === undefined && !this.#needsRelay) return validators
    const followers = peers.filter((peer) => this.#otherValidatorOf(peer) === undefined)
    return [...validators, ...this.#followers.next(followers, followersMax)]
  }

  /** Whether this validator still needs a reply from a relay, a node that forwards the validators' messages. A
   *  validator that is connected to no other validator assumes that it is behind relays. It makes that assumption once
   *  it learns another validator's height. So does any validator that lacks replies after `connectMs`. */
  get #needsRelay(): boolean {
    const { transport, heights, clock, signingGate } = this.#options
    const waitedMs = clock.elapsedMs() - this.#sinceMs
    if (this.#hasRelay || (heights.claimed.size === 0 && waitedMs <= quietMs)) return false
    if (waitedMs > connectMs && !signingGate.hasAsked) return true
    return transport.peers().every((peer) => this.#otherValidatorOf(peer) === undefined)
  }

  #otherValidatorOf({ validator }: ConnectedPeer): ValidatorIndex | undefined {
    const { sets, keys } = this.#options
    return validator === null || validator === sets.indexOf(keys.votingKey) ? undefined : validator
  }

  get #isBehind(): boolean {
    return this.#options.heights.knownFinal > this.#options.head.state.height
  }

  #noteGrowth(): void {
    const { head, clock } = this.#options
    const { height, time } = head.state
    if (height === this.#grown.height) return
    const atMs = clock.elapsedMs()
    this.#grown = { height, atMs }
    // Compares ages, because the wall clock of a restored machine may be corrected after the start.
    if (clock.nowMs() - time > atMs - this.#sinceMs) this.#oldBlockMs = atMs
  }

  #poll(): void {
    const { signing, signingGate, clock, onChange } = this.#options
    const { gap } = signing
    this.#noteGrowth()
    this.noteLaterBlock()
    if (gap?.name !== this.#gap) {
      // The signer lost its record, or another node has closed the gap.
      this.#gap = gap?.name
      this.#sinceMs = clock.elapsedMs()
      this.#reports.clear()
      this.#hasRelay = false
      onChange()
    }
    if (signing.signerState === 'record-older') this.#wasRefused = true
    else if (this.#wasRefused && signing.signerState !== 'signer-away') {
      this.#wasRefused = false
      onChange()
    }
    if (!signingGate.hasAsked && hasAsked(this.#situation)) {
      signingGate.hasAsked = true
      this.#report({}, "peers reported this validator's previous signatures")
      if (gap === undefined) onChange()
    }
    if (gap !== undefined) this.#close(gap)
  }

  async #ask(peer: ConnectedPeer): Promise<void> {
    const { genesis, transport, answers, head, clock, log } = this.#options
    const { onFrame, onStatus, onFatal } = this.#options
    const [{ peerId }, validator] = [peer, this.#otherValidatorOf(peer)]
    if (this.#asking.has(peerId)) return
    this.#asking.add(peerId)
    const [gap, askedMs, height] = [this.#gap, clock.elapsedMs(), head.state.height + 1]
    try {
      const holding = { height, view: 0, commitments: [], views: [] }
      const frames = await transport.ask(peerId, 'view', { holding, pushed: [] })
      const status = await transport.ask(peerId, 'status', answers.status())
      for (const frame of frames) onFrame(frame, peer)
      onStatus(peerId, status)
      if (gap !== this.#gap) return
      this.#firstReplyMs ??= clock.elapsedMs()
      const final = status.finalHeight
      if (validator === undefined) {
        this.#hasRelay ||= this.#needsRelay && final <= height
        return
      }
      const isWitness = isWitnessBy(status)
      // A peer that is further ahead reports no signatures: they would be for heights that this node cannot accept yet.
      const last = this.#reports.get(validator)
      // A validator may have several nodes. Only a witness (a node with an intact record and the blocks below its
      // votes) counts towards a recovery, so another node's reply must not replace a witness's.
      if (!isWitness && last?.isWitness === true && askedMs - last.askedMs < 2 * askEveryMs) return
      const before = last?.reportedFrom ?? Number.POSITIVE_INFINITY
      const reportedFrom = Math.min(before, final <= height ? 0 : final + 1 + signsAbove(genesis))
      this.#reports.set(validator, { askedMs, final, isComplete: final < height, isWitness, reportedFrom })
    } catch (error) {
      logFailure(
        log,
        { peer: peerId, error },
        "a validator did not report this validator's previous signatures",
      )
    } finally {
      this.#asking.delete(peerId)
    }
    try {
      this.#poll()
    } catch (error) {
      onFatal(error)
    }
  }

  /** Followers run the same checks, because they may become validators, but log the results only at debug level. */
  #report(fields: object, text: string): void {
    const { sets, keys, log } = this.#options
    log[sets.indexOf(keys.votingKey) === undefined ? 'debug' : 'info'](fields, text)
  }

  get #situation(): RecoverySituation {
    const { genesis, head, sets, keys, clock, signing, transport } = this.#options
    const { height } = head.state
    return {
      rules: nextRulesOf(genesis, head.state),
      self: sets.indexOf(keys.votingKey) ?? -1,
      reports: this.#reports,
      reached: new Set(transport.peers().flatMap(({ validator }) => validator ?? [])),
      claimed: this.#options.heights.claimed,
      isBehind: this.#options.heights.isFinalInEveryQuorum(height + 1),
      hasOpenClaim: this.#claims.some((claim) => claim === undefined || claim > height),
      firstReplyMs: this.#firstReplyMs,
      hasRelay: this.#hasRelay,
      next: height + 1,
      sinceMs: this.#sinceMs,
      nowMs: clock.elapsedMs(),
      grewMs: this.#grown.atMs,
      oldBlockMs: this.#oldBlockMs,
      isDecided: signing.gap !== undefined && isDecidedAt(signing.gap, height + 1),
      above: signsAbove(genesis),
    }
  }

  #close({ name }: Gap): void {
    const { signing, store, onChange, onFatal } = this.#options
    // No decision overrides a later block (D9). Besides, a lagging node may have missed a validator set change, so the
    // quorum that replied may consist of former validators that stopped following the chain long ago.
    if (this.#isClosing || this.#isBehind) return
    // A later block could arrive before the remote signer is back, so the decision waits for the signer.
    if (signing.signerState === 'signer-away') return
    const situation = this.#situation
    const end = decideRecovery(situation)
    if (end === undefined) return
    this.#isClosing = true
    mark(
      end.isSure
        ? 'a gap in a record was closed by a quorum of others'
        : 'a gap in a record was closed by the signatures that others had',
    )
    this.#report(
      { height: end.from },
      "peers reported this validator's previous signatures; signing resumes at this height",
    )
    const request = { name, ...end, isWitnessed: !situation.isDecided }
    const closed = end.isSure
      ? signing.finishRecovery(request)
      : store.loadFrames(end.from).then((saved) => signing.finishRecovery({ ...request, saved }))
    closed.then(() => {
      this.#isClosing = false
      // The signer may have a new gap by now, for which no reply counts yet (D10). The next poll detects it.
      if (signing.gap === undefined) this.#gap = undefined
      onChange()
    }, onFatal)
  }
}
