// Attestations for Ethereum contracts (docs/reference/attesting.md). A node signs only what it has verified itself, and collects
// the validators' signatures on behalf of its clients and peers.
import {
  type Attestation,
  type AttestReply,
  type AttestRequest,
  type AttestSubject,
  bytesToHex,
  encodeAttestRequest,
  encodeRange,
  hexToBytes,
} from '../../../core/codec/index.ts'
import type { Height, PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import { askToAttest, noAnswer, registryPeers, requestNameOf } from './requests.ts'
import { ListKeeper } from './list-keeper.ts'
import type { AttestingOptions } from './options.ts'
import { Ranges } from './ranges.ts'
import { Signatures, type Statement } from './signatures.ts'
import { pause, spaced, Turns } from './timing.ts'

/** How long to wait for a block that peers already have. */
const awaitedMs = 2_000
/** The most blocks that a chain makes in that time, at 5 ms each. */
const awaitedBlocksMax = awaitedMs / 5
const pollIntervalMs = 50
/** Rate limit for queries to all validators. Without it, clients could make this node appear to flood its peers. */
const questionEveryMs = 50
/** How long a reply is cached. Validators cache their signatures for much longer. */
const sharedMs = 1_000
/** Number of validators that a follower queries. Each forwards the query to all the others. */
const forwardersMax = 3

export class Attesting {
  readonly lists: ListKeeper
  readonly ranges: Ranges
  readonly #options: AttestingOptions
  readonly #signatures: Signatures
  /** Limits concurrent queries to all validators. */
  readonly #turns = new Turns({ runningMax: 4, waitingMax: 64 })
  readonly #untilQuestion: () => Promise<void>
  readonly #answers = new Map<string, Promise<AttestReply>>()

  constructor(options: AttestingOptions) {
    this.#options = options
    this.#untilQuestion = spaced(options.clock, questionEveryMs)
    this.#signatures = new Signatures(options)
    this.lists = new ListKeeper(options, this.#signatures)
    this.ranges = new Ranges(options)
  }

  /** Stops all signing. After conflicting final blocks at one height, the operator must first choose between them. */
  halt(): void {
    this.#signatures.halt()
  }

  /** Whether this node is a validator, or connected to one. */
  get reachesValidator(): boolean {
    return this.#hasVote() || this.#options.transport.peers().some(({ validator }) => validator !== null)
  }

  async answer(request: AttestRequest, from: PeerId): Promise<AttestReply> {
    if (!(await this.#isFinal(request.kind === 'batch' ? request.to : request.height)))
      return this.#replyWith(undefined)
    if (request.kind !== 'attesters')
      return (request.isForAll ? this.all(request) : undefined) ?? this.#own(request)
    this.lists.bindings.learn(request.cards, from)
    const own = await this.lists
      .sign(request.height)
      .catch(
        (error: unknown) => void this.#options.log.warn({ error }, 'could not record a signed attester list'),
      )
    return this.#replyWith(own)
  }

  /** Collects all validators' attestations of final blocks. Address bindings are always verified, signatures only where
   *  two differ. Returns undefined if this node is overloaded. */
  all(subject: AttestSubject): Promise<AttestReply> | undefined {
    const name = requestNameOf(subject) + bytesToHex(encodeAttestRequest({ ...subject, isForAll: true }))
    const known = this.#answers.get(name)
    if (known !== undefined || this.#turns.isFull) return known
    const answer = this.#turns.run(() => this.#askAll(subject))
    this.#answers.set(name, answer)
    const forget = () => void this.#options.clock.schedule(sharedMs, () => this.#answers.delete(name))
    answer.then(forget, forget)
    return answer
  }

  #hasVote(): boolean {
    const { sets, keys } = this.#options
    const self = sets.indexOf(keys.votingKey)
    return self !== undefined && [...sets.members.values()].includes(self)
  }

  async #askAll(subject: AttestSubject): Promise<AttestReply> {
    const { sets, transport } = this.#options
    await this.#untilQuestion()
    // Validators are directly connected, so among them each replies only for itself.
    const isForAll = !this.#hasVote()
    const forwarders = () => transport.peers().filter(({ validator }) => validator !== null)
    const peers = isForAll ? forwarders().slice(0, forwardersMax) : registryPeers(this.#options)
    const asked = peers.map(async ({ peerId, validator }): Promise<AttestReply> => {
      const reply = await askToAttest(this.#options, peerId, { ...subject, isForAll })
      const counts = (each: ValidatorIndex) =>
        isForAll ? each < sets.newest.powers.length : each === validator
      const attestations = reply.attestations.filter((each) => counts(each.validator))
      return {
        attestations: this.lists.bindings.genuine(attestations, peerId),
        declined: reply.declined.filter(counts),
      }
    })
    return this.#merged(subject, await Promise.all([this.#own(subject), ...asked]))
  }

  /** Keeps one attestation per validator. Honest signatures are deterministic, so two signatures for one validator
   *  differ only if one of them came from a Byzantine node. */
  async #merged(subject: AttestSubject, replies: readonly AttestReply[]): Promise<AttestReply> {
    const merged = new Map<ValidatorIndex, Attestation>()
    for (const each of replies.flatMap(({ attestations }) => attestations)) {
      const known = merged.get(each.validator)
      const isOther = known !== undefined && Buffer.compare(known.signature, each.signature) !== 0
      const statement = isOther ? await this.#statementOf(subject) : undefined
      if (known === undefined || (statement !== undefined && (await this.#signatures.holds(statement, each))))
        merged.set(each.validator, each)
    }
    const declined = new Set(replies.flatMap((reply) => reply.declined))
    return {
      attestations: [...merged.values()].sort((a, b) => a.validator - b.validator),
      declined: [...declined].filter((validator) => !merged.has(validator)).sort((a, b) => a - b),
    }
  }

  async #own(subject: AttestSubject): Promise<AttestReply> {
    if (subject.kind === 'batch' && this.#options.declinesRanges) return this.#replyWith(undefined)
    const statement = this.#options.attestingKey && (await this.#statementOf(subject))
    return this.#replyWith(statement && (await this.#signatures.sign(statement)))
  }

  #replyWith(own: Attestation | undefined): AttestReply {
    const { sets, keys } = this.#options
    const self = sets.indexOf(keys.votingKey)
    if (own !== undefined) return { attestations: [own], declined: [] }
    return self === undefined ? noAnswer : { attestations: [], declined: [self] }
  }

  /** Undefined unless this node has finalized all of these blocks. */
  async #statementOf(subject: AttestSubject): Promise<Statement | undefined> {
    const { kind } = subject
    if (kind === 'batch') {
      const range = await this.ranges.of(subject)
      return range !== 'busy' && range?.to === subject.to ? { kind, bytes: encodeRange(range) } : undefined
    }
    const { head, store } = this.#options
    const block = subject.height > head.state.height ? undefined : await store.readHeader(subject.height)
    return block && { kind, bytes: hexToBytes(block.id) }
  }

  /** Waits briefly for a block that peers already have. */
  async #isFinal(height: Height): Promise<boolean> {
    const { head, clock } = this.#options
    const untilMs = clock.elapsedMs() + awaitedMs
    while (head.state.height < height) {
      if (height > head.state.height + awaitedBlocksMax || clock.elapsedMs() >= untilMs) return false
      await pause(clock, pollIntervalMs)
    }
    return true
  }
}
