"""A replica's tables in the user's SQLite database. src/replicate/store.ts reads and writes the same ones.

Every decision is made from the tables within one transaction, so processes may share the file, and die at any point.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from typing import TYPE_CHECKING, Any, NamedTuple, TypedDict

from ._errors import Error
from ._items import Cursor, Entry
from ._messages import Message
from ._outcomes import FIRST_DIGEST, Outcome, canonical_json, next_digest

# Some builds of Python lack sqlite3, and the rest of the package works without it.
if TYPE_CHECKING:
    import sqlite3

Apply = Callable[['sqlite3.Connection', Entry], Outcome]
Init = Callable[['sqlite3.Connection'], object]

_SCHEMA = [
    'diseq_state (height INTEGER NOT NULL, cursor TEXT, is_applying INTEGER NOT NULL)',
    'diseq_outcomes (number INTEGER PRIMARY KEY, height INTEGER NOT NULL, time INTEGER NOT NULL, id TEXT NOT NULL, '
    'outcome TEXT NOT NULL, digest BLOB NOT NULL)',
    'diseq_requests (sender TEXT NOT NULL, key TEXT NOT NULL, id TEXT NOT NULL UNIQUE, namespace TEXT NOT NULL, '
    'data BLOB NOT NULL, timestamp INTEGER NOT NULL, expires_at INTEGER NOT NULL, number INTEGER, '
    'PRIMARY KEY (sender, key))',
]
_SYNCHRONOUS_FULL = 2
_BUSY_TIMEOUT_MS = 5_000
_SIGNED_LIFE_BLOCKS = 8_192


class ReplicaError(Error):
    """`code` is `expired`, `key-conflict`, `apply-failed`, `bad-database` or `pruned`."""

    entry: Entry | None = None
    """With `apply-failed`: the message at which the replica stopped. The exception of `apply` is the `__cause__`."""


class Digest(TypedDict):
    """The running digest after a message, as JSON that replicas in any language exchange."""

    number: int
    digest: str


class Request(NamedTuple):
    message: Message
    outcome: str | None
    """As canonical JSON, once the message is applied."""
    id: str
    expires_at: int
    was_applied: bool
    """Whether this database, or the one that the request comes from, has applied it."""
    blocks_left: int
    """From the last applied block to `expires_at`."""

    @property
    def is_over(self) -> bool:
        """Whether no later block can give it an outcome."""
        return self.outcome is not None or self.blocks_left <= 0

    @property
    def is_long_lived(self) -> bool:
        """Whether a block could have it long before `expires_at`. Nodes may forget it while it is still valid."""
        return self.blocks_left > _SIGNED_LIFE_BLOCKS

    @property
    def first_block(self) -> int:
        """The first block that may have it."""
        return 1 if self.is_long_lived else max(1, self.expires_at - _SIGNED_LIFE_BLOCKS + 1)


def is_busy(error: BaseException) -> bool:
    """Whether another connection's lock, or an unfinished query, is in the way. Python 3.10 has no error codes."""
    return str(error) == 'database is locked'


