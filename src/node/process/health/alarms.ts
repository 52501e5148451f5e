// The alarms in docs/run/monitoring.md that can be evaluated from a snapshot of a running node. Those that need time series
// exist only as Prometheus rules. The remedies match that page, which a test verifies.
import type { DelaysView, MemoryView, WarningView } from '../../api/index.ts'
import { type AttesterList, durationOf } from '../../../core/codec/index.ts'
import { indispensable } from '../../../core/quorum/index.ts'
import type { PeerId, Validator } from '../../../core/types/index.ts'

export interface Alarm {
  /** The name in docs/run/monitoring.md and config/prometheus/alerts.yml. */
  readonly name: string
  /** The problem, in one sentence. */
  readonly problem: string
  readonly remedy: string
}

export const remedies = {
  DiseqChainStalled:
    'check the validators that `diseq status` says the chain is waiting for: start those that are offline, and otherwise check their logs and their connections to peers',
  DiseqNodeBehind:
    'wait. If the gap does not shrink, check disk, CPU, bandwidth and the path MTU, and that peers respond (`diseq_network_requests_total`)',
  DiseqNoQuorum: "check this machine's network; if other nodes report the same, the validators are down",
  DiseqNotSigning:
    '`diseq status` gives the reason. A validator that is waiting for its peers resumes automatically once they are online',
  DiseqKeyUsedElsewhere: 'see "A key that is in use twice" in docs/run/migration.md',
  DiseqClockOff:
    "synchronize the clock by NTP. Block times and message order depend on the validators' clocks",
  DiseqGenesisTime: 'check the clock, then the genesis',
  DiseqOutdated: 'install the latest release and restart the node',
  DiseqForked: 'see "Two final blocks of one height" in docs/run/fault-models.md',
  DiseqDelaysNearBound:
    "reduce the load on the late validators' machines and links before the bound is exceeded",
  DiseqDelaysAboveBound: 'see "When delays exceed the bound" in docs/run/fault-models.md',
  DiseqValidatorCaught:
    'notify its operator; `/v1/evidence` has the proof. The validator moves to the end of the leader order',
  DiseqNoSpareAttester:
    'ask the validators that `diseq status` names to set `attest: on`. If they have, send a message: a new list needs a new block',
  DiseqValidatorSlow: 'ask its operator to check its disk, CPU and network',
  DiseqDuplicatePeer:
    "call the peer's operator. Unless both processes are theirs, its keys are stolen: run `diseq access deny` on every node, and replace the keys",
  DiseqValidatorDenied:
    'check that every node denies it, with the command in the alarm if it has one, and complete the change request that removes it or replaces its keys; that also supersedes every other request. If the denial was a mistake, undo it with `diseq access allow` and its peer id',
  DiseqRequestJunk:
    'ask its operator why. Unless it was a mistake, deny the validator, and remove it or replace its keys. The alarm ends with the next change of validators or parameters',
  DiseqAccessUnconfirmed:
    '`diseq access` marks these entries. Remove any that you have revoked. Then run `diseq access confirm` for those from a backup or snapshot, and `diseq access allow ID --of OWNER` or `diseq accounts set NAME --of OWNER` for those without an owner',
  DiseqPeerOpen:
    "ask the peer's operator to set `permissioned: on`, or remove the peer from the allowlist or its account",
  DiseqValidatorOpen:
    "ask the peer's operator to set `closed: on` and remove any `permissioned: off` or `requireAccounts: off`, or to restore its accounts file",
  DiseqReloadFailed:
    'repair or restore the file. If it is a stale mount, restart the container, and mount its directory instead',
  DiseqRestartRequired: 'restart the node, or undo the change',
  DiseqWritesNotAccepted:
    "ask a validator's operator for an account that covers this node's peer id, namespaces and load",
  DiseqPoolNearlyFull:
    'check that the chain is producing blocks. If it is, clients are sending more than it can carry; raise `poolMaxBytes`',
  DiseqMemoryNearlyFull:
    'raise the memory limit, or lower `poolMaxBytes`; the kernel kills a node that reaches its limit',
  DiseqDiskNearlyFull: 'free up space or move the home to a larger disk; a node stops when a write fails',
  DiseqDiskStalled: 'check the disk and the kernel log. The node resumes by itself once the write completes',
  DiseqBackupFailed:
    'run `journalctl -u diseq-backup` for the cause, fix it, and run `systemctl restart diseq-backup`. If you ended the backups on purpose, delete `last-backup.json` in the home',
  DiseqStorageDamaged:
    'wait, or start a peer that has the blocks. Then replace the disk: see "A damaged database" in docs/run/repair.md',
} as const

