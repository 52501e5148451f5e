// The voter's side of proposals by reference: completes a reference with the commitments that this node holds or
// receives, requests the rest, and passes the rebuilt frame to admission like a proposal that arrived in full.
import { encodeFrame, heightsAhead, maxGossipFrameBytes } from '../../../core/codec/index.ts'
import type { BlockId, PeerId, PoolCommitment, ValidatorIndex } from '../../../core/types/index.ts'
import { inTurn } from '../../../util/in-turn.ts'
import { type KnownCommitments, sizeOf } from './known-commitments.ts'
import type { ReferencesOptions } from './ports.ts'
import { encodeRecord, type ProposalWithBlock, type Reference } from './records.ts'

/** A missing commitment is usually in flight, so it is requested only after a share of the median round trip. A faulty
 *  author can impose that wait on every height without being noticed, so it is capped at a share of the usual turn. */
const patience = { roundTrips: 1 / 2, minMs: 10, turnsMax: 1 / 8 }
/** The first interval between requests. It doubles. */
const retry = { roundTrips: 2, minMs: 50 }
/** Until a round trip has been measured. */
const assumedRoundTripMs = 100
/** Validators that each retry asks besides the leader, which may have failed. */
const othersPerRetry = 2
/** A reference is dropped after this time: no frame may surface a minute after it was sent (protocol D8). */
const keptMs = 10_000

interface Pending {
  readonly serial: number
  readonly from: PeerId
  readonly proposal: ProposalWithBlock
  readonly missing: Map<ValidatorIndex, string>
  readonly commitments: PoolCommitment[]
  sizeBytes: number
}

export class Rebuilding {
  readonly #options: ReferencesOptions
  readonly #known: KnownCommitments
  /** The latest incomplete reference from each validator, of about a frame's size at most. */
  readonly #pending = new Map<ValidatorIndex, Pending>()
  #serial = 0

  constructor(options: ReferencesOptions, known: KnownCommitments) {
    this.#options = options
    this.#known = known
  }

  /** Call with a reference from a node of its leader. */
  start({ proposal, fingerprints }: Reference, from: PeerId): void {
    const commitments = [...proposal.block.commitments]
    const sizeBytes = commitments.reduce((sum, each) => sum + sizeOf(each), 0)
    const missing = new Map(fingerprints)
    const serial = this.#serial++
    const pending = { serial, from, proposal, missing, commitments, sizeBytes }
    this.#pending.set(proposal.leader, pending)
    const held = [...missing.keys()].flatMap((each) => this.#known.versionsOf(proposal.height, each))
    this.#fill(pending, held)
    if (missing.size === 0) return
    // A validator that has sent another version will not send this one.
    const mayBeInFlight = [...missing.keys()].some(
      (each) => !held.some(({ validator }) => validator === each),
    )
    const waitMs = mayBeInFlight ? this.#patienceMs() : 0
    this.#requestAfter(waitMs, { leader: proposal.leader, serial, round: 0, ageMs: 0 })
  }

  /** Completes references with these commitments, which need not be verified.
   *  @param blockId if given, only the references to this block. */
  offer(commitments: readonly PoolCommitment[], blockId?: BlockId): void {
    for (const pending of [...this.#pending.values()])
      if (blockId === undefined || blockId === pending.proposal.blockId) this.#fill(pending, commitments)
  }

  #fill(pending: Pending, offered: readonly PoolCommitment[]): void {
    const { proposal, missing, commitments } = pending
    for (const commitment of offered) {
      const wanted = missing.get(commitment.validator)
      if (wanted === undefined || wanted !== this.#known.fingerprintOf(commitment, proposal.blockId)) continue
      missing.delete(commitment.validator)
      commitments.push(commitment)
      pending.sizeBytes += sizeOf(commitment)
    }
    const isTooLarge = pending.sizeBytes > maxGossipFrameBytes
    if (missing.size > 0 && !isTooLarge) return
    this.#pending.delete(proposal.leader)
    // Not at once, because admission may be in the middle of the frame that brought the last commitment.
    if (!isTooLarge) queueMicrotask(() => this.#admit(pending))
  }

  #admit({ from, proposal, commitments, sizeBytes }: Pending): void {
    const { admission, peerScores, counters } = this.#options
    // Charged at its full size before it is encoded, because a small reference causes the work of a large frame.
    if (!peerScores.allowFrame(from, sizeBytes, 'votes')) return
    const block = { ...proposal.block, commitments: commitments.sort((a, b) => a.validator - b.validator) }
    const bytes = encodeFrame({ kind: 'proposal', proposal: { ...proposal, block } })
    const verdict = admission.admit({ channel: 'direct', bytes, from, isPaid: true })
    if (verdict === 'accept') counters.add('references_rebuilt')
  }

  /** The timer does not hold the reference, so that a leader cannot pile up references that it has replaced. */
  #requestAfter(
    waitMs: number,
    timer: { leader: ValidatorIndex; serial: number; round: number; ageMs: number },
  ): void {
    this.#options.after(waitMs, () => {
      const { leader, round } = timer
      const pending = this.#pending.get(leader)
      if (pending?.serial !== timer.serial) return
      const { final } = this.#options.heightWindow()
      const ageMs = timer.ageMs + waitMs
      if (pending.proposal.height <= final || ageMs >= keptMs) return void this.#pending.delete(leader)
      // Beyond the window, admission buffers the commitments until this node has caught up.
      if (pending.proposal.height <= final + heightsAhead) this.#request(pending, round)
      const nextMs = Math.max(retry.minMs, retry.roundTrips * this.#roundTripMs()) * 2 ** round
      this.#requestAfter(Math.min(nextMs, keptMs - ageMs), { ...timer, round: round + 1, ageMs })
    })
  }

  #request({ from, proposal, missing }: Pending, round: number): void {
    const { links, counters, sets, self } = this.#options
    const validators = [...missing.keys()]
    const others = links.peers().filter((peer) => peer !== from)
    const asked = round === 0 ? [] : inTurn(others, othersPerRetry, (sets.members.get(self) ?? 0) + round)
    const record = encodeRecord({ kind: 'request', blockId: proposal.blockId, validators })
    for (const peer of [from, ...asked]) links.send(peer, record)
    counters.add('references_requests_out')
  }

  #patienceMs(): number {
    const turnMs = this.#options.heightWindow().usualTurnMs?.() ?? Number.POSITIVE_INFINITY
    const inFlightMs = Math.max(patience.minMs, patience.roundTrips * this.#roundTripMs())
    return Math.min(inFlightMs, patience.turnsMax * turnMs)
  }

  /** The median, which a minority cannot stretch. */
  #roundTripMs(): number {
    const { links } = this.#options
    const measured = links.peers().flatMap((peer) => links.roundTripMs(peer) ?? [])
    return measured.sort((a, b) => a - b)[Math.floor((measured.length - 1) / 2)] ?? assumedRoundTripMs
  }
}
