// Checks what an application was told against the chain, once every node has caught up and no message is pending.
import type { ClientError } from '../../../../src/index.ts'
import type { Chain, Entry } from '../chain.ts'
import { type Application, isStopped, type Outcome, type Parcel } from './application.ts'
import type { Post, Witness } from './witness.ts'

/** All that is known of one message. */
interface Fate {
  readonly id: string
  readonly text: string
  readonly parcel: Parcel
  /** Its index in the parcel. */
  readonly at: number
  readonly sends: readonly Outcome[]
  readonly posts: readonly Post[]
  readonly copies: readonly Entry[]
}

interface Evidence {
  readonly application: Application
  readonly chain: Chain
  readonly witness: Witness
  /** Of all the application's messages, in the order of their first calls. */
  readonly fates: readonly Fate[]
}

/** Returns how a message breaks the rule, if it does. */
type Check = (fate: Fate, evidence: Evidence) => string | undefined

const checks: Record<string, Check> = {
  once,
  retry,
  falseRepeat,
  silentRepeat,
  position,
  expiry,
  refusal,
  unknown,
  absence,
  delivery,
  acknowledgement,
  resend,
  order,
  group,
}

/** The promises that hold even for messages whose outcome a rollback has undone. */
const checksAfterRollback: readonly Check[] = [once, retry, position, group]

/** Whether a rollback has abandoned a block with one of the messages, or the height from which their expiry was counted. What
 *  the application was told about them until then need not be true of the new chain. */
export function isUndone({ messages, sentAtMs, expiresAt }: Parcel, { abandoned }: Chain): boolean {
  const wasFinal = abandoned.entries.some((entry) => messages.some(({ text }) => text === entry.text))
  return wasFinal || (sentAtMs <= abandoned.atMs && expiresAt < Infinity)
}

export function checkApplication(application: Application, chain: Chain, witness: Witness): void {
  const fates = [...application.parcels.values()].flatMap((parcel) =>
    parcel.messages.map(({ id, text }, at) => ({
      ...{ id, text, parcel, at },
      sends: parcel.outcomes.filter(({ kind }) => kind === 'send'),
      posts: witness.posts.filter((post) => post.text === text),
      copies: chain.log.filter((entry) => entry.text === text),
    })),
  )
  for (const [name, check] of Object.entries(checks))
    for (const fate of fates) {
      if (isUndone(fate.parcel, chain) && !checksAfterRollback.includes(check)) continue
      const problem = check(fate, { application, chain, witness, fates })
      if (problem === undefined) continue
      const blocks = fate.copies.map(({ height }) => `block ${height}`).join(' and ') || 'no block'
      application.program.violate(name, `${fate.text} is in ${blocks}, ${problem}`)
    }
}

/** Each copy takes a call of its own, and one that the client has not ruled out. */
function once({ sends, copies }: Fate): string | undefined {
  const count = sends.filter(({ error }) => error?.mayBecomeFinal !== false).length
  return copies.length > count ? `but ${count} of its ${sends.length} sends may become final` : undefined
}

/** Only a pruning node that lacks a message's block may sequence it again. */
function retry({ copies: [first, second], posts }: Fate, { chain }: Evidence): string | undefined {
  if (first === undefined || second === undefined) return undefined
  const lacksBlock = (post: Post) => post.isPruned || (!post.isHeld && isResetAfter(post, chain))
  return posts.some(lacksBlock) ? undefined : 'but no node that got it had pruned or skipped the first'
}

/** Neither the client's own resends nor the retry of a failed call may count as a duplicate (protocol CL12). */
function falseRepeat({ sends }: Fate): string | undefined {
  const wrong = sends.find(
    (send) =>
      send.error?.code === 'duplicate' &&
      sends.every(
        (other) =>
          other === send ||
          other.start.atMs > send.end.atMs ||
          (other.end.atMs < send.start.atMs && other.connection === send.connection && hasFailed(other)),
      ),
  )
  return wrong && `but only calls that had failed came before: ${wrong.error?.message}`
}

/** A message that the connection has seen final is a duplicate at every node that has its block. */
function silentRepeat({ sends, posts }: Fate, { application }: Evidence): string | undefined {
  const [first, ...later] = sends
  const isMissed = posts.some(
    (post) => post.atMs > (first?.end.atMs ?? 0) && isAccepted(post) && !post.isHeld,
  )
  if (application.plan.repeatsAreRetries !== false || first?.states[0]?.state !== 'final' || isMissed)
    return undefined
  const isSilent = later.some(({ start, error }) => start.atMs > first.end.atMs && error === undefined)
  return isSilent && !sends.some(hasFailed) ? 'and a later call with it has succeeded' : undefined
}