/** The remedy for a validator that lacks blocks which no peer has. The usual advice, to wait, would never help. */
export const findBlocks =
  'start a node that has the chain, or see "No other node has the blocks" in docs/run/restore.md'

const alarmOfReadiness: Readonly<Record<string, keyof typeof remedies>> = {
  'catching-up': 'DiseqNodeBehind',
  'disk-stalled': 'DiseqDiskStalled',
  forked: 'DiseqForked',
  outdated: 'DiseqOutdated',
}

/** Reasons for not signing that are benign or have their own alarm. */
const reportedElsewhere = ['follows', 'catching-up', 'away', 'forked', 'outdated']

const alarmOfWarning: Record<WarningView['code'], keyof typeof remedies | undefined> = {
  outdated: 'DiseqOutdated',
  'clock-ahead': 'DiseqClockOff',
  'clock-behind': 'DiseqClockOff',
  'genesis-in-future': 'DiseqGenesisTime',
  'genesis-in-past': 'DiseqGenesisTime',
  'delays-near-bound': 'DiseqDelaysNearBound',
  'delays-above-bound': 'DiseqDelaysAboveBound',
  'duplicate-peer': 'DiseqDuplicatePeer',
  'validator-denied': 'DiseqValidatorDenied',
  'request-junk': 'DiseqRequestJunk',
  'access-unconfirmed': 'DiseqAccessUnconfirmed',
  'open-peer': 'DiseqPeerOpen',
  'reload-failed': 'DiseqReloadFailed',
  'restart-required': 'DiseqRestartRequired',
  // No alarm, because a flag may override the file on purpose.
  'setting-ignored': undefined,
  'validator-without-accounts': 'DiseqValidatorOpen',
  'writes-not-accepted': 'DiseqWritesNotAccepted',
  // No alarm, because this may be intended, as on a public network.
  'accounts-bypassed': undefined,
  // A customer may take days to switch to its new token. A leaked one is revoked at once, by `rotate --revoke`.
  'old-tokens-valid': undefined,
  // A former validator may legitimately remain as a follower.
  'former-validator-allowed': undefined,
  'validators-unconfirmed': undefined,
}

type SlowValidator = DelaysView & { readonly name: string }

interface AlarmFacts {
  readonly readiness: {
    readonly isReady: boolean
    readonly code?: string
    readonly reason?: string
    readonly remedy?: string
  }
  readonly signing: { readonly isSigning: boolean; readonly code: string; readonly reason: string }
  readonly warnings: readonly WarningView[]
  /** Names of validators that double-signed. */
  readonly caught: readonly string[]
  readonly memory: MemoryView
  readonly attesterProblem?: string | undefined
  readonly backupProblem?: string | undefined
  readonly slow?: readonly SlowValidator[]
  readonly pool: { readonly sizeBytes: number; readonly maxBytes: number; readonly clientUsage: number }
  /** How long messages have been pending without a new block, at most since startup. */
  readonly waitingMs: number
  readonly uptimeMs: number
  /** What consensus is waiting for. */
  readonly awaited: string
  /** Damaged parts of the database. */
  readonly unrepaired?: readonly string[]
  readonly disk: { readonly freeBytes: number; readonly daysLeft: number | null }
}

const stalledAfterMs = 120_000
const poolShareMax = 0.8
const memoryShareMax = 0.9
const freeBytesMin = 2 * 1024 * 1024 * 1024
const daysLeftMin = 3
/** A forecast counts only this far ahead for each hour of uptime. Over a short time, a burst of writes such as catching
 *  up looks like steady growth. */
const forecastDaysPerHour = 0.5

