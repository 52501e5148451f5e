// Reports whether a validator is signing, and if not, why. This node's status comes from its signing record; other
// validators' status is inferred from recent blocks.
import type { SigningView } from '../../api/index.ts'
import { durationOf } from '../../../core/codec/index.ts'
import { type AnySigning, areQuorum, needsAll, othersOf, type ChainReplica } from '../../replica/index.ts'
import { isDecidedAt } from '../../../state/storage/index.ts'
import type { Height, Validator, ValidatorIndex } from '../../../core/types/index.ts'
import type { SigningProblem } from '../signing/own-keys.ts'
import { findBlocks } from './alarms.ts'
import type { Attendance } from './attendance.ts'
import type { LostBlocks } from './lost-blocks.ts'
import type { Presence } from './presence.ts'
import { blocksBehind, forkedAt, releaseProblem } from './sync-status.ts'

export interface SigningSources {
  readonly replica: Pick<
    ChainReplica,
    | 'head'
    | 'sets'
    | 'bestKnownHeight'
    | 'synchrony'
    | 'recovery'
    | 'lacksOwnBatches'
    | 'hasSavedBlock'
    | 'firstHeightOf'
    | 'forkHeightOf'
  >
  readonly validator: ValidatorIndex | undefined
  readonly signing:
    | Pick<AnySigning, 'halted' | 'gap' | 'firstHeight' | 'signerState' | 'entries' | 'earlier'>
    | undefined
  /** Why `signing` is undefined for a validator. */
  readonly signingProblem: SigningProblem | undefined
  readonly lost?: Pick<LostBlocks, 'isRebuilding' | 'signerHeight'>
  readonly attendance: Pick<Attendance, 'missedInARow' | 'lastSignedBy'>
  readonly presence: Pick<Presence, 'offlineMs' | 'contactOf' | 'stuckAt' | 'laggingAt'>
}

/** Consecutive blocks without a validator's signature after which it counts as absent. At that point it also moves to
 *  the end of the leader order (protocol L2). */
const absentAfterBlocks = 16

/** Minimum number of missed blocks before a validator is reported as absent. A validator that is merely slow may miss a
 *  shorter run. */
const missedBlocksMin = 4

/** An online validator connects within this time after startup. */
const longOfflineMs = 10_000

const active: SigningView = { isSigning: true, code: 'signing', reason: 'signing' }
const follows: SigningView = {
  isSigning: false,
  code: 'follows',
  reason: 'this node is a follower, not a validator',
}
const standby: SigningView = {
  isSigning: true,
  code: 'stands-by',
  reason: 'standby: its signer is serving another node',
}
const convicted: SigningView = {
  isSigning: true,
  code: 'convicted',
  reason: 'signing, but last in the leader order: the chain holds evidence that it double-signed',
}

/** This node's own signing status. */
export function ownSigning(sources: SigningSources): SigningView {
  const { replica, validator, signing } = sources
  const obstacle = obstacleOf(sources)
  if (validator === undefined) {
    const late = signing === undefined ? undefined : obstacleToJoin(replica.head.state.height, signing)
    if (obstacle !== undefined) return { ...follows, obstacle: obstacle.reason, obstacleCode: obstacle.code }
    return late === undefined ? follows : { ...follows, obstacle: late, obstacleCode: 'awaits-height' }
  }
  if (obstacle !== undefined || signing === undefined) return obstacle ?? active
  const { fork, away } = replica.synchrony ?? {}
  if (fork !== undefined) return notSigning('forked', forkedAt(fork.height))
  const outdated = releaseProblem(replica.sets)
  if (outdated !== undefined && replica.sets.isOutdated) return notSigning('outdated', outdated.reason)
  const behind = blocksBehind(replica)
  if (behind > 0) return notSigning('catching-up', `it is ${behind} blocks behind`)
  if (sources.lost?.isRebuilding() === true) return notSigning('catching-up', 'it is rebuilding its database')
  const { height } = replica.head.state
  const missing = missingBlocksOf(sources, finalByRecord(replica, signing, validator))
  if (missing !== undefined) return missing
  if (height + 1 < signing.firstHeight)
    return notSigning(
      'awaits-height',
      `it starts signing at block ${signing.firstHeight}, and ${firstHeightAdviceOf(sources, validator)}`,
    )
  if (replica.lacksOwnBatches)
    return notSigning(
      'awaits-others',
      'it is fetching lost messages from its own pool commitment, and will continue without them after a minute',
    )
  if (away?.reason !== undefined)
    return notSigning(
      'away',
      'it was paused or disconnected, and is checking with the other validators first',
    )
  if (replica.head.state.convicted.has(validator)) return convicted
  return signing.signerState === 'stands-by' ? standby : active
}