function hasFailed({ error }: Outcome): boolean {
  return error !== undefined && error.code !== 'duplicate'
}

function position({ parcel, at, text, copies }: Fate, { chain }: Evidence): string | undefined {
  const everFinal = [...copies, ...chain.abandoned.entries.filter((entry) => entry.text === text)]
  const wrong = parcel.outcomes
    .map(({ states }) => states[at])
    .find(
      (told) =>
        told?.state === 'final' &&
        !everFinal.some(({ height, index }) => height === told.height && index === told.index),
    )
  return wrong && `but was reported at ${wrong.height}/${wrong.index}`
}

/** An application that is told `expired` signs the message again, so it must be in no block, now or later. */
function expiry({ parcel, at, copies }: Fate): string | undefined {
  if (copies.length === 0) return undefined
  const wrong = parcel.outcomes.find(({ states, error }) =>
    error?.status === 422 ? !isTooFarAhead(error) : states[at]?.state === 'expired',
  )
  return (
    wrong &&
    `but a ${wrong.kind} at height ${wrong.end.height} ended with: ${wrong.error?.message ?? 'expired'}`
  )
}

/** The application's messages are valid until they expire. Only a node that has not heard of the latest blocks may take
 *  their `expiresAt` to be too far ahead. */
function refusal({ parcel, at, posts, copies }: Fate, { chain }: Evidence): string | undefined {
  const { expiresAt, outcomes } = parcel
  const wrong = outcomes.find((outcome) => {
    const { end, states, error } = outcome
    if (error === undefined)
      return states[at]?.state === 'refused' || (states[at]?.state === 'expired' && end.height < expiresAt)
    if (error.code !== 'refused' || error.status === undefined) return false
    // With a genesis file, a wait must not succeed without a proof (protocol CL11).
    if (isUnprovable(error)) return copies.length === 0
    if (isTooFarAhead(error)) return !during(outcome, posts).some((post) => isUnaware(post, expiresAt, chain))
    return ![410, 422].includes(error.status) || end.height < expiresAt
  })
  const verdict = wrong?.error?.message ?? wrong?.states[at]?.state
  return wrong && `and was valid when a ${wrong.kind} at height ${wrong.end.height} ended with: ${verdict}`
}

/** A send or a wait never says that a message is lost. It may call the outcome unknown, but the nodes here are honest, so that
 *  takes a passed expiry or a pruned block, and always the latter if the message is final (protocol CL13). */
function unknown({ parcel, at, copies }: Fate, { application, chain, fates }: Evidence): string | undefined {
  const wrong = parcel.outcomes.find(({ kind, states, error, end }) => {
    if (error === undefined)
      return kind !== 'message' && ['expired', 'refused'].includes(states[at]?.state ?? '')
    if (error.code !== 'outcome-unknown') return false
    const cause = isStopped(error) ? (error.cause as ClientError) : error
    if (cause.status === 410) return isStopped(error) && application.plan.isSpread === true
    // After a rollback, or at a node that lags without knowing it, the expiry of a stored message can be too far ahead.
    if (isTooFarAhead(cause))
      return !fates.some((each) => each.posts.some((post) => isUnaware(post, each.parcel.expiresAt, chain)))
    if (isStopped(error)) return true
    const mayBePruned = copies[0] !== undefined && end.height - copies[0].height >= chain.eraBlocks
    return end.height < parcel.expiresAt || (copies.length > 0 && !mayBePruned)
  })
  const verdict = wrong?.error?.message ?? wrong?.states[at]?.state
  return wrong && `but a ${wrong.kind} at height ${wrong.end.height} ended with: ${verdict}`
}

/** A node that knows it is behind cannot say that the chain lacks a message. Nor can one without validators end a wait. */
function absence(
  { id, parcel, at, copies: [first] }: Fate,
  { chain, witness }: Evidence,
): string | undefined {
  if (first === undefined) return undefined
  const wrong = parcel.outcomes
    .filter(({ start }) => start.atMs > chain.abandoned.atMs)
    .filter(({ kind, index, start }) => kind !== 'send' && index === at && start.height >= first.height)
    .filter(({ states, error }) =>
      error === undefined ? states[at] === undefined : error.code === 'refused' && !isUnprovable(error),
    )
    .find((outcome) => {
      const lagging = outcome.kind === 'wait' ? ['catching-up', 'no-validators'] : ['catching-up']
      return during(outcome, witness.misses).every(
        (miss) => miss.id !== id || lagging.includes(miss.readiness),
      )
    })
  return (
    wrong &&
    `but a ${wrong.kind} at height ${wrong.end.height} took it for unknown, on the word of nodes that lagged`
  )
}