class Store:
    def __init__(self, db: sqlite3.Connection, apply: Apply, init: Init | None) -> None:
        self._db, self._apply = db, apply
        self._sql = db.cursor()
        self._sql.row_factory = None
        self._require_no_transaction()
        if self._row('PRAGMA busy_timeout')[0] == 0:
            self._row(f'PRAGMA busy_timeout = {_BUSY_TIMEOUT_MS}')
        # A request that is sent and then lost in a power failure would be signed again.
        self._row(f'PRAGMA synchronous = {max(_SYNCHRONOUS_FULL, self._row("PRAGMA synchronous")[0])}')
        if not self._exists():
            self._create(init)

    def position(self) -> tuple[int, Cursor | None]:
        """The last block that is applied in full, and the cursor."""
        height, cursor, is_applying = self._row('SELECT height, cursor, is_applying FROM diseq_state')
        if is_applying:
            why = 'apply or init has ended its transaction, so the database may be inconsistent; rebuild it'
            raise ReplicaError(why, code='bad-database')
        return height, cursor and json.loads(cursor)

    def commit(self, entries: Sequence[Entry], height: int, cursor: Cursor) -> None:
        """Applies a page. If `apply` fails, the replica ends up just before that message, however pages were cut."""
        try:
            self._commit(entries, height, cursor)
        except ReplicaError as error:
            if error.entry and (before := entries[: error.entry.number - entries[0].number]):
                with suppress(Exception):
                    self._commit(before, error.entry.height - 1, before[-1].cursor)
            raise

    def digest(self, number: int) -> Digest:
        """After this message, or the nearest one that is retained."""
        nearest = 'max((SELECT min(number) FROM diseq_outcomes), min(?, (SELECT max(number) FROM diseq_outcomes)))'
        row = number and self._row(f'SELECT number, digest FROM diseq_outcomes WHERE number = {nearest}', number)
        found, digest = row or (0, FIRST_DIGEST)
        return {'number': found, 'digest': digest.hex()}

    def request(self, sender: str, key: str) -> Request | None:
        """It has its outcome only if it was in the table when the message was applied; otherwise see `search`."""
        with self._at_once():
            row = self._row(
                'SELECT data, namespace, timestamp, expires_at, outcome, r.id, r.number, '
                'expires_at - (SELECT height FROM diseq_state) '
                'FROM diseq_requests r LEFT JOIN diseq_outcomes o ON o.number = r.number AND o.id = r.id '
                'WHERE sender = ? AND key = ?',
                sender,
                key,
            )
        return Request(Message(*row[:4]), row[4], row[5], row[3], row[6] is not None, row[7]) if row else None

    def search(self, request: Request) -> str | None:
        """Finds an outcome by id, because a request may come from another database, with no number or a wrong one. It
        reads only the outcomes since the request's first block. An index of ids would slow down every page."""
        sql = 'SELECT id, outcome FROM diseq_outcomes WHERE id = ? OR height < ? ORDER BY number DESC LIMIT 1'
        row = self._row(sql, request.id, request.first_block)
        return row[1] if row and row[0] == request.id else None

    def missing_blocks(self, request: Request) -> range:
        """Those that may have the request, and whose outcomes are pruned or precede the first block."""
        number, height = self._row('SELECT number, height FROM diseq_outcomes ORDER BY number LIMIT 1') or (1, 0)
        if number == 1:
            cursor = self.position()[1]
            height = cursor['from'] - 1 if cursor else 0
        return range(request.first_block, min(height, request.expires_at) + 1)

    def add_request(self, sender: str, key: str, signed: Message, signed_at: int) -> bool:
        """Returns False if the key or the id is taken, or if the message has spent half its life waiting for a lock.
        `signed_at` is the last applied block when it was signed."""
        row = sender, key, signed.id, signed.namespace, signed.data, signed.timestamp, signed.expires_at
        with self._transaction(at_once=True):
            if 0 < (signed.expires_at or 0) - signed_at < 2 * (self.position()[0] - signed_at):
                return False
            self._row('INSERT OR IGNORE INTO diseq_requests VALUES (?, ?, ?, ?, ?, ?, ?, NULL)', *row)
            return self._sql.rowcount == 1

    def prune(self, before_ms: int) -> None:
        """Keeps the last outcome, from which the digest continues. A request goes with the outcome of its id."""
        columns = 'SELECT number, height FROM diseq_outcomes'
        with self._transaction():
            kept = self._row(f'{columns} WHERE time >= ? ORDER BY number LIMIT 1', before_ms)
            number, height = kept or self._row(f'{columns} ORDER BY number DESC LIMIT 1') or (0, 0)
            # The giver of a snapshot may have pruned beyond this time, so the requests before `height` need not be old.
            if not self._row(f'{columns} WHERE number < ? LIMIT 1', number):
                return
            ids = 'SELECT id FROM diseq_outcomes o CROSS JOIN diseq_requests USING (id) WHERE o.number < ?'
            self._row(f'DELETE FROM diseq_requests WHERE expires_at < ? OR id IN ({ids})', height, number)
            self._row('DELETE FROM diseq_outcomes WHERE number < ?', number)

    def _exists(self) -> bool:
        return bool(self._row("SELECT 1 FROM sqlite_master WHERE name = 'diseq_state'"))

    def _create(self, init: Init | None) -> None:
        with self._transaction():
            if self._exists():
                return
            for table in _SCHEMA:
                self._row(f'CREATE TABLE IF NOT EXISTS {table}')
            self._row('INSERT INTO diseq_state VALUES (0, NULL, 1)')
            if init:
                init(self._db)
                self._require_same_transaction('init')
            self._row('UPDATE diseq_state SET is_applying = 0')

    def _commit(self, entries: Sequence[Entry], height: int, cursor: Cursor) -> None:
        with self._transaction(at_once=True):
            stored_height, stored = self.position()
            last = self._row('SELECT number, digest FROM diseq_outcomes ORDER BY number DESC LIMIT 1')
            number, digest = last or (0, FIRST_DIGEST)
            is_same_log = stored is None or _log_of(stored) == _log_of(cursor)
            if not is_same_log or number < cursor['number'] - 1 - len(entries):
                why = 'the database belongs to other namespaces or another chain, or has lost outcomes'
                raise ReplicaError(why, code='bad-database')
            # Another process may have applied some of them.
            new = [each for each in entries if each.number > number]
            if not new and height <= stored_height:
                return
            # If `apply` commits, this mark stays, and keeps its messages from being applied twice.
            self._row('UPDATE diseq_state SET is_applying = 1')
            for entry in new:
                outcome = self._outcome_of(entry)
                digest = next_digest(digest, entry.id, outcome)
                row = entry.number, entry.height, entry.time, entry.id, outcome, digest
                self._sql.execute('INSERT INTO diseq_outcomes VALUES (?, ?, ?, ?, ?, ?)', row)
                if entry.expires_at is not None:
                    self._sql.execute('UPDATE diseq_requests SET number = ? WHERE id = ?', (entry.number, entry.id))
            self._row('UPDATE diseq_state SET height = ?, cursor = ?, is_applying = 0', height, json.dumps(cursor))

    def _outcome_of(self, entry: Entry) -> str:
        try:
            outcome = self._apply(self._db, entry)
            self._require_same_transaction('apply')
            return canonical_json(outcome)
        except Exception as cause:
            place = f'message {entry.number} (block {entry.height}, index {entry.index}, id {entry.id})'
            error = ReplicaError(f'apply failed at {place}: {type(cause).__name__}: {cause}', code='apply-failed')
            error.entry = entry
            raise error from cause

    def _require_same_transaction(self, name: str) -> None:
        if not self._db.in_transaction:
            with suppress(self._db.Error):
                self._row('UPDATE diseq_state SET is_applying = 1')
            why = f'{name} must not commit or roll back, as "with db" and executescript do; use a savepoint'
            raise ReplicaError(why, code='bad-database')

    def _require_no_transaction(self) -> None:
        if self._db.in_transaction:
            why = 'the connection has an open transaction; commit it, and do not pass autocommit=False'
            raise ReplicaError(why, code='bad-database')

    @contextmanager
    def _at_once(self) -> Iterator[None]:
        """Fails instead of waiting for a lock, because SQLite's wait blocks every caller, or the event loop."""
        (timeout,) = self._row('PRAGMA busy_timeout')
        try:
            self._row('PRAGMA busy_timeout = 0')
            yield
        finally:
            self._row(f'PRAGMA busy_timeout = {timeout}')

    @contextmanager
    def _transaction(self, *, at_once: bool = False) -> Iterator[None]:
        self._require_no_transaction()
        # Otherwise sqlite3 would hide the end of this transaction by opening another.
        level, self._db.isolation_level = self._db.isolation_level, None
        try:
            with self._at_once() if at_once else nullcontext():
                self._row('BEGIN IMMEDIATE')
            yield
            self._row('COMMIT')
        finally:
            if self._db.in_transaction:
                self._row('ROLLBACK')
            self._db.isolation_level = level

    def _row(self, statement: str, *values: object) -> tuple[Any, ...]:
        """The first row, or an empty one. Fetching all rows releases the statement's lock."""
        rows = self._sql.execute(statement, values).fetchall()
        return rows[0] if rows else ()


def _log_of(cursor: Cursor) -> list[object]:
    return [cursor['checkpoint']['genesis'], cursor['namespace'], cursor.get('namespaces'), cursor['from']]
