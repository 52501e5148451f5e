// A sender's side of sealed messages.
import type { MessageSender, OutgoingMessage } from '../index.ts'
import { checkMessage, copyOf } from '../json/outgoing.ts'
import { withEnvelope } from '../signing/signing.ts'
import { decodeEnvelope, encodeMessage, isHexOf } from '../../core/codec/index.ts'
import type { Trust } from '../../proofs/index.ts'
import { exceedsFaulty } from '../../core/quorum/index.ts'
import type { Header, Message, PublicKey } from '../../core/types/index.ts'
import {
  type Committee,
  committeeOf,
  deal,
  isFor,
  type SealingTrust,
  verifySealed,
  withSealedData,
} from './scheme.ts'
import { missOf, type RoundTerms } from './round-terms.ts'

/** `placed` if a final message counts as a bid. Otherwise the reason: it missed its deadline, its block has a different
 *  validator set than it was sealed for, or it is not a well-formed sealed message. With `rounds`, also that its deadline is not
 *  a round's, or that its block is before the window; it then counts only if one of the next two blocks reaches that. */
export type Placement = 'placed' | 'late' | 'other-validators' | 'invalid' | 'other-deadline' | 'too-early'

/** Encrypts a message's data until `opensAt` (milliseconds since the Unix epoch), for the newest validator set of `trust`: call
 *  `VerifiedClient.updateTrust` first. With `sender` it also signs the message, as `signMessage` does. To retry, send the result
 *  again: sealing again makes a second message. For `followRounds`, pass its `everyMs` and `windowMs` as `rounds`, so that a
 *  deadline that it would not count is refused.
 *  @throws RangeError without a namespace, for a past time, for too much data, for a signed message without `sender`, or if the
 *  network cannot open sealed messages. Also if one of several validators could open it alone, as among three, unless you pass
 *  `allowEarlyOpening`. */
export function seal(options: {
  readonly trust: Trust & SealingTrust
  readonly message: OutgoingMessage
  readonly opensAt: number
  readonly sender?: MessageSender | undefined
  readonly rounds?: RoundTerms | undefined
  readonly allowEarlyOpening?: boolean | undefined
}): Promise<OutgoingMessage> {
  return sealWith(crypto.getRandomValues(new Uint8Array(32)), options)
}

/** @param secret 32 bytes that nobody else can guess, and that seal no other content. */
export async function sealWith(
  secret: Uint8Array,
  { trust, message: given, opensAt, sender, rounds, allowEarlyOpening }: Parameters<typeof seal>[0],
): Promise<OutgoingMessage> {
  const message = copyOf(given)
  checkMessage({ ...message, opensAt: undefined } as OutgoingMessage)
  if (sender === undefined && decodeEnvelope(message.data) !== undefined)
    throw new RangeError(
      'the message is signed already, and sealing would hide its sender from readers; sign it as you seal it',
    )
  if (message.namespace === undefined) throw new RangeError('namespace: a sealed message needs one')
  // With a past deadline, anybody could open the message at once. This check also catches a time given in seconds
  // instead of milliseconds.
  if (requireTime('opensAt', opensAt) <= Date.now())
    throw new RangeError(`the deadline ${new Date(opensAt).toISOString()} has passed`)
  const miss = rounds && missOf(rounds, opensAt, Date.now())
  if (miss !== undefined)
    throw new RangeError(
      `opensAt: ${miss === 'too-early' ? "its round's window has not started yet" : 'it is not a multiple of everyMs'}, so the bid would not count`,
    )
  if (sender !== undefined && !isHexOf(sender.publicKey, 32))
    throw new TypeError('sender.publicKey: expected 64 lower-case hex digits')
  const committee = committeeAt(trust, Infinity)
  if (typeof committee === 'string') throw new RangeError(committee)
  if (allowEarlyOpening !== true) requireSharedKey(committee)
  const tooLarge = new RangeError(
    `${message.data.length} bytes are too many to seal: a sealed message has at most ${committee.maxBytes} bytes, with its key shares and padding`,
  )
  if (message.data.length > committee.maxBytes) throw tooLarge
  const sealed = deal(trust, committee, { opensAt, secret, content: message.data })
  const fields = { ...message, timestamp: message.timestamp ?? 0 }
  const unsigned = withSealedData(trust, fields, {
    sealed,
    secret,
    sender: sender?.publicKey as PublicKey | undefined,
  })
  const whole =
    sender === undefined
      ? unsigned
      : await withEnvelope({ trust, sender, message: { ...unsigned, expiresAt: message.expiresAt ?? 0 } })
  if (encodeMessage(whole).length > committee.maxBytes) throw tooLarge
  return whole
}

/** Z3: more than f shares reveal the key. A sole validator is exempt, because its users trust it with everything anyway. */
function requireSharedKey(committee: Committee): void {
  const holders = committee.members.filter(({ count }) => count > 0)
  if (holders.length > 1 && holders.some(({ count }) => exceedsFaulty(committee, count)))
    throw new RangeError(
      `one of this network's ${holders.length} validators could open the message alone before its deadline, because it has more voting power than the network tolerates as faulty; to accept that risk, pass allowEarlyOpening (--allow-early-opening on the command line)`,
    )
}

/** Whether a sealed message counts in the block with this header. Take the message and header from
 *  `VerifiedClient.wait`, and read the client's `trust` after that call, so that it includes the block's validator
 *  set. */
export function placementOf({
  trust,
  message,
  header,
  rounds,
}: {
  readonly trust: Trust
  readonly message: Message
  readonly header: Pick<Header, 'height' | 'time'>
  readonly rounds?: RoundTerms | undefined
}): Placement {
  const sealed = verifySealed(trust, message)
  if (sealed === undefined) return 'invalid'
  const placement = placementIn(committeeAt(trust, header.height), sealed, header)
  return (placement === 'placed' && rounds && missOf(rounds, sealed.opensAt, header.time)) || placement
}

/** Z4. Whether a sealed message counts in a block, given the block's committee and time. */
export function placementIn(
  committee: Committee | string,
  sealed: Parameters<typeof isFor>[1],
  { time }: Pick<Header, 'time'>,
): Exclude<Placement, 'other-deadline' | 'too-early'> {
  if (typeof committee === 'string' || sealed.setNumber !== committee.set.number) return 'other-validators'
  if (!isFor(committee, sealed)) return 'invalid'
  return time < sealed.opensAt ? 'placed' : 'late'
}

export function committeeAt({ sets, genesis }: Trust, height: number): Committee | string {
  const known = sets.findLast(({ from }) => from <= height)
  if (known === undefined) throw new RangeError(`block ${height} is before the trusted checkpoint`)
  return committeeOf(known.set, genesis.faultModel)
}

/** @throws RangeError unless it is a time that `Date` can hold. */
export function requireTime(name: string, time: number): number {
  if (Number.isInteger(time) && time > 0 && time <= 8.64e15) return time
  throw new RangeError(`${name}: expected whole milliseconds since the Unix epoch, got ${String(time)}`)
}
