// The cryptography of sealed messages (docs/protocol.md, Z1 to Z3 and Z5), shared by senders, validators and readers.
import { ed25519, x25519 as curve } from '@noble/curves/ed25519.js'
import { equalBytes } from '@noble/curves/utils.js'
import { sha512 } from '@noble/hashes/sha2.js'
import { shake256 } from '@noble/hashes/sha3.js'
import { concatBytes } from '@noble/hashes/utils.js'
import type { SenderTrust } from '../index.ts'
import {
  ByteReader,
  ByteWriter,
  decodeEnvelope,
  decodeSealed,
  encodeMessage,
  encodeSealed,
  encodeSenderStatement,
  hexToBytes,
  messageIdOf,
  type SealedData,
  type SharesOrComplaint,
  sealedMaxBytes,
} from '../../core/codec/index.ts'
import { signingInput } from '../../core/crypto/domain.ts'
import { publicKeyOf, sign } from '../../core/crypto/portable/index.ts'
import { type Thresholds, thresholdsOf } from '../../core/quorum/index.ts'
import type {
  FaultModel,
  Message,
  MessageId,
  PublicKey,
  TimeMs,
  ValidatorSet,
} from '../../core/types/index.ts'
import { shareAt, xor } from './shamir.ts'

/** The X25519 function of RFC 7748: a 32-byte scalar times a 32-byte u-coordinate. */
export type X25519 = (scalar: Uint8Array, point: Uint8Array) => Uint8Array

/** The chain's genesis hash and the cryptographic primitives to use. `x25519` defaults to the portable code. */
export interface SealingTrust extends SenderTrust {
  readonly x25519?: X25519 | undefined
}

/** The consecutive Shamir evaluation points whose shares a validator holds: one for each unit of its power. */
export interface Points {
  readonly first: number
  readonly count: number
}

/** A validator set as the holder of shares. Powers are in units of their greatest common divisor. */
export interface Committee extends Thresholds {
  readonly set: ValidatorSet
  /** By validator index; `count` is 0 for those who have left. */
  readonly members: readonly (Points & { readonly votingKey: PublicKey })[]
  /** Largest sealed message, as encoded. */
  readonly maxBytes: number
}

/** A sealed message whose signatures are valid. */
export interface Sealed extends SealedData {
  readonly id: MessageId
  readonly sizeBytes: number
}

type Terms = Pick<SealedData, 'setNumber' | 'opensAt'>

/** A call (a request to open a sealed message) contains that message, and is at most this much larger. */
export const callOverheadBytes = 128
const pointsMax = 255
const paddingBytes = 256
/** Stands in for the sender of an unsigned message. This point has small order, so it cannot be a valid key. */
const nobody = '00'.repeat(32) as PublicKey
const utf8 = new TextEncoder()

/** Z1. The committee of a set, or the reason why the set cannot open sealed messages. */
export function committeeOf(set: ValidatorSet, faultModel: FaultModel): Committee | string {
  if (faultModel === 'synchronous') return 'the synchronous fault model does not support sealed messages'
  const unit = set.validators.map(({ power }) => power).reduce(gcd)
  let next = 1
  const members = set.validators.map(({ power, votingKey }) => {
    const first = next
    next += power / unit
    return { first, count: next - first, votingKey }
  })
  if (next - 1 > pointsMax)
    return `sealed messages need a total voting power of at most ${pointsMax}, after dividing by the greatest common divisor, and this network has ${next - 1}`
  const maxBytes = Math.min(sealedMaxBytes, set.limits.maxMessageBytes - callOverheadBytes)
  const counts = members.map(({ count }) => count)
  return { ...thresholdsOf(counts, faultModel), set, members, maxBytes }
}

/** Checks the parts of Z2 (well-formedness) that do not depend on a validator set. Undefined if the message is not
 *  sealed or fails them. */
