// The owner of an account or a listed peer (docs/reference/access.md).
import type { PeerId } from '../../core/types/index.ts'

/** This node's own operator, or a validator's, by any peer id that the validator has had. */
export type Owner = 'self' | PeerId

export const ownerStates = [
  /** This node's own operator, whatever the chain says. */
  'self',
  'validator',
  /** A validator of the newest known set, which may have ended without this node's knowledge. */
  'unconfirmed',
  /** This node lacks the sets that would tell, or it is closed and the entry names no owner. */
  'unknown',
  'denied',
  'left',
] as const
export type OwnerState = (typeof ownerStates)[number]

/** Whether an entry may read and write. @param state undefined for an entry without an owner. */
export function admitsEntry(state: OwnerState | undefined): boolean {
  return state === undefined || state === 'self' || state === 'validator'
}

/** An entry of the allowlist is `PEER-ID` or `PEER-ID@OWNER`. One word holds both, so that no edit, truncation or
 *  override of the list keeps the peer and loses its owner. */
export function splitEntry(entry: string): { readonly peer: PeerId; readonly owner: Owner | undefined } {
  const [peer, owner] = entry.split('@')
  return { peer: peer as PeerId, owner: owner as Owner | undefined }
}

/** An entry `PEER-ID` of the denylist denies that key, and `PEER-ID@company` also the keys that rotations link to it. */
export const companySuffix = '@company'
