// Which node each snapshot in a repository belongs to, which one a restore takes, and which ones may be removed.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { contentsName } from '../../state/home/backup/contents.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import { peerIdOfHome } from '../../state/home/keys.ts'
import { type Repository, RepositoryLocked } from './restic.ts'
import { inPrivateDirectory, ServiceError } from './system.ts'

export interface Snapshot {
  readonly id: string
  readonly time: string
  readonly hostname: string
  readonly tags: readonly string[]
  /** The paths that restic was told to back up. */
  readonly paths?: readonly string[]
  /** Set by `restic copy`, and indistinguishably by `tag` and `repair`: the id of the snapshot that this one was made from. */
  readonly original?: string
}

/** The node whose job is running. */
interface BackupSource {
  /** BACKUP_ID, which is missing where the unit was copied by hand. */
  readonly id: string | undefined
  readonly peerId: string
  /** Includes those that the node had before a rotation of its keys. */
  readonly formerPeerIds: readonly string[]
}

const tag = 'diseq'
/** The tag for BACKUP_ID, which names a node for life. A peer id changes with the node's keys, and host names change or
 *  repeat. */
const nodeTag = 'node='
const peerTag = 'peer='
/** Counts a node's snapshots. Their dates give no order, because a clock may have been wrong. */
const numberTag = 'number='
/** The last snapshot may lack blocks of an earlier one, as after the loss of the database's disk with the local copy. */
const heightTag = 'height='
const retention = ['--keep-last', '3', '--keep-daily', '7', '--keep-weekly', '4']

/** Omits unreadable snapshots. The job's `restic check` fails on those before anything is removed. */
export async function listSnapshots(repository: Repository): Promise<Snapshot[]> {
  return JSON.parse((await repository.read(['snapshots', '--json', '--tag', tag])) || 'null') ?? []
}

/** The snapshot that a restore takes. `restic snapshots` skips an unreadable one and succeeds, so the latest of the rest
 *  may be outdated or another node's. @param wanted the start of an id.
 *  @returns also whether it is certainly its node's last snapshot. @throws ServiceError */
export async function snapshotToRestore(
  repository: Repository,
  wanted?: string,
): Promise<{ readonly snapshot: Snapshot; readonly isLast: boolean }> {
  const ids = await repository.snapshotIds()
  const all: Snapshot[] = JSON.parse((await repository.read(['snapshots', '--json'])) || 'null') ?? []
  // restic omits `tags` if there are none.
  const listed = all.filter(({ tags = [] }) => tags.includes(tag))
  const candidates: Snapshot[] = []
  // A damaged old snapshot must not prevent the restore of a later one.
  for (const each of listed)
    candidates.push(wanted === undefined ? await backfillTags(repository, each).catch(() => each) : each)
  const unreadable = ids.find(
    (id) => id.startsWith(wanted?.toLowerCase() ?? '') && !all.some((each) => each.id === id),
  )
  const latest = latestOfEachNode(candidates)
  if (unreadable === undefined) {
    const snapshot = chooseSnapshot(candidates, wanted)
    // What looks like another node's snapshot may be this one's, under a new BACKUP_ID or from another release.
    const isLast = latest.every((each) => each === snapshot) && !possiblyLater(snapshot, candidates)
    return { snapshot, isLast: isLast && all.length >= ids.length }
  }
  const others = latest.map(describeSnapshot).join(', or ')
  throw new ServiceError(
    `snapshot ${unreadable.slice(0, 8)} cannot be read, and may be this node's latest; ${others ? `repair the repository, or choose another with --snapshot: ${others}` : 'the repository holds no other backup'}`,
  )
}

/** Whether restic was told to back up this path of a snapshot, and did not merely find it inside another. restic lists
 *  a relative path as an absolute one, but stores it as given. */
export function isRootOf({ paths = [] }: Snapshot, path: string): boolean {
  return paths.some((each) => each.endsWith(path))
}

