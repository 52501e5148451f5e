// `diseq access deny`, `allow` and `remove`.
import { type Owner, splitEntry } from '../../../accounts/index.ts'
import { ClientError } from '../../../client/index.ts'
import { homePaths } from '../../../home/home-paths.ts'
import { peerIdOfHome } from '../../../home/keys.ts'
import type { AccessView } from '../../../node/api/access-view.ts'
import type { CommonOptions, Context } from '../../command.ts'
import { Failure, UsageError } from '../../errors.ts'
import { until } from '../../file-edits.ts'
import { formatText } from '../../format.ts'
import { requireHome } from '../../home-folder.ts'
import { isNodeRunning } from '../../node-liveness.ts'
import { recordConfirmed, requireNoSuccessor, resolveOwner } from '../../owners.ts'
import { editLists, type PeerLists } from '../../peer-lists.ts'
import { companiesOf, coverIncomingKeys, markCovered, uncoverKeys, withAllRequests } from './incoming-keys.ts'
import { allowNotes, denialNotes, removalNotes } from './notes.ts'
import { meantPeer, type Peer, peerOf, peersOf, peerText } from './peer-names.ts'
import { type Place, requireOwners, runningView, storedView } from './view.ts'

export interface EditOptions extends CommonOptions, Place {
  readonly of?: string
}

