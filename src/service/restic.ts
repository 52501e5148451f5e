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
/** Counts a node's snapshots. Their dates give no order, because a clock may have been wrong. */
const numberTag = 'number='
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

interface Source {
  readonly paths: readonly string[]
  readonly peerId: string
  /** Includes those that the node had before a rotation of its keys. */
  readonly formerPeerIds: readonly string[]
}

/** @param variables BACKUP_ID is missing where the unit was copied by hand.
 *  @returns the snapshot's number, and restic's summary. @throws ServiceError */
export async function storeSnapshot(
  system: System,
  variables: Variables,
  source: Source,
): Promise<{ readonly number: number; readonly summary: string }> {
  // Removes only the stale lock of an interrupted run.
  await restic(system, variables, 'unlock')
  const number = nextNumber(await listSnapshots(system, variables), variables, source)
  const tags = [...ownTags(variables), `${peerTag}${source.peerId}`, `${numberTag}${number}`].join()
  // A new hard link changes a file's ctime, for which restic would read the whole database again.
  const args = ['backup', '--ignore-ctime', '--tag', tags, '--', ...source.paths]
  return { number, summary: await restic(system, variables, ...args) }
}

/** A copied backup.env gives two nodes one id, and each would then delete the other's snapshots. @throws ServiceError */
function nextNumber(snapshots: readonly Snapshot[], { BACKUP_ID }: Variables, source: Source): number {
  const node = BACKUP_ID || `host ${hostname()}`
  const last = latestOf(snapshots.filter((snapshot) => nodeOf(snapshot) === node))
  if (last === undefined) return 1
  if (BACKUP_ID && ![source.peerId, ...source.formerPeerIds].includes(tagValue(last, peerTag) ?? ''))
    throw new ServiceError(
      `snapshot ${describeSnapshot(last)} has this node's BACKUP_ID, but other keys; if this node's are right, delete BACKUP_ID from /etc/diseq/backup.env, and run "diseq service install"`,
    )
  return numberOf(last) + 1
}

/** Applies the retention to this node's snapshots only.
 *  @param latest the number of the snapshot that stays, whatever its date. @throws ServiceError */
export async function forgetSnapshots(system: System, variables: Variables, latest: number): Promise<void> {
  if (variables.BACKUP_FORGET === 'off') return
  const scope = variables.BACKUP_ID ? ['--group-by', ''] : ['--host', hostname()]
  const kept = [...retention, '--keep-tag', `${numberTag}${latest}`]
  const args = ['forget', '--tag', ownTags(variables).join(), ...scope, ...kept, '--prune']
  await restic(system, variables, ...args).catch(({ message }: Error) => {
    throw new ServiceError(
      `the snapshot is stored, but old ones remain (for an append-only repository, set BACKUP_FORGET=off in /etc/diseq/backup.env): ${message}`,
    )
  })
}

function ownTags({ BACKUP_ID }: Variables): string[] {
  return BACKUP_ID ? [tag, `${nodeTag}${BACKUP_ID}`] : [tag]
}

/** @throws ServiceError */
export async function listSnapshots(system: System, variables: Variables): Promise<Snapshot[]> {
  const text = await restic(system, variables, 'snapshots', '--no-lock', '--json', '--tag', tag)
  return JSON.parse(text || 'null') ?? []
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
  const latest = [...Map.groupBy(snapshots, nodeOf).values()].flatMap((own) => latestOf(own) ?? [])
  const isSuperseded = (old: Snapshot) =>
    tagValue(old, nodeTag) === undefined &&
    snapshots.some(
      (each) => each.hostname === old.hostname && nodeOf(each) !== nodeOf(old) && timeOf(each) > timeOf(old),
    )
  return latest.filter((snapshot) => !isSuperseded(snapshot))
}

function latestOf(ofOneNode: readonly Snapshot[]): Snapshot | undefined {
  return ofOneNode.toSorted((a, b) => numberOf(a) - numberOf(b) || timeOf(a) - timeOf(b)).at(-1)
}

function nodeOf(snapshot: Snapshot): string {
  return tagValue(snapshot, nodeTag) ?? `host ${snapshot.hostname}`
}

function numberOf(snapshot: Snapshot): number {
  return Number(tagValue(snapshot, numberTag)) || 0
}

function timeOf({ time }: Snapshot): number {
  return Date.parse(time)
}

function tagValue({ tags }: Snapshot, prefix: string): string | undefined {
  return tags.find((each) => each.startsWith(prefix))?.slice(prefix.length)
}
