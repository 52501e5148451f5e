// Accounts: who may read and write through this node, and how much (docs/run/accounts.md). They are local policy: nodes
// need not agree on them, and they never apply to a vote or to a batch that a validator has listed.
export type { Account, Admission, Denial, QuotaRefusal, Write } from './account.ts'
export { messagesPerDayOf } from './account.ts'
export { Accounts, homeAccount } from './accounts.ts'
export type { Caller, TokenUse } from './caller.ts'
export { admitsEntry, companySuffix, type Owner, type OwnerState, ownerStates, splitEntry } from './owners.ts'
export type { QuotaState } from './quota.ts'
export {
  type AccountEntry,
  type AccountsFile,
  anonymousGrants,
  billedPatterns,
  covers,
  grants,
  loopholesOf,
  type Need,
  restrictsReading,
  type Terms,
} from './terms.ts'
export { newToken, tokenHashOf, tokenPrefix } from './tokens.ts'
