// After a start, and while its record has a gap, a validator asks the others what they have of it before it signs (protocol
// D6). This file asks them and judges their answers. signing-gate.ts says what a validator tells about itself.
import { type PeerStatus, rulesOf, type VerifiedFrame } from '../../codec/index.ts'
import { mark } from '../../util/marks.ts'
import { type ChainStore, type Gap, type HeightFrame, isDecidedAt } from '../../storage/index.ts'
import type { Genesis, Height, PeerId, ValidatorIndex } from '../../types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Clock, ConnectedPeer, Keys, Log, SignerStateCode, Transport } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import {
  type RecoveryEnd,
  type RecoverySituation,
  decideRecovery,
  hasAsked,
  needsDecision,
  quietMs,
  type PeerReport,
} from './recovery-decision.ts'
import type { PeerAnswers } from '../peers/peer-answers.ts'
import type { PeerHeights } from '../peers/peer-heights.ts'
import type { SigningGate } from './signing-gate.ts'

export interface SigningRecoveryOptions {
  readonly genesis: Pick<Genesis, 'faultModel'>
  readonly keys: Pick<Keys, 'votingKey'>
  readonly sets: Pick<ValidatorSets, 'indexOf'>
  readonly signingGate: SigningGate
  readonly signing: {
    readonly gap: Gap | undefined
    readonly signerState?: SignerStateCode
    readonly firstHeight: Height
    /** Ends the gap of this name. Durable when it resolves. */
    finishRecovery(
      end: RecoveryEnd & { readonly name: string; readonly saved?: readonly HeightFrame[] },
    ): Promise<void>
  }
  readonly store: Pick<ChainStore, 'loadFrames'>
  readonly heights: Pick<PeerHeights, 'believable' | 'claimed'>
  readonly head: { readonly state: Pick<ChainHead['state'], 'height' | 'set' | 'nextSet'> }
  readonly transport: Pick<Transport<'status' | 'view'>, 'ask' | 'peers'>
  readonly answers: Pick<PeerAnswers, 'status'>
  readonly clock: Pick<Clock, 'elapsedMs' | 'schedule'>
  readonly log: Log
  readonly onFrame: (frame: VerifiedFrame, peer: ConnectedPeer) => void
  readonly onStatus: (peer: PeerId, status: PeerStatus) => void
  /** Called when this validator may sign again, and when it no longer may. */
  readonly onChange: () => void
  readonly onFatal: (error: unknown) => void
}

const askEveryMs = 500
/** Most nodes that are asked besides the other validators. */
const followersMax = 16

/** Distance to the highest height that others work on, from which on this validator has signed nothing. In the synchronous
 *  model a liar can lead this validator 32 blocks beyond the others (V8t). */
export function signsAbove({ faultModel }: Pick<Genesis, 'faultModel'>): number {
  return faultModel === 'synchronous' ? 35 : 3
}

export class SigningRecovery {
  readonly #options: SigningRecoveryOptions
  readonly #asking = new Set<PeerId>()
  readonly #told = new Map<ValidatorIndex, PeerReport>()
  #gap: string | undefined
  /** Start of this process, or the moment when it learned of the gap. */
  #sinceMs: number
  /** The last block that this node has, and when it came. */
  #grown: { readonly height: Height; readonly atMs?: number }
  #hasRelay = false
  /** The signer has refused requests because its record was an old copy, and the core does not ask twice. */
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
    this.#look()
    // A question also tells the height that this validator waits for. Until that is reached, no other one may fail (D7).
    if (!signingGate.maySign || signing.firstHeight > head.state.height + 1)
      for (const peer of this.#peersToAsk) void this.#ask(peer)
    this.#cancel = this.#options.clock.schedule(askEveryMs, () => this.start())
  }

  stop(): void {
    this.#cancel()
  }

