// Finds the Ed25519 key in a key file, in the formats that OpenSSL, ssh-keygen, WebCrypto and other libraries write.
import { type Decoded, decodeText, requireBytes } from '../../core/codec/index.ts'
import { bytesToHex, hexToBytes } from '../../util/hex.ts'
import { type MessageSender, senderOfSeed } from './signing.ts'

const hexOf = (text: string) => bytesToHex(new TextEncoder().encode(text))
/** PKCS #8 (RFC 8410). Attributes may follow the seed, and in version 2 (RFC 5958) the public key. Not every OpenSSL
 *  that Node ships with reads version 2. */
const pkcs8 =
  /^30(?:81..|82....|..)02010[01]300506032b657004220420(?<seed>.{64})(?:a0.*?)??(?:(?:81|a12303)2100(?<key>.{64}))?$/
const openSshMagic = hexOf('openssh-key-v1\0')
const openSshPlain = `${openSshMagic}00000004${hexOf('none')}`
const openSsh = new RegExp(
  `^${openSshPlain}.*?${hexOf('ssh-ed25519')}00000020(?<key>.{64})00000040(?<seed>.{64})\\k<key>`,
)

const encrypted = 'is encrypted'
const corrupted = 'contains a corrupted key'
const otherType = 'contains a key of another type'
const publicOnly = 'looks like a public key'

/** Creates a sender from the content of a key file: one of `diseq sender-key`, or any unencrypted Ed25519 key as PEM, DER, JWK
 *  or OpenSSH. @throws RangeError, which never quotes it. */
export function senderOfKey(file: string | Uint8Array): MessageSender {
  if (typeof file !== 'string') requireBytes(file)
  const sender = parseSenderKey(typeof file === 'string' ? new TextEncoder().encode(file) : file)
  if (sender.ok) return sender.value
  throw new RangeError(
    `the key file ${sender.reason}: expected the content of a file from "diseq sender-key"`,
  )
}

/** A failure's reason is worded so that the caller can prefix it with the file's name. It never quotes the file. */
export function parseSenderKey(bytes: Uint8Array): Decoded<MessageSender> {
  // DER starts with the tag of a sequence, and has the tag of an object identifier, which text does not.
  if (bytes[0] === 0x30 && bytes.includes(0x06)) return fromBinary(bytes)
  // A key is ASCII, whatever the encoding of the text around it. Email and chat programs quote, wrap and space it out.
  const decoded = decodeText(bytes)
  const text = (decoded.ok ? decoded.value : new TextDecoder('latin1').decode(bytes)).replace(
    /[\s>\p{Cf}]/gu,
    '',
  )
  if (text === '') return refused('is empty')
  if (/BEGINENCRYPTED|4,ENCRYPTED/.test(text)) return refused(encrypted)
  const [pem, second] = text.matchAll(/BEGIN[A-Z]*PRIVATEKEY-+([\w+/=]*)/g)
  if (second !== undefined || text.split('"kty"').length > 2) return refused('contains several keys')
  if (pem !== undefined) return fromBinary(fromLooseBase64(pem[1] ?? ''))
  if (text.includes('"kty"')) return fromJwk(text)
  if (/PUBLICKEY|^(0x)?[0-9a-f]{64}$|^(ssh|ecdsa)-[\w-]+AAAA/i.test(text))
    return refused(`${publicOnly} or a node's key`)
  if (/^M[\w+/]{60,}=*$/.test(text)) return fromBinary(fromLooseBase64(text))
  return refused(text.includes('PRIVATEKEY') ? corrupted : 'contains no key')
}

function fromBinary(bytes: Uint8Array): Decoded<MessageSender> {
  const hex = bytesToHex(bytes)
  const { seed, key } = (pkcs8.exec(hex) ?? openSsh.exec(hex))?.groups ?? {}
  if (seed !== undefined) return signerOf(hexToBytes(seed), key)
  if (hex.startsWith(openSshMagic)) {
    if (!hex.startsWith(openSshPlain)) return refused(encrypted)
    return refused(
      hex.includes(hexOf('ssh-ed25519')) && !hex.includes(hexOf('sk-ssh-')) ? corrupted : otherType,
    )
  }
  // The object identifiers of password-based encryption (PKCS #5), and of Ed25519.
  if (hex.includes('2a864886f70d0105')) return refused(encrypted)
  if (hex.startsWith('302a300506032b6570')) return refused(publicOnly)
  return refused(hex.startsWith('30') && !hex.includes('06032b6570') ? otherType : corrupted)
}

/** RFC 8037, also as the only key of a key set. */
function fromJwk(text: string): Decoded<MessageSender> {
  const [crv, d, x] = ['crv', 'd', 'x'].map((name) => new RegExp(`"${name}":"([^"]*)"`).exec(text)?.[1])
  if (crv !== 'Ed25519') return refused(otherType)
  if (d === undefined) return refused(publicOnly)
  return signerOf(fromLooseBase64(d), x && bytesToHex(fromLooseBase64(x)))
}

/** @param statedKey the file's own copy of the public key, which exposes a damaged seed. */
function signerOf(seed: Uint8Array, statedKey: string | undefined): Decoded<MessageSender> {
  if (seed.length !== 32) return refused(corrupted)
  const signer = senderOfSeed(seed)
  if (statedKey === undefined || statedKey === signer.publicKey) return { ok: true, value: signer }
  return refused(`${corrupted}, whose public key does not match its secret`)
}

/** Takes either alphabet, with any padding. What a truncated key has left is decoded, so that its kind can be named. */
function fromLooseBase64(text: string): Uint8Array {
  const digits = text
    .replace(/=.*/, '')
    .replaceAll('-', '+')
    .replaceAll('_', '/')
    .replace(/[^A-Za-z\d+/]/g, '')
  return Uint8Array.from(atob(digits.length % 4 === 1 ? digits.slice(0, -1) : digits), (char) =>
    char.charCodeAt(0),
  )
}

function refused(reason: string): Decoded<MessageSender> {
  return { ok: false, reason }
}
