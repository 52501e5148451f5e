// Runs `diseq access deny`, `allow` and `remove`: checks the peers, writes the lists, and waits until the node applies them.
import type { Owner } from '../../../state/accounts/index.ts'
import { ClientError } from '../../../client/index.ts'
import { homePaths } from '../../../state/home/home-paths.ts'
import { peerIdOfHome } from '../../../state/home/keys.ts'
import type { AccessView } from '../../../node/process/api/access-view.ts'
import type { CommonOptions, Context } from '../../command.ts'
import { Failure, UsageError } from '../../errors.ts'
import { until } from '../../file-edits.ts'
import { formatText } from '../../format.ts'
import { requireHome } from '../../home-folder.ts'
import { isNodeRunning } from '../../node-liveness.ts'
import { resolveOwner } from '../../owners.ts'
import { editLists, type PeerLists } from '../../peer-lists.ts'
import type { Peer } from './peer-names.ts'
import { type Place, runningView, storedView } from './view.ts'

export interface EditOptions extends CommonOptions, Place {
  readonly of?: string
}

export interface Situation {
  readonly home: string
  readonly self: string
  /** Undefined if neither the node nor its files give one. */
  readonly view: AccessView | undefined
  readonly isStopped: boolean
  /** From `--of`; null for none. */
  readonly owner: Owner | null | undefined
}

/** What a command will do, once its arguments have passed its checks. */
export interface Edit {
  /** Called while the lists are locked. */
  change(lists: PeerLists): PeerLists
  isApplied(view: AccessView): boolean
  /** The JSON output, and the same for people. */
  result(): { readonly json: object; readonly lines: readonly string[] }
  /** What the edit has left undone. */
  notes(before: AccessView, after: AccessView): string[]
}

/** @param editOf throws UsageError if the edit would not do what the operator expects. */
export async function runEdit(
  editOf: (situation: Situation) => Edit,
  options: EditOptions,
  { terminal }: Context,
): Promise<void> {
  const { home, of } = options
  requireHome(home)
  const self = peerIdOfHome(home)
  const running = await runningView(options).catch(unlessSilent)
  // Neither a stopped node nor a damaged file may keep the operator from denying a peer id.
  const filesView = () => storedView(home).catch(() => undefined)
  const view = running ?? (await filesView())
  const registryOf = async () => ({ ...(view ?? (await storedView(home))), self })
  const owner = of === undefined ? undefined : await resolveOwner(of, registryOf, terminal)
  const edit = editOf({ home, self, view, owner, isStopped: running === undefined })
  await editLists(home, edit.change)
  const applied = running && (await appliedView(options, edit).catch(unlessSilent))
  const { json, lines } = edit.result()
  for (const line of options.json ? [JSON.stringify(json)] : lines.map(formatText)) terminal.print(line)
  const after = applied ?? (await filesView())
  for (const note of view && after ? edit.notes(view, after) : []) terminal.note(formatText(note))
  if (applied === undefined && (running !== undefined || (await isNodeRunning(home))))
    throw new Failure(
      `${homePaths(home).config} is changed, but the node does not respond, and may still apply its old lists; check with "diseq access"`,
    )
}

/** @throws UsageError for the first peer that is this node, or has a fault. */
export function requireNoFault(
  peers: readonly Peer[],
  { self }: Situation,
  faultOf: (peer: Peer) => string | undefined,
  remedy = '',
): void {
  for (const peer of peers) {
    const fault = peer.peerId === self ? "is this node's own peer id" : faultOf(peer)
    if (fault !== undefined)
      throw new UsageError(formatText(`nothing was changed, because ${peer.peerId} ${fault}${remedy}`))
  }
}

/** A node that stalls, before or after the change, reads the lists when it resumes. */
function unlessSilent(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error
}

/** @throws Failure if the node responds, but does not apply the lists. */
async function appliedView(place: Place, edit: Edit): Promise<AccessView> {
  if (await until(async () => edit.isApplied(await runningView(place)))) return runningView(place)
  throw new Failure(
    `${homePaths(place.home).config} is changed, but the node has not applied it; a variable or flag may set the list, or other validators deny the peer`,
  )
}
