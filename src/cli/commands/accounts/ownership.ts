// The owner of an account, by the validators that a home's files name. They can be read while its node runs.
import type { Owner } from '../../../accounts/index.ts'
import { readAccountsFile } from '../../../home/accounts-file.ts'
import { loadSettings } from '../../../home/config.ts'
import { permissioningOf } from '../../../home/guard-rules.ts'
import { peerIdOfHome } from '../../../home/keys.ts'
import { isThere, readTextFile } from '../../../home/text.ts'
import { recordConfirmed, requireNoSuccessor, resolveOwner } from '../../owners.ts'
import type { Terminal } from '../../terminal.ts'
import { storedView } from '../access/view.ts'

/** Undefined without `--of`, and null for `--of none`. @param home undefined for a file apart. @throws UsageError */
export async function ownerOf(
  word: string | undefined,
  home: string | undefined,
  terminal: Pick<Terminal, 'note'>,
): Promise<Owner | null | undefined> {
  const registryOf = async () =>
    home === undefined ? undefined : { ...(await storedView(home)), self: peerIdOfHome(home) }
  return word === undefined ? undefined : resolveOwner(word, registryOf, terminal)
}

/** @throws UsageError if the account is how the node knows a denied validator's successor. */
export async function requireRemovable(name: string, path: string, home: string): Promise<void> {
  const { owner, peers = [] } =
    (isThere(path) && readAccountsFile(readTextFile(path), path).accounts?.[name]) || {}
  // A home whose files cannot be read must not keep the operator from revoking an account.
  if (owner !== undefined && peers.length > 0)
    requireNoSuccessor(peers, await storedView(home).catch(() => undefined))
}

/** The names of the validators that own accounts, by any of their peer ids, as far as the home knows them. */
export async function ownerNames(
  entries: readonly { readonly owner?: Owner }[],
  home: string | undefined,
): Promise<ReadonlyMap<Owner, string>> {
  if (home === undefined || entries.every(({ owner = 'self' }) => owner === 'self')) return new Map()
  const sets = await setsOf(home)
  return new Map(
    [...(sets?.succession.operators ?? [])].map(([peerId, { validator, state }]) => [
      peerId,
      `${validator.name || validator.peerId}${state === 'left' ? ' (left)' : ''}`,
    ]),
  )
}

/** Returns what records that a new account without an owner is younger than every removal so far. If that fails, the node
 *  only asks for a confirmation, so the account is added regardless. */
export async function confirmation(
  home: string | undefined,
  name: string,
): Promise<(() => void) | undefined> {
  if (home === undefined || permissioningOf(loadSettings({ home, env: {} })) === 'off') return undefined
  const sets = await setsOf(home)
  return () => {
    try {
      recordConfirmed(home, [{ kind: 'account', id: name }], sets?.newest.set.number ?? 0)
    } catch {
      // The home may be read-only for a user who may edit an accounts file elsewhere.
    }
  }
}

/** Loads the storage code only when it is needed. Undefined if the home's files cannot be read. */
async function setsOf(home: string) {
  const { storedSets } = await import('../../../node/accounts/stored-access.ts')
  return storedSets(home).catch(() => undefined)
}
