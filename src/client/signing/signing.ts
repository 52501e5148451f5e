// Signs messages (docs/guides/signed-messages.md).
import { createSigner } from '#crypto'
import { decodeEnvelope, encodeEnvelope, encodeSenderStatement, isHexOf } from '../../core/codec/index.ts'
import { signingInput } from '../../core/crypto/domain.ts'
import type { PublicKey } from '../../core/types/index.ts'
import { checkMessage, copyOf, isSealed, noteSigned } from '../json/outgoing.ts'
import type { OutgoingMessage } from '../json/replies.ts'
import type { SenderTrust } from './sender-verdict.ts'

/** An Ed25519 key that signs messages. The secret may stay in WebCrypto or a vault. */
export interface MessageSender {
  /** 64 lower-case hex digits. */
  readonly publicKey: string
  sign(bytes: Uint8Array<ArrayBuffer>): Uint8Array | ArrayBuffer | Promise<Uint8Array | ArrayBuffer>
}

/** The key of each signing function that this library has made. */
const ownKeys = new WeakMap<MessageSender['sign'], string>()

/** Creates a sender from a 32-byte Ed25519 seed. @throws RangeError for any other length. */
export function senderOfSeed(seed: Uint8Array): MessageSender {
  const signer = createSigner(seed)
  ownKeys.set(signer.sign, signer.publicKey)
  return signer
}

/** Wraps a message's data in a signed envelope. It works offline and is deterministic, so equal messages are sequenced
 *  once; `VerifiedClient.sign` chooses a nonce and an expiry.
 *  @throws TypeError, RangeError for an invalid field, a sealed or signed message, or a signature that does not match
 *  `sender.publicKey`. */
export async function signMessage(signing: {
  readonly trust: SenderTrust
  readonly message: OutgoingMessage & { readonly expiresAt: number }
  readonly sender: MessageSender
}): Promise<OutgoingMessage & { readonly timestamp: number; readonly expiresAt: number }> {
  checkMessage(signing.message, signing)
  // A sealed message names its sender, or that it has none, so that nobody can copy a bid and sign it as their own.
  if (isSealed(signing.message.data))
    throw new RangeError(
      'the message is sealed already, and readers would reject it if it were signed now; sign it as you seal it',
    )
  if (decodeEnvelope(signing.message.data) !== undefined)
    throw new RangeError(
      'the message is signed already; to retry, send it as it is, and otherwise sign its content',
    )
  return withEnvelope(signing)
}

/** `signMessage` without its checks of the content, for `seal`. */
export async function withEnvelope({
  trust,
  message,
  sender,
}: Parameters<typeof signMessage>[0]): ReturnType<typeof signMessage> {
  // Copy the data, because the caller may reuse its buffer while signing is in progress.
  const unsigned = {
    ...copyOf(message),
    data: new Uint8Array(message.data),
    timestamp: message.timestamp ?? 0,
  }
  if (!Number.isSafeInteger(unsigned.expiresAt) || unsigned.expiresAt < 1)
    throw new RangeError(
      'expiresAt: a signed message needs a height, such as that of VerifiedClient.expiry()',
    )
  if (unsigned.timestamp >>> 0 !== unsigned.timestamp)
    throw new RangeError(`timestamp: expected an integer below 2³², got ${unsigned.timestamp}`)
  if (!isHexOf(sender.publicKey, 32))
    throw new TypeError('sender.publicKey: expected 64 lowercase hex digits')
  const publicKey = sender.publicKey as PublicKey
  const bytes = encodeSenderStatement(publicKey, unsigned, trust.sha256)
  const input = signingInput({ kind: 'message', genesisHash: trust.genesis.hash, bytes })
  const isOwn = ownKeys.get(sender.sign) === publicKey
  const signature = new Uint8Array(await sender.sign(new Uint8Array(input)))
  // Nodes would accept a bad signature, but every reader would skip the message. The check costs three signatures.
  if (!isOwn && !trust.verifySignature({ publicKey, message: input, signature }))
    throw new RangeError('sender.sign: its result is not an Ed25519 signature by sender.publicKey')
  const signed = {
    ...unsigned,
    data: encodeEnvelope({ sender: publicKey, signature, content: unsigned.data }),
  }
  noteSigned(signed)
  return signed
}
