// The remote signer's request handlers, shared by all nodes of one validator. The signing record, a persistent log of
// what the validator has signed, protects all these nodes from double-signing (protocol D3). The record sees all
// requests in one order, so two nodes are as safe as one. If a request conflicts with an earlier signature, the refusal
// includes that signature. The refused node can then broadcast the signature, in case the node that first obtained it
// is gone.
import {
  type RecoveryEnd,
  type RecordedSignature,
  type SigningRecord,
  SigningRefused,
  type SigningRequest,
  subjectOf,
} from '../../state/storage/index.ts'
import type { Hash, PeerId, SignedPayload } from '../../core/types/index.ts'
import type {
  Answer,
  MethodName,
  MethodParams,
  Introduction,
  MethodCall,
  SignedDelegation,
  SignerAnswer,
} from './methods.ts'
import { Failover } from './failover.ts'
import { type SignerState, signerProtocol } from './wire.ts'

interface SignerLog {
  info(fields: object, text: string): void
  warn(fields: object, text: string): void
  error(fields: object, text: string): void
}

export interface SignerServiceOptions extends Omit<Introduction, 'entries'> {
  readonly record: SigningRecord
  readonly genesisHash: Hash
  readonly prove: (alpha: Uint8Array) => Uint8Array
  readonly vouch: (peer: PeerId) => SignedDelegation
  /** The validator's key for Ethereum contracts. Without this key, attestation requests are refused. */
  readonly attestingKey?: Answer<'card'> & {
    readonly sign: (kind: MethodParams<'attest'>['kind'], bytes: Uint8Array) => Promise<Uint8Array>
  }
  /** Decrypts the validator's shares of sealed messages. */
  readonly open?: (requests: MethodParams<'open'>['requests']) => Promise<Answer<'open'>>
  /** Whether the validator's voting key made this signature. */
  readonly isOwn: (signed: SignedPayload) => boolean
  readonly log: SignerLog
  readonly failover?: Failover<object>
  /** A monotonic clock in milliseconds; defaults to the process's own. */
  readonly elapsedMs?: () => number
}

/** Minimum age at which a pool commitment may be discarded (protocol D11). The signer enforces this wait itself,
 *  because a node may be faulty. */
const discardAfterMs = 60_000

const staleRecord =
  'the signing record is missing or stale: a node knows of later signatures. Signing is disabled. Stop the signer and any node that shares its home, run "diseq signing resume" on that home, and restart them'
const usedElsewhere =
  'another process is signing with this validator\'s key, so signing has stopped. Make sure that only this signer has the key, then stop it and any node that shares its home, run "diseq signing resume" on that home, and restart them'

/** A connected node. */
export interface Client {
  readonly name: string
  isKnown: boolean
}

export class SignerService {
  readonly #options: SignerServiceOptions
  readonly #failover: Failover<object>
  readonly #elapsedMs: () => number
  /** When this process first saw each pool commitment in the record, keyed by signature number. */
  #knownSinceMs = new Map<number, number>()
  #lastServed = ''

  constructor(options: SignerServiceOptions) {
    this.#options = options
    this.#failover = options.failover ?? new Failover()
    this.#elapsedMs = options.elapsedMs ?? (() => performance.now())
    this.#noteCommitments()
    const { halted } = options.record
    if (halted !== undefined) options.log.error({}, halted === 'stale' ? staleRecord : usedElsewhere)
  }

  /** Call when a node has completed the handshake. */
  arrive(client: Client): void {
    this.#failover.arrive(client)
  }

  /** Call when a node disconnects. */
  leave(client: Client): void {
    this.#failover.leave(client)
  }