/** This node's snapshots, from the last to the first. A repository serves one node, because each could read the other's
 *  keys. Nodes that an earlier release has let share one go on using it.
 *  @throws ServiceError if the repository is another node's, or if a copied backup.env has given two nodes one id. */
export function snapshotsOf(source: BackupSource, all: readonly Snapshot[]): Snapshot[] {
  const named = all.filter((each) => nodeOf(each) === ownTagOf(source))
  const own = lastFirst(
    named.length > 0 ? named : all.filter((each) => tagValue(each, peerTag) === source.peerId),
  )
  const other = own[0] ?? all.find((each) => isOfAnotherNode(each, source))
  if (other !== undefined && isOfAnotherNode(other, source))
    throw new ServiceError(
      `the repository belongs to a node with other keys, which made snapshot ${describeSnapshot(other)}; if this node's keys are right, give it its own with "diseq service install --restic-repository REPOSITORY"`,
    )
  return own
}

/** @param height the backup's last block.
 *  @returns the new snapshot as the repository lists it, and restic's summary. @throws ServiceError */
export async function storeSnapshot(
  repository: Repository,
  source: BackupSource,
  {
    paths,
    height,
    last,
  }: { readonly paths: readonly string[]; readonly height: number; readonly last: Snapshot | undefined },
): Promise<{ readonly snapshot: Snapshot; readonly all: readonly Snapshot[]; readonly summary: string }> {
  const number = (last === undefined ? 0 : numberOf(last)) + 1
  const names = new Set([tag, ownTagOf(source), peerTag + source.peerId])
  const tags = [...names, heightTag + height, numberTag + number]
  // A new hard link changes a file's ctime, for which restic would read the whole database again.
  const summary = await repository.write(['backup', '--ignore-ctime', '--tag', tags.join(), '--', ...paths])
  const all = await listSnapshots(repository)
  const snapshot = all.find((each) => nodeOf(each) === ownTagOf(source) && numberOf(each) === number)
  if (snapshot === undefined)
    throw new ServiceError('restic reported success, but the repository has no new snapshot')
  return { snapshot, all, summary }
}

/** Applies the retention to this node's snapshots. Only a lock keeps `prune` from deleting the data of another node's
 *  upload, and another restic may remove that lock, so nothing is removed from a shared repository.
 *  @param verified the snapshot that stays, whatever its date.
 *  @returns why nothing was removed, if that is no failure. @throws ServiceError */
