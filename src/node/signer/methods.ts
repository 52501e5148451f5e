// The remote signer's RPC methods: the table `methods` gives each one's request fields and result type. service.ts has
// a handler of the same name for each method.
import type { SharesOrComplaint } from '../../core/codec/index.ts'
import type { RecoveryEnd, RefusalCode, SigningRequest } from '../../state/storage/index.ts'
import type { Hash, PeerId, PublicKey, SignedKind, SignedPayload, TimeMs } from '../../core/types/index.ts'

/** The signature for one request, or why it was refused. */
export type SignerAnswer =
  | { readonly signature: Uint8Array }
  | {
      readonly refused: RefusalCode | 'record-older'
      /** The earlier signature that the request conflicts with. Any of this validator's nodes may broadcast it. */
      readonly signed?: SignedPayload
    }

/** A delegation: the validator's signed statement that a node acts for it (protocol §4). Omits the validator's
 *  index. */
export interface SignedDelegation {
  readonly until: TimeMs
  readonly signature: Uint8Array
}

export interface Introduction {
  readonly votingKey: PublicKey
  readonly vrfKey: string
  /** All signatures in the signer's double-sign protection record, which retains only the most recent heights. */
  readonly entries: readonly SignedPayload[]
}

/** Sent with every request. */
export interface NodeState {
  /** The highest height that the node knows to be final. */
  readonly finalHeight?: number
}

type Fields = Readonly<Record<string, unknown>>

interface Row<MethodParams, Answer> {
  /** Validates the fields of an incoming request. */
  readonly isValid: (fields: Fields) => boolean
  /** Type-level only; never set at runtime. */
  readonly types?: { readonly asked: MethodParams; readonly answer: Answer }
}

function row<MethodParams, Answer>(isValid: (fields: Fields) => boolean): Row<MethodParams, Answer> {
  return { isValid }
}

export const methods = {
  hello: row<
    {
      readonly protocol: number
      readonly genesis: Hash
      readonly databaseNumber: number
      /** On a reconnect, the key whose signatures `databaseNumber` counts. */
      readonly votingKey?: PublicKey | undefined
    },
    Introduction
  >(
    ({ protocol, genesis, databaseNumber }) =>
      isCount(protocol) && typeof genesis === 'string' && isCount(databaseNumber),
  ),
  sign: row<{ readonly requests: readonly SigningRequest[] }, readonly SignerAnswer[]>(({ requests }) =>
    isListOf(requests, isRequest),
  ),
  prove: row<{ readonly alpha: Uint8Array }, Uint8Array>(({ alpha }) => alpha instanceof Uint8Array),
  /** Reports signatures by the validator's key that the node has seen. With `isEvidence`, they are a conflicting pair. */
  seen: row<{ readonly signed: readonly SignedPayload[]; readonly isEvidence: boolean }, null>(
    ({ signed, isEvidence }) => isListOf(signed, isPayload) && typeof isEvidence === 'boolean',
  ),
  'close-gap': row<RecoveryEnd, null>(
    ({ name, from, held = [], again = [] }) =>
      typeof name === 'string' && isCount(from) && isListOf(held, isPayload) && isListOf(again, isRequest),
  ),
  /** Discards the pool commitment with this signature because no node has the commitment's batches. Refused during the
   *  first minute after the commitment was signed. */
  strike: row<{ readonly signature: Uint8Array }, null>(({ signature }) => signature instanceof Uint8Array),
  /** Requests a delegation for the node with this peer id, so that other validators recognize it as this validator's
   *  node. */
  vouch: row<{ readonly peer: PeerId }, SignedDelegation>(
    ({ peer }) => typeof peer === 'string' && peer.length < 256,
  ),
  /** The validator's address on Ethereum, and the voting key's signature of it. */
  card: row<object, { readonly address: Uint8Array; readonly card: Uint8Array }>(() => true),
  /** Signs a statement for Ethereum contracts. The signer has no blocks, so it trusts the node. */
  attest: row<{ readonly kind: (typeof statementKinds)[number]; readonly bytes: Uint8Array }, Uint8Array>(
    ({ kind, bytes }) => statementKinds.some((each) => each === kind) && bytes instanceof Uint8Array,
  ),
  /** Returns the validator's key shares for sealed (encrypted) messages. Each `call` is an encoded request to open one
   *  such message. The validator holds the secret-sharing points `first` to `first + count − 1`. */
  open: row<
    {
      readonly requests: readonly {
        readonly call: Uint8Array
        readonly first: number
        readonly count: number
      }[]
    },
    readonly (SharesOrComplaint | null)[]
  >(({ requests }) => isListOf(requests, isOpenRequest) && (requests as unknown[]).length <= 16),
  /** A no-op: every reply includes the state. */
  state: row<object, null>(() => true),
} as const

export type MethodName = keyof typeof methods
type Types<Q extends MethodName> = NonNullable<(typeof methods)[Q]['types']>
export type MethodParams<Q extends MethodName> = Types<Q>['asked']
export type Answer<Q extends MethodName> = Types<Q>['answer']
export type MethodCall<Q extends MethodName = MethodName> = {
  [Each in Q]: { readonly ask: Each } & MethodParams<Each> & NodeState
}[Q]

const statementKinds = ['block', 'batch', 'attesters'] as const
const signedKinds: readonly SignedKind[] = ['pool-commitment', 'proposal', 'notarize', 'nullify', 'finalize']

export function isCount(field: unknown): boolean {
  return Number.isSafeInteger(field) && Number(field) >= 0
}

function isListOf(value: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(isItem)
}

function isRequest(value: unknown): boolean {
  const { kind, bytes } = (value ?? {}) as Fields
  return signedKinds.includes(kind as SignedKind) && bytes instanceof Uint8Array
}

function isOpenRequest(value: unknown): boolean {
  const { call, first, count } = (value ?? {}) as Fields
  return (
    call instanceof Uint8Array && isCount(first) && isCount(count) && Number(first) + Number(count) <= 256
  )
}

function isPayload(value: unknown): boolean {
  return isRequest(value) && (value as Fields).signature instanceof Uint8Array
}
