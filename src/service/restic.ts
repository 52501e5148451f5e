// The node's snapshots in a restic repository, which other nodes may share.
import { hostname } from 'node:os'
import { outputOf, ServiceError, type System, type Variables } from './system.ts'

interface Snapshot {
  readonly id: string
  readonly time: string
  readonly hostname: string
  readonly tags: readonly string[]
}

const tag = 'diseq'
/** Names a node for life. Its peer id changes with its keys, and host names change or repeat. */
const nodeTag = 'node='
const peerTag = 'peer='
const retention = ['--keep-last', '3', '--keep-daily', '7', '--keep-weekly', '4']

export function withoutPassword(repository: string): string {
  return repository.replace(/(\/\/[^/:@]*):[^/]*@/, '$1:***@')
}

async function restic(system: System, variables: Variables, ...args: string[]): Promise<string> {
  const outcome = await system.run(['restic', ...args], variables)
  if (/wrong password/.test(outcome.err))
    throw new ServiceError(
      `${withoutPassword(variables.RESTIC_REPOSITORY ?? '')}: the repository has another password than ${variables.RESTIC_PASSWORD_FILE}; name its file with --restic-password-file`,
    )
  return outputOf({ ...outcome, err: withoutPassword(outcome.err) }, `restic ${args[0]}`)
}

/** `restic init` never overwrites a repository, and reports why one cannot be reached. @throws ServiceError */
export async function ensureRepository(system: System, variables: Variables): Promise<void> {
  await restic(system, variables, 'cat', 'config', '--no-lock').catch((error: Error) => {
    if (error.message.includes('another password')) throw error
    return restic(system, variables, 'init')
  })
}

/** @param variables BACKUP_ID is missing where the unit was copied by hand. @returns restic's summary.
 *  @throws ServiceError */
export async function storeSnapshot(
  system: System,
  variables: Variables,
  { paths, peerId }: { readonly paths: readonly string[]; readonly peerId: string },
): Promise<string> {
  // Removes only the stale lock of an interrupted run.
  await restic(system, variables, 'unlock')
  const tags = [...ownTags(variables), `${peerTag}${peerId}`].join()
  // A new hard link changes a file's ctime, for which restic would read the whole database again.
  return restic(system, variables, 'backup', '--ignore-ctime', '--tag', tags, '--', ...paths)
}

/** Applies the retention to this node's snapshots only. @throws ServiceError */
export async function forgetSnapshots(system: System, variables: Variables): Promise<void> {
  const scope = variables.BACKUP_ID ? ['--group-by', ''] : ['--host', hostname()]
  await restic(
    system,
    variables,
    'forget',
    '--tag',
    ownTags(variables).join(),
    ...scope,
    ...retention,
    '--prune',
  )
}

function ownTags({ BACKUP_ID }: Variables): string[] {
  return BACKUP_ID ? [tag, `${nodeTag}${BACKUP_ID}`] : [tag]
}

/** @throws ServiceError */
export async function listSnapshots(system: System, variables: Variables): Promise<Snapshot[]> {
  return JSON.parse(await restic(system, variables, 'snapshots', '--no-lock', '--json', '--tag', tag)) ?? []
}

/** @throws ServiceError */
export async function fetchSnapshot(
  system: System,
  variables: Variables,
  id: string,
  target: string,
): Promise<void> {
  await restic(system, variables, 'restore', id, '--target', target)
}

/** The snapshot whose id starts with `wanted`, or else the latest one if all are of one node. @throws ServiceError */
export function chooseSnapshot(snapshots: readonly Snapshot[], wanted?: string): Snapshot {
  const latest = latestOfEachNode(snapshots)
  const found =
    wanted === undefined ? latest : snapshots.filter(({ id }) => id.startsWith(wanted.toLowerCase()))
  const [only, other] = found
  if (only !== undefined && other === undefined) return only
  if (latest.length === 0)
    throw new ServiceError('the repository holds no backup of a node; check its address')
  const problem =
    wanted === undefined
      ? `the repository holds backups of ${latest.length} nodes`
      : `${wanted}: not the id of one backup`
  throw new ServiceError(`${problem}; choose with --snapshot: ${latest.map(describeSnapshot).join(', or ')}`)
}

export function describeSnapshot(snapshot: Snapshot): string {
  const peerId = tagValue(snapshot, peerTag)
  const time = `${new Date(snapshot.time).toISOString().slice(0, 16)}Z`
  return `${snapshot.id.slice(0, 8)} (host ${snapshot.hostname}, ${peerId ? `peer ${peerId}, ` : ''}${time})`
}

/** Snapshots of earlier releases have only a host name. They are superseded once that host makes a newer one. */
function latestOfEachNode(snapshots: readonly Snapshot[]): Snapshot[] {
  const latest = new Map<string, Snapshot>()
  for (const snapshot of snapshots.toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time))) {
    const host = `host ${snapshot.hostname}`
    latest.delete(host)
    latest.set(tagValue(snapshot, nodeTag) ?? host, snapshot)
  }
  return [...latest.values()]
}

function tagValue({ tags }: Snapshot, prefix: string): string | undefined {
  return tags.find((each) => each.startsWith(prefix))?.slice(prefix.length)
}
