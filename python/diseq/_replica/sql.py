"""What the parts of a replica that use a connection share."""

from collections.abc import Generator
from contextlib import contextmanager
from typing import Any
lazy import sqlite3

from .._errors import Error
from .._items import Entry

# Some builds of Python lack sqlite3, and the rest of the package works without it.
BUSY_TIMEOUT_MS = 5_000
OF_APPLICATION = (
    "name NOT GLOB 'sqlite_*' "
    "AND name NOT IN ('diseq_state', 'diseq_outcomes', 'diseq_requests', 'diseq_rules', 'diseq_keys')"
)
"""Selects the application's tables by their `name`."""


class ReplicaError(Error):
    """`code` is `expired`, `key-conflict`, `apply-failed`, `outdated`, `bad-database` or `pruned`."""

    entry: Entry | None = None
    """The message before which the replica stopped. The exception of `apply` is the `__cause__`."""

    def __init__(self, message: str, *, code: str | None = None, **fields: Any) -> None:
        super().__init__(message, code=code, **fields)
        # Only a conflict proves that no call with the same key can have the request applied.
        self.may_become_final = code != 'key-conflict'


def bad_database(why: str) -> ReplicaError:
    return ReplicaError(why, code='bad-database')


def is_busy(error: BaseException | None) -> bool:
    """Whether another connection's lock, or an unfinished query, is in the way."""
    return str(error) == 'database is locked'


def plain_cursor(db: sqlite3.Connection) -> sqlite3.Cursor:
    """Its rows are tuples, whatever the connection's `row_factory` is."""
    cursor = db.cursor()
    cursor.row_factory = None
    return cursor


def rows_of(db: sqlite3.Connection, statement: str, *values: object) -> list[tuple[Any, ...]]:
    """Each statement has its own cursor, because a signal handler may run another before the rows are fetched."""
    return plain_cursor(db).execute(statement, values).fetchall()


def row_of(db: sqlite3.Connection, statement: str, *values: object) -> tuple[Any, ...]:
    """The first row, or an empty one. Fetching all rows releases the statement's lock."""
    rows = rows_of(db, statement, *values)
    return rows[0] if rows else ()


def has_table(db: sqlite3.Connection, name: str) -> bool:
    return bool(row_of(db, 'SELECT 1 FROM main.sqlite_master WHERE name = ?', name))


def text_of(value: object) -> str:
    """A TEXT value, also if the connection's `text_factory` is `bytes`."""
    return value.decode() if isinstance(value, bytes | bytearray) else str(value)


@contextmanager
def snapshot(db: sqlite3.Connection) -> Generator[None]:
    """Reads one state of the database, although others commit, and keeps no change."""
    try:
        row_of(db, 'SAVEPOINT diseq_snapshot')
        yield
    finally:
        if db.in_transaction:
            row_of(db, 'ROLLBACK TO diseq_snapshot')
            row_of(db, 'RELEASE diseq_snapshot')


@contextmanager
def at_once(db: sqlite3.Connection) -> Generator[None]:
    """Fails instead of waiting for a lock, because SQLite's wait ignores the caller's timeout."""
    (timeout,) = row_of(db, 'PRAGMA busy_timeout')
    try:
        row_of(db, 'PRAGMA busy_timeout = 0')
        yield
    finally:
        row_of(db, f'PRAGMA busy_timeout = {timeout}')
