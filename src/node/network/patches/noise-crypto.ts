// Noise ciphers that reuse Node key objects. For large frames the library passes raw key bytes to Node, which
// revalidates them for every packet using exceptions: 15 µs out of about 40 (measured). Everything else is delegated
// to the library. Large packets are also copied less often: every new buffer brings the next garbage collection closer.
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from 'node:crypto'
import type { ICryptoInterface } from '@chainsafe/libp2p-noise'
import { defaultCrypto } from '@chainsafe/libp2p-noise/crypto'
import type { MessageStream } from '@libp2p/interface'

/** Bytes, or the library's list of them (`uint8arraylist`). */
type Packet = Parameters<ICryptoInterface['chaCha20Poly1305Decrypt']>[0]

const algorithm = 'chacha20-poly1305'
const tagBytes = 16
const tagOptions = { authTagLength: tagBytes }
/** Below this size the library's WebAssembly is faster (by its own measurement). */
const nativeMinBytes = 1_200

/** A session uses the same key array for each direction throughout its lifetime. */
const keyObjects = new WeakMap<Uint8Array, KeyObject>()
/** Holds the packet that a native cipher is reading. A Noise packet's length is a u16. */
const scratch = new Uint8Array(0xffff)

export const noiseCrypto: ICryptoInterface = {
  ...defaultCrypto,
  chaCha20Poly1305Encrypt(plaintext, nonce, ad, k) {
    if (plaintext.byteLength < nativeMinBytes)
      return defaultCrypto.chaCha20Poly1305Encrypt(plaintext, nonce, ad, k)
    const cipher = createCipheriv(algorithm, keyObjectOf(k), nonce, tagOptions)
    cipher.setAAD(ad, { plaintextLength: plaintext.byteLength })
    const pieces = [cipher.update(joined(plaintext)), cipher.final(), cipher.getAuthTag()]
    if (plaintext instanceof Uint8Array) return new Uint8Array(Buffer.concat(pieces))
    // The TCP transport writes the pieces and the packet's length in one system call.
    const sealed = plaintext.sublist(0, 0)
    sealed.appendAll(pieces)
    return sealed
  },
  chaCha20Poly1305Decrypt(ciphertext, nonce, ad, k, dst) {
    if (ciphertext.byteLength < nativeMinBytes)
      return defaultCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, ad, k, dst)
    const bytes = ciphertext.subarray()
    const decipher = createDecipheriv(algorithm, keyObjectOf(k), nonce, tagOptions)
    decipher.setAAD(ad, { plaintextLength: bytes.length - tagBytes })
    decipher.setAuthTag(bytes.subarray(bytes.length - tagBytes))
    const text = decipher.update(bytes.subarray(0, bytes.length - tagBytes))
    // Throws if the tag is wrong.
    const rest = decipher.final()
    return rest.length === 0 ? text : new Uint8Array(Buffer.concat([text, rest]))
  },
}

/** Patches a stream to join the pieces of a large packet in a reused buffer. The library joins them twice, in new ones.
 *  @throws if this version of Noise lacks the method. */
export function decryptingJoined(stream: MessageStream): MessageStream {
  const decrypting = stream as { decrypt?: (packet: Packet) => Packet }
  const decrypt = decrypting.decrypt?.bind(stream)
  if (decrypt === undefined) throw new Error('Noise has no method decrypt: see noise-crypto.ts')
  // The library decrypts a small packet in place, so that one needs its own buffer.
  decrypting.decrypt = (packet) => decrypt(packet.byteLength < nativeMinBytes ? packet : joined(packet))
  return stream
}

/** A packet's bytes, valid until the next call. */
function joined(packet: Packet): Uint8Array {
  if (packet instanceof Uint8Array) return packet
  let at = 0
  for (const piece of packet) {
    scratch.set(piece, at)
    at += piece.length
  }
  return scratch.subarray(0, at)
}

function keyObjectOf(key: Uint8Array): KeyObject {
  const known = keyObjects.get(key)
  if (known !== undefined) return known
  const made = createSecretKey(key)
  keyObjects.set(key, made)
  return made
}
