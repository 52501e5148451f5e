// Who can read or write through a node, as `/v1/operator/access` reports it.
import type { PeerId, TimeMs } from '../types/index.ts'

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
] as const

/** Namespaces, in which a final `*` matches any rest. */
export interface RightsView {
  readonly reads: readonly string[]
  readonly writes: readonly string[]
}

export interface AccessView {
  readonly peers: readonly (RightsView & {
    readonly peerId: PeerId
    /** Of its validator, or else of its account. */
    readonly name: string | null
    readonly reasons: readonly (typeof accessReasons)[number][]
    /** The end of a former validator's grace period, while it lasts. */
    readonly until: TimeMs | null
    readonly isConnected: boolean
    readonly seen: readonly SightingView[]
  })[]
  readonly accounts: readonly (RightsView & {
    readonly name: string
    readonly monitors: boolean
    readonly tokenCount: number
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