  /** Validators without whose answers this one does not sign; none if it may. */
  get awaited(): readonly ValidatorIndex[] {
    if (this.#options.signingGate.maySign) return []
    const { rules, self } = this.#situation
    const isAwaited = (validator: ValidatorIndex) => {
      const told = this.#told.get(validator)
      return told === undefined || (this.#gap !== undefined && !told.isWitness)
    }
    const powers = rules[0]?.powers ?? []
    return [...powers.keys()].filter((each) => each !== self && (powers[each] ?? 0) > 0 && isAwaited(each))
  }

  /** Whether only an operator can let this validator sign again (`diseq signing resume --now`). */
  get needsDecision(): boolean {
    return this.#gap !== undefined && !this.#isBehind && needsDecision(this.#situation)
  }

  /** Other validators, and during a gap further nodes: a follower may hold a signature that reached no validator. */
  get #peersToAsk(): readonly ConnectedPeer[] {
    const peers = this.#options.transport.peers()
    const validators = peers.filter((peer) => this.#otherValidatorOf(peer) !== undefined)
    if (this.#gap === undefined && !this.#needsRelay) return validators
    const followers = peers.filter((peer) => this.#otherValidatorOf(peer) === undefined)
    return [...validators, ...followers.slice(0, followersMax)]
  }

  /** A validator that meets no other one, although it hears of them or a quiet time has passed, may be behind relays. */
  get #needsRelay(): boolean {
    const { transport, heights, clock } = this.#options
    const isEarly = heights.claimed.size === 0 && clock.elapsedMs() - this.#sinceMs <= quietMs
    if (isEarly || this.#hasRelay) return false
    return transport.peers().every((peer) => this.#otherValidatorOf(peer) === undefined)
  }

  #otherValidatorOf({ validator }: ConnectedPeer): ValidatorIndex | undefined {
    const { sets, keys } = this.#options
    return validator === null || validator === sets.indexOf(keys.votingKey) ? undefined : validator
  }

  get #isBehind(): boolean {
    return this.#options.heights.believable > this.#options.head.state.height
  }

  #look(): void {
    const { signing, signingGate, head, clock, onChange } = this.#options
    const { gap } = signing
    const { height } = head.state
    if (height !== this.#grown.height) this.#grown = { height, atMs: clock.elapsedMs() }
    if (gap?.name !== this.#gap) {
      // The record of a signer was lost, or another node has closed the gap.
      this.#gap = gap?.name
      this.#sinceMs = clock.elapsedMs()
      this.#told.clear()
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
      const { finalHeight: final, holding: told } = status
      if (validator === undefined) {
        this.#hasRelay ||= this.#needsRelay && final <= height
        return
      }
      const isWitness = told.height > 0 && told.height <= final + 1
      // A peer that is further ahead tells no signatures: they are of heights that this node could not take yet.
      const last = this.#told.get(validator)
      // A validator may have several nodes. One that is no witness must not hide the answer of one that is.
      if (!isWitness && last?.isWitness === true && askedMs - last.askedMs < 2 * askEveryMs) return
      const before = last?.reportedFrom ?? Number.POSITIVE_INFINITY
      const reportedFrom = Math.min(before, final <= height ? 0 : final + 1 + signsAbove(genesis))
      this.#told.set(validator, { askedMs, final, isComplete: final < height, isWitness, reportedFrom })
    } catch (error) {
      log.debug({ peer: peerId, error }, "a validator did not report this validator's previous signatures")
    } finally {
      this.#asking.delete(peerId)
    }
    try {
      this.#look()
    } catch (error) {
      onFatal(error)
    }
  }

  /** Followers make the same checks, because they may become validators, but their operators need not know. */
  #report(fields: object, text: string): void {
    const { sets, keys, log } = this.#options
    log[sets.indexOf(keys.votingKey) === undefined ? 'debug' : 'info'](fields, text)
  }

  get #situation(): RecoverySituation {
    const { genesis, head, sets, keys, clock, signing, transport } = this.#options
    const { set, nextSet, height } = head.state
    return {
      rules: [set, nextSet].map((each) => rulesOf({ ...each, faultModel: genesis.faultModel })),
      self: sets.indexOf(keys.votingKey) ?? -1,
      told: this.#told,
      reached: new Set(transport.peers().flatMap(({ validator }) => validator ?? [])),
      claimed: this.#options.heights.claimed,
      hasRelay: this.#hasRelay,
      next: height + 1,
      sinceMs: this.#sinceMs,
      nowMs: clock.elapsedMs(),
      grewMs: this.#grown.atMs,
      isDecided: signing.gap !== undefined && isDecidedAt(signing.gap, height + 1),
      above: signsAbove(genesis),
    }
  }

  #close({ name }: Gap): void {
    const { signing, store, onChange, onFatal } = this.#options
    // Behind a change of the validators a quorum of those who have left may have stood still for long.
    if (this.#isClosing || this.#isBehind) return
    const end = decideRecovery(this.#situation)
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
    const closed = end.isSure
      ? signing.finishRecovery({ name, ...end })
      : store.loadFrames(end.from).then((saved) => signing.finishRecovery({ name, ...end, saved }))
    closed.then(() => {
      this.#isClosing = false
      // The signer may have a new gap by now, for which no answer counts yet (D10). The next look finds that one.
      if (signing.gap === undefined) this.#gap = undefined
      onChange()
    }, onFatal)
  }
}
