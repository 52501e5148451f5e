// A proxy that has credentials for its nodes serves only clients that know one of them. Otherwise every local user could
// read and spend as its account.
import { hash, timingSafeEqual } from 'node:crypto'
import { RpcError } from '../errors.ts'

/** Takes the values of Authorization headers. The refusal is a JSON-RPC error rather than an HTTP status, after which a
 *  rollup would skip the block. @throws RpcError */
export function requireCredential(given: string | undefined, own: readonly string[]): void {
  if (own.length === 0) return
  if (given !== undefined && own.some((each) => timingSafeEqual(digestOf(each), digestOf(given)))) return
  throw new RpcError(
    "the blob proxy requires a token or password that it has for a node; set it as the rollup's auth token",
  )
}

/** Rollups send only bearer tokens, so a password counts in that form too. */
function digestOf(authorization: string): Buffer {
  const [, scheme = '', value = ''] = /^\s*(\S+)\s+(.*)$/s.exec(authorization) ?? []
  const login = scheme.toLowerCase() === 'basic' ? Buffer.from(value, 'base64').toString() : undefined
  // A login without a password has its secret in the user name.
  return hash('sha256', login?.replace(/^[^:]*:(?=.)|:$/s, '') ?? value.trim(), 'buffer')
}
