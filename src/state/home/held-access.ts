// The tokens, peers and anonymous rights that an old copy of a home has brought back. The operator may have revoked any of them
// since, so the node refuses them until `diseq access confirm`. Tokens that are issued later are not among them.
import { isJson } from '../../util/json.ts'
import { HomeError } from './home-error.ts'
import { isThere, readTextFile } from './text.ts'

/** Token hashes, peer ids and the names of anonymous entries, by their entry: `account NAME` or `peer ID`. */
type HeldAccess = Readonly<Record<string, readonly string[]>>

/** @throws HomeError if the file is damaged, which must not admit what it held. */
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
