// Identifies the key in an encrypted file without its passphrase. Re-encrypting a key changes its file completely, so
// the home records the public key of each encrypted file that `sealKeys` reads or writes. A backup can then tell a
// re-encrypted key from a different one.
import { publicKeyOf, fromHex, sha256Hex } from '../../core/crypto/native/index.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import type { PublicKey } from '../../core/types/index.ts'
import { isEncrypted } from './encrypted-key.ts'
import { homePaths } from './home-paths.ts'
import { isThere, plainHex, readTextFile } from './text.ts'

const hashOf = (text: string) => sha256Hex(Buffer.from(text.trim()))

/** A line for each encrypted file: its hash and its public key. */
function recordOf(home: string): string {
  const { encryptedKeys } = homePaths(home)
  return isThere(encryptedKeys) ? readTextFile(encryptedKeys) : ''
}

/** Records that these encrypted file contents hold this seed. Call it before rewriting a key file. */
export function recordKeyTexts(home: string, seed: Uint8Array, texts: readonly string[]): void {
  const lines = texts.filter(isEncrypted).map((text) => `${hashOf(text)} ${publicKeyOf(seed)}\n`)
  replaceFileSync(homePaths(home).encryptedKeys, recordOf(home) + lines.join(''), { mode: 0o600 })
}

/** The Ed25519 public key of an intact key file's seed; undefined if it is encrypted, and the home has no record of it. */
export function publicKeyOfText(home: string, text: string): PublicKey | undefined {
  if (!isEncrypted(text)) return publicKeyOf(fromHex(plainHex(text)))
  return new RegExp(`^${hashOf(text)} (\\w+)$`, 'm').exec(recordOf(home))?.[1] as PublicKey | undefined
}
