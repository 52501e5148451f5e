// What an edit of the lists has left undone.
import type { AccessView } from '../../../node/api/access-view.ts'
import { irrevocableRequestsText } from '../../../node/health/permissions-view.ts'
import { shellWord } from '../../format.ts'
import { ownerText, successorText } from '../../owners.ts'
import { meantPeer, type Peer, peerOf, peerText } from './peer-names.ts'

export function denialNotes(denied: readonly Peer[], before: AccessView, after: AccessView): string[] {
  const validators = denied.filter(({ reasons }) => reasons.includes('validator'))
  const isKnown = ({ peerId, reasons }: Peer) =>
    reasons.length > 0 || [...before.peers, ...before.refusedPeers].some((peer) => peer.peerId === peerId)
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
    ...after.successors
      .filter(({ predecessor }) => denied.some(({ peerId }) => peerId === predecessor.peerId))
      .map((successor) => `Warning: ${successorText(successor)}.`),
    ...requestNotes(validators, after),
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

/** Says what a denial means for later keys, and for the open change requests. */
function requestNotes(validators: readonly Peer[], after: AccessView): string[] {
  const notes = validators.flatMap(({ name, isCompany }) =>
    isCompany || !name
      ? []
      : `This denies one key, which a rotation can replace. To expel the company, run "diseq access deny ${shellWord(name)}".`,
  )
  const irrevocable = irrevocableRequestsText(after.requests)
  if (irrevocable === undefined) return notes
  const [validator] = validators
  const supersede =
    validator === undefined
      ? 'Any other change supersedes it'
      : `Supersede it now, with "diseq validators propose --remove ${shellWord(validator.name || 'INDEX')} --publish"`
  return [...notes, `Warning: ${irrevocable}. ${supersede}.`]
}

export function allowNotes(allowed: readonly Peer[], before: AccessView, after: AccessView): string[] {
  return allowed.flatMap((peer) => {
    const { peerId } = peer
    const now = peerOf(peerId, after)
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
      ...(wasOut && !now.owner && now.reasons.includes('allowlist')
        ? [
            `Warning: this ${now.reasons.includes('former-validator') ? 'is a former validator' : 'peer is now on the allowlist, without an owner'}. It can read and write until you run "diseq access remove ${peerId}".`,
          ]
        : []),
    ]
  })
}

function whyKeptOut({ owner, reasons }: Peer): string {
  if (reasons.includes('denylist')) return 'stays denied by its id, or while f + 1 voting power denies it'
  if (owner && !reasons.includes('validator'))
    return `is still refused, because its owner is ${ownerText(owner)}`
  return reasons.every((reason) => reason === 'former-validator')
    ? 'is only released from the denial. To put it on the allowlist, repeat the command with --of'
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
