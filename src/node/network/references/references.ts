// Proposals by reference (protocol §4). Every validator receives the pool commitments from their authors, so a leader
// names the large ones instead of sending them again. This file has the leader's side and the entry points, and
// rebuilding.ts the voter's side. It needs neither libp2p nor a real clock, so the simulator runs it too.
import type { Frame } from '../../../core/codec/index.ts'
import type {
  Block,
  BlockId,
  Height,
  PeerId,
  PoolCommitment,
  Proposal,
  ValidatorIndex,
  View,
} from '../../../core/types/index.ts'
import { detached } from '../frames/arrival.ts'
import { KnownCommitments, sizeOf } from './known-commitments.ts'
import type { ReferencesOptions } from './ports.ts'
import { Rebuilding } from './rebuilding.ts'
import { decodeRecord, encodeRecord, type ReferenceRecord } from './records.ts'

/** For this many of its own turns, a leader sends a voter in full the commitments of an author that this voter had to
 *  request. That is twice as many as its standing depends on (V10), however rarely it leads. */
const attachedTurns = 16

interface Proposed {
  readonly height: Height
  readonly view: View
  readonly block: Block
  /** The validators that were sent each commitment. */
  readonly sentTo: Map<ValidatorIndex, Set<ValidatorIndex>>
}

export class References {
  readonly #options: ReferencesOptions
  readonly #known: KnownCommitments
  readonly #rebuilding: Rebuilding
  /** Each leader's latest verified block, from which requests are answered. */
  readonly #proposed = new Map<ValidatorIndex, Proposed>()
  /** By voter and author: this leader's turn in which the voter last requested the author's commitment. A request
   *  changes only the requester's own copy, so false ones cannot raise what the others cost. */
  readonly #requested = new Map<ValidatorIndex, Map<ValidatorIndex, number>>()
  #turn = 0

  constructor(options: ReferencesOptions) {
    this.#options = options
    this.#known = new KnownCommitments(options.context.sha256)
    this.#rebuilding = new Rebuilding(options, this.#known)
    options.admission.observe((frame) => this.#note(frame))
  }

  /** Whether a proposal may leave this commitment out. Its author must then send it to all validators at once. */
  isLarge(commitment: PoolCommitment): boolean {
    const { sets, thresholdBytes } = this.#options
    const validatorCount = sets.newest.powers.reduce((count, power) => count + Math.sign(power), 0)
    return sizeOf(commitment) * validatorCount > thresholdBytes
  }

  /** The records that replace this node's proposal, by peer. All other peers need the proposal itself. */
  recordsOf(proposal: Proposal): ReadonlyMap<PeerId, Uint8Array> {
    const { self, links, sets } = this.#options
    const { block, leader } = proposal
    const records = new Map<PeerId, Uint8Array>()
    if (block === undefined || leader !== sets.members.get(self)) return records
    const peers = links.peers()
    // The commitment of a validator behind relays reaches the voters late.
    const prompt = new Set([self, ...peers].map((peer) => sets.members.get(peer)))
    const named = block.commitments
      .filter((commitment) => this.isLarge(commitment) && prompt.has(commitment.validator))
      .map((commitment) => [commitment.validator, this.#known.fingerprintOf(commitment, block.id)] as const)
    for (const peer of peers) {
      const requested = this.#requested.get(sets.members.get(peer) ?? -1)
      const fingerprints = new Map(named.filter(([author]) => requested?.has(author) !== true))
      if (fingerprints.size === 0) continue
      const commitments = block.commitments.filter(({ validator }) => !fingerprints.has(validator))
      const rest = { ...proposal, block: { ...block, commitments } }
      records.set(peer, encodeRecord({ kind: 'reference', proposal: rest, fingerprints }))
    }
    return records
  }

  /** Handles a record from a peer's stream. Never throws. */
  receive(bytes: Uint8Array, from: PeerId): void {
    const { sets, peerScores, counters, context } = this.#options
    const sender = sets.members.get(from)
    counters.add('bytes_in', bytes.length)
    if (sender === undefined || peerScores.isBanned(from)) return
    if (!peerScores.allowFrame(from, bytes.length, 'votes')) return
    const record = decodeRecord(detached(bytes), context)
    if (record.ok) this.#handle(record.value, from, sender)
    else {
      counters.add('rejected_malformed')
      peerScores.penalize(from, `malformed: ${record.reason}`)
    }
  }

  #handle(record: ReferenceRecord, from: PeerId, sender: ValidatorIndex): void {
    switch (record.kind) {
      case 'reference':
        // With another leader's block, the sender could make this node request what it holds from that leader.
        if (record.proposal.leader === sender && record.proposal.block.header.leader === sender)
          this.#rebuilding.start(record, from)
        return
      case 'request':
        this.#answer(record, from, sender)
        return
      case 'reply':
        this.#rebuilding.offer(record.commitments, record.blockId)
    }
  }

  /** Sends each commitment at most once to a validator, so requests cost no more than a full proposal. */
  #answer(
    { blockId, validators }: { readonly blockId: BlockId; readonly validators: readonly ValidatorIndex[] },
    from: PeerId,
    sender: ValidatorIndex,
  ): void {
    const { links, sets, self } = this.#options
    const proposed = [...this.#proposed.values()].find(({ block }) => block.id === blockId)
    if (proposed === undefined) return
    const commitments = proposed.block.commitments.filter(
      ({ validator }) => validators.includes(validator) && !proposed.sentTo.get(validator)?.has(sender),
    )
    // Another leader could have provoked the requests for its block.
    const isOwn = proposed.block.header.leader === sets.members.get(self)
    const requested = this.#requested.get(sender) ?? new Map<ValidatorIndex, number>()
    for (const { validator } of commitments) {
      proposed.sentTo.set(
        validator,
        (proposed.sentTo.get(validator) ?? new Set<ValidatorIndex>()).add(sender),
      )
      if (isOwn) this.#requested.set(sender, requested.set(validator, this.#turn))
    }
    if (commitments.length > 0) links.send(from, encodeRecord({ kind: 'reply', blockId, commitments }))
  }

  /** Called with every verified frame, including this node's own. */
  #note(frame: Frame): void {
    if (frame.kind !== 'pool-commitment' && frame.kind !== 'proposal') return
    const { heightWindow, sets, self } = this.#options
    const { final } = heightWindow()
    if (frame.kind === 'pool-commitment') {
      this.#known.add(frame.commitment, final)
      this.#rebuilding.offer([frame.commitment])
      return
    }
    const { height, view, leader, block } = frame.proposal
    // A distant voter may still ask for the last final block.
    for (const [each, known] of this.#proposed) if (known.height < final) this.#proposed.delete(each)
    if (block === undefined) return
    this.#rebuilding.offer(block.commitments, block.id)
    // Anyone can replay an earlier proposal, which must not displace the latest.
    const last = this.#proposed.get(leader)
    if (last !== undefined && (height - last.height || view - last.view) <= 0) return
    this.#proposed.set(leader, { height, view, block, sentTo: new Map() })
    if (leader === sets.members.get(self)) this.#beginTurn()
  }

  #beginTurn(): void {
    this.#turn += 1
    for (const authors of this.#requested.values())
      for (const [author, turn] of authors) if (turn + attachedTurns < this.#turn) authors.delete(author)
  }
}
