// Reads accounts.yaml (docs/run/accounts.md). Anything ambiguous is refused with its line, because a field that was
// ignored could open the node. Errors never quote a value, which may be a token.
import { type Document, isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument, visit } from 'yaml'
import { type AccountEntry, type AccountsFile, tokenHashOf, tokenPrefix } from '../accounts/index.ts'
import { maxNamespaceBytes } from '../../core/codec/index.ts'
import type { PeerId } from '../../core/types/index.ts'
import { suggestion } from '../../util/spelling.ts'
import { escaped, withoutFormatCharacters } from '../../util/visible-text.ts'
import { refusesAnonymousWrites } from './closed.ts'
import { accountsPathOf, type Settings, sourceOf } from './config.ts'
import { HomeError } from './home-error.ts'
import { peerIds } from './option-types.ts'
import { isThere, plainHex, plainValue, readTextFile } from './text.ts'

/** Maximum number of peers in all accounts together. It is limited because each such peer is guaranteed a connection. */
const accountPeersMax = 1_000

/** A new file, which admits nobody. */
export const newAccountsText = `anonymousClients: { bytesPerDay: 0, read: none }\nanonymousPeers: { bytesPerDay: 0 }\n`

const quotaFields = ['bytesPerDay', 'burstBytes']
const anonymousFields = {
  anonymousClients: [...quotaFields, 'namespaces', 'read'],
  anonymousPeers: quotaFields,
}
const accountFields = [...anonymousFields.anonymousClients, 'monitor', 'owner', 'tokens', 'peers']

type Fields = ReadonlyMap<string, { readonly key: unknown; readonly value: unknown }>

/** An error in a part of the file, at an offset. */
class Fault extends Error {
  readonly offset: number

  constructor(node: unknown, cause: string) {
    super(cause)
    this.offset = (node as { range?: number[] } | null)?.range?.[0] ?? 0
  }
}

