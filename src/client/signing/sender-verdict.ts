// Verifies the sender of a signed message (docs/guides/signed-messages.md). The verdict depends only on the message and its
// height, so readers are stateless and agree wherever they start.
import { verifyMany, verifySignature } from '#crypto'
import { decodeEnvelope, encodeSenderStatement, signedLifeBlocks } from '../../core/codec/index.ts'
import { signingInput } from '../../core/crypto/domain.ts'
import type { SignedBytes } from '../../core/crypto/portable/index.ts'
import type { Trust } from '../../proofs/index.ts'
import type { Hash, Message, PublicKey } from '../../core/types/index.ts'

export { signedLifeBlocks } from '../../core/codec/index.ts'

/** The part of a `Trust` that signed messages need. */
export interface SenderTrust extends Pick<Trust, 'sha256' | 'verifySignature'> {
  readonly genesis: { readonly hash: Hash }
}

const details = {
  'not-signed': 'it is not signed',
  'bad-expiry': 'its expiresAt is missing, or not within 8,192 blocks from its height',
  'bad-signature': 'its signature is not valid for this message on this chain',
} as const

export type SenderVerdict =
  | { readonly ok: true; readonly sender: PublicKey; readonly content: Uint8Array }
  | { readonly ok: false; readonly reason: keyof typeof details; readonly detail: string }

/** The sender and content of a signed message in block `height`, or the reason why it has no valid sender. Does not
 *  prove that the message is in that block. Works offline, and never throws for a message from a block or proof. */
export function verifySignedMessage({
  trust,
  message,
  height,
}: {
  readonly trust: SenderTrust
  readonly message: Message
  readonly height: number
}): SenderVerdict {
  const claim = claimOf(trust, { message, height })
  return 'reason' in claim ? claim : verdictOn(claim, trust.verifySignature(claim))
}

/** A message in the block at `height`. */
interface Placed {
  readonly message: Message
  readonly height: number
}

/** Like `verifySignedMessage` for each message in turn, but uses several cores under Node. */
export function* verifySignedMessages(
  trust: SenderTrust,
  messages: readonly Placed[],
): Generator<SenderVerdict, void> {
  const claims = messages.map((placed) => claimOf(trust, placed))
  const signed = claims.filter((claim): claim is Claim => !('reason' in claim))
  const holds = trust.verifySignature === verifySignature ? verifyMany(signed) : undefined
  let index = 0
  for (const claim of claims)
    yield 'reason' in claim ? claim : verdictOn(claim, holds?.(index++) ?? trust.verifySignature(claim))
}

/** A signature that is yet to be verified. */
interface Claim extends SignedBytes {
  readonly content: Uint8Array
}

function claimOf(trust: SenderTrust, { message, height }: Placed): Claim | Refusal {
  const envelope = decodeEnvelope(message.data)
  if (envelope === undefined) return refused('not-signed')
  const blocksLeft = (message.expiresAt ?? -1) - height
  if (!(blocksLeft >= 0 && blocksLeft < signedLifeBlocks)) return refused('bad-expiry')
  const { sender, signature, content } = envelope
  const bytes = encodeSenderStatement(sender, { ...message, data: content }, trust.sha256)
  const input = signingInput({ kind: 'message', genesisHash: trust.genesis.hash, bytes })
  return { publicKey: sender, message: input, signature, content }
}

function verdictOn({ publicKey, content }: Claim, isValid: boolean): SenderVerdict {
  return isValid ? { ok: true, sender: publicKey, content } : refused('bad-signature')
}

type Refusal = Extract<SenderVerdict, { ok: false }>

function refused(reason: keyof typeof details): Refusal {
  return { ok: false, reason, detail: details[reason] }
}
