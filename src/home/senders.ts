// The key file with which a sender signs messages.
import { generateKeyPairSync } from 'node:crypto'
import { createSigner, type Signer, sha256, verifySignature, x25519 } from '../crypto/native/index.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import type { Hash } from '../types/index.ts'
import { HomeError } from './home-error.ts'
import { readTextFile } from './text.ts'

export { decodeEnvelope } from '../codec/index.ts'

/** PKCS #8 of an Ed25519 key (RFC 8410): a fixed prefix, then the seed. */
const pkcs8 = /^302e020100300506032b657004220420([0-9a-f]{64})$/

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
export function readSenderKey(path: string): Signer {
  const text = readTextFile(path).replace(/[\s>\p{Cf}]/gu, '')
  const [body, second] = text.matchAll(/BEGINPRIVATEKEY-+([\w+/=]*)-+END/g)
  const seed = pkcs8.exec(Buffer.from(body?.[1] ?? '', 'base64').toString('hex'))?.[1]
  if (seed !== undefined && second === undefined) return createSigner(Buffer.from(seed, 'hex'))
  const causes: readonly (readonly [boolean, string])[] = [
    [text === '', 'is empty'],
    [second !== undefined, 'contains several keys'],
    [text.includes('ENCRYPTED'), 'is encrypted'],
    [/PUBLICKEY|^(0x)?[0-9a-f]{64}$/i.test(text), "looks like a public key or a node's key"],
    [text.includes('PRIVATEKEY'), 'contains a corrupted key, or one of another type'],
  ]
  const cause = causes.find(([applies]) => applies)?.[1] ?? 'contains no key'
  const needed = 'expected an Ed25519 private key in PKCS #8 PEM format, as written by "diseq sender-key"'
  throw new HomeError('wrong-file', `${path} ${cause}: ${needed}`)
}
