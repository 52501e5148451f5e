// `diseq access deny`, `allow` and `remove`.
import { companySuffix, type Owner, splitEntry } from '../../../accounts/index.ts'
import { ClientError } from '../../../client/index.ts'
import { isClosedNode } from '../../../home/closed.ts'
import { loadConfig } from '../../../home/config.ts'
import { homePaths } from '../../../home/home-paths.ts'
import { peerIdOfHome } from '../../../home/keys.ts'
import { withoutCompanies } from '../../../membership/denials.ts'
import type { AccessView } from '../../../node/api/access-view.ts'
import type { CommonOptions, Context } from '../../command.ts'
import { Failure, UsageError } from '../../errors.ts'
import { until } from '../../file-edits.ts'
import { formatText } from '../../format.ts'
import { requireHome } from '../../home-folder.ts'
import { isNodeRunning } from '../../node-liveness.ts'
import { ownerRequired, releaseHeld, requireNoSuccessor, resolveOwner } from '../../owners.ts'
import { editLists, type PeerLists } from '../../peer-lists.ts'
import { markCovered, uncoverKeys } from './covered-keys.ts'
import { allowNotes, denialNotes, removalNotes } from './notes.ts'
import { meantPeer, type Peer, peerOf, peersOf, peerText } from './peer-names.ts'
import { type Place, runningView, storedView } from './view.ts'

export interface EditOptions extends CommonOptions, Place {
  readonly of?: string
}

interface Intent {
  /** From `--of`; null for none. */
  readonly owner?: Owner | null | undefined
  /** The lists so far, if no node responds, so that nothing confirms the validators. */
  readonly offline?: PeerLists | undefined
  /** Whether a new entry needs an owner. */
  readonly isClosed: boolean
}

interface Edit {
  readonly description: string
  /** The key of the JSON output. */
  readonly result: 'denied' | 'allowed' | 'removed'
  readonly sentence: (peer: Peer) => string
  /** Whether the peer belongs on each list afterwards; unchanged if absent. */
  readonly placesOf: (peer: Peer, intent: Intent) => Partial<Record<keyof PeerLists, boolean>>
  /** @param before and `after` are the views around the change. */
  readonly notesOf: (peers: readonly Peer[], before: AccessView, after: AccessView) => string[]
}

export const edits = {
  deny: {
    description:
      "disconnect and refuse peers at once, with the nodes and accounts that they own; a validator's name also denies its later keys, and an id only that key",
    result: 'denied',
    sentence: (peer) => `Denied ${whichKeys(peer)}${peerText(peer)}.`,
    placesOf: () => ({ denylist: true }),
    notesOf: denialNotes,
  },
  allow: {
    description: 'take peers off the denylist, or put them on the allowlist',
    result: 'allowed',
    sentence: (peer) => `Allowed ${peerText(peer)}.`,
    // The allowlist would outlast a validator's removal, and would lift an account's limits.
    placesOf: ({ peerId, reasons, isCompany }, { owner, offline, isClosed }) =>
      owner === undefined &&
      (isCompany ||
        reasons.includes('account') ||
        ((isClosed || reasons.includes('incoming') || reasons.includes('former-validator')) &&
          reasons.includes('denylist')) ||
        (offline
          ? offline.denylist.includes(peerId) || reasons.includes('denylist')
          : reasons.includes('validator') && !reasons.includes('unconfirmed')))
        ? { denylist: false }
        : { denylist: false, allowlist: true },
    notesOf: allowNotes,
  },
  remove: {
    description: 'take peers off the allowlist',
    result: 'removed',
    sentence: (peer) => `Removed ${peerText(peer)} from the allowlist.`,
    placesOf: () => ({ allowlist: false }),
    notesOf: removalNotes,
  },
} satisfies Readonly<Record<string, Edit>>

const lists = ['allowlist', 'denylist'] as const
const offlineAllowNote =
  'Without a running node, a denied peer only leaves the denylist, and any other joins the allowlist. It stays there until "diseq access remove", even if it is removed as a validator.'
/** A proposer need not hold the node key that it lists, so it can choose an id that `deny` takes for a mistake. */
const chosenIdRemedy =
  ' (if a change request has exactly this id, add it to "denylist" in config.yaml, and deny any others again)'

