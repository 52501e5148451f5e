"""The strict setting: it gives every driver the same pragmas and text, and refuses what would still split replicas.

src/client/sqlite/strict.ts is its counterpart.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any

from ._items import Entry
from ._replica_schema import schema_problems
from ._replica_sql import BUSY_TIMEOUT_MS, ReplicaError, is_busy, plain_cursor, text_of

if TYPE_CHECKING:
    import sqlite3

# Those that change what a statement does, and whose default a driver or a build of SQLite may choose.
_PRAGMAS = [
    'foreign_keys = ON',
    'recursive_triggers = OFF',
    'ignore_check_constraints = OFF',
    'legacy_alter_table = OFF',
    'reverse_unordered_selects = OFF',
    'count_changes = OFF',
    'full_column_names = OFF',
    'short_column_names = ON',
]
_HAS_OTHER_LIKE = "SELECT 1 WHERE 'a' NOT LIKE 'A' OR 'é' LIKE 'É'"
_SQLITE_OK, _SQLITE_DENY, _SQLITE_PRAGMA, _SQLITE_TRANSACTION = 0, 1, 19, 22
_NO_COMMIT = (
    'apply and init must not commit or roll back, as "with db", executescript and a plain Session of SQLAlchemy do; '
    'use a savepoint'
)


class Strictness:
    def __init__(self, db: sqlite3.Connection) -> None:
        """Configures the connection."""
        self._db, self._sql = db, plain_cursor(db)
        self._checked_version, self._denial = None, ''
        # Only a newly compiled statement can change the schema, because a change expires the cached ones.
        self._has_compiled = False
        if text_of(self._pragma('encoding')) != 'UTF-8':
            raise _refusal('the database is not in UTF-8')
        self._use_wal()
        for pragma in _PRAGMAS:
            self._sql.execute(f'PRAGMA {pragma}')
        # This pragma also makes LIKE non-deterministic, and so invalid in an index, even if it changes nothing.
        if self._sql.execute(_HAS_OTHER_LIKE).fetchall():
            self._sql.execute('PRAGMA case_sensitive_like = OFF')
        if self._sql.execute(_HAS_OTHER_LIKE).fetchall():
            raise _refusal('SQLite cannot reset LIKE during a query; finish every query first')

    def check(self) -> None:
        """Cheap unless the schema has changed. Raises ReplicaError `bad-database`."""
        if (version := self._pragma('schema_version')) != self._checked_version:
            if problems := schema_problems(self._db, is_strict=True):
                raise _refusal('; '.join(problems))
            self._checked_version = version

    @contextmanager
    def guard(self) -> Iterator[None]:
        """Keeps the user's code from ending the transaction, so that an attempt leaves the database intact."""
        self._denial = ''
        self._db.set_authorizer(self._authorize)
        try:
            yield
        finally:
            # SQLAlchemy closes a connection that it cannot roll back.
            with suppress(self._db.ProgrammingError):
                self._db.set_authorizer(None if sys.version_info >= (3, 11) else lambda *_: _SQLITE_OK)

    def run(self, rule: Callable[..., object], *arguments: Entry) -> object:
        """Runs `apply` or `init` within `guard`. A denial counts even if the rule has caught its error."""
        try:
            result = rule(self._db, *arguments)
        finally:
            if self._denial:
                raise _refusal(self._denial)
        if self._has_compiled:
            self.check()
            self._has_compiled = False
        return result

    def _authorize(self, action: int, name: str | None, value: str | None, *_: object) -> int:
        self._has_compiled = True
        if action == _SQLITE_TRANSACTION:
            self._denial = _NO_COMMIT
        elif action == _SQLITE_PRAGMA and str(name).lower() == 'defer_foreign_keys' and value is not None:
            self._denial = 'foreign keys must not be deferred'
        else:
            return _SQLITE_OK
        return _SQLITE_DENY

    def _use_wal(self) -> None:
        """SQLite ignores the busy timeout when two connections switch at once, so an empty transaction waits."""
        end = time.monotonic() + BUSY_TIMEOUT_MS / 1_000
        while True:
            try:
                self._pragma('main.journal_mode = WAL')
                return
            except self._db.OperationalError as error:
                if not is_busy(error) or time.monotonic() > end:
                    raise
            self._sql.executescript('BEGIN IMMEDIATE; ROLLBACK')

    def _pragma(self, text: str) -> Any:
        return self._sql.execute(f'PRAGMA {text}').fetchall()[0][0]


class _EntryWithoutNul(Entry):
    @property
    def text(self) -> str:
        return super().text.replace('\0', '\ufffd')


def without_nul(entry: Entry) -> Entry:
    """Node 22 and many SQL functions cut text at a NUL, so it is replaced as an invalid byte is."""
    if 0 not in entry.content and '\0' not in entry.namespace:
        return entry
    return _EntryWithoutNul(**{**vars(entry), 'namespace': entry.namespace.replace('\0', '\ufffd')})


def _refusal(why: str) -> ReplicaError:
    return ReplicaError(f'strict: {why}', code='bad-database')
