// The replica's tables, and their migration from releases before 0.10.0. python/diseq/_replica/schema.py has the same.
import { badDatabase } from './errors.ts'
import type { Sql } from './sql.ts'

/** As every release has created them. `diseq_requests` holds the keys of version 0, and gets no new rows. */
export const firstTables = `
  CREATE TABLE diseq_state (height INTEGER NOT NULL, cursor TEXT, is_applying INTEGER NOT NULL);
  INSERT INTO diseq_state VALUES (0, NULL, 1);
  CREATE TABLE IF NOT EXISTS diseq_outcomes (number INTEGER PRIMARY KEY, height INTEGER NOT NULL,
    time INTEGER NOT NULL, id TEXT NOT NULL, outcome TEXT NOT NULL, digest BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS diseq_requests (sender TEXT NOT NULL, key TEXT NOT NULL, id TEXT NOT NULL UNIQUE,
    namespace TEXT NOT NULL, data BLOB NOT NULL, timestamp INTEGER NOT NULL, expires_at INTEGER NOT NULL,
    number INTEGER, PRIMARY KEY (sender, key))`

/** Completes a new database, or migrates an earlier one. */
export function laterTables(from: number, version: number): string {
  return `
    ALTER TABLE diseq_state ADD first_height INTEGER NOT NULL DEFAULT ${from};
    ALTER TABLE diseq_state ADD first_version INTEGER NOT NULL DEFAULT ${version};
    CREATE TABLE diseq_rules (version INTEGER NOT NULL) STRICT;
    INSERT INTO diseq_rules VALUES (${version});
    CREATE TABLE diseq_keys (holder NOT NULL, key BLOB NOT NULL, request BLOB NOT NULL, number INTEGER NOT NULL,
      PRIMARY KEY (holder, key)) WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS diseq_requests_by_key ON diseq_requests (key)`
}

/** A program must be able to rebuild its database, so it must start at the version at which the database did.
 *  @param firstVersion that of the program's new databases. */
export function requireSameStart(sql: Sql, firstVersion: number): void {
  if (firstVersion === 0 || !sql.has('diseq_state')) return
  if (!Number(sql.row('SELECT * FROM diseq_state')?.first_version))
    throw badDatabase(
      'this application began at version 0 of the rules, as all did before release 0.10.0, so its program must pass strict: true. ' +
        'If it ran without that option, its results can change: stop every member at one block with the option to, and then restart all with strict: true',
    )
}
