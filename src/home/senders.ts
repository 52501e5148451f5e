// Key files for signed messages: a sender's secret key, and a reader's list of senders.
import { generateKeyPairSync } from 'node:crypto'
import {
  createSigner,
  isValidPublicKey,
  type Signer,
  sha256,
  verifySignature,
  x25519,
} from '../crypto/native/index.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import type { Hash } from '../types/index.ts'
import { HomeError } from './home-error.ts'
import { readTextFile } from './text.ts'

export { decodeEnvelope } from '../codec/index.ts'

/** PKCS #8 of an Ed25519 key (RFC 8410): a fixed prefix, then the seed. */
const pkcs8 = /^302e020100300506032b657004220420([0-9a-f]{64})$/
const hexKey = /(?<![\p{L}\p{N}])(?:0x)?([0-9a-f]{64})(?![\p{L}\p{N}])/giu
/** Punctuation that email clients, lists, tables and spreadsheets put around a name. */
const decoration = /^[\s>*•|,;:="'`“”„‘’<–—-]+|[\s>*|,;:="'`“”„‘’<–—-]+$/g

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

/** Names by public key. A line has a key and, before or after it, an optional name; `#` starts a comment.
 *  @throws HomeError with the line number, but not its text, which may be a secret; the system's error. */
export function readSenders(path: string): ReadonlyMap<string, string> {
  const text = readTextFile(path).replace(/\p{Cf}/gu, '')
  if (text.includes('PRIVATE KEY'))
    throw new HomeError(
      'wrong-file',
      `${path} contains a secret key: list the public key that "diseq sender-key" prints`,
    )
  const names = new Map<string, string>()
  for (const [at, whole] of text.split('\n').entries()) {
    const refused = (why: string) => new HomeError('wrong-file', `${path}, line ${at + 1}: ${why}`)
    const line = whole.replace(/#.*/s, '')
    const [key, second] = [...line.matchAll(hexKey)].map(([, digits = '']) => digits.toLowerCase())
    const name = line.replace(hexKey, '').replace(/\s+/g, ' ').replace(decoration, '')
    if (key === undefined && name === '') continue
    if (key === undefined) throw refused('expected a public key of 64 hex digits; comments start with #')
    if (second !== undefined) throw refused('several keys; put each on its own line')
    if (!isValidPublicKey(key)) throw refused('not an Ed25519 public key; check it for typos')
    if (names.has(key)) throw refused(`this key is already listed, as ${names.get(key)}`)
    names.set(key, name === '' ? key : name)
  }
  if (names.size === 0)
    throw new HomeError('wrong-file', `${path} lists no sender: put a public key and a name on each line`)
  return names
}
