// Tracks the change requests that are published on the chain. Each signature is an ordinary message that repeats its request,
// so it needs no other message, and a request exists only through its validators' approvals. Anyone may write to the
// namespace, so everything else in it is junk.
import {
  decodeRequestHead,
  decodeSetRequest,
  decodeSignedRequest,
  encodeSetChange,
} from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import { takesRequests } from '../../core/sequencing/index.ts'
import type {
  Genesis,
  Hash,
  SetApproval,
  SetReady,
  ValidatorIndex,
  ValidatorSet,
} from '../../core/types/index.ts'
import { isSignedBy } from './collect.ts'
import { isApplied, whyInvalid } from './current-set.ts'
import type { RequestFile, SignatureFile } from './files.ts'
import { summaryOf } from './progress.ts'

export const requestsNamespace = 'diseq-requests'
/** A validator's approvals count only on this many requests: those that expire last. Neither the order of the messages nor
 *  a replay changes that choice, and no validator can displace another's. */
export const approvalsPerValidator = 8
/** Bounds the time and memory that one validator's requests can cost until the set changes. Opening a request costs 1, and
 *  1 more for each new registry entry, because validating its keys takes 0.4 ms. Signing an open request is free. */
export const budgetPerValidator = 1_024
/** A budget always covers the approvals that count. */
const costMax = budgetPerValidator / approvalsPerValidator
const closedMax = 16

export interface PublishedRequest {
  readonly file: RequestFile
  readonly state: 'open' | 'applied' | 'superseded'
  /** What it changes, in a few words; empty unless it is open. */
  readonly summary: string
  readonly signatures: readonly SignatureFile[]
}

interface OpenEntry {
  readonly file: RequestFile
  readonly summary: string
  readonly approvals: Map<ValidatorIndex, SetApproval>
  readonly ready: Map<ValidatorIndex, SetReady>
}

/** What one validator has approved under the current set. */
interface SignerRecord {
  /** Includes invalid and evicted requests, so that a copy of its message is skipped without a signature check. */
  readonly hashes: Set<Hash>
  budgetLeft: number
  hasSignedInvalid: boolean
}

/** A request's id is its whole hash. */
export function idOf({ hash }: Pick<RequestFile, 'hash'>): Hash {
  return hash
}

/** Returns the data of the message that publishes a signature. */
export function encodeSignature({ bytes }: Pick<RequestFile, 'bytes'>, signature: SignatureFile): Uint8Array {
  return signature.kind === 'approval'
    ? encodeSetChange({ requestBytes: bytes, approvals: [signature.approval], ready: [] })
    : encodeSetChange({ requestBytes: bytes, approvals: [], ready: [signature.ready] })
}

/** Splits a request with several signatures, as a node lists and saves it, into the messages that published them. It
 *  verifies nothing; `RequestBoard.add` does. */
export function messagesOf(base64: string): Uint8Array[] {
  const signed = decodeSignedRequest(new Uint8Array(Buffer.from(base64, 'base64')))
  if (!signed.ok) return []
  const bytes = signed.value.requestBytes
  return signaturesOf(sha256Hex(bytes), signed.value).map((each) => encodeSignature({ bytes }, each))
}

function signaturesOf(
  requestHash: Hash,
  { approvals, ready }: { readonly approvals: Iterable<SetApproval>; readonly ready: Iterable<SetReady> },
): SignatureFile[] {
  return [
    ...[...approvals].map((approval) => ({ kind: 'approval' as const, requestHash, approval })),
    ...[...ready].map((each) => ({ kind: 'ready' as const, requestHash, ready: each })),
  ]
}

/** The requests that the namespace's messages and the latest validator set determine. It reads no clock. */
export class RequestBoard {
  /** Increases whenever a message has changed the board. */
  version = 0
  readonly #genesis: Pick<Genesis, 'hash' | 'faultModel'>
  readonly #open = new Map<Hash, OpenEntry>()
  readonly #signers = new Map<ValidatorIndex, SignerRecord>()
  #closed: PublishedRequest[] = []
  #set: ValidatorSet

  constructor(genesis: Pick<Genesis, 'hash' | 'faultModel'>, set: ValidatorSet) {
    this.#genesis = genesis
    this.#set = set
  }