export function verifySealed(trust: SenderTrust, message: Message): Sealed | undefined {
  const envelope = decodeEnvelope(message.data)
  const inner = { ...message, data: envelope?.content ?? message.data }
  const sealed = decodeSealed(inner.data)
  if (sealed === undefined || sealed.opensAt === 0 || message.namespace === undefined) return undefined
  const input = sealedInput(trust, { ...inner, data: inner.data.subarray(0, -64) }, envelope?.sender)
  if (!trust.verifySignature({ publicKey: sealed.key, message: input, signature: sealed.signature }))
    return undefined
  if (envelope !== undefined) {
    const bytes = encodeSenderStatement(envelope.sender, inner, trust.sha256)
    const signed = signingInput({ kind: 'message', genesisHash: trust.genesis.hash, bytes })
    if (
      !trust.verifySignature({ publicKey: envelope.sender, message: signed, signature: envelope.signature })
    )
      return undefined
  }
  return { ...sealed, id: messageIdOf(message, trust.sha256), sizeBytes: encodeMessage(message).length }
}

/** Checks the parts of Z2 that depend on the validator set: its number, the count of points and the size limit. */
export function isFor(committee: Committee, sealed: SealedData & { readonly sizeBytes: number }): boolean {
  const { setNumber, points, sizeBytes } = sealed
  const { set, powerTotal, maxBytes } = committee
  return setNumber === set.number && points.length === powerTotal && sizeBytes <= maxBytes
}

/** The claimed fields of a message, signed or not, before any signature check. */
export function peekSealed({ data }: Message): SealedData | undefined {
  return decodeSealed(decodeEnvelope(data)?.content ?? data)
}

/** Z3. Encrypts the content and deals the shares of its secret. All keys and shares are derived from the secret, so a
 *  reader that recovers it can check that the shares were dealt correctly.
 *  @param secret 32 random bytes, never used before. */
export function deal(
  trust: SealingTrust,
  { set, members, faultyMax }: Committee,
  { opensAt, secret, content }: { opensAt: TimeMs; secret: Uint8Array; content: Uint8Array },
): SealedData {
  const terms = { setNumber: set.number, opensAt }
  const derive = derivation(trust, terms)
  const seed = derive('key', secret)
  const key = publicKeyOf(seed)
  const keyBytes = hexToBytes(key)
  const higher = Array.from({ length: faultyMax }, (_, at) =>
    derive('coefficient', secret, Uint8Array.of(at + 1)),
  )
  const points = members.flatMap((member) => {
    if (member.count === 0) return []
    const agreed = agree(trust, seed, member.votingKey)
    return pointsOf(member).map((point) => {
      const share = shareAt([secret, ...higher], point)
      const mask = derive('share', agreed, keyBytes, Uint8Array.of(point))
      return { share: xor(share, mask), check: derive('check', keyBytes, Uint8Array.of(point), share) }
    })
  })
  const padding = new Uint8Array(-(content.length + 4) & (paddingBytes - 1))
  const body = cipher(derive('body', secret), new ByteWriter().bytes(content).raw(padding).finish())
  return { ...terms, key, points, body }
}

/** Builds a message from sealed data and signs it with the one-time key. The signature binds the data to the message's
 *  other fields and to the sender. */
export function withSealedData<Fields extends Omit<Message, 'data'>>(
  trust: SenderTrust,
  fields: Fields,
  { sealed, secret, sender }: { sealed: SealedData; secret: Uint8Array; sender?: PublicKey | undefined },
): Fields & Message {
  const data = encodeSealed(sealed)
  const seed = derivation(trust, sealed)('key', secret)
  return {
    ...fields,
    data: concatBytes(data, sign({ seed, message: sealedInput(trust, { ...fields, data }, sender) })),
  }
}

/** Z5. A validator's answer to a call: its decrypted shares, or a signed complaint if one of them fails its check. The
 *  X25519 shared secret never leaves this function. */
