// The receiving side of a simulated process: the node's real frame admission, peer rate limits and bans, and request
// slots, running on the virtual clock.
import {
  type Answers,
  encodeFrame,
  type Frame,
  frameKindOf,
  type RequestName,
  requestKinds,
  type VerifiedFrame,
} from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import type { FrameVerifier } from '../../node/network/frames/verify.ts'
import {
  Admission,
  Counters,
  channelOf,
  defaultSettings,
  type NetworkHandler,
  PeerScores,
  type PeerScoresOptions,
  type ReferenceLinks,
  References,
  RequestSlots,
} from '../../node/network/inbound.ts'
import type { NetworkOptions } from '../../node/network/ports.ts'
import { type AskingRules, createResponder } from '../../node/network/requests/endpoints.ts'
import type { ValidatorSets } from '../../node/replica/index.ts'
import type { Genesis, PeerId } from '../../core/types/index.ts'
import type { Guard } from './guard.ts'
import { listOf } from './wire.ts'

export interface InboundOptions extends Partial<Pick<Guard, 'access' | 'isListed'>> {
  readonly accounts?: NetworkOptions['accounts']
  readonly genesis: Genesis
  readonly sets: ValidatorSets
  readonly verifier: FrameVerifier
  readonly handler: Pick<NetworkHandler, 'onFrame' | 'onAhead' | 'heightWindow' | 'log'>
  readonly now: () => number
  readonly after: (delayMs: number, action: () => void) => void
  /** Called with every admitted frame. */
  readonly onSeen: (frame: Frame) => void
  /** Called with each new verified frame, except for retransmissions. */
  readonly onAccepted: (frame: Frame, from: PeerId) => void
  /** Called when a peer is penalized or banned. */
  readonly onBlamed: (peer: PeerId, reason: string) => void
}

/** Reports every penalty to the run, because an honest peer must never get one. */
class ObservedPeerScores extends PeerScores {
  readonly #onBlamed: InboundOptions['onBlamed']

  constructor(options: PeerScoresOptions, onBlamed: InboundOptions['onBlamed']) {
    super(options)
    this.#onBlamed = onBlamed
  }

  override penalize(peer: PeerId, reason: string, points?: number): void {
    this.#onBlamed(peer, reason)
    super.penalize(peer, reason, points)
  }
}

export class Inbound {
  readonly peerScores: PeerScores
  readonly rules: AskingRules
  readonly #options: InboundOptions
  readonly #admission: Admission
  readonly #slots: RequestSlots
  #references: References | undefined

  constructor(options: InboundOptions) {
    const { genesis, sets, verifier, handler, now, onSeen, onBlamed } = options
    const isTrusted = (peer: PeerId) => sets.isRecentMember(peer)
    const onBanned = (peer: PeerId, reason: string) => {
      onBlamed(peer, `banned for ${reason}`)
      this.#admission.forget(peer)
    }
    const onFrame = (frame: VerifiedFrame, from: PeerId) => {
      onSeen(frame)
      handler.onFrame(frame, from)
    }
    this.#options = options
    this.peerScores = new ObservedPeerScores({ rules: defaultSettings, isTrusted, now, onBanned }, onBlamed)
    this.#slots = new RequestSlots(isTrusted)
    this.#admission = new Admission({
      ...options,
      peerScores: this.peerScores,
      counters: new Counters(),
      crypto: { sha256Hex },
      handler: { ...handler, onFrame },
      untrustedMessagesPerSecond: defaultSettings.untrustedMessagesPerSecond,
    })
    this.rules = {
      kinds: requestKinds(genesis, verifier.context),
      verifyEach: (received) => {
        const frames = this.#admission.verifyEach(received)
        for (const frame of frames) onSeen(frame)
        return frames
      },
    }
  }

  get references(): References | undefined {
    return this.#references
  }

  startReferences(given: { self: PeerId; links: ReferenceLinks; thresholdBytes: number | undefined }): void {
    const { sets, verifier, handler, after } = this.#options
    this.#references = new References({
      ...{ ...given, sets, after, heightWindow: handler.heightWindow, context: verifier.context },
      thresholdBytes: given.thresholdBytes ?? defaultSettings.referenceThresholdBytes,
      admission: this.#admission,
      peerScores: this.peerScores,
      counters: new Counters(),
    })
  }

  /** Call with every frame that the process publishes. */
  remember(frame: Frame): void {
    this.#admission.remember(frame, encodeFrame(frame))
  }

  /** Admits a frame from a direct stream or from gossip. @returns whether gossip may forward it. */
  receive(bytes: Uint8Array, { from, isDirect }: { from: PeerId; isDirect: boolean }): boolean {
    if (isDirect) return this.#admission.admit({ channel: 'direct', bytes, from }) === 'accept'
    const kind = frameKindOf(bytes)
    const channel = kind === undefined || kind === 'block' ? 'proposals' : channelOf[kind]
    return this.#admission.admitMessage({ channel, bytes, from }) === 'accept'
  }

  /** The response records for a request; undefined if it is refused. */
  async answer(
    { name, body, from }: { name: RequestName; body: Uint8Array; from: PeerId },
    answers: Answers,
  ): Promise<Uint8Array[] | undefined> {
    const { peerScores, rules } = this
    if (peerScores.isBanned(from) || !peerScores.allowRequest(from)) return undefined
    const release = this.#slots.take({ ...rules.kinds[name], name }, from)
    if (release === undefined) return undefined
    const onPushed = (frames: readonly VerifiedFrame[]) => {
      for (const frame of frames) this.#options.handler.onFrame(frame, from)
    }
    try {
      // Failures are reported by the links.
      const records = createResponder({ ...rules, answers, onPushed, onFailed: () => {} })(name, body, from)
      if (records !== undefined) return await listOf(records)
      peerScores.penalize(from, `a request for ${name}: malformed`)
      return undefined
    } finally {
      release()
    }
  }
}
