// Names the client whose share of the read budget a request uses.
import type { Caller } from '../../../state/accounts/index.ts'
import { subscriberOf } from '../rate-limit.ts'

/** The account, whichever of its tokens is used, or else the address. */
export function clientOf({ account }: Caller, address: string): string {
  return account?.isAnonymous === false ? `account ${account.name}` : subscriberOf(address)
}
