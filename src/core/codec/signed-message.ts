// The envelope of a signed message (docs/guides/signed-messages.md): a `data` format that is opaque to nodes.
import type { Message, PublicKey } from '../types/index.ts'
import { bytesToHex } from '../../util/hex.ts'
import { encodeMessage, type Sha256 } from './message.ts'
import { ByteWriter } from './writer.ts'

/** Encoded like `text`: length, then bytes. */
const tag = new TextEncoder().encode('\x0ediseq/1/signed')
const senderAt = 15
const signatureAt = 47
const contentAt = 111

export interface Envelope {
  readonly sender: PublicKey
  readonly signature: Uint8Array
  readonly content: Uint8Array
}

export function encodeEnvelope({ sender, signature, content }: Envelope): Uint8Array {
  return new ByteWriter().raw(tag).hex(sender, 32).raw(signature).raw(content).finish()
}

/** Undefined for data in any other format. Verifies nothing, so `sender` is only a claim. */
export function decodeEnvelope(data: Uint8Array): Envelope | undefined {
  if (data.length < contentAt || !tag.every((byte, at) => data[at] === byte)) return undefined
  return {
    sender: bytesToHex(data.subarray(senderAt, signatureAt)) as PublicKey,
    signature: data.subarray(signatureAt, contentAt),
    content: envelopeContentOf(data),
  }
}

/** The content of data that is known to have an envelope. */
export function envelopeContentOf(data: Uint8Array): Uint8Array {
  return data.subarray(contentAt)
}

/** What a sender signs: its key, and the id of the message with the content as its data.
 *  @throws RangeError if a field is out of bounds. */
export function encodeSenderStatement(sender: PublicKey, unsigned: Message, sha256: Sha256): Uint8Array {
  return new ByteWriter()
    .hex(sender, 32)
    .raw(sha256(encodeMessage(unsigned)))
    .finish()
}
