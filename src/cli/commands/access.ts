// `diseq access`: shows who can read or write through a node, and edits its allowlist and denylist.
import type { Command } from 'commander'
import { Client, ClientError } from '../../client/index.ts'
import { homePaths } from '../../home/home-paths.ts'
import { peerIdOfHome } from '../../home/keys.ts'
import { peerIds } from '../../home/option-types.ts'
import { isThere } from '../../home/text.ts'
import type { AccessView } from '../../node/status/access-view.ts'
import { type CommonOptions, type Context, homeOption, newCommand, nodeOption } from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { until } from '../file-edits.ts'
import { requireHome } from '../home-folder.ts'
import { askNodeOfHome } from '../home-node.ts'
import { editLists, type PeerLists } from '../peer-lists.ts'
import { accessReport } from './access/report.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly node: string
}
type Peer = Pick<AccessView['peers'][number], 'name' | 'reasons'> & { readonly peerId: string }

interface Edit {
  readonly description: string
  /** The key of the JSON output. */
  readonly result: string
  readonly sentence: (who: string) => string
  /** Whether the peer belongs on each list afterwards; unchanged if absent.
   *  @param offline the lists so far, if no node responds, so that the peer's `reasons` are unknown. */
  readonly placesOf: (peer: Peer, offline?: PeerLists) => Partial<Record<keyof PeerLists, boolean>>
  /** A name stands for every key that it has had. Otherwise it must have had one, as another may be stolen. */
  readonly takesAllOfName?: true
  readonly notesOf?: (peers: readonly Peer[], view: AccessView) => string[]
  readonly offlineNote?: string
}

const edits: Readonly<Record<string, Edit>> = {
  deny: {
    description: 'disconnect and refuse peers at once, even validators',
    result: 'denied',
    sentence: (who) => `Denied ${who}.`,
    placesOf: () => ({ denylist: true }),
    takesAllOfName: true,
    notesOf: denialNotes,
  },
  allow: {
    description: 'take peers off the denylist, or put them on the allowlist',
    result: 'allowed',
    sentence: (who) => `Allowed ${who}.`,
    // The allowlist would outlast a validator's removal, and would lift an account's limits.
    placesOf: ({ peerId, reasons }, offline) =>
      offline?.denylist.includes(peerId) ||
      reasons.includes('account') ||
      (reasons.includes('validator') && !reasons.includes('unconfirmed'))
        ? { denylist: false }
        : { denylist: false, allowlist: true },
    offlineNote:
      'Without a running node, a denied peer only leaves the denylist, and any other joins the allowlist. It stays there until "diseq access remove", even if it is removed as a validator.',
  },
  remove: {
    description: 'take peers off the allowlist',
    result: 'removed',
    sentence: (who) => `Removed ${who} from the allowlist.`,
    placesOf: () => ({ allowlist: false }),
    takesAllOfName: true,
  },
}

const lists = ['allowlist', 'denylist'] as const
const timeoutMs = 10_000

export function addAccessCommand(program: Command, context: Context): void {
  const access = program
    .command('access')
    .description('show who can read or write through a node, and deny or allow peers')
  const command = (name: string, text: string) =>
    askNodeOfHome(newCommand(access, name, text, { isDefault: name === 'list' }))
      .addOption(homeOption())
      .addOption(nodeOption())
  command(
    'list',
    'list validators, peers and accounts, with their rights and last addresses (the default)',
  ).action(async (options: Options) => {
    requireHome(options.home)
    const view = await viewOf(options)
    context.terminal.print(options.json ? JSON.stringify(view) : accessReport(view))
  })
  for (const [name, edit] of Object.entries(edits))
    command(name, edit.description)
      .argument('<peers...>', 'peer ids, or names that "diseq access" shows')
      .action((words: string[], options: Options) => change(edit, words, options, context))
}

