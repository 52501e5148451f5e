"""A replica's tables in the user's SQLite database. src/client/sqlite/store.ts reads and writes the same ones.

Every decision is made from the tables within one transaction, so processes may share the file, and die at any point.
"""

from __future__ import annotations

import json
import logging
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn, TypedDict

from ._delivery import first_valid_block
from ._items import Cursor, Entry
from ._messages import Message
from ._outcomes import FIRST_DIGEST, Outcome, canonical_json, next_digest
from ._proofs import SIGNED_LIFE_BLOCKS
from ._replica_schema import schema_problems
from ._replica_sql import BUSY_TIMEOUT_MS, ReplicaError, plain_cursor, text_of
from ._replica_strict import Strictness, without_nul
from ._verifier.subjects import subject_in, subject_of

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
# The most outcomes that one call parses, and that one call searches. Each takes milliseconds.
_OUTCOMES_PER_READ, _OUTCOMES_PER_SEARCH = 256, 50_000
_ENDED_TRANSACTION = '; the transaction has ended, so rebuild the database if apply committed or wrote after a rollback'


class Application(NamedTuple):
    """The arguments of `replicate` on which all replicas must agree."""

    namespaces: list[str]
    apply: Apply
    init: Init | None
    first: int
    last: int | None
    strict: bool | None


@dataclass(frozen=True)
class Applied:
    """An item of a replica's `outcomes`."""

    number: int
    """The message's number. Pass it as `after` to resume."""
    height: int
    time: int
    """The time of its block, in milliseconds since the Unix epoch."""
    id: str
    outcome: Outcome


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
    def is_long_lived(self) -> bool:
        """Whether a block could have it long before `expires_at`. Nodes may forget it while it is still valid."""
        return self.blocks_left > SIGNED_LIFE_BLOCKS

    @property
    def first_block(self) -> int:
        """The first block that may have it."""
        return 1 if self.is_long_lived else first_valid_block(self.expires_at)


