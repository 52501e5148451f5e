// Reads accounts.yaml (docs/run/accounts.md). Anything ambiguous is refused with its line, because a field that was
// ignored could open the node. Errors never quote a value, which may be a token.
import { type Document, isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument } from 'yaml'
import { type AccountEntry, type AccountsFile, tokenHashOf, tokenPrefix } from '../accounts/index.ts'
import { maxNamespaceBytes } from '../codec/index.ts'
import type { PeerId } from '../types/index.ts'
import { HomeError } from './home-error.ts'
import { peerIds } from './option-types.ts'
import { suggestion } from './spelling.ts'
import { plainHex, plainValue } from './text.ts'

/** Each is guaranteed a connection. */
export const accountPeersMax = 1_000

const quotaFields = ['bytesPerDay', 'burstBytes']
const anonymousFields = {
  anonymousClients: [...quotaFields, 'namespaces', 'read'],
  anonymousPeers: quotaFields,
}
const accountFields = [...anonymousFields.anonymousClients, 'tokens', 'peers']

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
  const plain = text
    .replace(/\p{Zs}/gu, ' ')
    .replace(/\p{Cf}|^ *```.*$/gmu, '')
    .replaceAll('\t', '    ')
  return parseDocument(plain, { lineCounter, schema: 'failsafe', uniqueKeys: false })
}

/** @param path for errors. @throws HomeError 'wrong-config' */
export function readAccountsFile(text: string, path: string): AccountsFile {
  const lines = new LineCounter()
  const document = accountsDocument(text, lines)
  try {
    const [error] = document.errors
    if (error !== undefined)
      throw new Fault({ range: error.pos }, error.message.replace(/ at line \d+.*/s, ''))
    return new Reader(document).file()
  } catch (error) {
    if (!(error instanceof Fault)) throw error
    const cause = error.message.replace(/diseq_[\w-]*/g, `${tokenPrefix}…`)
    throw new HomeError('wrong-config', `${path}, line ${lines.linePos(error.offset).line || 1}: ${cause}`)
  }
}

/** Bytes, from text such as `20GB` or `1.5 GiB`; undefined if it is no size. */
export function sizeOf(text: string): number | undefined {
  const size = /^((?:\d{1,3}(?:[_ ]\d{3})+|\d+)(?:\.\d+)?(?:e\d+)?) *(?:([kmgtp])(i?)b?|b|bytes?)?$/i
  const [, digits = '', prefix, binary] = size.exec(text) ?? []
  const power = prefix === undefined ? 0 : 1 + 'kmgtp'.indexOf(prefix.toLowerCase())
  const bytes = Math.round(Number(digits.replace(/[_ ]/g, '')) * (binary ? 1024 : 1000) ** power)
  return digits !== '' && Number.isFinite(bytes) ? bytes : undefined
}

class Reader {
  readonly #document: Document
  /** The account that has each token and peer. */
  readonly #owners = new Map<string, string>()
  #peerCount = 0

  constructor(document: Document) {
    this.#document = document
  }

  file(): AccountsFile {
    const { contents } = this.#document
    const parts = this.#fields(contents, 'the file', ['accounts', ...Object.keys(anonymousFields)])
    const anonymous = Object.entries(anonymousFields)
      .filter(([name]) => parts.has(name))
      .map(([name, known]) => [name, this.#entry(parts.get(name), name, known)])
    // The last account may have been deleted by hand. Alone, an empty `accounts:` is what remains of a longer file.
    const listed = parts.get('accounts')
    const isEmpty = listed === undefined || (isScalar(listed) && listed.value === '')
    if (isEmpty && anonymous.length === 0) throw new Fault(listed, 'the file has no entries')
    const accounts = [...(isEmpty ? [] : this.#fields(listed, 'accounts'))].map(([name, node]) => {
      if (!/^[\p{L}\p{N}][\p{L}\p{M}\p{N}_.@ -]{0,63}$/u.test(name) || name.startsWith(tokenPrefix))
        throw new Fault(node, "an account's name must be 1 to 64 letters, digits, spaces or _.@-")
      if (Object.hasOwn(anonymousFields, name))
        throw new Fault(node, `${name} belongs at the top level, without indentation`)
      return [name, this.#entry(node, name, accountFields)]
    })
    return { ...Object.fromEntries(anonymous), accounts: Object.fromEntries(accounts) }
  }

  #entry(node: unknown, name: string, known: readonly string[]): AccountEntry {
    const fields = this.#fields(node, name, known)
    const entry: AccountEntry = Object.fromEntries(
      [...fields].map(([field, value]) => [field, this.#value(value, field, name)]),
    )
    if (entry.read === 'own' && entry.namespaces === undefined)
      throw new Fault(fields.get('read'), `${name}: "read: own" requires namespaces`)
    if (entry.peers?.length && entry.read !== 'all')
      throw new Fault(fields.get('peers'), `${name}: a peer receives every block, so it requires "read: all"`)
    if (entry.burstBytes !== undefined && entry.bytesPerDay === undefined)
      throw new Fault(fields.get('burstBytes'), `${name}: burstBytes requires bytesPerDay`)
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
    if (field === 'read')
      return check(node, 'none, own or all', (text) => /^(none|own|all)$/.exec(text.toLowerCase())?.[0])
    if (quotaFields.includes(field)) return check(node, 'a size such as 20GB or 500 MiB', sizeOf)
    const list = this.#resolved(node)
    return (isSeq(list) ? list.items : [node]).map((item) => {
      if (field === 'namespaces')
        return check(
          item,
          `a list of names of up to ${maxNamespaceBytes} bytes, with * only at the end`,
          patternOf,
        )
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

  /** @param known the allowed keys; by default any. */
  #fields(node: unknown, name: string, known?: readonly string[]): Map<string, unknown> {
    const map = this.#resolved(node)
    if (!isMap(map))
      throw new Fault(node, `${name}: expected lines of "name: value"${node ? '' : ', but it is empty'}`)
    const fields = new Map<string, unknown>()
    for (const { key, value } of map.items) {
      const field = String(isScalar(key) ? key.value : '')
      if (fields.has(field)) throw new Fault(key, `${field} appears twice`)
      if (known?.includes(field) === false)
        throw new Fault(
          key,
          `${name} has no field ${field}${suggestion(field, known)}; it takes ${known.join(', ')}`,
        )
      if (value === null) throw new Fault(key, `${field} has no value`)
      fields.set(field, value)
    }
    return fields
  }

  #resolved(node: unknown): unknown {
    return isAlias(node) ? node.resolve(this.#document) : node
  }
}

function patternOf(text: string): string | undefined {
  const stem = text.replace(/\*$/, '')
  return stem.includes('*') || Buffer.byteLength(stem) > maxNamespaceBytes ? undefined : text
}

/** Also accepts the token itself. */
function hashOf(text: string): string | undefined {
  if (/^diseq_[\w-]{43,}$/.test(text)) return tokenHashOf(text)
  return /^[0-9a-f]{64}$/.exec(plainHex(text.replace(/ +-$/, '')))?.[0]
}

function peerOf(text: string): PeerId | undefined {
  const read = peerIds.fromText(text)
  return 'value' in read && read.value.length === 1 ? (read.value[0] as PeerId) : undefined
}