export async function removeOldSnapshots(
  repository: Repository,
  source: BackupSource,
  { verified, all }: { readonly verified: Snapshot; readonly all: readonly Snapshot[] },
): Promise<string | undefined> {
  const other = all.find((snapshot) => isOfAnotherNode(snapshot, source))
  if (other !== undefined)
    return `no snapshot is removed, because another node shares the repository, with snapshot ${describeSnapshot(other)}; give each node its own with "diseq service install --restic-repository REPOSITORY"`
  const candidates: Snapshot[] = []
  for (const each of all)
    candidates.push(nodeOf(each) === nodeOf(verified) ? await backfillTags(repository, each) : each)
  const longer = withLaterBlocks(verified, candidates)
  if (longer !== undefined)
    return `no snapshot is removed, because snapshot ${describeSnapshot(longer)} has later blocks than this node`
  const scope = ['--tag', `${tag},${ownTagOf(source)}`, '--group-by', '']
  const kept = [...retention, '--keep-tag', numberTag + numberOf(verified)]
  let undone = 'no snapshot was removed'
  try {
    const report = await repository.write(['forget', ...scope, ...kept, '--json'])
    const [group] = JSON.parse(/^\[\{.*/m.exec(report)?.[0] ?? '[]')
    if (!group?.remove?.length) return undefined
    // restic 0.18 succeeds even if it cannot delete a snapshot, and `forget --prune` then deletes that snapshot's data.
    // The snapshots are counted, because older versions report no ids.
    const left = (await listSnapshots(repository)).filter(({ tags }) => tags.includes(ownTagOf(source)))
    if (left.length > group.keep.length)
      throw new ServiceError('restic forget reported success, but the repository still lists them')
    undone = "the removed snapshots' data was not pruned"
    await repository.write(['prune'])
    return undefined
  } catch (error) {
    if (error instanceof RepositoryLocked) return `${undone}, because ${error.message}`
    throw new ServiceError(
      `the snapshot is stored, but old ones remain (for an append-only repository, set BACKUP_FORGET=off in /etc/diseq/backup.env): ${(error as Error).message}`,
    )
  }
}

/** The same node's snapshot with the most blocks, if it has more than this one. */
function withLaterBlocks(snapshot: Snapshot, all: readonly Snapshot[]): Snapshot | undefined {
  const heightOf = (each: Snapshot) => Number(tagValue(each, heightTag))
  // A node may gain or lose its BACKUP_ID. Every snapshot with a height has a peer id.
  const isOfSameNode = (each: Snapshot) =>
    nodeOf(each) === nodeOf(snapshot) || tagValue(each, peerTag) === tagValue(snapshot, peerTag)
  return all
    .filter((each) => isOfSameNode(each) && heightOf(each) > heightOf(snapshot))
    .sort((a, b) => heightOf(a) - heightOf(b) || numberOf(a) - numberOf(b))
    .at(-1)
}

/** The same node's snapshot with the latest date, if that is later than this one's and either is a copy. Each repository
 *  numbers its snapshots from 1, so a copy's number counts only if the dates agree. */
function possiblyLater(snapshot: Snapshot, all: readonly Snapshot[]): Snapshot | undefined {
  return all
    .filter((each) => nodeOf(each) === nodeOf(snapshot) && timeOf(each) > timeOf(snapshot))
    .filter((each) => (each.original ?? snapshot.original) !== undefined)
    .sort((a, b) => timeOf(a) - timeOf(b))
    .at(-1)
}

/** Whether a snapshot's tags show that another node made it. A snapshot of 0.7.0 names no node, so it does not count.
 *  Nor does one with another BACKUP_ID but this node's peer id, because a node may get a new BACKUP_ID. One with this
 *  node's BACKUP_ID but other keys does count, because a copied backup.env gives two nodes one id. */
function isOfAnotherNode(snapshot: Snapshot, source: BackupSource): boolean {
  const [id, peerId] = [tagValue(snapshot, nodeTag), tagValue(snapshot, peerTag)]
  if (id !== undefined && id !== source.id) return peerId !== source.peerId
  return peerId !== undefined && !hasKeysOf(source, snapshot)
}

function hasKeysOf({ peerId, formerPeerIds }: BackupSource, snapshot: Snapshot): boolean {
  return [peerId, ...formerPeerIds].includes(tagValue(snapshot, peerTag) ?? '')
}

/** Adds the tags that earlier releases did not set, by reading the snapshot's files: the height up to 0.8.0, and in 0.7.0
 *  also the peer id, because a host name does not identify a node. @throws ServiceError */
async function backfillTags(repository: Repository, snapshot: Snapshot): Promise<Snapshot> {
  if (tagValue(snapshot, heightTag) !== undefined) return snapshot
  const paths: string[] = []
  await repository.read(['ls', snapshot.id], (line) => {
    if (line.endsWith(`/${contentsName}`) && isRootOf(snapshot, dirname(line))) paths.push(dirname(line))
  })
  const [backup, other] = paths
  if (backup === undefined || other !== undefined) return snapshot
  const read = (path: string) => repository.read(['dump', snapshot.id, path])
  const { database } = JSON.parse(await read(join(backup, contentsName)))
  const tags = [...snapshot.tags, heightTag + (database?.height ?? 0)]
  if ([nodeTag, peerTag].every((prefix) => tagValue(snapshot, prefix) === undefined))
    tags.push(peerTag + (await peerIdOfSeed(await read(join(backup, 'keys/node.seed')))))
  return { ...snapshot, tags }
}

function peerIdOfSeed(seed: string): Promise<string> {
  return inPrivateDirectory(async (home) => {
    const { nodeSeed } = homePaths(home)
    mkdirSync(dirname(nodeSeed))
    writeFileSync(nodeSeed, seed)
    return peerIdOfHome(home)
  })
}

/** The snapshot whose id starts with `wanted`, or else the latest one, if all are of one node and none may be later.
 *  @throws ServiceError */
export function chooseSnapshot(snapshots: readonly Snapshot[], wanted?: string): Snapshot {
  const latest = latestOfEachNode(snapshots)
  const found =
    wanted === undefined ? latest : snapshots.filter(({ id }) => id.startsWith(wanted.toLowerCase()))
  const [only, other] = found
  if (only !== undefined && other === undefined) {
    const later = possiblyLater(only, snapshots)
    const rival = later ?? withLaterBlocks(only, snapshots)
    if (wanted !== undefined || rival === undefined) return only
    const doubt = later
      ? 'the order of the snapshots is in doubt, because some were copied, tagged or repaired'
      : "the node's last snapshot lacks blocks of an earlier one"
    throw new ServiceError(
      `${doubt}; choose with --snapshot: ${describeSnapshot(only)}, or ${describeSnapshot(rival)}`,
    )
  }
  if (latest.length === 0)
    throw new ServiceError('the repository holds no backup of a node; check its address')
  const problem =
    wanted === undefined
      ? `the repository holds backups of ${latest.length} nodes`
      : `${wanted}: not the id of one backup`
  const choices = latest.flatMap((each) =>
    [each, possiblyLater(each, snapshots) ?? withLaterBlocks(each, snapshots) ?? []].flat(),
  )
  throw new ServiceError(`${problem}; choose with --snapshot: ${choices.map(describeSnapshot).join(', or ')}`)
}

export function describeSnapshot(snapshot: Snapshot): string {
  const peerId = tagValue(snapshot, peerTag)
  const time = `${new Date(snapshot.time).toISOString().slice(0, 16)}Z`
  const height = tagValue(snapshot, heightTag)
  return `${snapshot.id.slice(0, 8)} (host ${snapshot.hostname}, ${peerId ? `peer ${peerId}, ` : ''}${height ? `block ${height}, ` : ''}${time})`
}

/** Snapshots without a node tag are superseded by a later one that has such a tag and the same peer id. */
function latestOfEachNode(snapshots: readonly Snapshot[]): Snapshot[] {
  const latest = [...Map.groupBy(snapshots, nodeOf).values()].flatMap((own) => lastFirst(own).slice(0, 1))
  const isSuperseded = (old: Snapshot) =>
    snapshots.some(
      (each) => each.tags.includes(nodeOf(old)) && nodeOf(each) !== nodeOf(old) && timeOf(each) > timeOf(old),
    )
  return latest.filter((snapshot) => !isSuperseded(snapshot))
}

function lastFirst(ofOneNode: readonly Snapshot[]): Snapshot[] {
  return ofOneNode.toSorted((a, b) => numberOf(a) - numberOf(b) || timeOf(a) - timeOf(b)).reverse()
}

/** The tag that `nodeOf` returns for this node's snapshots. */
function ownTagOf({ id, peerId }: BackupSource): string {
  return id === undefined ? peerTag + peerId : nodeTag + id
}

/** The most reliable name that a snapshot has for its node. */
function nodeOf({ tags, hostname }: Snapshot): string {
  const tagWith = (prefix: string) => tags.find((each) => each.startsWith(prefix))
  return tagWith(nodeTag) ?? tagWith(peerTag) ?? `host ${hostname}`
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