/** The status of a validator that has signed later blocks than it or any of its peers has.
 *  @param recorded the last block that the signing record showed to be decided. A remote signer may know of later ones. */
function missingBlocksOf({ replica, lost }: SigningSources, recorded: Height): SigningView | undefined {
  const signedHeight = Math.max(recorded, lost?.signerHeight ?? 0)
  if (signedHeight <= replica.bestKnownHeight) return undefined
  return notSigning(
    'blocks-missing',
    `it signed up to block ${signedHeight}, but its database ends at block ${replica.head.state.height}; ${findBlocks}`,
  )
}

/** Explains what it takes for the chain to reach the first height at which the signing record allows signing. The chain
 *  may never get there: an earlier release set that height even if this validator was needed for a quorum, and other
 *  validators can fail or leave in the meantime. */
function firstHeightAdviceOf({ replica, presence, signing }: SigningSources, self: ValidatorIndex): string {
  const rules = [replica.sets.next, replica.sets.newest]
  const running = othersOf(rules, self).filter(
    (each) => !isLongOffline(presence, each) && replica.firstHeightOf(each) === undefined,
  )
  if (areQuorum(rules, running))
    return 'a quorum of the other validators must be online to produce the earlier blocks'
  const remedy = remedyOf(signing, needsAll(rules, self) ? '' : ' --now')
  return `too few other validators are online and signing to produce the earlier blocks; if that will not change and no other process is using this key, ${remedy}`
}

/** The highest height whose block the signing record shows to be decided. A validator votes only on top of a final
 *  block, so a vote at height h proves that h - 1 is final. If the validator forms a quorum by itself, its vote for a
 *  block also decides h, because no other block can become final there. */
function finalByRecord(
  replica: SigningSources['replica'],
  signing: NonNullable<SigningSources['signing']>,
  validator: ValidatorIndex,
): Height {
  const voted = votedHeightOf(signing)
  // `earlier` leaves out the votes that the running consensus core has cast. Their block may still be on its way to the
  // disk, and would be reported as missing. So would a block that a crash has interrupted, and that the core is completing.
  const hasChosen = signing
    .earlier(voted)
    .some(
      ({ subject }) =>
        (subject.kind === 'notarize' || subject.kind === 'finalize') &&
        !replica.hasSavedBlock(subject.blockId),
    )
  const { sets } = replica
  return hasChosen && areQuorum([sets.next, sets.newest], [validator]) ? voted : voted - 1
}

function votedHeightOf(signing: NonNullable<SigningSources['signing']>): Height {
  const votes = signing.entries().filter(({ subject }) => subject.kind !== 'pool-commitment')
  return Math.max(0, ...votes.map(({ subject }) => subject.height))
}

/** Why an incoming validator could not sign from its first height, which may be only three above its latest block
 *  (protocol S11). */
function obstacleToJoin(
  height: Height,
  { firstHeight }: { readonly firstHeight: Height },
): string | undefined {
  if (firstHeight <= height + 3) return undefined
  return `its signing record allows signing only from height ${firstHeight}: wait for ${firstHeight - height - 3} more blocks (any message creates one)`
}

/** The problem with the signing record or remote signer, if any, that prevents signing at every height. */
function obstacleOf(sources: SigningSources): SigningView | undefined {
  const { signing, signingProblem } = sources
  const remedy = remedyOf(signing)
  if (signing === undefined) {
    return signingProblem?.code === 'record-older'
      ? notSigning('record-older', `its signing record is stale; ${remedy}`)
      : notSigning('record-missing', `its signing record is missing; ${remedy}`)
  }
  if (signing.signerState === 'signer-away')
    return notSigning(
      'signer-away',
      'its signer is unreachable; check that "diseq signer" is running, and see the log',
    )
  if (signing.signerState === 'record-older')
    return notSigning('record-older', `its signer's record is missing or stale; ${remedy}`)
  if (signing.halted !== undefined) {
    const first = 'another process may be using its key; make sure that only this one has it'
    return notSigning('used-elsewhere', `${first}, then ${remedy}`)
  }
  return recoveryStatusOf(sources, signing)
}

