// Reports whether a validator signs, and the reason if it does not. For this node's own validator the signing record
// tells, for others the last blocks.
import type { SigningView } from '../../api/index.ts'
import { durationOf } from '../../codec/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import { type AnySigning, needsAll, type Replica } from '../../replica/index.ts'
import { isDecidedAt } from '../../storage/index.ts'
import type { Height, ValidatorIndex } from '../../types/index.ts'
import type { SigningProblem } from '../signing/own-keys.ts'
import type { Attendance } from './attendance.ts'
import type { Presence } from './presence.ts'
import { blocksBehind, forkedAt, releaseProblem } from './readiness.ts'

export interface SigningSources {
  readonly replica: Pick<
    Replica,
    'head' | 'sets' | 'bestKnownHeight' | 'synchrony' | 'recovery' | 'lacksOwnBatches' | 'firstHeightOf'
  >
  readonly validator: ValidatorIndex | undefined
  readonly signing:
    | Pick<AnySigning, 'halted' | 'gap' | 'firstHeight' | 'signerState' | 'entries' | 'earlier'>
    | undefined
  /** The reason why a validator has no `signing`. */
  readonly signingProblem: SigningProblem | undefined
  readonly attendance: Pick<Attendance, 'missedInARow' | 'lastSignedBy'>
  readonly presence: Pick<Presence, 'awayMs' | 'contactOf'>
}

/** Number of consecutive blocks without a validator's signature after which it counts as absent. After so many it also
 *  stands last among the leaders (protocol L2). */
const absentAfterBlocks = 16

/** In fewer blocks even a validator that was only slow may be missing everywhere. */
const blocksToTell = 4

/** A validator that runs is connected sooner after a start. */
const awayForLongMs = 10_000

const does: SigningView = { isSigning: true, code: 'signing', reason: 'signing' }
const follows: SigningView = {
  isSigning: false,
  code: 'follows',
  reason: 'this node is a follower, not a validator',
}
const standsBy: SigningView = {
  isSigning: true,
  code: 'stands-by',
  reason: 'standby: its signer is serving another node',
}
const leadsNoMore: SigningView = {
  isSigning: true,
  code: 'convicted',
  reason: 'signing, but no longer chosen as leader: the chain holds evidence that it double-signed',
}

/** This node's own. */
export function ownSigning(sources: SigningSources): SigningView {
  const { replica, validator, signing } = sources
  const obstacle = obstacleOf(sources)
  if (validator === undefined) {
    const late = signing === undefined ? undefined : obstacleToJoin(replica.head.state.height, signing)
    if (obstacle !== undefined) return { ...follows, obstacle: obstacle.reason, obstacleCode: obstacle.code }
    return late === undefined ? follows : { ...follows, obstacle: late, obstacleCode: 'awaits-height' }
  }
  if (obstacle !== undefined || signing === undefined) return obstacle ?? does
  const { fork, away } = replica.synchrony ?? {}
  if (fork !== undefined) return not('forked', forkedAt(fork.height))
  const outdated = releaseProblem(replica.sets)
  if (outdated !== undefined && replica.sets.isOutdated) return not('outdated', outdated.reason)
  const behind = blocksBehind(replica)
  if (behind > 0) return not('catching-up', `it is ${behind} blocks behind`)
  const { height } = replica.head.state
  const signedHeight = finalByRecord(replica, signing, validator)
  if (signedHeight > replica.bestKnownHeight)
    return not(
      'blocks-missing',
      `it signed up to block ${signedHeight}, but its database ends at block ${height}; start a node that has the chain, or see "No other node has the blocks" in docs/run/backup.md`,
    )
  if (height + 1 < signing.firstHeight)
    return not(
      'awaits-height',
      `it starts signing at block ${signing.firstHeight}, and ${wayToFirst(sources, validator)}`,
    )
  if (replica.lacksOwnBatches)
    return not(
      'awaits-others',
      'it is fetching lost messages from its own pool commitment, and will continue without them after a minute',
    )
  if (away?.reason !== undefined)
    return not('away', 'it was paused or disconnected, and is checking with the other validators first')
  if (replica.head.state.convicted.has(validator)) return leadsNoMore
  return signing.signerState === 'stands-by' ? standsBy : does
}

/** How the chain reaches the first height of a record. It never may: an earlier release set that height whether or not the
 *  validator was needed, and others can fail or leave while it waits. */
function wayToFirst({ replica, presence, signing }: SigningSources, self: ValidatorIndex): string {
  const { powers, thresholds } = replica.sets.newest
  const running = [...powers.keys()].filter(
    (each) => each !== self && !isAway(presence, each) && replica.firstHeightOf(each) === undefined,
  )
  if (isQuorum(thresholds, powerOf(powers, running)))
    return 'a quorum of the other validators must be online to produce the earlier blocks'
  const remedy = remedyOf(signing, needsAll({ powers, thresholds }, self) ? '' : ' --now')
  return `too few other validators are online and signing to produce the earlier blocks; if that will not change and no other process is using this key, ${remedy}`
}

/** The highest block that the signing record shows to be final. A validator votes only above a final block, and after the vote
 *  of one that is a quorum alone no other block of the height can become final. */
function finalByRecord(
  { sets }: SigningSources['replica'],
  signing: NonNullable<SigningSources['signing']>,
  validator: ValidatorIndex,
): Height {
  const votes = signing.entries().filter(({ subject }) => subject.kind !== 'pool-commitment')
  const voted = Math.max(0, ...votes.map(({ subject }) => subject.height))
  // A vote of this run does not count: its block is on its way to the disk.
  const hasChosen = signing
    .earlier(voted)
    .some(({ subject: { kind } }) => kind === 'notarize' || kind === 'finalize')
  return hasChosen && isQuorum(sets.newest.thresholds, sets.newest.powers[validator] ?? 0) ? voted : voted - 1
}