export function answerFor(
  trust: SealingTrust,
  sealed: Sealed,
  { points, votingSeed }: { readonly points: Points; readonly votingSeed: Uint8Array },
  signAsValidator: (input: Uint8Array) => Uint8Array,
): SharesOrComplaint {
  const derive = derivation(trust, sealed)
  const agreed = agree(trust, votingSeed, sealed.key)
  const shares = pointsOf(points).map((point) => {
    const mask = derive('share', agreed, hexToBytes(sealed.key), Uint8Array.of(point))
    return xor(mask, sealed.points[point - 1]?.share ?? mask)
  })
  return shares.every((share, at) => isShare(trust, sealed, points.first + at, share))
    ? { shares: concatBytes(...shares) }
    : { complaint: signAsValidator(complaintInput(trust, sealed.id)) }
}

/** Whether this is the share that the sender committed to for a point. */
export function isShare(trust: SenderTrust, sealed: SealedData, point: number, share: Uint8Array): boolean {
  const check = derivation(trust, sealed)('check', hexToBytes(sealed.key), Uint8Array.of(point), share)
  return equalBytes(check, sealed.points[point - 1]?.check ?? new Uint8Array())
}

export function complaintInput({ genesis }: SenderTrust, id: MessageId): Uint8Array {
  return signingInput({ kind: 'complaint', genesisHash: genesis.hash, bytes: hexToBytes(id) })
}

/** Z7. Decrypts the content, and returns it only if dealing it again with this secret reproduces the sealed data
 *  exactly. Without that comparison a sender could deal shares that open to different contents, or that only some
 *  validators can decrypt, and choose the outcome later. */
export function contentOf(
  trust: SealingTrust,
  committee: Committee,
  { sealed, secret }: { readonly sealed: SealedData; readonly secret: Uint8Array },
): Uint8Array | undefined {
  const padded = cipher(derivation(trust, sealed)('body', secret), sealed.body)
  if (padded.length < 4) return undefined
  const content = padded.slice(4, 4 + new ByteReader(padded).u32())
  const again = deal(trust, committee, { opensAt: sealed.opensAt, secret, content })
  return equalBytes(encodeSealed(again), encodeSealed(sealed)) ? content : undefined
}

export function pointsOf({ first, count }: Points): number[] {
  return Array.from({ length: count }, (_, at) => first + at)
}

function sealedInput({ genesis, sha256 }: SenderTrust, unsigned: Message, sender = nobody): Uint8Array {
  const bytes = encodeSenderStatement(sender, unsigned, sha256)
  return signingInput({ kind: 'sealed', genesisHash: genesis.hash, bytes })
}

/** The KDF of Z3. Its input includes the deadline, so a copy of a message with an earlier
 *  deadline cannot be decrypted. */
function derivation({ genesis, sha256 }: SenderTrust, { setNumber, opensAt }: Terms) {
  const context = new ByteWriter().hex(genesis.hash, 32).u32(setNumber).u64(opensAt).finish()
  return (label: 'key' | 'coefficient' | 'share' | 'check' | 'body', ...parts: Uint8Array[]): Uint8Array =>
    sha256(concatBytes(utf8.encode(`diseq/1/seal-${label}\0`), context, ...parts))
}

function cipher(key: Uint8Array, bytes: Uint8Array): Uint8Array {
  return xor(bytes, shake256(key, { dkLen: bytes.length }))
}

/** X25519 between two Ed25519 keys. The public key is converted to X25519 form here, because libsodium's conversion
 *  rejects keys that rule G2 allows. */
function agree(
  { x25519 = curve.scalarMult }: SealingTrust,
  seed: Uint8Array,
  publicKey: PublicKey,
): Uint8Array {
  const { Fp } = ed25519.Point
  const y = Fp.fromBytes(hexToBytes(publicKey).map((byte, at) => (at === 31 ? byte & 0x7f : byte)))
  return x25519(sha512(seed).subarray(0, 32), Fp.toBytes(Fp.div(Fp.add(Fp.ONE, y), Fp.sub(Fp.ONE, y))))
}

function gcd(a: number, b: number): number {
  return b === 0 ? a : gcd(b, a % b)
}