export async function change(
  edit: Edit,
  words: readonly string[],
  options: EditOptions,
  { terminal }: Context,
): Promise<void> {
  const { home, json, of } = options
  requireHome(home)
  const self = peerIdOfHome(home)
  const running = await runningView(options).catch(unlessSilent)
  // Neither a stopped node nor a damaged file may keep the operator from denying a peer id.
  const filesView = () => storedView(home).catch(() => undefined)
  const view = running ?? (await filesView())
  const registryOf = async () => ({ ...(view ?? (await storedView(home))), self })
  const owner = of === undefined ? undefined : await resolveOwner(of, registryOf, terminal)
  // Only one key of a name can be allowed at a time, as another may be stolen.
  const named = words.flatMap((word) => peersOf(word, view, edit.result))
  const peers = edit === edits.allow ? markCovered(home, named) : named
  const intent = { owner, isClosed: edit === edits.allow && isClosedNode(loadConfig({ home, env: {} })) }
  requireNoFault(peers, edit === edits.deny ? chosenIdRemedy : '', (peer) =>
    peer.peerId === self ? "is this node's own peer id" : faultOf(edit, peer, view, { ...intent, self }),
  )
  if (edit === edits.remove)
    requireNoSuccessor(
      peers.map(({ peerId }) => peerId),
      view,
    )
  const wasListed = await writeLists(home, peers, edit, { ...intent, isStopped: running === undefined }, view)
  const confirmed =
    edit === edits.allow ? peers.map(({ peerId }) => ({ kind: 'peer', id: peerId }) as const) : []
  if (confirmed.length > 0) releaseHeld(home, confirmed)
  const isDone = (each: AccessView) =>
    isApplied(each, peers, edit, intent) &&
    !each.restored.some(({ id }) => confirmed.some((entry) => entry.id === id))
  const applied = running && (await appliedView(options, isDone).catch(unlessSilent))
  const done = peers.filter(
    ({ peerId, reasons }) => edit !== edits.remove || wasListed.has(peerId) || reasons.includes('allowlist'),
  )
  for (const line of json ? [jsonOf(edit, done)] : sentencesOf(edit, peers, done)) terminal.print(line)
  const after = applied ?? (await filesView())
  for (const note of view && after ? edit.notesOf(peers, view, after) : []) terminal.note(formatText(note))
  if (applied !== undefined) return
  if (running === undefined && edit === edits.allow && owner === undefined && !intent.isClosed)
    terminal.note(offlineAllowNote)
  if (running !== undefined || (await isNodeRunning(home)))
    throw new Failure(
      `${homePaths(home).config} is changed, but the node does not respond, and may still apply its old lists; check with "diseq access"`,
    )
}

/** A name can stand for several keys, so the output says which is which. */
function whichKeys({ reasons }: Peer): string {
  if (reasons.includes('incoming')) return 'the incoming keys of '
  return reasons.includes('former-validator') ? 'the former keys of ' : ''
}

/** A node that stalls, before or after the change, reads the lists when it resumes. */
function unlessSilent(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error
}

/** @throws Failure if the node responds, but does not apply the lists. */
async function appliedView(place: Place, isDone: (view: AccessView) => boolean): Promise<AccessView> {
  if (await until(async () => isDone(await runningView(place)))) return runningView(place)
  throw new Failure(
    `${homePaths(place.home).config} is changed, but the node has not applied it; a variable or flag may set the list, or other validators deny the peer`,
  )
}

function jsonOf({ result }: Edit, done: readonly Peer[]): string {
  return JSON.stringify({ [result]: done.map(({ peerId }) => peerId) })
}

function sentencesOf({ sentence }: Edit, peers: readonly Peer[], done: readonly Peer[]): string[] {
  return peers.map((peer) =>
    formatText(done.includes(peer) ? sentence(peer) : `${peerText(peer)} is not on the allowlist.`),
  )
}

/** @throws UsageError for the first peer that has a fault. */
function requireNoFault(
  peers: readonly Peer[],
  remedy: string,
  faultOfPeer: (peer: Peer) => string | undefined,
): void {
  for (const peer of peers) {
    const fault = faultOfPeer(peer)
    if (fault !== undefined)
      throw new UsageError(formatText(`nothing was changed, because ${peer.peerId} ${fault}${remedy}`))
  }
}

