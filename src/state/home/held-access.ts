// Reads held-access.json: the tokens, peers and anonymous rights that came back with a restored backup or snapshot. The
// operator may have revoked any of them since that copy was made, so they are held (suspended) until
// `diseq access confirm`. Tokens issued after the restore are not affected.
import { isJson } from '../../util/json.ts'
import { HomeError } from './home-error.ts'
import { isThere, readTextFile } from './text.ts'

/** The held credentials (token hashes, peer ids or the name of an anonymous entry), keyed by `account NAME` or
 *  `peer ID`. */
type HeldAccess = Readonly<Record<string, readonly string[]>>

/** @throws HomeError if the file is damaged. Treating it as empty would admit the credentials that it held. */
export function readHeldAccess(path: string): HeldAccess {
  const text = isThere(path) ? readTextFile(path) : '{}'
  const held: unknown = isJson(text) ? JSON.parse(text) : undefined
  if (typeof held === 'object' && held !== null && Object.values(held).every(Array.isArray))
    return held as HeldAccess
  throw new HomeError(
    'wrong-file',
    `${path}: damaged; check the accounts and the allowlist, and then delete it`,
  )
}

export function heldCredentials(path: string): ReadonlySet<string> {
  return new Set(Object.values(readHeldAccess(path)).flat())
}

export function heldAccessText(held: HeldAccess): string {
  return `${JSON.stringify(held, null, 2)}\n`
}