/** Parses the file with every value as text, so that no hash or namespace is taken for a number. */
export function accountsDocument(text: string, lineCounter = new LineCounter()): Document {
  const plain = withoutFormatCharacters(text.replace(/\p{Zs}/gu, ' '))
    .replace(/^ *```.*$/gm, '')
    .replaceAll('\t', '    ')
  return parseDocument(plain, { lineCounter, schema: 'failsafe', uniqueKeys: false })
}

/** Serializes a document from `accountsDocument`. Unusual spaces and invisible characters in quoted values are
 *  escaped, because `accountsDocument` would otherwise replace or remove them at the next read. */
export function accountsText(document: Document): string {
  return document
    .toString({ lineWidth: 0, verifyAliasOrder: false })
    .replace(/"(?:[^"\\\n]|\\.)*"/g, (quoted) => quoted.replace(/(?! )[\p{Zs}\p{Cf}]/gu, escaped))
}

/** @param path for errors.
 *  @param acceptsAmbiguous tolerates ambiguous values. A backup's file needs this, because the operator can correct it
 *  only after restoring it.
 *  @throws HomeError 'wrong-config' */
export function readAccountsFile(
  text: string,
  path: string,
  { acceptsAmbiguous = false } = {},
): AccountsFile {
  const lines = new LineCounter()
  const document = accountsDocument(text, lines)
  try {
    const [error] = document.errors
    if (error !== undefined)
      throw new Fault({ range: error.pos }, error.message.replace(/ at line \d+.*/s, ''))
    return new Reader(document, acceptsAmbiguous).file()
  } catch (error) {
    if (!(error instanceof Fault)) throw error
    const cause = error.message.replace(/diseq_[\w-]*/g, `${tokenPrefix}…`)
    throw new HomeError('wrong-config', `${path}, line ${lines.linePos(error.offset).line || 1}: ${cause}`)
  }
}

/** The accounts with which a node starts; undefined if it has none.
 *  @throws HomeError if the file is invalid, or is required and missing. */
export function accountsOfHome(home: string, settings: Settings): AccountsFile | undefined {
  const path = accountsPathOf(home, settings.config)
  if (isThere(path)) return readAccountsFile(readTextFile(path), path)
  if (settings.config.requireAccounts === 'off') return undefined
  if (awaitsAccounts(settings)) return readAccountsFile(newAccountsText, path)
  throw missingAccounts(path, settings)
}

/** The error for a required accounts file that is not there. */
export function missingAccounts(path: string, settings: Settings): HomeError {
  const isKept = settings.kept.requireAccounts === 'on'
  const cause = isKept ? ', but this node or its network has had accounts' : ''
  const remedy =
    'restore it, start a new one with "diseq accounts add NAME --new-file", or set requireAccounts to off'
  return new HomeError('missing', `${path}: not found${cause}; ${remedy}`)
}

/** Whether the node is closed and has never had accounts. A missing accounts file then has not been lost, but has yet
 *  to be created. */
export function awaitsAccounts(settings: Settings): boolean {
  const isUnset = (key: 'requireAccounts' | 'accountsFile') => sourceOf(settings, key) === undefined
  return refusesAnonymousWrites(settings.config) && isUnset('requireAccounts') && isUnset('accountsFile')
}

/** Parses a size such as `20GB` or `1.5 GiB` into bytes; undefined if the text is not a valid size. */
export function sizeOf(text: string, { acceptsAmbiguous = false } = {}): number | undefined {
  const size = /^((?:\d{1,3}(?:[_ ]\d{3})+|\d+)(?:\.\d+)?(?:e\d+)?) *(?:([kmgtp])(i?)b?|b|bytes?)?$/i
  const [, digits = '', prefix, binary] = size.exec(text) ?? []
  const power = prefix === undefined ? 0 : 1 + 'kmgtp'.indexOf(prefix.toLowerCase())
  const bytes = Math.round(Number(digits.replace(/[_ ]/g, '')) * (binary ? 1024 : 1000) ** power)
  // `1.000` is ambiguous, because many languages use the point as a thousands separator.
  const isAmbiguous = (prefix === undefined ? /\.\d+$/ : /^[1-9]\d{0,2}\.000$/).test(digits)
  return digits !== '' && Number.isFinite(bytes) && (acceptsAmbiguous || !isAmbiguous) ? bytes : undefined
}

class Reader {
  readonly #document: Document
  readonly #acceptsAmbiguous: boolean
  /** The target of each YAML alias, collected in one pass. The library would search the whole document for each alias. */
  readonly #aliased = new Map<unknown, unknown>()
  /** Cache of each entry's fields, so that an entry that is merged many times is read only once. The value is
   *  undefined while the entry is being read, which detects an entry that merges itself. */
  readonly #merged = new Map<unknown, Fields | undefined>()
  /** The account that has each token and peer. */
  readonly #owners = new Map<string, string>()
  #peerCount = 0

  constructor(document: Document, acceptsAmbiguous: boolean) {
    this.#document = document
    this.#acceptsAmbiguous = acceptsAmbiguous
    const anchored = new Map<string, unknown>()
    visit(document, {
      Node: (_, node) => {
        if (isAlias(node)) this.#aliased.set(node, anchored.get(node.source))
        else if (node.anchor !== undefined) anchored.set(node.anchor, node)
      },
    })
  }

  file(): AccountsFile {
    const { contents } = this.#document
    const parts = this.#pairs(contents, 'the file')
    // Top-level keys that start with `x-` are ignored. As in Docker Compose, they hold values for YAML aliases to refer
    // to.
    const used = [...parts].filter(([name]) => !name.startsWith('x-'))
    requireKnown(used, 'the file', ['accounts', ...Object.keys(anonymousFields)])
    const anonymous = Object.entries(anonymousFields)
      .filter(([name]) => parts.has(name))
      .map(([name, known]) => [name, this.#entry(parts.get(name)?.value, name, known)])
    // An empty `accounts:` is allowed, because the last account may have been deleted by hand. But if the file has
    // nothing else, it was probably truncated.
    const listed = parts.get('accounts')?.value
    const isEmpty = listed === undefined || (isScalar(listed) && listed.value === '')
    if (isEmpty && anonymous.length === 0) throw new Fault(listed, 'the file has no entries')
    // The list must not be an alias, because `diseq accounts` edits it in place.
    if (isAlias(listed)) throw new Fault(listed, 'accounts must be listed here, not by an alias')
    const accounts = [...(isEmpty ? [] : this.#pairs(listed, 'accounts'))].map(([name, { value: node }]) => {
      const letters = name.replace(/\p{Join_Control}/gu, '')
      if (!/^[\p{L}\p{N}][\p{L}\p{M}\p{N}_.@ -]{0,63}$/u.test(letters) || name.startsWith(tokenPrefix))
        throw new Fault(node, "an account's name must be 1 to 64 letters, digits, spaces or _.@-")
      if (Object.hasOwn(anonymousFields, name))
        throw new Fault(node, `${name} belongs at the top level, without indentation`)
      return [name, this.#entry(node, name, accountFields)]
    })
    return { ...Object.fromEntries(anonymous), accounts: Object.fromEntries(accounts) }
  }

  #entry(node: unknown, name: string, known: readonly string[]): AccountEntry {
    const fields = this.#fields(node, name)
    requireKnown([...fields], name, known)
    const entry: AccountEntry = Object.fromEntries(
      [...fields]
        .map(([field, { value }]) => [field, this.#value(value, field, name)])
        .filter(([, value]) => value !== Number.POSITIVE_INFINITY),
    )
    if (entry.read === 'own' && entry.namespaces === undefined)
      throw new Fault(fields.get('read')?.value, `${name}: "read: own" requires namespaces`)
    if (entry.peers?.length && entry.read !== 'all')
      throw new Fault(
        fields.get('peers')?.value,
        `${name}: a peer receives every block, so it requires "read: all"`,
      )
    if (entry.burstBytes !== undefined && entry.bytesPerDay === undefined)
      throw new Fault(fields.get('burstBytes')?.value, `${name}: burstBytes requires bytesPerDay`)
    // An entry must state its write rights: `{ read: all }` looks read-only, but would allow unlimited writes.
    // `anonymousPeers` is exempt, because it has no `read` field that could mislead.
    const namesWrites = fields.has('bytesPerDay') || fields.has('namespaces') || !known.includes('read')
    if (!namesWrites && !this.#acceptsAmbiguous)
      throw new Fault(
        node,
        `${name} does not say whether it may write, and so could write anywhere; add "bytesPerDay: 0" to forbid that, or a quota such as "bytesPerDay: 20GB" or "bytesPerDay: unlimited"`,
      )
    return entry
  }

  #value(node: unknown, field: string, name: string): unknown {
    const check = <T>(item: unknown, expected: string, read: (text: string) => T | undefined): T => {
      const scalar = this.#resolved(item)
      const text = isScalar(scalar) ? plainValue(String(scalar.value)) : ''
      const value = text === '' ? undefined : read(text)
      if (value === undefined) throw new Fault(item, `${name}: ${field}: expected ${expected}`)
      return value
    }
    if (field === 'monitor')
      return check(node, 'on or off', (text) => /^(on|off)$/.exec(text.toLowerCase())?.[0])
    if (field === 'owner')
      return check(node, 'self, or a validator\'s peer id, as "diseq accounts set --of" writes it', (text) =>
        text.toLowerCase() === 'self' ? 'self' : peerOf(text),
      )
    if (field === 'read')
      return check(node, 'none, own or all', (text) => /^(none|own|all)$/.exec(text.toLowerCase())?.[0])
    if (quotaFields.includes(field))
      return check(node, 'a size such as 20GB, 500 MiB or 1000, without a thousands separator', (text) =>
        field === 'bytesPerDay' && text.toLowerCase() === 'unlimited'
          ? Number.POSITIVE_INFINITY
          : sizeOf(text, { acceptsAmbiguous: this.#acceptsAmbiguous }),
      )
    const list = this.#resolved(node)
    return (isSeq(list) ? list.items : [node]).map((item) => {
      if (field === 'namespaces') {
        const expected = `a list of names of up to ${maxNamespaceBytes} bytes, with * only at the end`
        const pattern = check(item, expected, patternOf)
        if (!this.#acceptsAmbiguous)
          requireOneName(this.#resolved(item), isSeq(list) ? /,|\s-\s/ : /[,\s]/, name)
        return pattern
      }
      const id =
        field === 'tokens'
          ? check(item, 'a list of SHA-256 hashes of tokens, as "diseq accounts add" writes them', hashOf)
          : check(item, 'a list of peer ids, which start with 12D3KooW', peerOf)
      const owner = this.#owners.get(id) ?? name
      if (owner !== name) throw new Fault(item, `${name}: ${field}: this one already belongs to ${owner}`)
      if (field === 'peers' && ++this.#peerCount > accountPeersMax)
        throw new Fault(item, `at most ${accountPeersMax} peers are allowed`)
      this.#owners.set(id, name)
      return id
    })
  }

  /** An entry's own fields, plus those that it merges with `<<: *plan`. Its own fields take precedence, then earlier
   *  merges. */
  #fields(node: unknown, name: string): Fields {
    const map = this.#resolved(node)
    const known = this.#merged.get(map)
    if (known !== undefined) return known
    if (this.#merged.has(map)) throw new Fault(node, `${name}: << merges an entry into itself`)
    this.#merged.set(map, undefined)
    const fields = new Map(this.#pairs(node, name))
    const merge = fields.get('<<')?.value
    fields.delete('<<')
    const list = this.#resolved(merge)
    for (const source of isSeq(list) ? list.items : merge === undefined ? [] : [merge])
      for (const [field, pair] of this.#fields(source, name)) if (!fields.has(field)) fields.set(field, pair)
    this.#merged.set(map, fields)
    return fields
  }

  #pairs(node: unknown, name: string): Fields {
    const map = this.#resolved(node)
    if (!isMap(map))
      throw new Fault(node, `${name}: expected lines of "name: value"${node ? '' : ', but it is empty'}`)
    const fields = new Map<string, { key: unknown; value: unknown }>()
    for (const { key, value } of map.items) {
      const field = String(isScalar(key) ? key.value : '')
      if (fields.has(field)) throw new Fault(key, `${field} appears twice`)
      if (value === null) throw new Fault(key, `${field} has no value`)
      fields.set(field, { key, value })
    }
    return fields
  }

  #resolved(node: unknown): unknown {
    if (!isAlias(node)) return node
    const target = this.#aliased.get(node)
    if (target === undefined) throw new Fault(node, 'this alias has no anchor above it')
    return target
  }
}

function requireKnown(
  fields: readonly [string, { key: unknown }][],
  name: string,
  known: readonly string[],
): void {
  for (const [field, { key }] of fields)
    if (!known.includes(field))
      throw new Fault(
        key,
        `${name} has no field ${field}${suggestion(field, known)}; it takes ${known.join(', ')}`,
      )
}

/** Refuses an unquoted namespace that was probably meant as several. YAML reads `a, b` as one value, and also joins a
 *  value with a following line that is indented further, such as a misaligned list item. */
function requireOneName(node: unknown, separator: RegExp, account: string): void {
  if (!isScalar(node) || node.type?.startsWith('QUOTE')) return
  const [text, [start = 0, end = 0] = []] = [String(node.value).trim(), node.range ?? undefined]
  const spansLines = node.type === 'PLAIN' ? end - start > text.length : /\s/.test(text)
  if (spansLines || separator.test(text))
    throw new Fault(
      node,
      `${account}: namespaces: this looks like several names; list them as in "namespaces: [orders, invoices]" or with equal indentation, or put a single name in double quotes`,
    )
}

function patternOf(text: string): string | undefined {
  const stem = text.replace(/\*$/, '')
  return stem.includes('*') || Buffer.byteLength(stem) > maxNamespaceBytes ? undefined : text
}

/** Parses a token's hash. If the text is the token itself, this returns its hash. */
function hashOf(text: string): string | undefined {
  if (/^diseq_[\w-]{43,}$/.test(text)) return tokenHashOf(text)
  return /^[0-9a-f]{64}$/.exec(plainHex(text.replace(/ +-$/, '')))?.[0]
}

function peerOf(text: string): PeerId | undefined {
  const read = peerIds.fromText(text)
  return 'value' in read && read.value.length === 1 ? (read.value[0] as PeerId) : undefined
}