/** A node keeps what it has acknowledged, unless it replaces its database. */
function delivery({ parcel, posts, copies }: Fate, { chain }: Evidence): string | undefined {
  if (parcel.acknowledgedAtMs === undefined || copies.length > 0 || chain.height >= parcel.expiresAt)
    return undefined
  const accepted = posts.filter(isAccepted)
  if (accepted.length === 0) return 'and was acknowledged although no node had accepted it'
  const kept = accepted.find((post) => !isResetAfter(post, chain))
  return kept && `but node${kept.node} has acknowledged it`
}

/** A node that knows that it may have to skip blocks, and so drop a message, does not acknowledge it. */
function acknowledgement({ posts, copies }: Fate, { chain }: Evidence): string | undefined {
  if (copies.length > 0) return undefined
  const isDropped = ({ node, atMs }: Post) =>
    chain.resets.find((reset) => reset.node === node && reset.atMs >= atMs)?.cause === 'state sync'
  const wrong = posts.find(
    (post) =>
      isAccepted(post) && post.prunes && post.bestKnownHeight - post.tip > chain.eraBlocks && isDropped(post),
  )
  return (
    wrong && `but node${wrong.node} acknowledged it at block ${wrong.tip} of a known ${wrong.bestKnownHeight}`
  )
}

/** Before a client gives a node a later message, it resends each that may still become final (protocol O5).
 *  That includes the node that has acknowledged it, once that has replaced its database. */
function resend(fate: Fate, { application, chain, fates }: Evidence): string | undefined {
  const { acknowledgedAtMs = Infinity, expiresAt } = fate.parcel
  if (application.plan.isSpread || isAbandoned(fate, application)) return undefined
  const isHeldBy = ({ node, atMs }: Post) =>
    fate.posts.some(
      (post) =>
        isAccepted(post) && post.node === node && post.atMs <= atMs && !isResetAfter(post, chain, atMs),
    )
  const isOpenAt = ({ height }: Post) => height < Math.min(expiresAt, fate.copies[0]?.height ?? Infinity)
  // Otherwise a node may have had it from a peer, and `order` judges the result.
  const isLostAt = ({ atMs }: Post) =>
    fate.copies.length === 0 ||
    fate.posts.every((post) => post.atMs > atMs || !isAccepted(post) || isResetAfter(post, chain, atMs))
  const later = fates
    .flatMap(({ parcel, posts }) => (parcel.sentAtMs > acknowledgedAtMs ? posts : []))
    .find((post) => isAccepted(post) && isOpenAt(post) && !isHeldBy(post) && isLostAt(post))
  return later && `and was not resent before node${later.node} got ${later.text}`
}

function order(fate: Fate, { application, chain, fates }: Evidence): string | undefined {
  const {
    parcel: { acknowledgedAtMs = Infinity },
    copies: [first],
  } = fate
  if (application.plan.isSpread || first === undefined || isAbandoned(fate, application)) return undefined
  const ahead = fates.find(
    ({ parcel, copies: [other] }) =>
      parcel.sentAtMs > acknowledgedAtMs &&
      other !== undefined &&
      chain.log.indexOf(other) < chain.log.indexOf(first),
  )
  return ahead && `behind ${ahead.text}, which was sent later`
}

function group({ parcel, at, copies }: Fate, { fates }: Evidence): string | undefined {
  const head = fates.find((fate) => fate.parcel === parcel)
  if (!parcel.isGroup || head === undefined) return undefined
  const wanted = head.copies.map(({ height, index }) => [height, index + at])
  return wanted.join() === copies.map(({ height, index }) => [height, index]).join()
    ? undefined
    : 'apart from its group'
}

function during<T extends { readonly atMs: number }>({ start, end }: Outcome, events: readonly T[]): T[] {
  return events.filter(({ atMs }) => atMs >= start.atMs && atMs <= end.atMs)
}

/** The API says so only in words. */
function isTooFarAhead({ message }: Error): boolean {
  return message.includes('is too far ahead')
}

/** Whether a node has refused an expiry that is too far ahead of every block that it knows of. */
function isUnaware({ result, isReady, bestKnownHeight }: Post, expiresAt: number, chain: Chain): boolean {
  return result === 'expired' && isReady && expiresAt > bestKnownHeight + chain.eraBlocks
}

function isUnprovable({ message }: Error): boolean {
  return message.includes('request the proofs from a node that keeps all blocks')
}

function isAccepted({ result }: Post): boolean {
  return result === 'accepted'
}

function isResetAfter(post: Post, { resets }: Chain, untilMs = Infinity): boolean {
  return resets.some(({ node, atMs }) => node === post.node && atMs >= post.atMs && atMs <= untilMs)
}

function isAbandoned({ id }: Fate, { abandoned }: Application): boolean {
  return abandoned.has(id)
}
