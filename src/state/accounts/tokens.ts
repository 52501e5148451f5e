// Tokens. A node stores only their hashes. They have 256 random bits, so neither a salt nor a slow hash is needed.
import { hash, randomBytes } from 'node:crypto'

export const tokenPrefix = 'diseq_'

export function newToken(): string {
  return `${tokenPrefix}${randomBytes(32).toString('base64url')}`
}

export function tokenHashOf(token: string): string {
  return hash('sha256', token)
}

/** The token in an Authorization header: a bearer token, or either part of a Basic login. Other credentials are
 *  ignored, because proxies and rollups send their own. */
export function tokenIn(authorization = ''): string | undefined {
  const [, scheme = '', value = ''] = /^\s*(bearer|basic)\s+(.*)$/i.exec(authorization) ?? []
  const isBasic = scheme.toLowerCase() === 'basic'
  const parts = isBasic ? Buffer.from(value, 'base64').toString().split(':') : [value]
  return parts.map((part) => part.trim()).findLast((part) => part.startsWith(tokenPrefix))
}
