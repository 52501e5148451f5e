// `diseq access allow`: lifts denials, and puts peers on the allowlist.
import { isDeepStrictEqual } from 'node:util'
import { splitEntry } from '../../../state/accounts/index.ts'
import { isClosedNode } from '../../../state/home/closed.ts'
import { loadConfig } from '../../../state/home/config.ts'
import { readDenials } from '../../../state/home/denials-file.ts'
import { homePaths } from '../../../state/home/home-paths.ts'
import { withoutCompanies } from '../../../state/membership/denials.ts'
import type { AccessView } from '../../../node/process/api/access-view.ts'
import { rewrite } from '../../file-edits.ts'
import { ownerRequired, ownerText, releaseHeld } from '../../owners.ts'
import { type Edit, requireNoFault, type Situation } from './edits.ts'
import { isInDeniedCompany, meantPeer, type Peer, peerOf, peersOf, peerText } from './peer-names.ts'

export function allowance(words: readonly string[], situation: Situation): Edit {
  const { home, view, owner, isStopped } = situation
  const config = loadConfig({ home, env: {} })
  const isClosed = isClosedNode(config)
  const recorded = Object.values(readDenials(homePaths(home).denials)).flat()
  const peers = words.flatMap((word) => peersOf(word, view, 'allowed'))
  const ids = peers.map(({ peerId }) => peerId)
  const isDenied = ({ peerId, reasons }: Peer) =>
    reasons.includes('denylist') || config.denylist.includes(peerId)
  // Without an owner, the allowlist would outlast a validator's removal, and would lift an account's limits.
  const joins = (peer: Peer) => {
    const isAny = (...wanted: Peer['reasons']) => wanted.some((reason) => peer.reasons.includes(reason))
    if (owner !== undefined) return true
    if (peer.isCompany || isAny('validator', 'account') || recorded.some(isEntryOf(peer.peerId))) return false
    return !isDenied(peer) || !(isClosed || isStopped || isAny('incoming', 'former-validator'))
  }
  requireNoFault(peers, situation, (peer) =>
    owner !== undefined && isDenied(peer)
      ? 'is denied, and --of lifts no denial; allow it without --of first'
      : faultOf(peer, { owner, isClosed, joins: joins(peer) }),
  )
  const listed = peers.filter(joins).map(({ peerId }) => peerId)
  return {
    change({ allowlist, denylist }) {
      releaseRecorded(
        home,
        peers.flatMap(({ peerId, isCompany }) => (isCompany ? [] : peerId)),
      )
      releaseHeld(
        home,
        ids.map((id) => ({ kind: 'peer', id })),
      )
      return {
        allowlist: listed.reduce((list, id) => withEntry(list, id, owner), allowlist),
        denylist: withoutDenials(denylist, peers, view),
      }
    },
    isApplied: (now) =>
      peers.every(({ peerId, isCompany }) => {
        if (now.restored.some(({ id }) => id === peerId)) return false
        const { reasons, owner: shown } = peerOf(peerId, now)
        if (isCompany ? isInDeniedCompany(peerId, now) : reasons.includes('denylist')) return false
        const ownerNow = shown && (shown.state === 'self' ? 'self' : shown.peerId)
        const hasOwner = owner === undefined || owner === ownerNow || (!owner && reasons.includes('account'))
        return !listed.includes(peerId) || (reasons.includes('allowlist') && hasOwner)
      }),
    result: () => ({ json: { allowed: ids }, lines: peers.map((peer) => `Allowed ${peerText(peer)}.`) }),
    notes: (before, after) => peers.flatMap((peer) => allowNotes(peer, before, after)),
  }
}