/** Reason why a newcomer would not sign when its turn comes, three heights above its last block at the latest
 *  (protocol S11). */
function obstacleToJoin(
  height: Height,
  { firstHeight }: { readonly firstHeight: Height },
): string | undefined {
  if (firstHeight <= height + 3) return undefined
  return `its signing record allows signing only from height ${firstHeight}: wait for ${firstHeight - height - 3} more blocks (any message creates one)`
}

/** The part of the record, or of the signer, that keeps a node from signing wherever it is a validator. */
function obstacleOf(sources: SigningSources): SigningView | undefined {
  const { signing, signingProblem } = sources
  const remedy = remedyOf(signing)
  if (signing === undefined) {
    return signingProblem?.code === 'record-older'
      ? not('record-older', `its signing record is stale; ${remedy}`)
      : not('record-missing', `its signing record is missing; ${remedy}`)
  }
  if (signing.signerState === 'signer-away')
    return not(
      'signer-away',
      'its signer is unreachable; check that "diseq signer" is running, and see the log',
    )
  if (signing.signerState === 'record-older')
    return not('record-older', `its signer's record is missing or stale; ${remedy}`)
  if (signing.halted !== undefined) {
    const first = 'another process may be using its key; make sure that only this one has it'
    return not('used-elsewhere', `${first}, then ${remedy}`)
  }
  return waitOf(sources, signing)
}

/** The wait for others, whom a validator asks after each start and after the loss of its record (protocol D6 to D9). */
function waitOf(
  { replica: { recovery, sets, head }, presence }: SigningSources,
  signing: NonNullable<SigningSources['signing']>,
): SigningView | undefined {
  const { gap } = signing
  const awaited = recovery?.awaited ?? []
  if (gap === undefined && awaited.length === 0) return undefined
  const names = awaited.map((each) => sets.newest.set.validators[each]?.name ?? `validator ${each}`)
  const others = names.length === 0 ? 'the other validators' : new Intl.ListFormat('en').format(names)
  const asks = `it is asking ${others} for its previous signatures`
  if (gap === undefined) return not('awaits-others', asks)
  // A node that reaches nobody has another problem, and must not be told to go on alone.
  const hasAnswers = () =>
    awaited.length + 1 < sets.newest.set.validators.filter(({ power }) => power > 0).length
  const isDecided = isDecidedAt(gap, head.state.height + 1)
  const awaitsAbsent =
    !isDecided && awaited.length > 0 && awaited.every((each) => isAway(presence, each)) && hasAnswers()
  if (recovery?.needsDecision !== true && !awaitsAbsent)
    return not('awaits-others', isDecided || awaited.length === 0 ? `${asks}, which may take a minute` : asks)
  const why =
    names.length === 0
      ? 'no other validator can report its previous signatures; if'
      : `${others} cannot report its previous signatures; if they will not return,`
  const known = `no node has a block after ${head.state.height} and no other process is using this key`
  return not(
    'awaits-others',
    `its signing record was lost, and ${why} ${known}, ${remedyOf(signing, ' --now')}`,
  )
}

/** Any validator, as this node sees it. */
export function signingOf(validator: ValidatorIndex, sources: SigningSources): SigningView {
  if (validator === sources.validator) return ownSigning(sources)
  const { replica, attendance, presence } = sources
  if (replica.sets.next.powers[validator] === 0) return not('follows', 'it is no longer a validator')
  const awayMs = presence.awayMs(validator)
  if (awayMs !== undefined)
    return { isSigning: false, code: 'absent', reason: `offline for ${durationOf(awayMs)}` }
  const first = replica.firstHeightOf(validator)
  if (first !== undefined) return not('awaits-height', `it starts signing at block ${first}`)
  const missed = attendance.missedInARow(validator)
  const isNew = attendance.lastSignedBy(validator) === undefined
  const contact = presence.contactOf(validator)
  // Blocks that it missed while it was away say nothing about a validator that is back.
  const since = contact.kind === 'unseen' ? undefined : contact.since
  const chances = since === undefined ? missed : replica.head.state.height - since
  const isMissing = isNew || missed >= absentAfterBlocks
  if (isMissing && Math.min(missed, chances) >= blocksToTell)
    return not('absent', `its signature is missing from the last ${missed} blocks`)
  if (contact.kind === 'unseen') return unknown('not connected to this node, and no recent votes seen')
  if (isMissing) return unknown('online; too few blocks so far to tell whether it is signing')
  return replica.head.state.convicted.has(validator) ? leadsNoMore : does
}

function unknown(reason: string): SigningView {
  return { isSigning: false, code: 'unknown', reason }
}

function not(code: SigningView['code'], why: string): SigningView {
  return { isSigning: false, code, reason: `not signing: ${why}` }
}

function isAway(presence: SigningSources['presence'], validator: ValidatorIndex): boolean {
  return (presence.awayMs(validator) ?? 0) > awayForLongMs
}

/** The command belongs to the home that has the record, which is the signer's if there is one. */
function remedyOf(signing: SigningSources['signing'], flags = ''): string {
  const keeper = signing !== undefined && 'signerState' in signing ? 'the signer' : 'this node'
  return `stop ${keeper}, run "diseq signing resume${flags}" on its home, and restart it`
}
