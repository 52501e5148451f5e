// Gathers the inputs for the network health summary and the node's alarms.
import type {
  DelaysView,
  HealthView,
  MemoryView,
  Readiness,
  SigningView,
  WarningView,
} from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { ValidatorIndex } from '../../../core/types/index.ts'
import { type Alarm, alarmsOf, attesterProblem } from './alarms.ts'
import { awaitedOf, healthOf } from './health.ts'
import type { BackupWatch } from './backup-watch.ts'
import type { Disks } from './disk-forecast.ts'
import type { HeightLog } from './height-log.ts'
import type { Presence } from './presence.ts'

export interface HealthSources {
  readonly replica: ChainReplica
  readonly network: Network
  readonly presence: Pick<Presence, 'offlineMs' | 'contactOf' | 'stuckAt'>
  readonly heights: Pick<HeightLog, 'timesToFinal'>
  readonly disk: Pick<Disks, 'forecast'>
  readonly backups?: Pick<BackupWatch, 'view'>
  readonly poolMaxBytes: number
  readonly startedAt: number
  /** Damaged parts of the database. */
  readonly unrepaired: () => readonly string[]
}

/** Status already computed for this node and the validators. */
export interface Findings {
  readonly readiness: Readiness
  readonly signing: SigningView
  readonly warnings: readonly WarningView[]
  readonly memory: MemoryView
  readonly slow: readonly (readonly [ValidatorIndex, DelaysView])[]
  readonly signingOf: (validator: ValidatorIndex) => SigningView
}

export function healthAt(sources: HealthSources, findings: Findings): HealthView {
  const { replica, network, presence, heights } = sources
  const { height, time } = replica.head.state
  const { set, thresholds } = replica.sets.next
  const refusers = network.refusers()
  const validators = [...set.validators.entries()].flatMap(([index, { power, peerId }]) => {
    if (power === 0) return []
    const { isSigning, code } = findings.signingOf(index)
    const isOwn = index === replica.validator
    const offlineMs = isOwn ? undefined : presence.offlineMs(index)
    const stuckAt = isOwn ? undefined : presence.stuckAt(index)
    const contact = isOwn ? 'connected' : presence.contactOf(index).kind
    const isSilent = !isSigning && code !== 'unknown'
    const isSlow = findings.slow.some(([slow]) => slow === index)
    const isForked = !isOwn && code === 'forked'
    const isDenied = !isOwn && network.access.isDenied(peerId)
    return {
      name: nameIn(replica, index),
      power,
      offlineMs,
      stuckAt,
      isSilent,
      isSlow,
      isForked,
      isDenied,
      refusesThisNode: refusers.includes(peerId),
      contact,
    }
  })
  const now = Date.now()
  return healthOf({
    readiness: findings.readiness,
    finalHeight: height,
    warnings: findings.warnings,
    validators,
    quorum: thresholds.quorum,
    mayBeOutdated: network.permissions()?.isNeverConfirmed === true,
    timesToFinal: heights.timesToFinal(),
    lastBlockAgeMs: Math.max(0, now - time),
    waitingMs: waitingMsOf(replica, now),
    awaited: awaitedAt(replica),
  })
}

export function alarmsAt(sources: HealthSources, findings: Findings): readonly Alarm[] {
  const { replica, disk, poolMaxBytes, startedAt } = sources
  const { bytes } = replica.mempool.stats()
  const now = Date.now()
  return alarmsOf({
    ...findings,
    caught: replica.evidence.map(({ validator }) => nameIn(replica, validator)),
    attesterProblem: findings.readiness.isReady ? attesterProblemAt(sources) : undefined,
    slow: findings.slow.map(([validator, delays]) => ({ ...delays, name: nameIn(replica, validator) })),
    pool: { sizeBytes: bytes, maxBytes: poolMaxBytes, clientUsage: replica.clientUsage },
    waitingMs: Math.min(waitingMsOf(replica, now), now - startedAt),
    uptimeMs: now - startedAt,
    awaited: awaitedAt(replica),
    unrepaired: sources.unrepaired(),
    disk: disk.forecast,
    backupProblem: sources.backups?.view?.problem ?? undefined,
  })
}

/** Checks the attester list, but only on a validator that attests, because other nodes do not keep that list current. */
function attesterProblemAt({ replica, network }: HealthSources): string | undefined {
  const list = replica.attesting.lists.latest
  if (list === undefined || network.attests !== true || replica.validator === undefined) return undefined
  const claims = new Map(network.peers().map(({ peer, attests }) => [peer, attests]))
  return attesterProblem(list, replica.sets.next.set.validators, (peer) => claims.get(peer))
}

/** How long messages have been pending without a new block; 0 if none are pending. */
export function waitingMsOf(
  { mempool, head }: Pick<ChainReplica, 'mempool' | 'head'>,
  nowMs: number,
): number {
  const [oldest] = mempool.oldest(1)
  return oldest === undefined ? 0 : Math.max(0, nowMs - Math.max(oldest.receivedAt, head.state.time))
}

function awaitedAt(replica: ChainReplica): string {
  const { set, thresholds } = replica.sets.next
  return awaitedOf({
    core: replica.core,
    validators: set.validators.map(({ power }, index) => ({ name: nameIn(replica, index), power })),
    quorum: thresholds.quorum,
    wantedBatches: replica.counters().batchesWanted ?? 0,
  })
}

/** A validator's name for people. */
function nameIn({ sets }: Pick<ChainReplica, 'sets'>, validator: ValidatorIndex): string {
  return sets.newest.set.validators[validator]?.name || `validator ${validator}`
}
