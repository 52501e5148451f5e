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
    'head' | 'sets' | 'bestKnownHeight' | 'synchrony' | 'witnesses' | 'lacksOwnBatches'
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

const does: SigningView = { isSigning: true, code: 'signing', reason: 'signs' }
const standsBy: SigningView = {
  isSigning: true,
  code: 'stands-by',
  reason: 'stands by: its signer serves another node first',
}
const leadsNoMore: SigningView = {
  isSigning: true,
  code: 'convicted',
  reason:
    'signs, but leads no more: the chain holds evidence that its key signed two things that contradict each other',
}

/** This node's own. */
export function ownSigning(sources: SigningSources): SigningView {
  const { replica, validator, signing } = sources
  const obstacle = obstacleOf(sources)
  if (validator === undefined) {
    const follows = not('follows', 'this node is no validator, it follows the chain')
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
      `it signed up to block ${signedHeight}, and its database ends at block ${height}; start a node that has the chain, or see "No other node has the blocks" in docs/run/backup.md`,
    )
  if (height + 1 < signing.firstHeight)
    return not(
      'awaits-height',
      `it begins at block ${signing.firstHeight}, and ${wayToFirst(sources, validator)}`,
    )
  if (replica.lacksOwnBatches)
    return not(
      'awaits-others',
      'it asks the others for messages that it listed and lost, and goes on without them after a minute',
    )
  if (away?.reason !== undefined)
    return not('away', 'it did not run or reach the others for a while, and asks them first')
  if (replica.head.state.convicted.has(validator)) return leadsNoMore
  return signing.signerState === 'stands-by' ? standsBy : does
}

/** How the chain reaches the first height of a record. It never may: an earlier release set that height whether or not the
 *  validator was needed, and others can fail or leave while it waits. */
function wayToFirst({ replica, presence, signing }: SigningSources, self: ValidatorIndex): string {
  const { powers, thresholds } = replica.sets.newest
  const running = [...powers.keys()].filter((each) => each !== self && !isAway(presence, each))
  if (isQuorum(thresholds, powerOf(powers, running)))
    return 'the others make those before it, for which a quorum of them has to run'
  const remedy = remedyOf(signing, needsAll({ powers, thresholds }, self) ? '' : ' --now')
  return `too few others run to make those before it; if no more will, and no other process has its key, ${remedy}`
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
  return `its signing record lets it begin at height ${firstHeight}: wait for ${firstHeight - height - 3} more blocks, which any message brings`
}

/** The part of the record, or of the signer, that keeps a node from signing wherever it is a validator. */
function obstacleOf(sources: SigningSources): SigningView | undefined {
  const { signing, signingProblem } = sources
  const remedy = remedyOf(signing)
  if (signing === undefined) {
    return signingProblem?.code === 'record-older'
      ? not('record-older', `its signing record is an old copy; ${remedy}`)
      : not('record-missing', `its signing record is missing; ${remedy}`)
  }
  if (signing.signerState === 'signer-away')
    return not('signer-away', 'its signer cannot be reached; see that "diseq signer" runs, and the log')
  if (signing.signerState === 'record-older')
    return not('record-older', `the record of its signer is missing or an old copy; ${remedy}`)
  if (signing.halted !== undefined) {
    const first = 'another process may have its key; see that this one alone has it'
    return not('used-elsewhere', `${first}, then ${remedy}`)
  }
  return waitOf(sources, signing)
}

/** The wait for others, whom a validator asks after each start and after the loss of its record (protocol D6 to D9). */
function waitOf(
  { replica: { witnesses, sets, head }, presence }: SigningSources,
  signing: NonNullable<SigningSources['signing']>,
): SigningView | undefined {
  const { gap } = signing
  const awaited = witnesses?.awaited ?? []
  if (gap === undefined && awaited.length === 0) return undefined
  const names = awaited.map((each) => sets.newest.set.validators[each]?.name ?? `validator ${each}`)
  const others = names.length === 0 ? 'the others' : new Intl.ListFormat('en').format(names)
  const asks = `it asks ${others} what it signed before`
  if (gap === undefined) return not('awaits-others', asks)
  // A node that reaches nobody has another problem, and must not be told to go on alone.
  const hasAnswers = () =>
    awaited.length + 1 < sets.newest.set.validators.filter(({ power }) => power > 0).length
  const isDecided = isDecidedAt(gap, head.state.height + 1)
  const awaitsAbsent =
    !isDecided && awaited.length > 0 && awaited.every((each) => isAway(presence, each)) && hasAnswers()
  if (witnesses?.needsDecision !== true && !awaitsAbsent)
    return not('awaits-others', isDecided || awaited.length === 0 ? `${asks}, which may take a minute` : asks)
  const why =
    names.length === 0
      ? 'no other validator can tell what it signed; if'
      : `${others} cannot tell what it signed; if they never will,`
  const known = `no node has a block after ${head.state.height} and no other process has its key`
  return not(
    'awaits-others',
    `its signing record was lost, and ${why} ${known}, ${remedyOf(signing, ' --now')}`,
  )
}

/** Any validator, as this node sees it. */
export function signingOf(validator: ValidatorIndex, sources: SigningSources): SigningView {
  if (validator === sources.validator) return ownSigning(sources)
  const { replica, attendance, presence } = sources
  if (replica.sets.next.powers[validator] === 0) return not('follows', 'it is no validator any more')
  const awayMs = presence.awayMs(validator)
  if (awayMs !== undefined)
    return { isSigning: false, code: 'absent', reason: `away for ${durationOf(awayMs)}` }
  const missed = attendance.missedInARow(validator)
  const isNew = attendance.lastSignedBy(validator) === undefined
  const contact = presence.contactOf(validator)
  // Blocks that it missed while it was away say nothing about a validator that is back.
  const chances = contact.kind === 'connected' ? replica.head.state.height - contact.since : missed
  const isMissing = isNew || missed >= absentAfterBlocks
  if (isMissing && Math.min(missed, chances) >= blocksToTell)
    return not('absent', `none of the last ${missed} blocks has a signature of it`)
  if (contact.kind === 'unseen')
    return unknown('this node has no connection to it, and has seen no new vote of it')
  if (isMissing) return unknown('is here; there are too few blocks yet to tell whether it signs')
  return replica.head.state.convicted.has(validator) ? leadsNoMore : does
}

function unknown(reason: string): SigningView {
  return { isSigning: false, code: 'unknown', reason }
}

function not(code: SigningView['code'], why: string): SigningView {
  return { isSigning: false, code, reason: `signs nothing: ${why}` }
}

function isAway(presence: SigningSources['presence'], validator: ValidatorIndex): boolean {
  return (presence.awayMs(validator) ?? 0) > awayForLongMs
}

/** The command belongs to the home that has the record, which is the signer's if there is one. */
function remedyOf(signing: SigningSources['signing'], flags = ''): string {
  const keeper = signing !== undefined && 'signerState' in signing ? 'the signer' : 'this node'
  return `stop ${keeper}, run "diseq signing resume${flags}" with its home, and start it`
}
