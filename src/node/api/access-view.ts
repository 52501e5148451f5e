// Who can read or write through a node, as `/v1/operator/access` reports it.
import type { OwnerState } from '../../state/accounts/index.ts'
import type { PeerId, TimeMs } from '../../core/types/index.ts'

export interface SightingView {
  readonly host: string
  readonly time: TimeMs
}

export const accessReasons = [
  'denylist',
  'allowlist',
  'persistentPeers',
  'privatePeerIds',
  'validator',
  'standby',
  'former-validator',
  'unconfirmed',
  'account',
  'incoming',
] as const

/** Namespaces, in which a final `*` matches any rest. */
export interface RightsView {
  readonly reads: readonly string[]
  readonly writes: readonly string[]
}

export interface OwnerView {
  /** Null if the validator is unknown or has no name, or for `self` on a node without one. */
  readonly name: string | null
  /** The validator's latest. */
  readonly peerId: PeerId | null
  readonly state: OwnerState
}

/** A listed peer or an account. */
export interface EntryView {
  readonly kind: 'peer' | 'account'
  /** The peer id, or the account's name. */
  readonly id: string
}

/** An open change request that is published, or that this node's validator has signed. */
export interface OpenRequestView {
  /** Null for a file that was signed under release 0.8.0. */
  readonly id: string | null
  /** The peer ids of the validators that it removes; all of them for a file that was signed under release 0.8.0. */
  readonly outgoing: readonly PeerId[]
  /** Whether this node's validator has signed it, or its signers and the denied validators together are a quorum. */
  readonly mayHaveQuorum: boolean
  /** The validators that it gives voting power, or more of it. */
  readonly beneficiaries: readonly { readonly name: string; readonly peerId: PeerId }[]
  /** Those of them that this node denies, or will deny if the request takes effect. */
  readonly deniedKeys: readonly PeerId[]
}

export interface AccessView {
  /** The number of the newest known set, and its validators. */
  readonly setNumber: number
  readonly validators: readonly { readonly name: string; readonly peerId: PeerId }[]
  /** The validators that this node admits, although they have joined under a denied one's name, in its place, or as its node. */
  readonly successors: readonly (AccessView['validators'][number] & {
    readonly predecessor: AccessView['validators'][number]
  })[]
  /** The validators that are denied by name, each with all the keys that it has had. */
  readonly deniedCompanies: readonly { readonly name: string; readonly keys: readonly PeerId[] }[]
  /** The entries without an owner, which a closed node refuses. */
  readonly unowned: readonly EntryView[]
  /** The entries from a restored backup that the node refuses until the operator confirms them. */
  readonly restored: readonly EntryView[]
  readonly requests: readonly OpenRequestView[]
  /** False while the node has blocks that it has not searched for requests yet. */
  readonly hasAllRequests: boolean
  readonly peers: readonly (RightsView & {
    readonly peerId: PeerId
    /** Of its validator, or else of its account. */
    readonly name: string | null
    readonly reasons: readonly (typeof accessReasons)[number][]
    /** Of its entry in the allowlist, or else of its account. */
    readonly owner: OwnerView | null
    /** The end of a former validator's grace period, or of an incoming validator's request, while it lasts. */
    readonly until: TimeMs | null
    readonly isConnected: boolean
    readonly seen: readonly SightingView[]
  })[]
  readonly accounts: readonly (RightsView & {
    readonly name: string
    readonly owner: OwnerView | null
    readonly monitors: boolean
    readonly tokenCount: number
    /** The start of each token's hash, as in the log. */
    readonly tokens: readonly string[]
    readonly seen: readonly SightingView[]
  })[]
  readonly anonymousPeers: RightsView
  readonly anonymousClients: RightsView
  readonly refusedPeers: readonly (SightingView & { readonly peerId: PeerId })[]
  readonly refusedTokens: readonly (SightingView & {
    readonly hash: string
    readonly account: string | null
    readonly reason: 'unknown' | 'revoked' | 'forbidden'
  })[]
}
