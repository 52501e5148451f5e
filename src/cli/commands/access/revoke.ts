// `diseq access deny` and `remove`.
import { companySuffix, splitEntry } from '../../../state/accounts/index.ts'
import type { AccessView } from '../../../node/process/api/access-view.ts'
import { irrevocableRequestsText } from '../../../node/process/health/permissions-view.ts'
import { shellWord } from '../../format.ts'
import { requireNoSuccessor, successorText } from '../../owners.ts'
import { type Edit, requireNoFault, type Situation } from './edits.ts'
import { isInDeniedCompany, meantPeer, type Peer, peerOf, peersOf, peerText } from './peer-names.ts'

/** A proposer need not hold the node key that it lists, so it can choose an id that `deny` takes for a mistake. */
const chosenIdRemedy =
  ' (if a change request has exactly this id, add it to "denylist" in config.yaml, and deny any others again)'

export function denial(words: readonly string[], situation: Situation): Edit {
  const { view, self } = situation
  const peers = words.flatMap((word) => peersOf(word, view, 'denied'))
  const ownName = view?.validators.find(({ peerId }) => peerId === self)?.name
  const faultOf = (peer: Peer) =>
    peer.isCompany && peer.name === ownName
      ? "has the name of this node's own validator; deny it by its id"
      : typoIn(peer, view)
  requireNoFault(peers, situation, faultOf, chosenIdRemedy)
  const entries = peers.map(({ peerId, isCompany }) => peerId + (isCompany ? companySuffix : ''))
  return {
    change: (lists) => ({ ...lists, denylist: [...new Set([...lists.denylist, ...entries])] }),
    isApplied: (now) =>
      peers.every(({ peerId, isCompany }) =>
        isCompany ? isInDeniedCompany(peerId, now) : peerOf(peerId, now).reasons.includes('denylist'),
      ),
    result: () => ({
      json: { denied: peers.map(({ peerId }) => peerId) },
      lines: peers.map((peer) => `Denied ${whichKeys(peer)}${peerText(peer)}.`),
    }),
    notes: (before, after) => denialNotes(peers, before, after),
  }
}

export function removal(words: readonly string[], situation: Situation): Edit {
  const { view } = situation
  const peers = words.flatMap((word) => peersOf(word, view, 'removed'))
  const ids = peers.map(({ peerId }) => peerId)
  requireNoFault(peers, situation, (peer) => typoIn(peer, view))
  requireNoSuccessor(ids, view)
  let removed = ids
  return {
    change({ allowlist, denylist }) {
      removed = ids.filter((id) => allowlist.some((entry) => splitEntry(entry).peer === id))
      return { denylist, allowlist: allowlist.filter((entry) => !ids.includes(splitEntry(entry).peer)) }
    },
    isApplied: (now) => ids.every((id) => !peerOf(id, now).reasons.includes('allowlist')),
    result: () => ({
      json: { removed },
      lines: peers.map((peer) =>
        removed.includes(peer.peerId)
          ? `Removed ${peerText(peer)} from the allowlist.`
          : `${peerText(peer)} is not on the allowlist.`,
      ),
    }),
    notes: (_before, after) =>
      after.peers
        .filter(
          ({ peerId, reads, reasons }) =>
            ids.includes(peerId) && reads.length > 0 && !reasons.includes('validator'),
        )
        .map(
          (peer) =>
            `${peerText(peer)} still has access (${peer.reasons.join(', ')}); "diseq access deny" ends it.`,
        ),
  }
}

/** Revoking a mistyped id would leave the real peer its access. */
function typoIn({ peerId }: Peer, view: AccessView | undefined): string | undefined {
  const meant = meantPeer(peerId, view)
  return meant && `is not a known peer; did you mean ${peerText(meant)}?`
}

/** A name can stand for several keys, so the output says which is which. */
function whichKeys({ reasons }: Peer): string {
  if (reasons.includes('incoming')) return 'the incoming keys of '
  return reasons.includes('former-validator') ? 'the former keys of ' : ''
}

function denialNotes(denied: readonly Peer[], before: AccessView, after: AccessView): string[] {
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