interface Intent {
  /** From `--of`; null for none. */
  readonly owner?: Owner | null | undefined
  /** The lists so far, if no node responds, so that nothing confirms the validators. */
  readonly offline?: PeerLists | undefined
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
      'disconnect and refuse peers at once, even validators, with the nodes and accounts that they own',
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
    placesOf: ({ peerId, reasons }, { owner, offline }) =>
      owner === undefined &&
      (reasons.includes('account') ||
        (reasons.includes('incoming') && reasons.includes('denylist')) ||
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
const unreadDenialNote =
  "This home's files cannot be read, so the denial covers no incoming keys. Repeat it once the node runs."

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
  if (of !== undefined && running !== undefined) requireOwners(running, options)
  const registryOf = async () => ({ ...(view ?? (await storedView(home))), self })
  const owner = of === undefined ? undefined : await resolveOwner(of, registryOf, terminal)
  // Only one key of a name can be allowed at a time, as another may be stolen.
  const named = words.flatMap((word) => peersOf(word, view, edit !== edits.allow))
  const peers = edit === edits.allow && owner === undefined ? markCovered(home, named) : named
  if (peerOf(owner ?? '', view).reasons.includes('denylist'))
    requireNoFault(markCovered(home, named), '', ({ reasons }) =>
      reasons.includes('incoming')
        ? 'is an incoming key of a denied company; name its owner once its request has taken effect'
        : undefined,
    )
  requireNoFault(peers, edit === edits.deny ? chosenIdRemedy : '', (peer) =>
    peer.peerId === self ? "is this node's own peer id" : faultOf(edit, peer, view, owner),
  )
  if (edit === edits.remove)
    requireNoSuccessor(
      peers.map(({ peerId }) => peerId),
      view,
    )
  if (edit === edits.allow && !owner && view !== undefined)
    recordConfirmed(
      home,
      peers.map(({ peerId }) => ({ kind: 'peer', id: peerId })),
      view.setNumber,
    )
  const apply = async (known: AccessView | undefined) => {
    const wasListed = await writeLists(home, peers, edit, { owner, isStopped: running === undefined }, () => {
      if (edit === edits.allow) uncoverKeys(home, peers, known)
      if (edit === edits.deny && known !== undefined)
        peers.push(...coverIncomingKeys(home, peers, known).filter(({ peerId }) => peerId !== self))
    })
    const isDone = (each: AccessView) => isApplied(each, peers, edit, owner)
    return { wasListed, applied: running && (await appliedView(options, isDone).catch(unlessSilent)) }
  }
  const { wasListed, applied: first } = await apply(view)
  const applied = edit === edits.deny && first ? await denyLateKeys(first, peers, options, apply) : first
  const done = peers.filter(
    ({ peerId, reasons }) => edit !== edits.remove || wasListed.has(peerId) || reasons.includes('allowlist'),
  )
  for (const line of json ? [jsonOf(edit, done)] : sentencesOf(edit, peers, done)) terminal.print(line)
  const after = applied ?? (await filesView())
  for (const note of notesAbout(edit, peers, view, after)) terminal.note(formatText(note))
  if (applied !== undefined) return
  if (running === undefined && edit === edits.allow && owner === undefined) terminal.note(offlineAllowNote)
  if (running !== undefined || (await isNodeRunning(home)))
    throw new Failure(
      `${homePaths(home).config} is changed, but the node does not respond, and may still apply its old lists; check with "diseq access"`,
    )
}

/** Searches the blocks that the node has not, and denies the incoming keys in them too. That can take long during a flood, so
 *  it follows the denial itself. */
async function denyLateKeys(
  view: AccessView,
  denied: readonly Peer[],
  { node }: Place,
  deny: (view: AccessView) => Promise<{ readonly applied: AccessView | undefined }>,
): Promise<AccessView | undefined> {
  if (companiesOf(denied, view).length === 0) return view
  const complete = await withAllRequests(view, node)
  const { applied } = await deny(complete)
  return applied && { ...applied, requests: complete.requests, hasAllRequests: complete.hasAllRequests }
}

function notesAbout(edit: Edit, peers: readonly Peer[], before?: AccessView, after?: AccessView): string[] {
  if (before === undefined) return edit === edits.deny ? [unreadDenialNote] : []
  return after === undefined ? [] : edit.notesOf(peers, before, after)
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
    `${homePaths(place.home).config} is changed, but the node has not applied it; a variable or flag may set the list`,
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
  owner: Intent['owner'],
): string | undefined {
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
    return `belongs to ${peer.owner.name ?? peer.owner.peerId}, who is no longer a validator; name another owner with --of, or pass --of none`
  return undefined
}

/** Resolves with the peers that were on the allowlist. */
async function writeLists(
  home: string,
  peers: readonly Peer[],
  { placesOf }: Edit,
  { owner, isStopped }: Pick<Intent, 'owner'> & { readonly isStopped: boolean },
  whileLocked: () => void,
): Promise<ReadonlySet<string>> {
  const changed = (before: PeerLists, list: keyof PeerLists) => {
    let entries = before[list]
    for (const peer of peers) {
      const isListed = placesOf(peer, { owner, offline: isStopped ? before : undefined })[list]
      const isOwn = (entry: string) => splitEntry(entry).peer === peer.peerId
      if (isListed === false) entries = entries.filter((entry) => !isOwn(entry))
      if (isListed !== true) continue
      if (!entries.some(isOwn)) entries = [...entries, peer.peerId]
      const entry = owner ? `${peer.peerId}@${owner}` : peer.peerId
      if (owner !== undefined) entries = entries.map((each) => (isOwn(each) ? entry : each))
    }
    return [...new Set(entries)]
  }
  const wasListed = new Set<string>()
  await editLists(home, (before) => {
    whileLocked()
    for (const entry of before.allowlist) wasListed.add(splitEntry(entry).peer)
    return { allowlist: changed(before, 'allowlist'), denylist: changed(before, 'denylist') }
  })
  return wasListed
}

function isApplied(
  view: AccessView,
  peers: readonly Peer[],
  { placesOf }: Edit,
  owner: Intent['owner'],
): boolean {
  return peers.every((peer) => {
    const now = peerOf(peer.peerId, view)
    const ownerNow = now.owner && (now.owner.state === 'self' ? 'self' : now.owner.peerId)
    const hasOwner =
      owner === undefined || owner === ownerNow || (owner === null && now.reasons.includes('account'))
    return hasOwner && lists.every((list) => placesOf(peer, { owner })[list] !== !now.reasons.includes(list))
  })
}
