// What an edit of the lists has left undone.
import type { AccessView } from '../../../node/api/access-view.ts'
import { irrevocableRequestsText } from '../../../node/health/permissions-view.ts'
import { shellWord } from '../../format.ts'
import { ownerText, successorText } from '../../owners.ts'
import { companiesOf, incomingKeysOf } from './incoming-keys.ts'
import { meantPeer, type Peer, peerOf, peerText } from './peer-names.ts'

export function denialNotes(denied: readonly Peer[], before: AccessView, after: AccessView): string[] {
  const validators = denied.filter(({ reasons }) => reasons.includes('validator'))
  const isKnown = ({ peerId, reasons }: Peer) =>
    reasons.length > 0 || [...before.peers, ...before.refusedPeers].some((peer) => peer.peerId === peerId)
  const rotated = validators.filter(({ name }) =>
    denied.some((other) => other.name === name && other.reasons.includes('former-validator')),
  )
  const ended = entriesOf(after, denied).filter(({ owner }) => owner?.state === 'denied')
  const remaining = entriesOf(after, denied).filter(({ owner, hasAccess }) => !owner && hasAccess)
  const listOf = (entries: readonly { readonly text: string }[]) => entries.map(({ text }) => text).join(', ')
  return [
    ...denied
      .filter((peer) => !isKnown(peer))
      .map(({ peerId }) => `This node did not know ${peerId}; check that the id is right.`),
    ...validators.map(
      ({ name, peerId }) =>
        `${name ?? peerId} counts as a failed validator until a change request removes it.`,
    ),
    ...rotated.map(
      ({ name, peerId }) =>
        `This includes the present keys of ${name}. If you meant only the earlier ones, run "diseq access allow ${peerId}".`,
    ),
    ...after.successors
      .filter(({ predecessor }) => denied.some(({ peerId }) => peerId === predecessor.peerId))
      .map((successor) => `Warning: ${successorText(successor)}.`),
    ...requestNotes(denied, before, after),
    after.anonymousPeers.reads.length > 0
      ? 'This node is not permissioned, so a denied peer can return under a new peer id.'
      : 'A denied peer can still read and write through any node that has not denied it.',
    ...(ended.length === 0 ? [] : [`These are refused with their owner: ${listOf(ended)}.`]),
    ...(remaining.length === 0
      ? []
      : [
          `These still have access: ${listOf(remaining)}. Remove any that are stolen or belong to an expelled operator.`,
        ]),
  ]
}

/** Says what a denial means for the open change requests. */
function requestNotes(denied: readonly Peer[], before: AccessView, after: AccessView): string[] {
  const validator = denied.find(({ reasons }) => reasons.includes('validator'))
  const incoming = denied.flatMap(({ peerId, reasons }) => (reasons.includes('incoming') ? peerId : []))
  // Includes the keys that this node spares for now, because a node that does not know the request would never deny them.
  const signed = after.requests.filter(({ mayHaveQuorum }) => mayHaveQuorum)
  const keys = [
    ...new Set([...incoming, ...incomingKeysOf(denied, before, signed).map(({ peerId }) => peerId)]),
  ]
  const undo = keys.map((id) => `"diseq access allow ${id}"`).join(' or ')
  const irrevocable = irrevocableRequestsText(after.requests, (request) =>
    [...denied, ...incomingKeysOf(denied, before, [request])].map(({ peerId }) => peerId),
  )
  const supersede =
    validator === undefined
      ? 'Any other change supersedes it'
      : `Supersede it now, with "diseq validators propose --remove ${shellWord(validator.name || 'INDEX')} --publish", or with a request that replaces those keys by others`
  const notes = []
  if (irrevocable !== undefined)
    notes.push(`Warning: ${irrevocable}. ${supersede}. If it takes effect first, its keys stay denied.`)
  if (companiesOf(denied, before).length === 0) return notes
  if (keys.length > 0)
    notes.push(
      `A node that runs release 0.8.0, does not know the request, or denies the company after it takes effect, needs "diseq access deny ${keys.join(' ')}". If you want the request to take effect, because it replaces a stolen key or brings in another company, run ${undo} on every node that has denied it. If a key is that of another company's node, supersede the request before you allow it.`,
    )
  if (incomingKeysOf(denied, before, after.requests).some(({ peerId }) => !incoming.includes(peerId)))
    notes.push(
      'Open requests have further incoming keys for it, which this node denies if such a request takes effect; "diseq validators requests" lists them.',
    )
  if (!before.hasAllRequests && !after.hasAllRequests)
    notes.push(
      'This node may not know every open change request. Once it has caught up, check that "diseq access" shows the same denied peers as at another node.',
    )
  return notes
}