function faultOf(
  { reasons, owner: present }: Peer,
  { owner, isClosed, joins }: Pick<Situation, 'owner'> & Record<'isClosed' | 'joins', boolean>,
): string | undefined {
  if (owner !== undefined && reasons.includes('account') && !reasons.includes('allowlist'))
    return `has an account, whose limits the allowlist would lift; use "diseq accounts set --of"`
  if (owner === undefined && present?.state === 'left' && !reasons.includes('validator'))
    return `belongs to ${present.name ?? present.peerId}, who is no longer a validator; name another owner with --of`
  if (!joins || (owner === undefined ? present : owner) !== null) return undefined
  if (isClosed) return ownerRequired
  return owner === undefined && reasons.includes('former-validator')
    ? 'is a former validator, and the allowlist would let it read and write everything; if you mean that, pass --of self'
    : undefined
}

function isEntryOf(id: string): (entry: string) => boolean {
  return (entry) => splitEntry(entry).peer === id
}

/** Without `--of`, an entry keeps its owner. */
function withEntry(allowlist: readonly string[], id: string, owner: Situation['owner']): readonly string[] {
  const entry = owner ? `${id}@${owner}` : id
  if (!allowlist.some(isEntryOf(id))) return [...allowlist, entry]
  return owner === undefined
    ? allowlist
    : [...new Set(allowlist.map((each) => (isEntryOf(id)(each) ? entry : each)))]
}

/** A name lifts its company's denial, but none by id, because such a key may be stolen. An id releases only that key, so the
 *  other keys of its company stay denied, by id. */
function withoutDenials(
  denylist: readonly string[],
  peers: readonly Peer[],
  view: AccessView | undefined,
): string[] {
  const companiesOf = (some: readonly Peer[]) =>
    (view?.deniedCompanies ?? []).filter(({ keys }) =>
      keys.some((key) => some.some(({ peerId }) => peerId === key)),
    )
  const byId = peers.filter(({ isCompany }) => !isCompany)
  const kept = companiesOf(byId).flatMap(({ keys }) => keys)
  return withoutCompanies(denylist, companiesOf(peers), kept).filter((entry) =>
    byId.every(({ peerId }) => !isEntryOf(peerId)(entry)),
  )
}

/** Takes these keys, and the records of these companies, out of what release 0.9.0 recorded with its denials. */
function releaseRecorded(home: string, ids: readonly string[]): void {
  const path = homePaths(home).denials
  const stays = (entry: string) => !ids.includes(splitEntry(entry).peer)
  const before = Object.entries(readDenials(path))
  const after = before
    .filter(([company]) => stays(company))
    .map(([company, keys]) => [company, keys.filter(stays)])
  if (!isDeepStrictEqual(before, after))
    rewrite(path, `${JSON.stringify(Object.fromEntries(after), null, 2)}\n`)
}

function allowNotes({ peerId, reasons }: Peer, before: AccessView, after: AccessView): string[] {
  const now = peerOf(peerId, after)
  const meant = meantPeer(peerId, before)
  const hasAccess = after.peers.some((each) => each.peerId === peerId && each.reads.length > 0)
  const isNewlyListed = !reasons.includes('allowlist') && now.reasons.includes('allowlist')
  return [
    meant && `${peerId} is almost the same as ${peerText(meant)}, so one of them is mistyped.`,
    !hasAccess && `${peerId} ${whyKeptOut(now)}.`,
    reasons.includes('denylist') &&
      isNewlyListed &&
      `This peer is now on the allowlist, without an owner. It can read and write until you run "diseq access remove ${peerId}".`,
  ].flatMap((note) => note || [])
}

function whyKeptOut({ owner, reasons }: Peer): string {
  if (reasons.includes('denylist')) return 'stays denied by its id, or while f + 1 voting power denies it'
  if (owner && !reasons.includes('validator'))
    return `is still refused, because its owner is ${ownerText(owner)}`
  return reasons.every((reason) => ['former-validator', 'validator', 'unconfirmed'].includes(reason))
    ? 'has no access. To put it on the allowlist, repeat the command with --of'
    : `has no access yet (${reasons.join(', ')}); "diseq status" says what this node waits for`
}