  /** @throws StorageError if a write to the record fails: the process must stop. Other errors are returned to the
   *  node. */
  answer<Q extends MethodName>(question: MethodCall<Q>, client: Client): Promise<Answer<Q>> {
    const answer = this.#answers[question.ask] as (asked: MethodCall<Q>, client: Client) => Promise<Answer<Q>>
    const { ask, finalHeight } = question
    if (finalHeight === undefined || ask === 'hello') return answer(question, client)
    // The record takes calls in order, so the height counts for this request already.
    const noted = this.#options.record.noteFinal(finalHeight)
    if (ask === 'seen') return Promise.all([answer(question, client), noted]).then(([result]) => result)
    // Keepalives must not wait for the disk. After a failed write, the record refuses the next call that matters.
    noted.catch(() => undefined)
    return answer(question, client)
  }

  /** One handler for each method in methods.ts. */
  readonly #answers: {
    readonly [Q in MethodName]: (asked: MethodParams<Q>, client: Client) => Promise<Answer<Q>>
  } = {
    hello: (asked, client) => this.#handshake(asked, client),
    sign: ({ requests }, client) => this.#sign(requests, client),
    prove: async ({ alpha }) => this.#options.prove(alpha),
    seen: async (asked) => {
      await this.#checkSeen(asked)
      // A record lacks nothing while it has a gap, and the end of a recovery may have been queued already.
      await this.#options.record.settled
      await this.#checkSeen(asked)
      return null
    },
    'close-gap': async (end) => {
      await this.#finishRecovery(end)
      return null
    },
    strike: async ({ signature }, client) => {
      await this.#discardCommitment(signature, client)
      return null
    },
    vouch: async ({ peer }) => this.#options.vouch(peer),
    card: async () => ({ address: this.#attestingKey.address, card: this.#attestingKey.card }),
    attest: async ({ kind, bytes }) => this.#attestingKey.sign(kind, bytes),
    open: async ({ requests }) => this.#options.open?.(requests) ?? requests.map(() => null),
    state: async () => null,
  }

  get #attestingKey(): NonNullable<SignerServiceOptions['attestingKey']> {
    const { attestingKey } = this.#options
    if (attestingKey === undefined) throw new Error('the signer is running without --attest')
    return attestingKey
  }

  async #handshake(hello: MethodParams<'hello'>, client: Client): Promise<Introduction> {
    const { record, genesisHash, votingKey, vrfKey, log } = this.#options
    if (hello.protocol !== signerProtocol)
      throw new Error(
        `the signer uses signer protocol version ${signerProtocol}, but this node uses ${hello.protocol}`,
      )
    if (hello.genesis !== genesisHash)
      throw new Error(`the signer belongs to another network, with genesis hash ${genesisHash}`)
    const about = { node: client.name, record: record.number, database: hello.databaseNumber }
    // A count of another key's signatures says nothing about this record. That node disconnects when it sees the key.
    const isSameKey = (hello.votingKey ?? votingKey) === votingKey
    const halt = isSameKey ? await record.compareWithDatabase(hello.databaseNumber) : undefined
    if (halt !== undefined) log.error({ ...about, ...halt }, staleRecord)
    if (!client.isKnown) log.info({ node: client.name }, 'node connected')
    client.isKnown = true
    return { votingKey, vrfKey, entries: record.entries().map(payloadOf) }
  }

  /** Ends a recovery, in which a node collects from its peers the signatures that the record lacks. If several nodes
   *  try to end the same recovery, the first one wins. */
  async #finishRecovery({ held, ...end }: RecoveryEnd): Promise<void> {
    const own = held?.filter((each) => this.#options.isOwn(each))
    await this.#options.record.finishRecovery({ ...end, ...(own && { held: own }) })
    this.#noteCommitments()
  }

  /** D11: discards a pool commitment whose batches are lost. This is the only way to obtain a second pool commitment
   *  for the same height. */
  async #discardCommitment(signature: Uint8Array, client: Client): Promise<void> {
    const { record, log } = this.#options
    const entry = record.entries().find((each) => Buffer.compare(each.signature, signature) === 0)
    if (entry?.subject.kind !== 'pool-commitment') return
    const about = { node: client.name, height: entry.subject.height }
    const nowMs = this.#elapsedMs()
    if (nowMs - (this.#knownSinceMs.get(entry.number) ?? nowMs) < discardAfterMs) {
      log.warn(about, 'refused to withdraw a pool commitment within a minute of signing it or of starting')
      throw new Error(
        'the signer withdraws a pool commitment only a minute after signing it and after its own start',
      )
    }
    log.warn(
      about,
      'withdrawing a pool commitment whose batches are lost; another may be signed at this height',
    )
    await record.discardCommitment(signature)
  }

  #noteCommitments(): void {
    const nowMs = this.#elapsedMs()
    const commitments = this.#options.record
      .entries()
      .filter(({ subject }) => subject.kind === 'pool-commitment')
    this.#knownSinceMs = new Map(
      commitments.map(({ number }) => [number, this.#knownSinceMs.get(number) ?? nowMs]),
    )
  }

  async #sign(requests: readonly SigningRequest[], client: Client): Promise<SignerAnswer[]> {
    const { record, log } = this.#options
    if (record.halted === 'stale') return requests.map(() => ({ refused: 'record-older' }))
    const isThere = await this.#failover.turnOf(client, () =>
      requests.some((request) => record.isOpen(request)),
    )
    if (!isThere) return []
    if (this.#failover.isFirst(client) && this.#lastServed !== client.name) {
      log.info({ node: client.name }, 'active node changed')
      this.#lastServed = client.name
    }
    const answers = await this.#signEach(requests)
    this.#noteCommitments()
    this.#failover.settle()
    return answers
  }

  async #signEach(requests: readonly SigningRequest[]): Promise<SignerAnswer[]> {
    try {
      const { signatures } = await this.#options.record.signAll(requests)
      return signatures.map((signature) => ({ signature }))
    } catch (error) {
      if (!(error instanceof SigningRefused) || error.code === 'record-failed') throw error
      if (requests.length === 1) return [this.#refusal(error)]
    }
    const answers: SignerAnswer[] = []
    for (const request of requests) answers.push(...(await this.#signEach([request])))
    return answers
  }

  #refusal({ code, signed }: SigningRefused): SignerAnswer {
    const entry = signed && this.#options.record.entries().find(({ subject }) => isSame(subject, signed))
    return entry === undefined ? { refused: code } : { refused: code, signed: payloadOf(entry) }
  }

  /** D4: halts signing if a node has seen a signature by the validator's key that is not in the record. The record
   *  covers all of the validator's nodes, so another process must have made that signature. */
  async #checkSeen({ signed, isEvidence }: MethodParams<'seen'>): Promise<void> {
    const { record, isOwn, log } = this.#options
    const isContradiction = () => signed.every((each) => record.answersFor(subjectOf(each)?.height ?? -1))
    const isForeign = isEvidence ? isContradiction() : signed.some((each) => record.lacks(each))
    if (!isForeign || signed.length === 0 || !signed.every(isOwn)) return
    const halt = await record.haltOnEvidence('used-elsewhere')
    if (halt !== undefined) log.error(halt, usedElsewhere)
  }

  stateFor(client: Client): SignerState {
    const { number, gap, halted, first: firstHeight, votedHeight, blockVoteHeight } = this.#options.record
    const isRecordOld = halted === 'stale'
    return {
      number,
      gap,
      halted: isRecordOld ? undefined : halted,
      firstHeight,
      votedHeight,
      blockVoteHeight,
      isBehindAnother: this.#failover.isBehindAnother(client),
      isRecordOld,
    }
  }
}

function payloadOf({ subject: { kind }, bytes, signature }: RecordedSignature): SignedPayload {
  return { kind, bytes, signature }
}

function isSame(a: RecordedSignature['subject'], b: RecordedSignature['subject']): boolean {
  const viewOf = (subject: RecordedSignature['subject']) => ('view' in subject ? subject.view : undefined)
  return a.kind === b.kind && a.height === b.height && viewOf(a) === viewOf(b)
}