export function alarmsOf(facts: AlarmFacts): readonly Alarm[] {
  const { readiness, signing, warnings, caught, pool, waitingMs } = facts
  const alarms: Alarm[] = []
  const raise = (name: keyof typeof remedies, problem: string, remedy: string = remedies[name]): void => {
    if (alarms.some((alarm) => alarm.name === name && alarm.problem === problem)) return
    alarms.push({ name, problem, remedy })
  }
  const blocksRemedy = signing.code === 'blocks-missing' ? findBlocks : undefined
  if (waitingMs > stalledAfterMs && !isOwnFault(facts))
    raise(
      'DiseqChainStalled',
      `messages are pending, but no block has been finalized for two minutes; waiting for ${facts.awaited}`,
    )
  if (!readiness.isReady)
    raise(
      alarmOfReadiness[readiness.code ?? ''] ?? 'DiseqNoQuorum',
      readiness.reason ?? '',
      readinessRemedyOf(facts),
    )
  if (signing.code === 'used-elsewhere') raise('DiseqKeyUsedElsewhere', signing.reason)
  else if (!signing.isSigning && !isReportedElsewhere(facts))
    raise('DiseqNotSigning', signing.reason, blocksRemedy)
  for (const { code, reason } of warnings) {
    const name = alarmOfWarning[code]
    if (name !== undefined) raise(name, reason)
  }
  if (caught.length > 0)
    raise('DiseqValidatorCaught', `there is evidence that ${caught.join(', ')} double-signed`)
  if (facts.attesterProblem !== undefined) raise('DiseqNoSpareAttester', facts.attesterProblem)
  for (const slow of facts.slow ?? []) raise('DiseqValidatorSlow', slownessOf(slow))
  if (Math.max(pool.clientUsage, pool.sizeBytes / pool.maxBytes) > poolShareMax)
    raise(
      'DiseqPoolNearlyFull',
      "the pool, or the part of it for this node's clients, is over 80% full; new messages will soon be rejected with 503",
    )
  const { usedBytes, limitBytes } = facts.memory
  if (usedBytes > memoryShareMax * limitBytes)
    raise(
      'DiseqMemoryNearlyFull',
      `the node uses over 90% of its ${Math.floor(limitBytes / 1024 / 1024)} MiB of memory`,
    )
  const [part, ...others] = facts.unrepaired ?? []
  const more = others.length > 0 ? ` and ${others.length} more` : ''
  if (part !== undefined) raise('DiseqStorageDamaged', `damaged and not repaired yet: ${part}${more}`)
  if (facts.backupProblem !== undefined) raise('DiseqBackupFailed', facts.backupProblem)
  const diskProblem = diskProblemOf(facts)
  if (diskProblem !== undefined) raise('DiseqDiskNearlyFull', diskProblem)
  return alarms
}

/** Whether this node's own problem explains why it sees no new blocks. */
function isOwnFault({ readiness, signing }: AlarmFacts): boolean {
  return (
    readiness.code === 'disk-stalled' || readiness.remedy !== undefined || signing.code === 'blocks-missing'
  )
}

/** Undefined if the alarm's usual remedy applies. */
function readinessRemedyOf({ readiness, signing }: AlarmFacts): string | undefined {
  const lacksBlocks = readiness.code === 'catching-up' && signing.code === 'blocks-missing'
  return readiness.remedy ?? (lacksBlocks ? findBlocks : undefined)
}

/** Whether the reason for not signing needs no `DiseqNotSigning` alarm. If a validator waits for its peers and is not
 *  ready either, the readiness alarm already reports the missing quorum or blocks. */
function isReportedElsewhere({ readiness, signing }: AlarmFacts): boolean {
  return reportedElsewhere.includes(signing.code) || (signing.code === 'awaits-others' && !readiness.isReady)
}

function diskProblemOf({ disk, uptimeMs }: AlarmFacts): string | undefined {
  const free = `${Math.round(disk.freeBytes / 1024 / 1024)} MiB free`
  const horizonDays = Math.min(daysLeftMin, (forecastDaysPerHour * uptimeMs) / 3_600_000)
  if (disk.freeBytes < freeBytesMin) return `only ${free} on the disk that holds the home`
  if (disk.daysLeft !== null && disk.daysLeft < horizonDays)
    return `at the current rate, the disk that holds the home will be full within ${Math.ceil(24 * (disk.daysLeft + 0.05))} hours (${free})`
  return undefined
}

function slownessOf({ name, proposalMs, voteMs, turns, missedTurns }: SlowValidator): string {
  const [proposal, vote] = [proposalMs, voteMs].map((ms) => (ms === null ? 'unknown' : durationOf(ms)))
  const missed = missedTurns === 0 ? '' : `, missed turns ${missedTurns} of ${turns}`
  return `${name} is slow: proposal delay ${proposal}, vote delay ${vote}${missed}`
}

/** Describes an attester list that is weaker than the chain: after the loss of one validator, contracts could never be
 *  updated again. Undefined if the list has spare power, or if every validator attests and so nothing can be done.
 *  @param attests whether a node says that it attests; a validator stays listed after it turns that off. */
export function attesterProblem(
  { attesters, threshold }: Pick<AttesterList, 'attesters' | 'threshold'>,
  validators: readonly Validator[],
  attests: (peer: PeerId) => boolean | undefined,
): string | undefined {
  const signing = attesters.filter(({ validator }) => {
    const current = validators[validator]
    return current !== undefined && current.power > 0 && attests(current.peerId) !== false
  })
  const missing = validators.flatMap(({ name, power }, index) =>
    power === 0 || signing.some(({ validator }) => validator === index) ? [] : name || `validator ${index}`,
  )
  const hasSpare = signing.length > 0 && indispensable(signing, threshold).length === 0
  if (hasSpare || missing.length === 0) return undefined
  return `the attester list has no spare power, so one lost validator can strand contracts; not attesting: ${missing.join(', ')}`
}
