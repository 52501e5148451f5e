"""The replica's tables, and their migration from releases before 0.10.0. src/client/sqlite/schema.ts has the same."""

lazy import sqlite3

from .sql import bad_database, has_table, row_of

FIRST_TABLES = [
    'CREATE TABLE diseq_state (height INTEGER NOT NULL, cursor TEXT, is_applying INTEGER NOT NULL)',
    'INSERT INTO diseq_state VALUES (0, NULL, 1)',
    'CREATE TABLE IF NOT EXISTS diseq_outcomes (number INTEGER PRIMARY KEY, height INTEGER NOT NULL, '
    'time INTEGER NOT NULL, id TEXT NOT NULL, outcome TEXT NOT NULL, digest BLOB NOT NULL)',
    'CREATE TABLE IF NOT EXISTS diseq_requests (sender TEXT NOT NULL, key TEXT NOT NULL, id TEXT NOT NULL UNIQUE, '
    'namespace TEXT NOT NULL, data BLOB NOT NULL, timestamp INTEGER NOT NULL, expires_at INTEGER NOT NULL, '
    'number INTEGER, PRIMARY KEY (sender, key))',
]
"""As every release has created them. `diseq_requests` holds the keys of version 0, and gets no new rows."""


def later_tables(first: int, version: int) -> list[str]:
    """Completes a new database, or migrates an earlier one."""
    return [
        f'ALTER TABLE diseq_state ADD first_height INTEGER NOT NULL DEFAULT {first}',
        f'ALTER TABLE diseq_state ADD first_version INTEGER NOT NULL DEFAULT {version}',
        'CREATE TABLE diseq_rules (version INTEGER NOT NULL) STRICT',
        f'INSERT INTO diseq_rules VALUES ({version})',
        'CREATE TABLE diseq_keys (holder NOT NULL, key BLOB NOT NULL, request BLOB NOT NULL, number INTEGER NOT NULL, '
        'PRIMARY KEY (holder, key)) WITHOUT ROWID',
        'CREATE INDEX IF NOT EXISTS diseq_requests_by_key ON diseq_requests (key)',
    ]


def require_same_start(db: sqlite3.Connection, first_version: int) -> None:
    """A program must be able to rebuild its database, so it must start at the version at which the database did.
    `first_version` is that of the program's new databases."""
    if first_version == 0 or not has_table(db, 'diseq_state'):
        return
    if not has_table(db, 'diseq_rules') or not row_of(db, 'SELECT first_version FROM diseq_state')[0]:
        raise bad_database(
            'this application began at version 0 of the rules, as all did before release 0.10.0, so its program must '
            'pass strict=True. If it ran without that argument, its results can change: stop every member at one block '
            'with the argument last, and then restart all with strict=True'
        )
