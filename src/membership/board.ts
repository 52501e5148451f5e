// Change requests on the chain. Each signature is an ordinary message that repeats its request, so it needs no other
// message, and a request exists only through its validators' approvals. Anyone may write to the namespace, so the rest is junk.
import {
  bytesToHex,
  decodeRequestHead,
  decodeSetChange,
  decodeSetRequest,
  decodeSignedRequest,
  encodeSetChange,
} from '../codec/index.ts'
import { sha256 } from '../crypto/native/index.ts'
import { checkRequest } from '../sequencing/index.ts'
import type { Hash, SetApproval, SetReady, ValidatorIndex, ValidatorSet } from '../types/index.ts'
import { isSignedBy, signerOf } from './collect.ts'
import { isApplied } from './current-set.ts'
import type { RequestFile, SignatureFile } from './files.ts'

export const requestsNamespace = 'diseq-requests'
/** 80 bits: nobody can find another text for a given id. Two texts that one author has made to collide are both refused. */
export const idDigits = 20
/** The approvals that count per validator: those of the requests that expire last. Neither the order of the messages nor
 *  a replay changes that choice, and no validator can displace another's. */
export const approvalsPerValidator = 8
const closedMax = 16

export interface PublishedRequest {
  readonly file: RequestFile
  readonly state: 'open' | 'applied' | 'superseded'
  readonly signatures: readonly SignatureFile[]
}

interface Entry {
  readonly file: RequestFile
  readonly approvals: Map<ValidatorIndex, SetApproval>
  readonly ready: Map<ValidatorIndex, SetReady>
}

export function idOf({ hash }: Pick<RequestFile, 'hash'>): string {
  return hash.slice(0, idDigits)
}

/** The data of the message that publishes a signature. */
export function encodeSignature({ bytes }: RequestFile, signature: SignatureFile): Uint8Array {
  return signature.kind === 'approval'
    ? encodeSetChange({ requestBytes: bytes, approvals: [signature.approval], ready: [] })
    : encodeSetChange({ requestBytes: bytes, approvals: [], ready: [signature.ready] })
}

/** Reads a request that a node lists. Its hash and signatures are checked here, so the node need not be trusted. */
export function decodePublished(
  genesisHash: Hash,
  { state, data }: { readonly state: string; readonly data: string },
): PublishedRequest | undefined {
  const change = decodeSetChange(new Uint8Array(Buffer.from(String(data), 'base64')))
  if (!change.ok) return undefined
  const { request, requestBytes: bytes } = change.value
  const file = { genesisHash, request, bytes, hash: bytesToHex(sha256(bytes)) as Hash }
  const signatures = signaturesOf(file.hash, change.value).filter((signature) => {
    const key = request.validators[signerOf(signature)]?.votingKey
    return key !== undefined && isSignedBy(key, file, signature)
  })
  return { file, state: state === 'applied' || state === 'superseded' ? state : 'open', signatures }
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
  readonly #genesisHash: Hash
  readonly #open = new Map<Hash, Entry>()
  #closed: PublishedRequest[] = []
  #set: ValidatorSet

  constructor(genesisHash: Hash, set: ValidatorSet) {
    this.#genesisHash = genesisHash
    this.#set = set
  }

  /** Open requests, some of which may have expired, and then the last closed ones. */
  get requests(): PublishedRequest[] {
    const open = [...this.#open.values()].map(({ file, approvals, ready }): PublishedRequest => {
      const signatures = signaturesOf(file.hash, { approvals: approvals.values(), ready: ready.values() })
      return { file, state: 'open', signatures }
    })
    return [...open, ...this.#closed]
  }

  /** A change of the set closes every open request. */
  moveTo(set: ValidatorSet): void {
    if (set.number === this.#set.number) return
    const closed = [...this.#open.values()].map(({ file }): PublishedRequest => {
      return { file, state: isApplied(file.request, set) ? 'applied' : 'superseded', signatures: [] }
    })
    closed.sort((a, b) => Number(b.state === 'applied') - Number(a.state === 'applied'))
    this.#closed = [...closed, ...this.#closed].slice(0, closedMax)
    this.#open.clear()
    this.#set = set
  }

  /** Takes a message's data, at the cost of at most one signature check unless a validator has signed it.
   *  @returns its request and signature, if that counts. */
  add(data: Uint8Array): { readonly file: RequestFile; readonly signature: SignatureFile } | undefined {
    const signed = decodeSignedRequest(data)
    if (!signed.ok) return undefined
    const { requestBytes, approvals, ready } = signed.value
    const head = decodeRequestHead(requestBytes)
    if (!head.ok || head.value.number !== this.#set.number + 1 || approvals.length + ready.length !== 1)
      return undefined
    const hash = bytesToHex(sha256(requestBytes)) as Hash
    const [signature] = signaturesOf(hash, signed.value)
    if (signature === undefined) return undefined
    const file =
      signature.kind === 'approval'
        ? this.#addApproval(hash, requestBytes, signature.approval)
        : this.#addReady(hash, signature.ready)
    return file && { file, signature }
  }

  #addApproval(hash: Hash, bytes: Uint8Array, approval: SetApproval): RequestFile | undefined {
    const { validator } = approval
    const signer = this.#set.validators[validator]
    const known = this.#open.get(hash)
    if (signer === undefined || signer.power === 0 || known?.approvals.has(validator)) return undefined
    const signature = { kind: 'approval', requestHash: hash, approval } as const
    if (!isSignedBy(signer.votingKey, { genesisHash: this.#genesisHash, bytes, hash }, signature))
      return undefined
    const entry = known ?? this.#entryOf(hash, bytes)
    if (entry === undefined) return undefined
    entry.approvals.set(validator, { validator, signature: copyOf(approval.signature) })
    this.#open.set(hash, entry)
    const own = [...this.#open.values()].filter(({ approvals }) => approvals.has(validator))
    for (const { file, approvals } of own.sort(byLatestExpiry).slice(approvalsPerValidator)) {
      approvals.delete(validator)
      if (approvals.size === 0) this.#open.delete(file.hash)
    }
    return entry.approvals.has(validator) ? entry.file : undefined
  }

  #entryOf(hash: Hash, received: Uint8Array): Entry | undefined {
    const bytes = copyOf(received)
    const request = decodeSetRequest(bytes)
    if (!request.ok || checkRequest(request.value, { set: this.#set, time: 0 }) !== undefined)
      return undefined
    const file = { genesisHash: this.#genesisHash, request: request.value, bytes, hash }
    return { file, approvals: new Map(), ready: new Map() }
  }

  /** The confirmation of the highest block counts, so that a replay cannot bring back an outdated one. */
  #addReady(hash: Hash, ready: SetReady): RequestFile | undefined {
    const { validator } = ready
    const entry = this.#open.get(hash)
    const signer = entry?.file.request.validators[validator]
    if (entry === undefined || !signer?.power || this.#set.validators[validator]?.power) return undefined
    if (ready.height <= (entry.ready.get(validator)?.height ?? 0)) return undefined
    if (!isSignedBy(signer.votingKey, entry.file, { kind: 'ready', requestHash: hash, ready }))
      return undefined
    entry.ready.set(validator, { ...ready, signature: copyOf(ready.signature) })
    return entry.file
  }
}

function byLatestExpiry({ file: a }: Entry, { file: b }: Entry): number {
  return b.request.until - a.request.until || (a.hash < b.hash ? -1 : 1)
}

/** A view would keep its whole batch in memory. */
function copyOf(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes)
}
