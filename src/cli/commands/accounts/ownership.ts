// The owner of an account, by the validators that a home's files name. They can be read while its node runs.
import type { Owner } from '../../../state/accounts/index.ts'
import { readAccountsFile } from '../../../state/home/accounts-file.ts'
import { isClosedNode } from '../../../state/home/closed.ts'
import { peerIdOfHome } from '../../../state/home/keys.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import { UsageError } from '../../errors.ts'
import { ownerRequired, requireNoSuccessor, resolveOwner } from '../../owners.ts'
import type { Terminal } from '../../terminal.ts'
import { storedView } from '../access/view.ts'
import type { Target } from './file-edit.ts'

/** Null for no owner. @throws UsageError */
export async function ownerOf(
  name: string,
  word: string | undefined,
  target: Target,
  terminal: Pick<Terminal, 'note'>,
): Promise<Owner | null> {
  const registryOf = async () =>
    target.kind === 'apart'
      ? undefined
      : { ...(await storedView(target.home)), self: peerIdOfHome(target.home) }
  const owner = word === undefined ? null : await resolveOwner(word, registryOf, terminal)
  if (owner === null && target.kind === 'of-home' && isClosedNode(target.settings.config))
    throw new UsageError(`nothing was changed, because ${name} ${ownerRequired}`)
  return owner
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
  // Loads the storage code only when it is needed.
  const { storedSets } = await import('../../../node/process/accounts/stored-access.ts')
  const sets = await storedSets(home).catch(() => undefined)
  return new Map(
    [...(sets?.succession.operators ?? [])].map(([peerId, { validator, state }]) => [
      peerId,
      `${validator.name || validator.peerId}${state === 'left' ? ' (left)' : ''}`,
    ]),
  )
}
