// Changes one entry of an accounts file in place, so that its comments and aliases survive.
import { isDeepStrictEqual } from 'node:util'
import { type Document, isAlias, isMap, isScalar, isSeq, type YAMLMap } from 'yaml'
import type { AccountEntry, AccountsFile } from '../../../state/accounts/index.ts'
import { assert } from '../../../util/assert.ts'
import { UsageError } from '../../errors.ts'

/** New values as text. `null` removes a field, and `undefined` keeps it. */
export type FieldChanges = {
  readonly [Field in keyof AccountEntry]?: string | readonly string[] | null | undefined
}

export function isAnonymous(name: string): boolean {
  return name === 'anonymousClients' || name === 'anonymousPeers'
}

/** All entries by name, with the defaults of absent anonymous ones. */
export function entriesOf(file: AccountsFile): Map<string, AccountEntry> {
  const { anonymousClients = { read: 'all' }, anonymousPeers = {}, accounts } = file
  return new Map(Object.entries({ anonymousClients, anonymousPeers, ...accounts }))
}

export function changeEntry(document: Document, name: string, changes: FieldChanges): void {
  const entry = ownMapOf(document, name)
  for (const [field, value] of Object.entries(changes)) {
    if (value === null) entry.delete(field)
    else if (value !== undefined) setField(document, entry, field, value)
  }
}

/** An alias can carry a change to other entries, and a merge can bring a removed field back. @throws UsageError */
export function requireExactChange(
  name: string,
  changes: FieldChanges,
  { before, after }: { readonly before: AccountsFile; readonly after: AccountsFile },
): void {
  const [old, changed] = [entriesOf(before), entriesOf(after)]
  for (const [other, entry] of changed)
    if (other !== name && old.has(other) && !isDeepStrictEqual(entry, old.get(other)))
      throw new UsageError(`${other} would change too, because of an alias; edit the file`)
  for (const [field, value] of Object.entries(changes))
    if (value === null && field in (changed.get(name) ?? {}))
      throw new UsageError(`${name} takes ${field} from an alias, so it cannot be removed; edit the file`)
}

/** The entry as a map that can take fields of its own. */
function ownMapOf(document: Document, name: string): YAMLMap {
  const parent = isAnonymous(name) ? document.contents : document.get('accounts')
  assert(isMap(parent), 'a valid file lists its entries in maps')
  const node = parent.get(name, true)
  if (isMap(node)) return node
  const entry: unknown = document.createNode({})
  assert(isMap(entry), 'an object becomes a map')
  if (isAlias(node)) entry.set('<<', node)
  // Anonymous entries come first, so that a truncated file does not lose them.
  if (node === undefined) parent.items.unshift(document.createPair(name, entry) as never)
  else parent.set(name, entry)
  return entry
}

function setField(
  document: Document,
  entry: YAMLMap,
  field: string,
  value: string | readonly string[],
): void {
  const old = entry.get(field, true)
  const textOf = (node: unknown) => (isScalar(node) ? node.value : node)
  if (isSeq(old) && typeof value !== 'string')
    old.items = value.map(
      (text) => old.items.find((item) => textOf(item) === text) ?? document.createNode(text),
    )
  else if (entry.has(field)) entry.set(field, typeof value === 'string' ? value : document.createNode(value))
  else {
    // The credentials stay last, so that a truncated entry grants nothing.
    const at = entry.items.findIndex(({ key }) => textOf(key) === 'tokens' || textOf(key) === 'peers')
    entry.items.splice(at < 0 ? entry.items.length : at, 0, document.createPair(field, value))
  }
}
