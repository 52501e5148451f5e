// A proxy that has credentials for its nodes serves only clients that know one of them. Otherwise every local user could
// read and spend as its account.
import { hash, timingSafeEqual } from 'node:crypto'
import { RpcError } from '../errors.ts'

/** How the proxy authenticates to its nodes. */
export interface ProxyCredentials {
  /** The Authorization headers that it now sends. */
  readonly authorizations: readonly string[]
  /** Whether it has a client certificate that its operator has not opened to anonymous clients. */
  readonly hasPrivateCertificate?: boolean
}

/** The refusal is a JSON-RPC error rather than an HTTP status, after which a rollup would skip the block.
 *  @param given the client's Authorization header. @throws RpcError */
export function requireCredential(
  given: string | undefined,
  { authorizations: own, hasPrivateCertificate = false }: ProxyCredentials,
): void {
  if (own.length === 0 && !hasPrivateCertificate) return
  if (own.length === 0)
    throw new RpcError(
      'the blob proxy has a client certificate, but no token or password to authenticate its own clients; give it one, or start it with --allow-anonymous to let every client use the certificate',
    )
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
