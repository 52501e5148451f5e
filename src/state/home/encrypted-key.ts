// Key encryption at rest: a 32-byte seed is encrypted with AES-256-GCM under a key derived from a passphrase with
// scrypt. The file is one line, `diseq-sealed-key scrypt LOG2N SALT NONCE BOX`, with the last three fields in hex. The
// key's name is authenticated too, so files cannot be swapped.
import { createCipheriv, createDecipheriv, randomBytes, scryptSync } from 'node:crypto'
import { fromHex, toHex } from '../../core/crypto/native/index.ts'

const mark = 'diseq-sealed-key'
const cipher = 'aes-256-gcm'
const tagBytes = 16
/** The scrypt cost. Each passphrase guess takes 64 MiB and about 200 ms. */
const costLog2 = 16
const costLog2Max = 20

/** Cache of the last derived key. A validator's key files share a salt, so one slow derivation serves all files read
 *  together. The cache is cleared right afterwards, because a heap snapshot would expose the passphrase. */
let derived: { readonly from: string; readonly key: Buffer } | undefined

export function isEncrypted(text: string): boolean {
  return text.trimStart().startsWith(mark)
}

/** @param name identifies the key. @param salt shared with the home's other keys, from `newSalt`. */
export function encryptKey(
  seed: Uint8Array,
  { name, passphrase, salt }: KeySecret & { salt: Uint8Array },
): string {
  const nonce = randomBytes(12)
  const encryption = createCipheriv(cipher, keyOf({ passphrase, salt, log2: costLog2 }), nonce)
  encryption.setAAD(Buffer.from(name))
  const box = Buffer.concat([encryption.update(seed), encryption.final(), encryption.getAuthTag()])
  return `${mark} scrypt ${costLog2} ${toHex(salt)} ${toHex(nonce)} ${toHex(box)}`
}

/** Returns the seed; `damaged` if the text is malformed, `refused` if the passphrase is wrong or the text was tampered
 *  with. */
export function decryptKey(
  text: string,
  { name, passphrase }: KeySecret,
): Uint8Array | 'damaged' | 'refused' {
  const match = /^diseq-sealed-key scrypt (\d{1,2}) ([\da-f]{32}) ([\da-f]{24}) ([\da-f]{96})$/.exec(
    text.trim(),
  )
  const [, log2 = '', salt = '', nonce = '', boxText = ''] = match ?? []
  if (match === null || Number(log2) > costLog2Max) return 'damaged'
  const box = fromHex(boxText)
  const key = keyOf({ passphrase, salt: fromHex(salt), log2: Number(log2) })
  const decryption = createDecipheriv(cipher, key, fromHex(nonce))
  decryption.setAAD(Buffer.from(name))
  decryption.setAuthTag(box.subarray(-tagBytes))
  try {
    return new Uint8Array(Buffer.concat([decryption.update(box.subarray(0, -tagBytes)), decryption.final()]))
  } catch {
    return 'refused'
  }
}

export function newSalt(): Uint8Array {
  return new Uint8Array(randomBytes(16))
}

interface KeySecret {
  readonly name: string
  readonly passphrase: string
}

function keyOf(options: { passphrase: string; salt: Uint8Array; log2: number }): Buffer {
  const { salt, log2 } = options
  // The same passphrase can be typed in different Unicode normalization forms.
  const passphrase = options.passphrase.normalize('NFKC')
  const from = `${log2} ${toHex(salt)} ${passphrase}`
  if (derived?.from !== from) {
    queueMicrotask(() => {
      derived = undefined
    })
    const cost = { N: 2 ** log2, r: 8, p: 1, maxmem: 2 ** (log2 + 11) }
    derived = { from, key: scryptSync(passphrase, salt, 32, cost) }
  }
  return derived.key
}