/** Status while a validator waits for its peers to report its previous signatures. It asks them after every start and
 *  after losing its signing record (protocol D6 to D9). */
function recoveryStatusOf(
  sources: SigningSources,
  signing: NonNullable<SigningSources['signing']>,
): SigningView | undefined {
  const { replica, presence } = sources
  const { recovery, sets, head } = replica
  const { gap } = signing
  const awaited = recovery?.awaited ?? []
  if (gap === undefined && awaited.length === 0) return undefined
  const namesOf = (validators: readonly ValidatorIndex[]) =>
    new Intl.ListFormat('en').format(
      validators.map((each) => sets.newest.set.validators[each]?.name ?? `validator ${each}`),
    )
  const others = awaited.length === 0 ? 'the other validators' : namesOf(awaited)
  const asks = `it is asking ${others} for its previous signatures`
  if (gap === undefined) return notSigning('awaits-others', asks)
  const later = laterBlockOf(replica)
  if (later !== undefined) return notSigning('awaits-others', later)
  // A node that reaches no one has a different problem, and must not be advised to proceed alone.
  const hasAnswers = () =>
    awaited.length + 1 < sets.newest.set.validators.filter(({ power }) => power > 0).length
  const isDecided = isDecidedAt(gap, head.state.height + 1)
  const awaitsAbsent =
    !isDecided && awaited.length > 0 && awaited.every((each) => isLongOffline(presence, each)) && hasAnswers()
  const recovering = awaited.filter(
    (each) => recovery?.recovering.includes(each) && !isLongOffline(presence, each),
  )
  const silent = awaited.filter((each) => !recovering.includes(each))
  const too = `${namesOf(recovering)} ${recovering.length === 1 ? 'is' : 'are'} recovering too`
  if (recovery?.needsDecision !== true && !awaitsAbsent) {
    if (recovery?.isSole === true)
      return notSigning('awaits-others', 'it is looking for peers with later blocks, which may take a minute')
    if (isDecided || awaited.length === 0)
      return notSigning('awaits-others', `${asks}, which may take a minute`)
    return notSigning(
      'awaits-others',
      recovering.length === 0 ? asks : `${asks}, but ${too}; check again in two minutes`,
    )
  }
  // An override cannot replace blocks that are known to exist.
  const missing = missingBlocksOf(sources, votedHeightOf(signing) - 1)
  if (missing !== undefined) return missing
  const { unsignedFrom = 0 } = gap
  if (unsignedFrom > head.state.height + 1)
    return notSigning(
      'awaits-others',
      `it resumes only after block ${unsignedFrom - 1}, but its database ends at block ${head.state.height}; ${findBlocks}`,
    )
  const why =
    silent.length > 0
      ? `${namesOf(silent)} cannot report its previous signatures; if they will not return,`
      : recovering.length > 0
        ? `${too}, so one of you must go first; if`
        : 'no other validator can report its previous signatures; if'
  const known = `no node has a block after ${head.state.height} and no other process is using this key`
  return notSigning(
    'awaits-others',
    `its signing record was lost, and ${why} ${known}, ${remedyOf(signing, ' --now')}`,
  )
}

/** Why a recovering validator must not be advised to override: a peer has a later block, or claims one (protocol D9). */
function laterBlockOf({ bestKnownHeight, head, recovery }: SigningSources['replica']): string | undefined {
  const { height } = head.state
  if (bestKnownHeight > height)
    return `block ${bestKnownHeight} is final, but its database ends at block ${height}; it must catch up first. If it cannot, see "Start from another node's database" in docs/run/restore.md`
  const claimed = recovery?.unprovenHeight
  if (claimed === undefined) return undefined
  return `a peer claims to have block ${claimed}, and it is waiting for the proof; check again in two minutes`
}

