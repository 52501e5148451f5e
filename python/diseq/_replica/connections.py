"""The replica's own connection, which alone writes, and those on which callers read.

src/client/sqlite/connections.ts is its counterpart.
"""

import os
import threading
import time
from collections.abc import Callable, Generator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any
lazy import sqlite3

from .sql import (
    BUSY_TIMEOUT_MS,
    at_once,
    bad_database,
    is_busy,
    plain_cursor,
    row_of,
    rows_of,
    snapshot,
    text_of,
)

type Open = Callable[[], sqlite3.Connection]

# What a program can add to a connection that changes the results of the same SQL.
_CUSTOMIZATIONS = (
    "SELECT 'the function ' || name FROM pragma_function_list WHERE NOT builtin "
    "UNION SELECT 'the collation ' || name FROM pragma_collation_list"
)


class Connections:
    def __init__(self, given: sqlite3.Connection, open_own: Open | None) -> None:
        self.lock = threading.RLock()
        """Held during each use of `own`."""
        self.is_closed = False
        self._given, self._file, self._is_custom = given, _file_of(given), open_own is not None
        self._reader: sqlite3.Connection | None = None
        self._reader_lock = threading.RLock()
        self.own = open_own() if open_own else self._connect_like_given() if self._file else given
        """It is the program's if the database is in memory, or if `open` returns that."""
        if not isinstance(self.own, sqlite3.Connection):
            raise TypeError('open: expected a function that returns an sqlite3 connection')
        try:
            require_usable(self.own)
            if self.own is not given and (not self._file or _file_of(self.own) != self._file):
                raise TypeError('open: expected a connection to the file of db')
            if self.own is not given and not open_own:
                self._require_alike()
            if self._file:
                self._use_wal()
                self._reader = self._connect()
            # OFF ignores a rollback.
            elif text_of(row_of(given, 'PRAGMA journal_mode')[0]) == 'off':
                row_of(given, 'PRAGMA main.journal_mode = MEMORY')
        except BaseException:
            self.close()
            raise

    @property
    def is_in_memory(self) -> bool:
        return not self._file

    def close(self) -> None:
        """Call it with `lock`. Later reads open a connection of their own."""
        with self._reader_lock:
            reader, self._reader = self._reader, None
            if reader:
                reader.close()
        was_closed, self.is_closed = self.is_closed, True
        if not was_closed and self.own is not self._given:
            # Only its own thread may close a connection with `check_same_thread`.
            with suppress(self.own.ProgrammingError):
                self.own.close()

    @contextmanager
    def reading(self) -> Generator[sqlite3.Connection]:
        """A connection for short reads, which do not wait for `apply` unless the database is in memory."""
        with self._reader_lock if self._file else self.lock:
            if not self._file or self._reader:
                yield self._reader or self.own
            else:
                with closing(self._connect()) as db:
                    yield db

    @contextmanager
    def scanning(self) -> Generator[sqlite3.Connection]:
        """A connection for a long read. A schema may need the functions and collations that `open` has added."""
        if not self._file or self._is_custom:
            with self.lock:
                if not self._file or not self.is_closed:
                    yield self.own
                    return
        with closing(self._connect()) as db:
            yield db

    def _connect(self, **options: Any) -> sqlite3.Connection:
        uri = f'{Path(self._file).as_uri()}?mode=rw'
        db: sqlite3.Connection = sqlite3.connect(uri, uri=True, check_same_thread=False, **options)
        db.isolation_level = None
        return db

    def _connect_like_given(self) -> sqlite3.Connection:
        given = self._given
        db = self._connect(factory=type(given), detect_types=_detected_types(given))
        db.row_factory, db.text_factory = given.row_factory, given.text_factory
        return db

    def _require_alike(self) -> None:
        given, own = ({text_of(each) for (each,) in rows_of(db, _CUSTOMIZATIONS)} for db in (self._given, self.own))
        if extra := given - own:
            raise bad_database(
                f"db has {min(extra)}, which the replica's own connection would lack; pass the argument open, which "
                'returns a new connection with it'
            )

    def _use_wal(self) -> None:
        """SQLite ignores the busy timeout when two connections switch at once, so an empty transaction waits."""
        db, end = self.own, time.monotonic() + BUSY_TIMEOUT_MS / 1_000
        while True:
            try:
                if text_of(row_of(db, 'PRAGMA main.journal_mode = WAL')[0]) == 'wal':
                    break
                raise bad_database('SQLite cannot use WAL mode for this file; put it on a local disk')
            except db.OperationalError as error:
                if not is_busy(error) or time.monotonic() > end:
                    raise
            plain_cursor(db).executescript('BEGIN IMMEDIATE; ROLLBACK')
        # A commit that a power failure undoes is applied again from the log. Checkpoints must reach the disk, even on
        # macOS.
        plain_cursor(db).executescript('PRAGMA synchronous = NORMAL; PRAGMA fullfsync = ON')


def require_usable(db: sqlite3.Connection) -> None:
    """Also gives the connection a busy timeout if it has none."""
    if db.in_transaction:
        raise bad_database('the connection has an open transaction; commit it, and do not pass autocommit=False')
    if text_of(row_of(db, 'PRAGMA encoding')[0]) != 'UTF-8':
        raise bad_database('the database is not in UTF-8')
    if row_of(db, 'PRAGMA busy_timeout')[0] == 0:
        row_of(db, f'PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}')


def checkpoint(db: sqlite3.Connection) -> bool:
    """Empties the WAL, which SQLite would replay into any file that later takes the database's name. False if a reader
    or another writer is in the way."""
    try:
        with at_once(db):
            return not row_of(db, 'PRAGMA main.wal_checkpoint(TRUNCATE)')[0]
    except db.OperationalError as error:
        if str(error) != 'database table is locked':
            raise
        return False


def _file_of(db: sqlite3.Connection) -> str:
    """A path need not be UTF-8."""
    (path,) = row_of(db, "SELECT CAST(file AS BLOB) FROM pragma_database_list WHERE name = 'main'")
    return os.fsdecode(path or b'')


def _detected_types(db: sqlite3.Connection) -> int:
    """The connection's `detect_types`, for which sqlite3 has no attribute."""
    import sqlite3

    sqlite3.register_converter('diseq_probe', lambda _: True)
    (query_only,) = row_of(db, 'PRAGMA query_only')
    with snapshot(db):
        row_of(db, 'PRAGMA query_only = OFF')
        row_of(db, 'CREATE TEMP TABLE diseq_probe (value diseq_probe DEFAULT 0)')
        row_of(db, 'INSERT INTO temp.diseq_probe DEFAULT VALUES')
        by_type, by_name = row_of(db, 'SELECT value, 0 AS "value [diseq_probe]" FROM temp.diseq_probe')
    row_of(db, f'PRAGMA query_only = {query_only}')
    return int(by_type * sqlite3.PARSE_DECLTYPES + by_name * sqlite3.PARSE_COLNAMES)
