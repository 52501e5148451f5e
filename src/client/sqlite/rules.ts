// Runs the program's rules for one message: its request key, `apply`, and the version of the rules.
// python/diseq/_replica_rules.py is its counterpart.
import type { Entry } from '../connect/index.ts'
import { readJson } from '../connect/json.ts'
import { withPortableBindings } from './bindings.ts'
import { badDatabase, ReplicaError } from './errors.ts'
import {
  firstUseOf,
  hashOfRequest,
  headerBytes,
  keyHashIn,
  recordForNewOwner,
  recordUse,
  repeatOutcome,
} from './keys.ts'
import { canonicalJson } from './outcomes.ts'
import type { SqliteDatabase } from './ports.ts'
import type { Sql } from './sql.ts'
import { Strictness } from './strict.ts'

/** The options of `replicate` that decide what the tables hold. */
export interface Program {
  readonly apply: (db: SqliteDatabase, entry: Entry) => unknown
  readonly init: ((db: SqliteDatabase) => unknown) | undefined
  readonly owner: ((db: SqliteDatabase, sender: string) => unknown) | undefined
  /** The highest version that it knows. */
  readonly version: number
}

/** A byte order mark is part of a message, as in Python. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

export class Rules {
  readonly #sql: Sql
  readonly #program: Program
  readonly #strictness: Strictness
  readonly #view: SqliteDatabase
  /** The database's version, during `run`. */
  #version = 0

  /** @param isShared whether the program has the connection itself. */
  constructor(sql: Sql, program: Program, isShared: boolean) {
    this.#sql = sql
    this.#program = program
    this.#strictness = new Strictness(sql, isShared)
    this.#view = withPortableBindings(sql.db, (text) => this.#strictness.notice(text))
  }

  /** Runs work that calls `init` or `outcomeOf`, in an open transaction. */
  run(work: () => void): void {
    this.requireKnown()
    this.#strictness.guard(work)
  }

  /** Checks the database as another process, or a rollback, has left it. @throws as `check` */
  requireKnown(): void {
    this.#version = 0
    this.check()
  }

  /** Checks what the rules have done. @throws ReplicaError `outdated`, `bad-database` */
  check(): void {
    this.#strictness.check()
    const version = Number(this.#sql.row('SELECT version FROM diseq_rules')?.version)
    if (!(version >= this.#version))
      throw badDatabase(`diseq_rules must keep its row, and its version must not fall below ${this.#version}`)
    if (version > this.#program.version)
      throw new ReplicaError(
        'outdated',
        `the application needs version ${version} of the rules, but this program knows only version ${this.#program.version}; upgrade its rules and its option version`,
      )
    this.#version = version
  }

  /** Call after a rollback. */
  reset(): void {
    this.#strictness.reset()
  }

  init(): void {
    if (this.#program.init?.(this.#view) instanceof Promise)
      throw new TypeError('init: expected a synchronous function')
  }

  /** Applies a message unless its key is known, and returns the outcome as canonical JSON. Call `check` next. */
  outcomeOf(entry: Entry): string {
    const keyHash = this.#version > 0 ? keyHashIn(entry) : undefined
    if (keyHash === undefined) return this.#apply(entry, entry.content)
    const [sender, content] = [entry.sender as string, entry.content.subarray(headerBytes)]
    const request = { sender, owner: this.ownerOf(sender), keyHash }
    const first = firstUseOf(this.#sql, request)
    const own = { requestHash: hashOfRequest(entry.namespace, content), number: entry.number }
    recordUse(this.#sql, request, first ?? own)
    if (first) return repeatOutcome
    const outcome = this.#apply(entry, content)
    // The request may have admitted its own sender.
    const owner = request.owner === null ? this.ownerOf(sender) : null
    if (owner !== null) recordForNewOwner(this.#sql, owner, keyHash, own)
    return outcome
  }

  ownerOf(sender: string): string | null {
    const owner = this.#program.owner?.(this.#view, sender) ?? null
    if (owner === null || (typeof owner === 'string' && !owner.includes('\0'))) return owner
    throw new TypeError('owner must return a string without NUL, or nothing for an unknown sender')
  }

  #apply(entry: Entry, content: Uint8Array): string {
    return canonicalJson(this.#program.apply(this.#view, entryWith(entry, content)) ?? null)
  }
}

/** The message as `apply` sees it. Node 22 and many SQL functions cut text at a NUL, so it is replaced as an invalid byte is. */
function entryWith(entry: Entry, content: Uint8Array): Entry {
  if (content === entry.content && !content.includes(0) && !entry.namespace.includes('\0')) return entry
  const replaced = (text: string) => text.replaceAll('\0', '\ufffd')
  const copy = {
    ...entry,
    content,
    namespace: replaced(entry.namespace),
    text: replaced(decoder.decode(content)),
  }
  return Object.defineProperty(copy, 'json', {
    get: () => readJson(content),
    set: (value: unknown) => Object.defineProperty(copy, 'json', { value, writable: true, enumerable: true }),
    configurable: true,
  })
}
