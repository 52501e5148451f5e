// Warns of access that the operator of a removed validator may still have. A node does not know who owns an account or a
// listed peer, so it goes by the names of accounts, and for a day asks for a look at the allowlist.
import type { Accounts } from '../../accounts/index.ts'
import type { WarningView } from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import type { PeerId, TimeMs } from '../../types/index.ts'
import { shortList } from './permissions-view.ts'

interface Sources {
  readonly network: Pick<Network, 'peerId' | 'access' | 'guards'>
  readonly sets: Pick<ValidatorSets, 'newest' | 'members' | 'validatorPeers'>
  readonly accounts: Pick<Accounts, 'file'>
}

const reminderMs = 86_400_000

export function leftoverWarnings({ network, sets, accounts }: Sources, nowMs: TimeMs): WarningView[] {
  if (!network.guards.isPermissioned) return []
  const { validators } = sets.newest.set
  const staying = validators.filter(({ peerId }) => sets.members.has(peerId) || peerId === network.peerId)
  const present = new Set(staying.map(({ name }) => ownerOf(name)))
  const gone = validators.filter(({ name }) => !present.has(ownerOf(name)))
  if (gone.length === 0) return []
  const owners = new Set(gone.map(({ name }) => ownerOf(name)).filter((owner) => owner !== ''))
  const named = Object.keys(accounts.file?.accounts ?? {}).filter((name) => owners.has(ownerOf(name)))
  const { lastBlockTimes } = sets.validatorPeers
  const recent = gone.filter(({ peerId }) => nowMs < (lastBlockTimes.get(peerId) ?? -Infinity) + reminderMs)
  const followers = (network.access.lists.allowlist as PeerId[]).filter(
    (peer) =>
      network.access.allows(peer) &&
      !sets.members.has(peer) &&
      !validators.some(({ peerId }) => peerId === peer),
  )
  const reasons = [
    named.length > 0 && `accounts that are named after a former validator still work: ${shortList(named)}`,
    recent.length > 0 &&
      followers.length > 0 &&
      `check with "diseq access" that no peer on the allowlist belongs to former validator ${shortList(recent.map(({ name }) => name))}: ${shortList(followers)}`,
  ].filter((reason) => reason !== false)
  return reasons.length === 0 ? [] : [{ code: 'former-validator-allowed', reason: reasons.join('; ') }]
}

/** `dan` for `dan`, `dan2` and `Dan-app`, so that a rotation of keys does not count as leaving. */
function ownerOf(name: string): string {
  return /^\p{L}*/u.exec(name.toLowerCase())?.[0] ?? ''
}