  /** Open requests, some of which may have expired, and then the last closed ones. */
  get requests(): PublishedRequest[] {
    return [...this.open, ...this.#closed]
  }

  get open(): PublishedRequest[] {
    return [...this.#open.values()].map(publishedOf)
  }

  /** The validators that have approved an invalid request, or exceeded their budget, under the current set. */
  get junkSigners(): ValidatorIndex[] {
    return [...this.#signers].flatMap(([index, { hasSignedInvalid, budgetLeft }]) =>
      hasSignedInvalid || budgetLeft < 0 ? index : [],
    )
  }

  /** Closes every open request if the set has changed. */
  moveTo(set: ValidatorSet): void {
    if (set.number === this.#set.number) return
    const closed = this.open.map(({ file }): PublishedRequest => {
      const state = isApplied(file.request, set) ? 'applied' : 'superseded'
      return { file, state, summary: '', signatures: [] }
    })
    closed.sort((a, b) => Number(b.state === 'applied') - Number(a.state === 'applied'))
    this.#closed = [...closed, ...this.#closed].slice(0, closedMax)
    this.#open.clear()
    this.#signers.clear()
    this.#set = set
  }

  /** Reads a message's data, at the cost of one hash and at most one signature check. Decoding a request costs more, and is
   *  charged to its signer's budget.
   *  @param id if given, other requests are skipped before their signature is checked.
   *  @returns the request and signature, if the signature counts. */
  add(
    data: Uint8Array,
    id?: string,
  ): { readonly file: RequestFile; readonly signature: SignatureFile } | undefined {
    const signed = decodeSignedRequest(data)
    if (!signed.ok || !takesRequests(this.#genesis.faultModel)) return undefined
    const { requestBytes: bytes, approvals, ready } = signed.value
    const head = decodeRequestHead(bytes)
    if (!head.ok || head.value.number !== this.#set.number + 1 || approvals.length + ready.length !== 1)
      return undefined
    const hash = sha256Hex(bytes)
    const [signature] = signaturesOf(hash, signed.value)
    if (signature === undefined || (id !== undefined && hash !== id)) return undefined
    const cost = Math.min(costMax, 1 + Math.max(0, head.value.registrySize - this.#set.validators.length))
    const file =
      signature.kind === 'approval'
        ? this.#addApproval({ genesisHash: this.#genesis.hash, bytes, hash }, signature.approval, cost)
        : this.#addReady(hash, signature.ready)
    return file && { file, signature }
  }

  #addApproval(
    encoded: Omit<RequestFile, 'request'>,
    approval: SetApproval,
    cost: number,
  ): RequestFile | undefined {
    const [{ hash }, { validator }] = [encoded, approval]
    const signer = this.#set.validators[validator]
    const record = this.#signers.get(validator) ?? {
      hashes: new Set(),
      budgetLeft: budgetPerValidator,
      hasSignedInvalid: false,
    }
    let entry = this.#open.get(hash)
    if (signer === undefined || signer.power === 0 || record.hashes.has(hash)) return undefined
    if (entry === undefined && record.budgetLeft < 0) return undefined
    if (!isSignedBy(signer.votingKey, encoded, { kind: 'approval', requestHash: hash, approval }))
      return undefined
    this.#signers.set(validator, record)
    this.version += 1
    if (entry === undefined) record.budgetLeft -= cost
    if (entry === undefined && record.budgetLeft < 0) return undefined
    record.hashes.add(hash)
    entry ??= this.#entryOf(encoded)
    record.hasSignedInvalid ||= entry === undefined
    if (entry === undefined) return undefined
    entry.approvals.set(validator, { validator, signature: copyOf(approval.signature) })
    this.#open.set(hash, entry)
    this.#evictApprovals(validator)
    return entry.approvals.has(validator) ? entry.file : undefined
  }

  #entryOf(encoded: Omit<RequestFile, 'request'>): OpenEntry | undefined {
    const bytes = copyOf(encoded.bytes)
    const request = decodeSetRequest(bytes)
    if (!request.ok) return undefined
    const file = { ...encoded, bytes, request: request.value }
    if (whyInvalid(file, this.#set, 0) !== undefined) return undefined
    return { file, summary: summaryOf(file.request, this.#set), approvals: new Map(), ready: new Map() }
  }

  #evictApprovals(validator: ValidatorIndex): void {
    const approved = [...this.#open.values()].filter(({ approvals }) => approvals.has(validator))
    for (const { file, approvals } of approved.sort(byLatestExpiry).slice(approvalsPerValidator)) {
      approvals.delete(validator)
      if (approvals.size === 0) this.#open.delete(file.hash)
    }
  }

  /** Only the confirmation of the highest block counts, so that a replay cannot bring back an outdated one. */
  #addReady(hash: Hash, ready: SetReady): RequestFile | undefined {
    const { validator } = ready
    const entry = this.#open.get(hash)
    const signer = entry?.file.request.validators[validator]
    if (!entry || !signer?.power || this.#set.validators[validator]?.power) return undefined
    if (ready.height <= (entry.ready.get(validator)?.height ?? 0)) return undefined
    if (!isSignedBy(signer.votingKey, entry.file, { kind: 'ready', requestHash: hash, ready }))
      return undefined
    entry.ready.set(validator, { ...ready, signature: copyOf(ready.signature) })
    this.version += 1
    return entry.file
  }
}

function publishedOf({ file, summary, approvals, ready }: OpenEntry): PublishedRequest {
  const signatures = signaturesOf(file.hash, { approvals: approvals.values(), ready: ready.values() })
  return { file, state: 'open', summary, signatures }
}

function byLatestExpiry({ file: a }: OpenEntry, { file: b }: OpenEntry): number {
  return b.request.until - a.request.until || (a.hash < b.hash ? -1 : 1)
}

/** Copies bytes that the board keeps. They are a view of their batch, which would otherwise stay in memory too. */
function copyOf(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes)
}
