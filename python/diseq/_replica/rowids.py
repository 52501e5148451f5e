"""Keeps `VACUUM` from renumbering rows, after which the same rules would find other rows than at the other replicas.

SQLite renumbers only a table that has neither an INTEGER PRIMARY KEY nor an index, so each such table gets an empty
index. An authorizer could refuse `rowid`, but would miss the last inserted one.

src/client/sqlite/rowids.ts is its counterpart.
"""

lazy import sqlite3

from .sql import OF_APPLICATION, row_of, rows_of, text_of

# Any primary key is the rowid or has an index.
_UNINDEXED = (
    f"SELECT name FROM pragma_table_list AS listed WHERE schema = 'main' AND type = 'table' AND {OF_APPLICATION} "
    "AND NOT EXISTS (SELECT 1 FROM pragma_table_info(listed.name, 'main') WHERE pk) "
    "AND NOT EXISTS (SELECT 1 FROM pragma_index_list(listed.name, 'main')) ORDER BY name"
)
# An index keeps its name when its table is renamed, so it is named by a number.
_LAST_NUMBER = (
    "SELECT coalesce(max(CAST(substr(name, length('diseq_rowids_') + 1) AS INTEGER)), 0) "
    "FROM main.sqlite_master WHERE name GLOB 'diseq_rowids_*'"
)


def keep_rowids(db: sqlite3.Connection) -> None:
    """Call it in a transaction that writes."""
    for (name,) in rows_of(db, _UNINDEXED):
        number, table = row_of(db, _LAST_NUMBER)[0] + 1, text_of(name).replace('"', '""')
        # Between tables with equal indexes, `INSERT … SELECT` would copy the rowids, so each has its own expression.
        row_of(db, f'CREATE INDEX main.diseq_rowids_{number} ON "{table}" ({number}) WHERE 0')