async function change(
  edit: Edit,
  words: readonly string[],
  options: Options,
  { terminal }: Context,
): Promise<void> {
  const { home, json } = options
  requireHome(home)
  const { processId, config } = homePaths(home)
  // A stopped node must not have to meet a peer before it can deny it.
  const view = await viewOf(options).catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error
    return undefined
  })
  const peers = words.flatMap((word) => peersOf(word, view, edit))
  const own = peers.find(({ peerId }) => peerId === peerIdOfHome(home))
  if (own !== undefined)
    throw new UsageError(`nothing was changed, because ${own.peerId} is this node's own peer id`)
  await writeLists(home, peers, edit, view === undefined)
  const isApplied = (now: AccessView) =>
    peers.every((peer) =>
      lists.every((list) => edit.placesOf(peer)[list] !== !peerOf(peer.peerId, now).reasons.includes(list)),
    )
  if (view !== undefined && !(await until(async () => isApplied(await viewOf(options)))))
    throw new Failure(
      `${config} is changed, but the node has not applied it; a variable or flag may set the list`,
    )
  if (json) terminal.print(JSON.stringify({ [edit.result]: peers.map(({ peerId }) => peerId) }))
  else
    for (const { name, peerId } of peers)
      terminal.print(edit.sentence(name === null ? peerId : `${name} (${peerId})`))
  if (view === undefined && edit.offlineNote !== undefined) terminal.note(edit.offlineNote)
  if (view !== undefined) for (const note of edit.notesOf?.(peers, view) ?? []) terminal.note(note)
  else if (isThere(processId))
    terminal.note('The node does not respond; check the result with "diseq access".')
}

function writeLists(
  home: string,
  peers: readonly Peer[],
  { placesOf }: Edit,
  isStopped: boolean,
): Promise<void> {
  const changed = (before: PeerLists, list: keyof PeerLists) => {
    const ids = new Set(before[list])
    for (const peer of peers) {
      const isListed = placesOf(peer, isStopped ? before : undefined)[list]
      if (isListed === true) ids.add(peer.peerId)
      if (isListed === false) ids.delete(peer.peerId)
    }
    return [...ids]
  }
  return editLists(home, (before) => ({
    allowlist: changed(before, 'allowlist'),
    denylist: changed(before, 'denylist'),
  }))
}

/** @throws ClientError if the node does not respond. */
async function viewOf({ home, node }: Options): Promise<AccessView> {
  const { peerId } = await new Client({ nodes: [node], timeoutMs, busyTimeoutMs: 0 }).status()
  if (peerId !== peerIdOfHome(home))
    throw new Failure(`${node}: the node at this address does not belong to ${home}`)
  const reply = await fetch(`${node.replace(/\/$/, '')}/v1/operator/access`, {
    signal: AbortSignal.timeout(timeoutMs),
  })
  if (reply.ok) return (await reply.json()) as AccessView
  await reply.body?.cancel()
  throw new Failure(
    reply.status === 404
      ? `${node}: this release cannot list or deny peers; upgrade the node`
      : `${node}: the node answered ${reply.status}; use the token in ${homePaths(home).token}`,
  )
}

/** @param view undefined if the node does not respond. */
function peersOf(word: string, view: AccessView | undefined, { takesAllOfName }: Edit): Peer[] {
  const read = peerIds.fromText(word)
  if ('value' in read && read.value.length > 0) return read.value.map((id) => peerOf(id, view))
  if (view === undefined) throw new UsageError(`${word}: not a peer id, and names need a running node`)
  const named = view.peers.filter(({ name }) => name === word)
  if (named.length === 0) throw new UsageError(`${word}: not a peer id, nor a peer's name in "diseq access"`)
  if (named.length === 1 || takesAllOfName) return named
  const choices = named.map(({ peerId, reasons }) => `${peerId} (${reasons.join(', ')})`)
  throw new UsageError(`${word} has several peer ids; pass those that you mean: ${choices.join(', ')}`)
}

function peerOf(id: string, view: AccessView | undefined): Peer {
  return view?.peers.find(({ peerId }) => peerId === id) ?? { peerId: id, name: null, reasons: [] }
}

function denialNotes(denied: readonly Peer[], { peers, accounts, anonymousPeers }: AccessView): string[] {
  const others = peers.filter(
    (peer) => !denied.includes(peer) && peer.reads.length > 0 && !peer.reasons.includes('validator'),
  )
  const remaining = [
    ...others.map(({ name, peerId }) => `peer ${name ?? peerId}`),
    ...accounts.map(({ name }) => `account ${name}`),
  ]
  return [
    ...denied
      .filter(({ reasons }) => reasons.includes('validator'))
      .map(
        ({ name, peerId }) =>
          `${name ?? peerId} counts as a failed validator until a change request removes it.`,
      ),
    anonymousPeers.reads.length > 0
      ? 'This node is not permissioned, so a denied peer can return under a new peer id.'
      : 'A denied peer can still read and write through any node that has not denied it.',
    ...(remaining.length === 0
      ? []
      : [
          `These still have access: ${remaining.join(', ')}. Remove any that are stolen or belong to an expelled operator.`,
        ]),
  ]
}
