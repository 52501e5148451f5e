// The key file with which a sender signs messages.
import { generateKeyPairSync } from 'node:crypto'
import { parseSenderKey } from '../../client/signing/key-files.ts'
import type { MessageSender } from '../../client/signing/signing.ts'
import { sha256, verifySignature, x25519 } from '../../core/crypto/native/index.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import type { Hash } from '../../core/types/index.ts'
import { HomeError } from './home-error.ts'
import { readFile } from './text.ts'

export { decodeEnvelope, envelopeContentOf } from '../../core/codec/index.ts'

/** Native cryptographic primitives, for a `Trust`. */
export const nativeCrypto = { sha256, verifySignature, x25519 }

/** Native cryptography for the signed messages of a chain. */
export function senderTrustOf(hash: Hash) {
  return { genesis: { hash }, sha256, verifySignature }
}

/** Writes PEM rather than hex, so that a secret key and a public one cannot be mistaken for each other.
 *  @throws the system's error, also if the file exists. */
export function writeSenderKey(path: string): void {
  const pem = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
  replaceFileSync(path, pem, { mode: 0o600, isNew: true })
}

/** @throws HomeError if the file is not exactly one unencrypted Ed25519 key; the system's error if it cannot be read. */
export function readSenderKey(path: string): MessageSender {
  const key = parseSenderKey(readFile(path))
  if (key.ok) return key.value
  const needed = 'expected an unencrypted Ed25519 private key, as written by "diseq sender-key"'
  throw new HomeError('wrong-file', `${path} ${key.reason}: ${needed}`)
}
