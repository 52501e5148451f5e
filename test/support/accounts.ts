// Accounts for tests: a file for a running node, and requests with a token.
import { statSync, writeFileSync } from 'node:fs'
import { type AccountsFile, type Terms, tokenHashOf } from '../../src/state/accounts/index.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { waitFor } from './wait.ts'

export const closed = { anonymousClients: { bytesPerDay: 0 }, anonymousPeers: { bytesPerDay: 0 } } as const

export function tokenOf(name: string): string {
  return `diseq_${name.padEnd(43, '0')}`
}

/** The field of an account whose token is `tokenOf(name)`. */
export function tokensOf(name: string): { tokens: string[] } {
  return { tokens: [tokenHashOf(tokenOf(name))] }
}

export function bearerOf(name: string): { authorization: string } {
  return { authorization: `Bearer ${tokenOf(name)}` }
}

/** The text of a file with these entries. One without a quota or namespaces has to say that it is unlimited. */
function accountsJson({ anonymousClients, accounts, ...rest }: AccountsFile): string {
  const stated = (terms: Terms) => (terms.namespaces ? terms : { bytesPerDay: 'unlimited', ...terms })
  return JSON.stringify({
    ...rest,
    anonymousClients: anonymousClients && stated(anonymousClients),
    accounts:
      accounts && Object.fromEntries(Object.entries(accounts).map(([name, entry]) => [name, stated(entry)])),
  })
}

/** Resolves once the node that runs in this home has loaded the file. */
export async function setAccounts(home: string, file: AccountsFile): Promise<void> {
  const { accounts, token } = homePaths(home)
  const loadedAt = () => statSync(token, { throwIfNoEntry: false })?.mtimeMs
  const before = loadedAt()
  writeFileSync(accounts, accountsJson(file))
  await waitFor('the node has loaded its accounts', () => loadedAt() !== before)
}
