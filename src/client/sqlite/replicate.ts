// `replicate`: checks its options, opens the store, and starts a replica.
import { type OptionNames, warnOfUnknown } from '../core/option-names.ts'
import type { Connection, Entry } from '../connect/index.ts'
import { subjectOf } from '../consumer/cursor.ts'
import { withPortableBindings } from './bindings.ts'
import type { Outcome } from './outcomes.ts'
import type { SqliteDatabase } from './ports.ts'
import { Replica } from './replica.ts'
import { Store } from './store.ts'
import { withoutNul } from './strict.ts'

/** The options of `replicate`. All replicas of an application must agree on them. */
export interface ReplicateOptions<Db, Result> {
  /** Up to 32 names, in which a final `*` matches any rest. */
  readonly namespaces: readonly string[]
  /** Changes the tables, and returns the outcome: JSON, or nothing for null. It must be synchronous and deterministic,
   *  and must not commit. If it throws, the replica stops before that message. */
  readonly apply: (db: Db, message: Entry) => Result
  /** Writes the initial state, once for each database. */
  readonly init?: ((db: Db) => unknown) | undefined
  /** The first block of these namespaces, 1 by default. */
  readonly from?: number | undefined
  /** The replica closes after this block, and at once if the database is past it. */
  readonly to?: number | undefined
  /** Makes the drivers agree, and refuses a schema on which they cannot. By default such a schema gets a warning. */
  readonly strict?: boolean | undefined
}

/** There is no replica for an asynchronous `apply`. A constraint on `Result` would also reject generic callers. */
type ReplicaOf<Result> = unknown extends Result
  ? Replica<Result>
  : [Extract<Result, PromiseLike<unknown>>] extends [never]
    ? Replica<Result>
    : never

const optionNames: OptionNames<ReplicateOptions<never, never>> = {
  namespaces: true,
  apply: true,
  init: true,
  from: true,
  to: true,
  strict: true,
}

/** Starts applying the messages of `namespaces` to a database, each exactly once and in the chain's order.
 *  @throws TypeError, RangeError for an invalid option; ReplicaError `bad-database` */
export function replicate<Db extends SqliteDatabase, Result = Outcome>(
  diseq: Connection,
  db: Db,
  options: ReplicateOptions<Db, Result>,
): ReplicaOf<Result> {
  const { namespaces, apply, init, from = 1, to = Infinity, strict } = options
  warnOfUnknown('replicate', options, optionNames)
  const subject = subjectOf({ namespaces: namespaces ?? [] })
  if (typeof apply !== 'function' || [apply, init].some((each) => each?.constructor.name === 'AsyncFunction'))
    throw new TypeError('apply and init: expected synchronous functions, because they run in a transaction')
  if (!Number.isSafeInteger(from) || from < 1)
    throw new RangeError('from: expected a block height, the same for every replica')
  if (to !== Infinity && !(Number.isSafeInteger(to) && to >= from))
    throw new RangeError('to: expected a block height, not before from')
  if (strict !== undefined && typeof strict !== 'boolean')
    throw new TypeError('strict: expected true or false')
  const view = strict ? withPortableBindings(db) : db
  const store = new Store(db, {
    apply: (entry) => apply(view, strict ? withoutNul(entry) : entry),
    init: () => init?.(view),
    subject,
    from,
    to,
    strict,
  })
  return new Replica<Result>(diseq, store, { namespaces: [...namespaces], from, to }) as ReplicaOf<Result>
}
