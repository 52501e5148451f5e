// Migrates an older database to the present format, step by step. Runs once when the store is opened, before anything
// else reads it.

import { putSealed } from '../checksummed.ts'
import { StorageError } from '../errors.ts'
import type { KeyValueStore, WriteOperation } from '../key-value.ts'
import { metaKeys } from '../keys.ts'

export interface Migration {
  /** Version from which it starts. It leads to the next. */
  readonly from: number
  /** Short description for the log. */
  readonly name: string
  /** Yields the writes in pieces that fit memory. Each piece is atomic, but not the whole. After a crash the migration
   *  starts again over its own partial work, and must reach the same result. */
  run(store: KeyValueStore): AsyncIterable<readonly WriteOperation[]>
}

export interface MigrationPlan {
  readonly store: KeyValueStore
  /** Stored version. */
  readonly stored: number
  /** Wanted version. */
  readonly wanted: number
  /** Ascending by `from`, one for each earlier version that may still exist. */
  readonly migrations: readonly Migration[]
  /** Called before each migration. */
  readonly onMigration: (migration: Migration) => void
}

/** Returns the names of the migrations that ran. Throws `StorageError`: `format-too-new` for a database of a later
 *  version, `open-failed` for one that is too old. */
export async function migrate({
  store,
  stored,
  wanted,
  migrations,
  onMigration,
}: MigrationPlan): Promise<string[]> {
  if (stored > wanted) {
    const message = `the database has format ${stored}, but this version of diseq supports only up to ${wanted}; upgrade diseq`
    throw new StorageError('format-too-new', message)
  }
  const ran: string[] = []
  for (let version = stored; version < wanted; version += 1) {
    const migration = migrations.find(({ from }) => from === version)
    if (migration === undefined) throw new StorageError('open-failed', noLongerRead(version))
    onMigration(migration)
    // Each write is synced, so that after a loss of power no later write exists without the earlier ones.
    for await (const operations of migration.run(store)) await store.write(operations, { sync: true })
    // Synced together with everything written before.
    const value = encodeVersion(version + 1)
    const format: WriteOperation[] = [{ type: 'put', key: metaKeys.format, value }]
    if (store.get(metaKeys.formatAgain) !== undefined) format.push(putSealed(metaKeys.formatAgain, value))
    await store.write(format, { sync: true })
    ran.push(migration.name)
  }
  return ran
}

/** The message for a version without a migration. */
export function noLongerRead(version: number): string {
  return `the database has format ${version}, which this version of diseq no longer supports; start with an empty home`
}

/** Value of `metaKeys.format`: u32, big-endian, in every version. */
export function encodeVersion(version: number): Uint8Array {
  const bytes = new Uint8Array(4)
  new DataView(bytes.buffer).setUint32(0, version)
  return bytes
}

/** @throws StorageError `corrupted` unless the bytes are a version. */
export function decodeVersion(bytes: Uint8Array): number {
  if (bytes.length !== 4) throw new StorageError('corrupted', "the database's format version is corrupted")
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(0)
}