export function allowNotes(allowed: readonly Peer[], before: AccessView, after: AccessView): string[] {
  return allowed.flatMap((peer) => {
    const { peerId, name } = peer
    const now = peerOf(peerId, after)
    const stillDenied = after.peers.filter(
      (each) =>
        name && each.name === name && each.reasons.includes('incoming') && each.reasons.includes('denylist'),
    )
    const meant = meantPeer(peerId, before)
    const hasAccess = after.peers.some((each) => each.peerId === peerId && each.reads.length > 0)
    // Released programs rely on `allow` to list a denied peer that no denial is known to cover.
    const wasOut =
      now.reasons.includes('former-validator') ||
      (peer.reasons.includes('denylist') && !peer.reasons.includes('allowlist'))
    return [
      ...(meant === undefined
        ? []
        : [`${peerId} is almost the same as ${peerText(meant)}, so one of them is mistyped.`]),
      ...(hasAccess ? [] : [`${peerId} ${whyKeptOut(now)}.`]),
      ...stillDenied.map(
        (key) => `The incoming keys of ${name} stay denied until you run "diseq access allow ${key.peerId}".`,
      ),
      ...(wasOut && !now.owner && now.reasons.includes('allowlist')
        ? [
            `Warning: this ${now.reasons.includes('former-validator') ? 'is a former validator' : 'peer is now on the allowlist, without an owner'}. It can read and write until you run "diseq access remove ${peerId}".`,
          ]
        : []),
    ]
  })
}

function whyKeptOut({ owner, reasons }: Peer): string {
  if (owner && !reasons.includes('validator'))
    return `is still refused, because its owner is ${ownerText(owner)}`
  return reasons.every((reason) => reason === 'former-validator')
    ? 'is only released from the denial. To put it on the allowlist, repeat the command'
    : `has no access yet (${reasons.join(', ')}); "diseq status" says what this node waits for`
}

export function removalNotes(removed: readonly Peer[], _before: AccessView, after: AccessView): string[] {
  const isRemoved = (id: string) => removed.some(({ peerId }) => peerId === id)
  return after.peers
    .filter(({ peerId, reads }) => reads.length > 0 && isRemoved(peerId))
    .filter(({ reasons }) => !reasons.includes('validator'))
    .map(
      (peer) =>
        `${peerText(peer)} still has access (${peer.reasons.join(', ')}); "diseq access deny" ends it.`,
    )
}

/** Lists every account, and every peer but the validators. It leaves out the former keys of other validators, such as those
 *  from before a rotation, because their access ends by itself within ten minutes. */
function entriesOf({ peers, accounts }: AccessView, denied: readonly Peer[]) {
  return [
    ...peers
      .filter(({ reasons }) => !reasons.includes('validator'))
      .filter(
        ({ reasons, name }) =>
          reasons.join() !== 'former-validator' || denied.some((peer) => peer.name === name),
      )
      .map((peer) => ({
        text: `peer ${peerText(peer)}`,
        owner: peer.owner,
        hasAccess: peer.reads.length > 0,
      })),
    ...accounts.map(({ name, owner }) => ({ text: `account ${name}`, owner, hasAccess: true })),
  ]
}
