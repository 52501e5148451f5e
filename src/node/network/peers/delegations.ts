// Verifies the delegation with which a peer, such as a standby, claims to act for a validator (protocol §4).
import { encodeDelegationBody, type NodeDelegation } from '../../../core/codec/index.ts'
import { signingInput, verifySignature } from '../../../core/crypto/native/index.ts'
import type { Genesis, PeerId, TimeMs } from '../../../core/types/index.ts'
import type { NetworkSets } from '../ports.ts'

interface DelegationOptions {
  readonly genesis: Pick<Genesis, 'hash'>
  readonly sets: Pick<NetworkSets, 'newest' | 'addDelegation'>
  readonly wallClock: () => TimeMs
}

/** Longest remaining lifetime that is accepted. Delegations are issued for one day. */
const lifetimeMaxMs = 2 * 86_400_000

/** Registers a valid delegation. Returns false if its signature is invalid, which is the peer's fault. */
export function acceptDelegation(
  { genesis, sets, wallClock }: DelegationOptions,
  peer: PeerId,
  { validator, until, signature }: NodeDelegation,
): boolean {
  const publicKey = sets.newest.set.validators[validator]?.votingKey
  const nowMs = wallClock()
  // Ignored without a penalty: this node may not know the validator yet, and clocks may be skewed.
  if (publicKey === undefined || until <= nowMs || until > nowMs + lifetimeMaxMs) return true
  const bytes = encodeDelegationBody({ peer, until })
  const message = signingInput({ kind: 'validator-node', genesisHash: genesis.hash, bytes })
  if (!verifySignature({ publicKey, message, signature })) return false
  sets.addDelegation(peer, { validator, until })
  return true
}