/** Why the edit would not do what the operator expects. */
function faultOf(
  edit: Edit,
  peer: Peer,
  view: AccessView | undefined,
  { owner, isClosed, self }: Intent & { readonly self: string },
): string | undefined {
  if (
    edit === edits.deny &&
    peer.isCompany &&
    view?.validators.some(({ name, peerId }) => name === peer.name && peerId === self)
  )
    return "has the name of this node's own validator; deny it by its id"
  if (edit !== edits.allow) {
    const meant = meantPeer(peer.peerId, view)
    return meant && `is not a known peer; did you mean ${peerText(meant)}?`
  }
  if (peer.reasons.includes('denylist') && owner !== undefined)
    return 'is denied, and --of lifts no denial; allow it without --of first'
  if (peer.reasons.includes('account') && !peer.reasons.includes('allowlist') && owner !== undefined)
    return `has an account, whose limits the allowlist would lift; use "diseq accounts set --of"`
  const isLapsed = peer.owner?.state === 'left' && !peer.reasons.includes('validator')
  if (isLapsed && owner === undefined)
    return `belongs to ${peer.owner.name ?? peer.owner.peerId}, who is no longer a validator; name another owner with --of`
  const isListed = edit.placesOf(peer, { owner, isClosed }).allowlist
  const isOwned =
    owner === undefined ? peer.owner !== null || peer.reasons.includes('validator') : owner !== null
  if (!isListed || isOwned) return undefined
  if (isClosed) return ownerRequired
  return owner === undefined && peer.reasons.includes('former-validator')
    ? 'is a former validator, and the allowlist would let it read and write everything; if you mean that, pass --of self'
    : undefined
}

/** Resolves with the peers that were on the allowlist. */
async function writeLists(
  home: string,
  peers: readonly Peer[],
  edit: Edit,
  { owner, isClosed, isStopped }: Intent & { readonly isStopped: boolean },
  view: AccessView | undefined,
): Promise<ReadonlySet<string>> {
  const wasListed = new Set<string>()
  await editLists(home, (before) => {
    let { allowlist, denylist } = before
    for (const peer of peers) {
      const places = edit.placesOf(peer, { owner, isClosed, offline: isStopped ? before : undefined })
      if (places.allowlist !== undefined) allowlist = withListed(allowlist, peer, places.allowlist, owner)
      if (places.denylist === true)
        denylist = [...denylist, peer.peerId + (peer.isCompany ? companySuffix : '')]
    }
    if (edit === edits.allow) {
      denylist = withoutDenials(denylist, peers, view)
      uncoverKeys(home, peers, view)
    }
    for (const entry of before.allowlist) wasListed.add(splitEntry(entry).peer)
    return { allowlist: [...new Set(allowlist)], denylist: [...new Set(denylist)] }
  })
  return wasListed
}

function withListed(
  allowlist: readonly string[],
  { peerId }: Peer,
  isListed: boolean,
  owner: Intent['owner'],
): readonly string[] {
  const isOwn = (entry: string) => splitEntry(entry).peer === peerId
  if (!isListed) return allowlist.filter((entry) => !isOwn(entry))
  const entry = owner ? `${peerId}@${owner}` : peerId
  if (!allowlist.some(isOwn)) return [...allowlist, entry]
  return owner === undefined ? allowlist : allowlist.map((each) => (isOwn(each) ? entry : each))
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
    byId.every(({ peerId }) => peerId !== splitEntry(entry).peer),
  )
}

function isApplied(view: AccessView, peers: readonly Peer[], edit: Edit, intent: Intent): boolean {
  const { owner } = intent
  return peers.every((peer) => {
    if (peer.isCompany && edit !== edits.remove)
      return (
        view.deniedCompanies.some(({ keys }) => keys.some((key) => key === peer.peerId)) ===
        (edit === edits.deny)
      )
    const now = peerOf(peer.peerId, view)
    const ownerNow = now.owner && (now.owner.state === 'self' ? 'self' : now.owner.peerId)
    const hasOwner =
      owner === undefined || owner === ownerNow || (owner === null && now.reasons.includes('account'))
    return (
      hasOwner && lists.every((list) => edit.placesOf(peer, intent)[list] !== !now.reasons.includes(list))
    )
  })
}