class Store:
    def __init__(self, db: sqlite3.Connection, application: Application) -> None:
        self._db, self._apply = db, application.apply
        self._last = application.last
        self._require_no_transaction()
        if self._row('PRAGMA busy_timeout')[0] == 0:
            self._row(f'PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}')
        self._strictness = Strictness(db) if application.strict else None
        # A request that is sent and then lost in a power failure would be signed again. FULL does not sync the deletion
        # of a rollback journal, which is the commit, and on macOS a plain fsync leaves the data in the drive's cache.
        # With EXTRA, every such commit fails with SQLITE_IOERR_DIR_FSYNC if the file system cannot sync a directory.
        self._row(f'PRAGMA synchronous = {"EXTRA" if self._can_sync_directory() else "FULL"}')
        self._row('PRAGMA fullfsync = ON')
        # OFF ignores a rollback. MEMORY does not, and needs no writable directory either.
        if text_of(self._row('PRAGMA journal_mode')[0]) == 'off':
            self._row('PRAGMA main.journal_mode = MEMORY')
        if not self._exists():
            self._create(application.init)
        if self._strictness:
            self._strictness.check()
        elif application.strict is None and (problems := schema_problems(db, is_strict=False)):
            logging.getLogger('diseq').warning(
                'replicas on different drivers may diverge unnoticed: %s. '
                'Agree on the argument strict with the other members, or pass strict=False',
                '; '.join(problems),
            )
        if application.strict is not False and self._row("SELECT 1 WHERE lower('É') != 'É'"):
            logging.getLogger('diseq').warning(
                'this SQLite changes the case of non-ASCII letters, as builds with ICU do; '
                'rules that use lower, upper or LIKE diverge from replicas on other builds'
            )
        subject, (_, cursor) = subject_of(namespaces=application.namespaces), self.position()
        if cursor and not self.is_superseded(cursor) and subject_in(cursor) != subject:
            self._change_subject(subject, application.first)
        self._check_start(application.first)

    def position(self) -> tuple[int, Cursor | None]:
        """The last block that is applied in full, and the cursor."""
        height, cursor, is_applying = self._row('SELECT height, cursor, is_applying FROM diseq_state')
        if is_applying:
            why = 'apply or init has ended its transaction, so the database may be inconsistent; rebuild it'
            raise ReplicaError(why, code='bad-database')
        return height, cursor and json.loads(cursor)

    def is_superseded(self, cursor: Cursor | None) -> bool:
        """Whether an earlier run, or another worker, has moved on to the namespaces that follow block `last`."""
        return bool(cursor and self._last and cursor['from'] > self._last)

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

    def outcomes_after(self, after: int) -> list[Applied]:
        """Some of the next outcomes. Raises ReplicaError `pruned`."""
        sql = 'SELECT number, height, time, id, outcome FROM diseq_outcomes WHERE number > ? ORDER BY number LIMIT ?'
        with self._at_once():
            rows = self._execute(sql, (after, _OUTCOMES_PER_READ)).fetchall()
        if rows and rows[0][0] != after + 1:
            raise ReplicaError(f'the outcome of message {after + 1} is pruned', code='pruned')
        return [Applied(number, height, time, text_of(id), json.loads(text)) for number, height, time, id, text in rows]

    def request(self, sender: str, key: str) -> Request | None:
        """It has its outcome only if it was in the table when the message was applied; otherwise see `search`."""
        # A signal handler's exception can leave a new request uncommitted. If it were sent and then rolled back, its
        # key would be signed again.
        self._require_no_transaction()
        with self._at_once():
            row = self._row(
                'SELECT data, namespace, timestamp, expires_at, outcome, r.id, r.number, '
                'expires_at - (SELECT height FROM diseq_state) '
                'FROM diseq_requests r LEFT JOIN diseq_outcomes o ON o.number = r.number AND o.id = r.id '
                'WHERE sender = ? AND key = ?',
                sender,
                key,
            )
        if not row:
            return None
        data, namespace, timestamp, expires_at, outcome, id, number, blocks_left = row
        message = Message(data, text_of(namespace), timestamp, expires_at)
        return Request(message, outcome and text_of(outcome), text_of(id), expires_at, number is not None, blocks_left)

    def search(self, request: Request) -> str:
        """Finds an outcome by id, because a request may come from another database, with no number or a wrong one. It
        reads only the outcomes since the request's first block. An index of ids would slow down every page."""
        sql = 'SELECT id, outcome FROM diseq_outcomes WHERE id = ? OR height < ? ORDER BY number DESC LIMIT 1'
        row = self._row(sql, request.id, request.first_block)
        return text_of(row[1]) if row and text_of(row[0]) == request.id else ''

    def search_after(self, message_id: str, after: int) -> str | int:
        """One step of a search of all outcomes: the outcome, or the number after which to go on, or '' at the end."""
        row = self._row(
            'SELECT CASE id WHEN ? THEN outcome ELSE number END FROM diseq_outcomes '
            'WHERE number > ? AND (id = ? OR +number >= ?) ORDER BY number LIMIT 1',
            message_id,
            after,
            message_id,
            after + _OUTCOMES_PER_SEARCH,
        )
        (found,) = row or ('',)
        return found if isinstance(found, int) else text_of(found)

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
            insert = 'INSERT OR IGNORE INTO diseq_requests VALUES (?, ?, ?, ?, ?, ?, ?, NULL)'
            return self._execute(insert, row).rowcount == 1

    def prune(self, before_ms: int) -> None:
        """Keeps the last outcome, from which the digest continues. A request goes with the outcome of its id."""
        columns = 'SELECT number, height FROM diseq_outcomes'
        with self._transaction(at_once=True):
            kept = self._row(f'{columns} WHERE time >= ? ORDER BY number LIMIT 1', before_ms)
            number, height = kept or self._row(f'{columns} ORDER BY number DESC LIMIT 1') or (0, 0)
            # Only the blocks up to the last deleted outcome are known to precede that time.
            if not (last := self._row(f'{columns} WHERE number = ?', number - 1)):
                return
            ids = 'SELECT id FROM diseq_outcomes o CROSS JOIN diseq_requests USING (id) WHERE o.number < ?'
            self._row(
                f'DELETE FROM diseq_requests WHERE expires_at < ? OR id IN ({ids})', min(last[1] + 1, height), number
            )
            self._row('DELETE FROM diseq_outcomes WHERE number < ?', number)

    def _change_subject(self, subject: str | list[str], first: int) -> None:
        """The numbers, the digest and the keys continue, so all members must change namespaces at the same block."""
        with self._transaction():
            height, cursor = self.position()
            if cursor is None or self.is_superseded(cursor) or subject_in(cursor) == subject:
                return
            stored = cursor.pop('namespaces', [cursor['namespace']])
            # After a failure of `apply`, the cursor is that of the last applied message, in any block up to `first`.
            if first != height + 1 or (cursor['next']['height'], cursor['next']['index']) > (first, 0):
                raise ReplicaError(
                    f'the database has applied other namespaces, {stored}, up to block {height}; to change them, stop '
                    'every replica at one block with the argument last, and pass the next block as first; or rebuild '
                    'into a new file',
                    code='bad-database',
                )
            names = {'namespace': '', 'namespaces': subject} if isinstance(subject, list) else {'namespace': subject}
            start = {'from': first, 'next': {'height': first, 'index': 0}}
            self._row('UPDATE diseq_state SET cursor = ?', json.dumps({**cursor, **names, **start}))

    def _check_start(self, first: int) -> None:
        _, cursor = self.position()
        if cursor and cursor['from'] != first and not self.is_superseded(cursor):
            why = (
                f'first is {first}, but the database reads its namespaces from block {cursor["from"]}; '
                'pass that, or rebuild into a new file'
            )
            if self._strictness:
                raise ReplicaError(why, code='bad-database')
            logging.getLogger('diseq').warning(why)

    def _exists(self) -> bool:
        return bool(self._row("SELECT 1 FROM sqlite_master WHERE name = 'diseq_state'"))

    def _can_sync_directory(self) -> bool:
        # The other errors are those of a path that is not UTF-8.
        with suppress(OSError, UnicodeError, self._db.OperationalError):
            _, _, file = self._row('PRAGMA database_list')
            descriptor = os.open(os.path.dirname(text_of(file)), os.O_RDONLY)
            try:
                os.fsync(descriptor)
                return True
            finally:
                os.close(descriptor)
        return False

    def _create(self, init: Init | None) -> None:
        with self._transaction():
            if self._exists():
                return
            for table in _SCHEMA:
                self._row(f'CREATE TABLE IF NOT EXISTS {table}')
            self._row('INSERT INTO diseq_state VALUES (0, NULL, 1)')
            if init:
                with self._guarded():
                    if self._strictness:
                        self._strictness.run(init)
                    else:
                        init(self._db)
                if not self._db.in_transaction or not self._exists():
                    raise self._mark_inconsistent('init')
            self._row('UPDATE diseq_state SET is_applying = 0')

    def _commit(self, entries: Sequence[Entry], height: int, cursor: Cursor) -> None:
        with self._transaction(at_once=True):
            stored_height, stored = self.position()
            if self.is_superseded(stored):
                return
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
            assert all(each.number == at for at, each in enumerate(new, number + 1)), 'messages apply once, in order'
            # A request counts as expired once its last block is applied.
            assert not new or new[0].height > stored_height, 'a block that is applied in full has no further message'
            # If `apply` commits, this mark stays, and keeps its messages from being applied twice.
            self._row('UPDATE diseq_state SET is_applying = 1')
            with self._guarded():
                self._apply_all(new, digest)
            self._require_all_written(number, new)
            self._row('UPDATE diseq_state SET height = ?, cursor = ?, is_applying = 0', height, json.dumps(cursor))

    def _apply_all(self, entries: Sequence[Entry], digest: bytes) -> None:
        for entry in entries:
            outcome = self._outcome_of(entry)
            digest = next_digest(digest, entry.id, outcome)
            row = entry.number, entry.height, entry.time, entry.id, outcome, digest
            self._execute('INSERT INTO diseq_outcomes VALUES (?, ?, ?, ?, ?, ?)', row)
            if entry.expires_at is not None:
                self._execute('UPDATE diseq_requests SET number = ? WHERE id = ?', (entry.number, entry.id))

    def _guarded(self) -> AbstractContextManager[None]:
        return self._strictness.guard() if self._strictness else nullcontext()

    def _outcome_of(self, entry: Entry) -> str:
        strictness = self._strictness
        try:
            outcome = strictness.run(self._apply, without_nul(entry)) if strictness else self._apply(self._db, entry)
            if not self._db.in_transaction:
                raise self._mark_inconsistent('apply')
            return canonical_json(outcome, may_round=strictness is not None)
        except Exception as cause:
            # A full disk ends the transaction too, and needs no rebuild, so the database is not marked.
            with suppress(self._db.ProgrammingError):
                if not isinstance(cause, ReplicaError) and not self._db.in_transaction:
                    _fail_at(entry, cause, _ENDED_TRANSACTION)
            _fail_at(entry, cause)

    def _require_all_written(self, after: int, entries: Sequence[Entry]) -> None:
        """A rollback that is followed by `BEGIN` undoes the mark of the page, or the outcomes before its message."""
        sql = 'SELECT is_applying, (SELECT count(*) FROM diseq_outcomes WHERE number > ?) FROM diseq_state'
        is_marked, count = self._row(sql, after)
        if not is_marked or count != len(entries):
            _fail_at(entries[-count], self._mark_inconsistent('apply'))

    def _mark_inconsistent(self, name: str) -> ReplicaError:
        """Writes may have been committed without their outcomes, so the database must not be used again."""
        with suppress(self._db.Error):
            if self._db.in_transaction:
                self._row('ROLLBACK')
            self._row('UPDATE diseq_state SET is_applying = 1')
        why = f'{name} must not commit or roll back, as "with db" and executescript do; use a savepoint'
        return ReplicaError(why, code='bad-database')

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
            # If `apply` has closed the connection, its own error says more.
            with suppress(self._db.ProgrammingError):
                if self._db.in_transaction:
                    self._row('ROLLBACK')
                self._db.isolation_level = level

    def _execute(self, statement: str, values: tuple[object, ...]) -> sqlite3.Cursor:
        """Each statement has its own cursor, because a signal handler may run another before the rows are fetched."""
        return plain_cursor(self._db).execute(statement, values)

    def _row(self, statement: str, *values: object) -> tuple[Any, ...]:
        """The first row, or an empty one. Fetching all rows releases the statement's lock."""
        rows = self._execute(statement, values).fetchall()
        return rows[0] if rows else ()


def _fail_at(entry: Entry, cause: Exception, advice: str = '') -> NoReturn:
    place = f'message {entry.number} (block {entry.height}, index {entry.index}, id {entry.id})'
    error = ReplicaError(f'apply failed at {place}: {type(cause).__name__}: {cause}{advice}', code='apply-failed')
    error.entry = entry
    raise error from cause


def _log_of(cursor: Cursor) -> list[object]:
    return [cursor['checkpoint']['genesis'], cursor['namespace'], cursor.get('namespaces'), cursor['from']]
