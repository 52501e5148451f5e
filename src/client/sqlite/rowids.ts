// Keeps `VACUUM` from renumbering rows, after which the same rules would find other rows than at the other replicas. SQLite
// renumbers only a table that has neither an INTEGER PRIMARY KEY nor an index, so each such table gets an empty index.
// An authorizer could refuse `rowid`, but would miss the last inserted one. python/diseq/_replica/rowids.py is its counterpart.
import { ofApplication, quoted, type Sql } from './sql.ts'

/** Any primary key is the rowid or has an index. */
const unindexed = `SELECT name FROM pragma_table_list AS listed WHERE schema = 'main' AND type = 'table' AND ${ofApplication}
  AND NOT EXISTS (SELECT 1 FROM pragma_table_info(listed.name, 'main') WHERE pk)
  AND NOT EXISTS (SELECT 1 FROM pragma_index_list(listed.name, 'main')) ORDER BY name`
/** An index keeps its name when its table is renamed, so it is named by a number. */
const lastNumber = `SELECT coalesce(max(CAST(substr(name, length('diseq_rowids_') + 1) AS INTEGER)), 0)
  FROM main.sqlite_master WHERE name GLOB 'diseq_rowids_*'`

/** Call in a transaction that writes. */
export function keepRowids(sql: Sql): void {
  for (const { name } of [...sql.rows(unindexed)]) {
    const number = Number(sql.value(lastNumber)) + 1
    // Between tables with equal indexes, `INSERT … SELECT` would copy the rowids, so each has its own expression.
    sql.db.exec(`CREATE INDEX main.diseq_rowids_${number} ON ${quoted(String(name))} (${number}) WHERE 0`)
  }
}
