// `replicate`: checks its options, opens the store, and starts a replica.
import type { Connection, Entry } from '../connect/index.ts'
import { subjectOf } from '../consumer/cursor.ts'
import { refuseOthers } from './calls.ts'
import type { Outcome } from './outcomes.ts'
import type { SqliteDatabase } from './ports.ts'
import { Replica } from './replica.ts'
import type { Program } from './rules.ts'
import { Store } from './store.ts'

/** The options of `replicate`. All replicas of an application must agree on them. */
export interface ReplicateOptions<Db, Result> {
  /** Up to 32 names, in which a final `*` matches any rest. */
  readonly namespaces: readonly string[]
  /** Changes the tables, and returns the outcome: JSON, or nothing for null. It must be synchronous and deterministic,
   *  and must not commit. If it throws, the replica stops before that message. */
  readonly apply: (db: Db, message: Entry) => Result
  /** Writes the initial state, once for each database. */
  readonly init?: ((db: Db) => unknown) | undefined
  /** Names the member that a signing key belongs to, by the tables, or returns nothing. A member's request keys hold
   *  across its signing keys. It may return `sender` itself. Required, unless `version` is 0. */
  readonly owner?: ((db: Db, sender: string) => string | null | undefined) | undefined
  /** The highest version of the rules that this program knows: 1 by default, or 0 with `strict`. The replica stops before
   *  a message that raises `diseq_rules.version` above it. */
  readonly version?: number | undefined
  /** Opens the replica's own connection to the file of `db`, for SQL functions or driver options. The replica closes it. */
  readonly open?: (() => Db) | undefined
  /** The first block of these namespaces, 1 by default. */
  readonly from?: number | undefined
  /** The replica closes after this block, and at once if the database is past it. */
  readonly to?: number | undefined
  /** `true` for an application that began before release 0.10.0, whose rules start at version 0. `false` throws. */
  readonly strict?: boolean | undefined
}

/** There is no replica for an asynchronous `apply`. A constraint on `Result` would also reject generic callers. */
type ReplicaOf<Result> = unknown extends Result
  ? Replica<Result>
  : [Extract<Result, PromiseLike<unknown>>] extends [never]
    ? Replica<Result>
    : never

/** Starts applying the messages of `namespaces` to the database of `db`, each exactly once and in the chain's order. It
 *  writes on a connection of its own, and keeps `db` read-only while it runs, unless the database is in memory.
 *  @throws TypeError, RangeError for an invalid or unknown option; ReplicaError `bad-database`, `outdated` */
export function replicate<Db extends SqliteDatabase, Result = Outcome>(
  diseq: Connection,
  db: Db,
  options: ReplicateOptions<Db, Result>,
): ReplicaOf<Result> {
  const {
    namespaces,
    apply,
    init,
    owner,
    open,
    version,
    from = 1,
    to = Infinity,
    strict,
    ...others
  } = options
  refuseOthers('replicate', others)
  const subject = subjectOf({ namespaces: namespaces ?? [] })
  for (const [name, rule] of Object.entries({ apply: apply ?? null, init, owner, open }))
    if (rule !== undefined && (typeof rule !== 'function' || rule.constructor.name === 'AsyncFunction'))
      throw new TypeError(`${name}: expected a synchronous function`)
  if (!Number.isSafeInteger(from) || from < 1)
    throw new RangeError('from: expected a block height, the same for every replica')
  if (to !== Infinity && !(Number.isSafeInteger(to) && to >= from))
    throw new RangeError('to: expected a block height, not before from')
  if (strict !== undefined && strict !== true)
    throw new TypeError(
      'strict: every replica is strict now, which can change results; stop every member at one block with the option to, and then restart all with strict: true',
    )
  const firstVersion = strict ? 0 : 1
  if (version !== undefined && !(Number.isSafeInteger(version) && version >= firstVersion))
    throw new RangeError(
      'version: expected the highest version of the rules that this program knows; 0 needs strict: true',
    )
  const program = { apply, init, owner, version: version ?? firstVersion, firstVersion } as Program
  // From version 1, anybody can send a request, and only `owner` can tell whether it repeats one of another signing key.
  if (program.version > 0 && owner === undefined)
    throw new TypeError(
      'every replica needs the option owner, which names the member of a signing key; if keys never rotate, pass owner: (db, sender) => sender',
    )
  const store = new Store(db, { ...program, open, subject, from, to })
  const settings = { namespaces: [...namespaces], from, to }
  return new Replica<Result>(diseq, store, settings) as ReplicaOf<Result>
}
