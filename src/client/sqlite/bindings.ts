// Makes JavaScript's drivers bind parameters as Python's does. By themselves they bind every number as REAL, and differ
// on undefined, booleans and empty byte arrays.
import { isPlainObject } from './outcomes.ts'
import type { SqliteDatabase, SqliteStatement } from './ports.ts'
import type { ReusedWrites, Statement } from './reused-writes.ts'

type Method = (...values: unknown[]) => unknown

const bindingMethods = ['run', 'get', 'all', 'iterate', 'bind', 'values']
/** `node:sqlite` binds an array without memory as NULL. */
const emptyBlob = new Uint8Array(new ArrayBuffer(1), 0, 0)

/** A view of the connection, whose statements convert their parameters.
 *  @param onSql is given each text that the view compiles, and the name of any other method that is used. */
export function withPortableBindings<Db extends SqliteDatabase>(
  db: Db,
  onSql: (text: string) => void,
  writes: ReusedWrites | undefined,
): Db {
  /** By the driver's method. Statements share them, because rules often prepare one for each message. */
  const converters = new WeakMap<Method, Method>()
  const converterOf = (method: Method): Method => {
    function converter(this: unknown, ...values: unknown[]): unknown {
      return method.apply(this, values.map(parameterOf))
    }
    // A driver that caches its statements returns them already converted.
    converters.set(method, converter).set(converter, converter)
    return converter
  }
  const exec = (sql: string) => {
    onSql(sql)
    return db.exec(sql)
  }
  const compile = db.prepare.bind(db)
  const convert = (statement: Statement) => {
    for (const name of bindingMethods) {
      const method = statement[name] as Method | undefined
      if (method) statement[name] = converters.get(method) ?? converterOf(method)
    }
    return statement
  }
  const prepare = (...args: Parameters<SqliteDatabase['prepare']>) => {
    onSql(args[0])
    const fresh = () => convert(compile(...args) as unknown as Statement)
    // A second argument holds the driver's options for this statement.
    return writes && args.length === 1 ? writes.prepare(args[0], fresh) : fresh()
  }
  return new Proxy(db, {
    get(_, name) {
      if (name === 'prepare') return prepare
      if (name === 'exec') return exec
      if (name === 'createTagStore') return refuseTagStore
      onSql(String(name))
      const value: unknown = Reflect.get(db, name)
      // Native methods refuse a proxy as their receiver.
      return typeof value === 'function' && name !== 'constructor' ? value.bind(db) : value
    },
  })
}

/** Runs synchronous work while every statement of the driver converts its parameters. No driver lists the statements that
 *  a connection has prepared earlier, so only their prototype reaches them. */
export function withAllStatementsPortable<T>(sample: SqliteStatement, work: () => T): T {
  const prototype = Object.getPrototypeOf(sample) as Record<string, Method>
  const originals = bindingMethods.flatMap((name) =>
    prototype[name] ? [[name, prototype[name]] as const] : [],
  )
  for (const [name, method] of originals)
    prototype[name] = function (this: unknown, ...values) {
      return method.apply(this, values.map(parameterOf))
    }
  try {
    return work()
  } finally {
    Object.assign(prototype, Object.fromEntries(originals))
  }
}

/** Converting its parameters would silently change the results of earlier releases. */
function refuseTagStore(): never {
  throw new TypeError('a tag store binds integers as REAL, unlike other drivers; use prepare')
}

/** An argument is a value, a list of values, or named values. */
function parameterOf(given: unknown): unknown {
  if (Array.isArray(given)) return given.map(boundValueOf)
  if (isPlainObject(given))
    return Object.fromEntries(Object.entries(given).map(([name, value]) => [name, boundValueOf(value)]))
  // The drivers would bind its numbers as REAL. Converting them would silently change the results of earlier releases.
  if (typeof given === 'object' && given !== null && !isBinary(given))
    throw new TypeError('named parameters must be in a plain object; pass { ...instance }')
  return boundValueOf(given)
}

function isBinary(value: object): boolean {
  return ArrayBuffer.isView(value) || value instanceof ArrayBuffer
}

function boundValueOf(value: unknown): unknown {
  if (value instanceof ArrayBuffer) return boundValueOf(new Uint8Array(value))
  if (typeof value === 'boolean' || Number.isSafeInteger(value)) return BigInt(value as boolean | number)
  return ArrayBuffer.isView(value) && value.byteLength === 0 ? emptyBlob : (value ?? null)
}