/** Any validator's signing status, as seen by this node. */
export function signingOf(validator: ValidatorIndex, sources: SigningSources): SigningView {
  if (validator === sources.validator) return ownSigning(sources)
  const { replica, attendance, presence } = sources
  if (replica.sets.next.powers[validator] === 0) return notSigning('follows', 'it is no longer a validator')
  const offlineMs = presence.offlineMs(validator)
  if (offlineMs !== undefined)
    return { isSigning: false, code: 'absent', reason: `offline for ${durationOf(offlineMs)}` }
  const forkHeight = replica.forkHeightOf(validator)
  if (forkHeight !== undefined)
    return notSigning('forked', `its block ${forkHeight} differs from this node's; contact its operator`)
  const stuckAt = presence.stuckAt(validator)
  if (stuckAt !== undefined)
    return notSigning('catching-up', `it is stuck at block ${stuckAt}; see its own status`)
  const laggingAt = presence.laggingAt(validator)
  if (laggingAt !== undefined)
    return notSigning('catching-up', `it is behind, at block ${laggingAt}; see its own status`)
  const first = replica.firstHeightOf(validator)
  if (first !== undefined) return notSigning('awaits-height', `it starts signing at block ${first}`)
  // `recovering` comes from the validator's last reply, which is current only while this node keeps asking it
  // (`awaited`).
  const { recovery } = replica
  if (recovery?.awaited.includes(validator) && recovery.recovering.includes(validator))
    return notSigning('awaits-others', 'it is recovering its previous signatures; see its own status')
  const missed = attendance.missedInARow(validator)
  const isNew = attendance.lastSignedBy(validator) === undefined
  const contact = presence.contactOf(validator)
  // Blocks missed while offline say nothing about a validator that has reconnected.
  const since = contact.kind === 'unseen' ? undefined : contact.since
  const blocksWhileOnline = since === undefined ? missed : replica.head.state.height - since
  const isMissing = isNew || missed >= absentAfterBlocks
  if (isMissing && Math.min(missed, blocksWhileOnline) >= missedBlocksMin)
    return notSigning('absent', `its signature is missing from the last ${missed} blocks`)
  if (contact.kind === 'unseen') return unknown('not connected to this node, and no recent votes seen')
  if (isMissing) return unknown('online; too few blocks so far to tell whether it is signing')
  return replica.head.state.convicted.has(validator) ? convicted : active
}

function unknown(reason: string): SigningView {
  return { isSigning: false, code: 'unknown', reason }
}

function notSigning(code: SigningView['code'], why: string): SigningView {
  return { isSigning: false, code, reason: `not signing: ${why}` }
}

function isLongOffline(presence: SigningSources['presence'], validator: ValidatorIndex): boolean {
  return (presence.offlineMs(validator) ?? 0) > longOfflineMs
}

/** Returns the advice to run `diseq signing resume`. The command must run on the home that holds the signing record:
 *  the remote signer's, if there is one. */
function remedyOf(signing: SigningSources['signing'], flags = ''): string {
  const resume = `run "diseq signing resume${flags}"`
  return signing !== undefined && 'signerState' in signing
    ? `stop the signer and any node that shares its home, ${resume} on that home, and restart them`
    : `stop this node, ${resume} on its home, and restart it`
}

interface ValidatorNameSources {
  readonly validators: readonly Pick<Validator, 'name' | 'power'>[]
  /** This node's index. */
  readonly validator: ValidatorIndex | undefined
  readonly signing: Pick<SigningView, 'isSigning' | 'reason'>
}

/** Implements the option `validatorName`: a node that stands in for a validator is ready only while it signs for it.
 *  Returns why the node does not sign for the validator of this name; undefined if it does, or there is no such validator. */
export function validatorNameProblem(
  name: string,
  { validators, validator, signing }: ValidatorNameSources,
): string | undefined {
  const named = validators.flatMap((each, index) => (each.name === name && each.power > 0 ? index : []))
  if (name === '' || named.length === 0) return undefined
  if (validator === undefined || !named.includes(validator))
    return `${name} is a validator, but this node does not have its keys; restore them, or replace the validator`
  return signing.isSigning ? undefined : `${name} is a validator, but does not vote: ${signing.reason}`
}
