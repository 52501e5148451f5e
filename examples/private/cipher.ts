// Encrypts under a group's key, in one exact spelling of JWE (RFC 7516; dir, A256GCM). cipher.py gives the same bytes.
// No cryptographer has reviewed it.
import { createCipheriv, createDecipheriv, createHash, createHmac, hkdfSync } from 'node:crypto'

export interface GroupKey {
  readonly id: string
  readonly content: Buffer
  readonly iv: Buffer
}

const encode = (data: string | Uint8Array): string => Buffer.from(data).toString('base64url')
const hash = (data: string | Uint8Array): string => createHash('sha256').update(data).digest('hex')

export function groupKey(secret: Uint8Array): GroupKey {
  const derive = (use: string): Buffer => Buffer.from(hkdfSync('sha256', secret, '', use, 32))
  return { id: hash(derive('id')), content: derive('content'), iv: derive('iv') }
}

/** The context ties a ciphertext to its sender and namespace, so that nobody can pass off a copy as their own. */
function headerOf(key: GroupKey, context: string): string {
  return encode(`{"alg":"dir","enc":"A256GCM","kid":"${key.id}","ctx":"${hash(context)}"}`)
}

/** The same request gives the same bytes, which a retry needs. Any other request or content gets another IV. */
export function encrypt(key: GroupKey, context: string, request: string, plain: Uint8Array): string {
  const header = headerOf(key, context)
  const iv = createHmac('sha256', key.iv)
    .update(header + hash(request))
    .update(plain)
    .digest()
    .subarray(0, 12)
  const cipher = createCipheriv('aes-256-gcm', key.content, iv).setAAD(Buffer.from(header))
  const body = Buffer.concat([cipher.update(plain), cipher.final()])
  return [header, '', encode(iv), encode(body), encode(cipher.getAuthTag())].join('.')
}

/** Undefined for anything but that spelling. JWE libraries differ in what else they accept, which would split replicas. */
export function decrypt(key: GroupKey, context: string, token: string): Buffer | undefined {
  const [, header, ...parts] = /^([\w-]+)\.\.([\w-]{16})\.([\w-]*)\.([\w-]{22})$/.exec(token) ?? []
  const [iv, body, tag] = parts.map((part) => Buffer.from(part, 'base64url'))
  if (header !== headerOf(key, context) || !iv || !body || !tag) return undefined
  if (encode(body) !== parts[1] || encode(tag) !== parts[2]) return undefined
  const decipher = createDecipheriv('aes-256-gcm', key.content, iv)
    .setAAD(Buffer.from(header))
    .setAuthTag(tag)
  try {
    return Buffer.concat([decipher.update(body), decipher.final()])
  } catch {
    return undefined
  }
}
