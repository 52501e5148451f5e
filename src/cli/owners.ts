// What `diseq access` and `diseq accounts` share: the option `--of`, and the release of a backup's entries.
import { Option } from 'commander'
import type { Owner } from '../state/accounts/index.ts'
import { heldAccessText, readHeldAccess } from '../state/home/held-access.ts'
import { homePaths } from '../state/home/home-paths.ts'
import { peerIds } from '../state/home/option-types.ts'
import { suggestion } from '../util/spelling.ts'
import { isThere, plainValue } from '../state/home/text.ts'
import { nameText } from '../state/membership/names.ts'
import type { AccessView, EntryView, OwnerView } from '../node/process/api/access-view.ts'
import type { PeerId } from '../core/types/index.ts'
import { UsageError } from './errors.ts'
import { rewrite } from './file-edits.ts'
import type { Terminal } from './terminal.ts'

/** What a home's node knows about validators. */
interface Registry extends Pick<AccessView, 'validators' | 'peers'> {
  readonly self: PeerId
}

export function ownerOption(): Option {
  const text =
    "its owner: a validator's name or peer id, with whose removal or denial it ends; or self; or none, unless the node is closed"
  return new Option('--of <validator>', text).argParser((word) => plainValue(word).normalize('NFC'))
}

/** Why a closed node takes no entry without an owner. */
export const ownerRequired =
  'needs an owner, because this node is closed; pass --of with the name of the validator whose company uses it, or --of self'

/** Binds a name to a key, so that a later validator of that name does not inherit the entry. Null stands for no owner.
 *  @param registryOf gives undefined without a home. @throws UsageError */
export async function resolveOwner(
  word: string,
  registryOf: () => Promise<Registry | undefined>,
  terminal: Pick<Terminal, 'note'>,
): Promise<Owner | null> {
  if (/^(self|none)$/i.test(word)) {
    // These words must work on a home whose files cannot be read, too.
    const known = await registryOf().catch(() => undefined)
    const namesake = known?.validators.find(({ name }) => name === word)
    if (namesake === undefined) return word.toLowerCase() === 'self' ? 'self' : null
    throw new UsageError(
      `--of ${word}: a validator has this name; pass its peer id, ${namesake.peerId}, or write the keyword in other capitals`,
    )
  }
  const read = peerIds.fromText(word)
  const id = 'value' in read && read.value.length === 1 ? (read.value[0] as PeerId) : undefined
  const registry = await registryOf()
  if (registry === undefined) {
    if (id !== undefined) return id
    throw new UsageError(`--of ${word}: names need a node's home; pass self, or the validator's peer id`)
  }
  const { validators, peers, self } = registry
  const isMeant = ({ name, peerId }: { readonly name: string | null; readonly peerId: PeerId }) =>
    id === undefined ? word !== '' && name === word : peerId === id
  const [owner, ...others] = validators.filter(isMeant).map(({ peerId }) => peerId)
  if (others.length > 0)
    throw new UsageError(
      `--of ${word}: several validators have this name; pass one of ${[owner, ...others].join(', ')}`,
    )
  if ((owner ?? id) === self) return 'self'
  if (owner !== undefined) return owner
  if (peers.some((peer) => isMeant(peer) && peer.reasons.includes('former-validator')))
    throw new UsageError(`--of ${word}: no longer a validator`)
  const known = validators.map(({ name }) => name)
  if (id === undefined)
    throw new UsageError(`--of ${word}: this node knows no validator of this name${suggestion(word, known)}`)
  terminal.note(`This node knows no validator ${id}, so the entry admits nobody until it does.`)
  return id
}

/** Such as `dan`, `dan (left)` or `self`. */
export function ownerText({ name, peerId, state }: OwnerView): string {
  if (state === 'self') return name === null ? state : `${name} (self)`
  return `${name ?? peerId}${state === 'validator' ? '' : ` (${state})`}`
}

/** Lets the node admit these entries of a restored backup, or all of them. */
export function releaseHeld(home: string, entries: readonly EntryView[] | 'all'): void {
  const path = homePaths(home).heldAccess
  if (!isThere(path)) return
  const stays = (key: string) => entries !== 'all' && entries.every(({ kind, id }) => key !== `${kind} ${id}`)
  rewrite(
    path,
    heldAccessText(Object.fromEntries(Object.entries(readHeldAccess(path)).filter(([key]) => stays(key)))),
  )
}

/** A node recognizes some successors only by the owner of their entry or account. @throws UsageError if removing the entry of
 *  these peers would hide one. */
export function requireNoSuccessor(ids: readonly string[], view: AccessView | undefined): void {
  const successor = view?.successors.find(
    ({ peerId }) =>
      ids.includes(peerId) && view.peers.some((peer) => peer.peerId === peerId && peer.owner !== null),
  )
  if (successor !== undefined)
    throw new UsageError(
      `nothing was changed, because ${successorText(successor)}, or else first pass --of self for its entry`,
    )
}

/** Only the operator knows whether a successor replaces a stolen key or belongs to an expelled company. */
export function successorText({ name, peerId, predecessor }: AccessView['successors'][number]): string {
  return `validator ${nameText(name)} is not denied, and succeeds the denied ${nameText(predecessor.name)}; if it belongs to an expelled company, run "diseq access deny ${peerId}"`
}
