// Runs the program's rules for one message: its request key, `apply`, and the version of the rules.
// python/diseq/_replica/rules.py is its counterpart.
import { decodeKeyedContent, envelopeContentOf } from '../../core/codec/index.ts'
import type { Entry } from '../connect/index.ts'
import { consumedOf, textProperty } from '../connect/messages.ts'
import { withAllStatementsPortable, withPortableBindings } from './bindings.ts'
import { badDatabase, ReplicaError } from './errors.ts'
import { hashOfRequest, recordRepeat, recordUse, repeatOutcome } from './keys.ts'
import { canonicalJson } from './outcomes.ts'
import type { SqliteDatabase } from './ports.ts'
import { ReusedWrites } from './reused-writes.ts'
import type { Sql } from './sql.ts'
import { Strictness } from './strict.ts'

/** The options of `replicate` that decide what the tables hold. */
export interface Program {
  readonly apply: (db: SqliteDatabase, entry: Entry) => unknown
  readonly init: ((db: SqliteDatabase) => unknown) | undefined
  readonly owner: ((db: SqliteDatabase, sender: string) => unknown) | undefined
  /** The highest version that it knows. */
  readonly version: number
  /** The version of a new database. */
  readonly firstVersion: number
}

export class Rules {
  readonly #sql: Sql
  readonly #program: Program
  readonly #strictness: Strictness
  readonly #view: SqliteDatabase
  readonly #convertsAll: boolean
  readonly #writes = new ReusedWrites()
  /** The database's version, during `run`. */
  #version = 0
  #isConverting = false

  /** @param isShared whether the program has the connection itself. */
  constructor(sql: Sql, program: Program, isShared: boolean) {
    this.#sql = sql
    this.#program = program
    this.#strictness = new Strictness(sql, isShared)
    const onSql = (text: string) => {
      this.#strictness.notice(text)
      this.#writes.notice(text)
    }
    // A program that has the connection can change the schema unnoticed.
    this.#view = withPortableBindings(sql.db, onSql, isShared ? undefined : this.#writes)
    // The rules may bypass their argument, as an ORM does. The logs of earlier applications depend on the driver's way.
    this.#convertsAll = isShared && program.firstVersion > 0
    if (this.#convertsAll) sql.db.prepare = this.#view.prepare
  }

  /** Runs work that calls `init` or `outcomeOf`, in an open transaction. */
  run(work: () => void): void {
    this.requireKnown()
    this.#writes.clear()
    this.#strictness.guard(() => this.#withBindings(work))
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
    const { sender } = entry
    if (sender === undefined) return this.#apply(entry, entry.content)
    // `consume` takes a request header off `content`, but at version 0 the header is part of what the rules see.
    const signed = envelopeContentOf(entry.data)
    const keyed = this.#version > 0 ? decodeKeyedContent(signed) : undefined
    if (keyed === undefined) return this.#apply(entry, signed)
    const { keyHash, content } = keyed
    const request = { sender, owner: this.ownerOf(sender), keyHash }
    const own = { requestHash: hashOfRequest(entry.namespace, content), number: entry.number }
    if (!recordUse(this.#sql, request, own)) {
      recordRepeat(this.#sql, request, entry.number)
      return repeatOutcome
    }
    const outcome = this.#apply(entry, content)
    // The request may have admitted its own sender.
    if (request.owner === null) recordUse(this.#sql, { ...request, owner: this.ownerOf(sender) }, own)
    return outcome
  }

  ownerOf(sender: string): string | null {
    const owner = this.#withBindings(() => this.#program.owner?.(this.#view, sender)) ?? null
    if (owner === null || (typeof owner === 'string' && !owner.includes('\0'))) return owner
    throw new TypeError('owner must return a string without NUL, or nothing for an unknown sender')
  }

  #withBindings<T>(work: () => T): T {
    if (!this.#convertsAll || this.#isConverting) return work()
    this.#isConverting = true
    try {
      return withAllStatementsPortable(this.#sql.prepared('SELECT 1'), work)
    } finally {
      this.#isConverting = false
    }
  }

  #apply(entry: Entry, content: Uint8Array): string {
    return canonicalJson(this.#program.apply(this.#view, entryWith(entry, content)) ?? null)
  }
}

/** Many SQL functions cut text at a NUL, so it is replaced as an invalid byte is. */
const withoutNul = (text: string) => text.replaceAll('\0', '\ufffd')
const textWithoutNul = {
  ...textProperty,
  get(this: Entry): string {
    return withoutNul(textProperty.get.call(this))
  },
}

/** Members on release 0.10.0 lack these fields, and must get the same outcomes. */
const readersFields = ['requestKeyHash', 'mayBeSplitBlob']

/** The message as `apply` sees it. */
function entryWith(entry: Entry, content: Uint8Array): Entry {
  const isPlain = content.length === entry.content.length && !readersFields.some((name) => name in entry)
  if (isPlain && !content.includes(0) && !entry.namespace.includes('\0')) return entry
  // A spread would decode the text, which costs more than the rest of the copy.
  const fields: Record<string, unknown> = {}
  for (const name in entry)
    if (name !== 'text' && !readersFields.includes(name)) fields[name] = entry[name as keyof Entry]
  fields.content = content
  fields.namespace = withoutNul(entry.namespace)
  return consumedOf(fields as unknown as Entry, textWithoutNul) as Entry
}
