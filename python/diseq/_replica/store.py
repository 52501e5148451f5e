"""Writes a replica's tables. src/client/sqlite/store.ts writes the same ones.

Every decision is made from the tables within one transaction, so processes may share the file, and die at any point.
"""

import json
from collections.abc import Generator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from typing import NamedTuple, NoReturn
lazy import sqlite3

from .._items import Cursor, Entry
from .._verifier.subjects import subject_in, subject_of
from .connections import Connections, Open, checkpoint, require_usable
from .given import GivenConnection, UnwatchedUseError
from .outcomes import FIRST_DIGEST, next_digest
from .queries import position_in
from .rules import Program, Rules
from .schema import FIRST_TABLES, later_tables, require_same_start
from .sql import ReplicaError, at_once, bad_database, has_table, plain_cursor, row_of, snapshot

_ENDED_TRANSACTION = '; the transaction has ended, so rebuild the database if apply committed or wrote after a rollback'


class Application(NamedTuple):
    """The arguments of `replicate`."""

    namespaces: list[str]
    program: Program
    open: Open | None
    first: int
    last: int | None
    first_version: int
    """The version of a new database."""


class Store:
    """Call its methods with `connections.lock`."""

    def __init__(self, given: sqlite3.Connection, application: Application) -> None:
        require_usable(given)
        require_same_start(given, application.first_version)
        self.connections = Connections(given, application.open)
        self._db, self._last = self.connections.own, application.last
        self._given = GivenConnection(given, self._db)
        self.has_wal = False
        """Whether the last checkpoint has left changes in the WAL."""
        try:
            self._rules = Rules(self._db, application.program)
            if not has_table(self._db, 'diseq_rules'):
                self._create(application.first, application.first_version)
            subject, (_, cursor) = subject_of(namespaces=application.namespaces), position_in(self._db)
            with self._rules.running():
                pass
            if cursor and not self.is_superseded(cursor) and subject_in(cursor) != subject:
                self._change_subject(subject, application.first)
            self._check_start(application.first)
        except BaseException:
            self.connections.close()
            raise

    def close(self) -> None:
        self.connections.close()
        self._rules.close()

    def retry_checkpoint(self) -> None:
        if not self.connections.is_closed:
            # The next page's checkpoint reports a failing disk.
            with suppress(self._db.Error):
                self.has_wal = not checkpoint(self._db)

    def owner_of(self, sender: str) -> str | None:
        """By the tables as they are now. None once the replica has stopped, and its rules have no connection."""
        if self.connections.is_closed:
            return None
        with snapshot(self._db):
            return self._rules.owner_of(sender)

    def is_superseded(self, cursor: Cursor | None) -> bool:
        """Whether an earlier run, or another worker, has moved on to the namespaces that follow block `last`."""
        return bool(cursor and self._last and cursor['from'] > self._last)

    def commit(self, entries: Sequence[Entry], height: int, cursor: Cursor) -> None:
        """Applies a page. If a message stops the replica, it ends up just before that one, however pages were cut."""
        try:
            self._commit(entries, height, cursor)
        except UnwatchedUseError:
            self._rules.reset()
            self.commit(entries, height, cursor)
        except ReplicaError as error:
            if error.entry and (before := entries[: error.entry.number - entries[0].number]):
                with suppress(Exception):
                    self._rules.reset()
                    self.commit(before, error.entry.height - 1, before[-1].cursor)
            raise

    def prune(self, before_ms: int) -> None:
        """Keeps the last outcome, from which the digest continues. Keys stay, as members prune at different times."""
        statement = (
            'DELETE FROM diseq_outcomes WHERE number < coalesce('
            '(SELECT number FROM diseq_outcomes WHERE time >= ? ORDER BY number LIMIT 1), '
            '(SELECT max(number) FROM diseq_outcomes))'
        )
        is_closed = self.connections.is_closed
        with (
            self.connections.reading() if is_closed else nullcontext(self._db) as db,
            self._transaction(db, is_urgent=True),
        ):
            row_of(db, statement, before_ms)

    def _change_subject(self, subject: str | list[str], first: int) -> None:
        """The numbers, the digest and the keys continue, so all members must change namespaces at the same block."""
        with self._transaction(self._db):
            height, cursor = position_in(self._db)
            if cursor is None or self.is_superseded(cursor) or subject_in(cursor) == subject:
                return
            stored = cursor.pop('namespaces', [cursor['namespace']])
            # After a failure of `apply`, the cursor is that of the last applied message, in any block up to `first`.
            if first != height + 1 or (cursor['next']['height'], cursor['next']['index']) > (first, 0):
                raise bad_database(
                    f'the database has applied other namespaces, {stored}, up to block {height}; to change them, stop '
                    'every replica at one block with the argument last, and pass the next block as first; or rebuild '
                    'into a new file'
                )
            names = {'namespace': '', 'namespaces': subject} if isinstance(subject, list) else {'namespace': subject}
            start = {'from': first, 'next': {'height': first, 'index': 0}}
            row_of(self._db, 'UPDATE diseq_state SET cursor = ?', json.dumps({**cursor, **names, **start}))

    def _check_start(self, first: int) -> None:
        _, cursor = position_in(self._db)
        (began,) = row_of(self._db, 'SELECT first_height FROM diseq_state')
        # A step that later namespaces have superseded is done only if the database began no later than the step.
        stored = max(began, first) if self.is_superseded(cursor) else cursor['from'] if cursor else began
        if stored != first:
            raise bad_database(
                f'first is {first}, but the database reads its namespaces from block {stored}; '
                'pass that, or rebuild into a new file'
            )

    def _create(self, first: int, version: int) -> None:
        """Creates the tables, or those that an earlier release lacks. Another process may have been faster."""
        db = self._db
        with self._transaction(db):
            if has_table(db, 'diseq_rules'):
                return
            is_new = not has_table(db, 'diseq_state')
            # Earlier releases did not record the first block, and a cursor has only that of its namespaces.
            began = 1 if not is_new and position_in(db)[1] else first
            for statement in FIRST_TABLES + later_tables(began, version) if is_new else later_tables(began, 0):
                row_of(db, statement)
            # An earlier database that is refused here stays as it was.
            with self._given.unused(), self._rules.running():
                if not is_new:
                    return
                self._rules.init()
                if not db.in_transaction:
                    raise self._mark_inconsistent('init')
                self._rules.check()
            row_of(db, 'UPDATE diseq_state SET is_applying = 0, first_version = (SELECT version FROM diseq_rules)')

    def _commit(self, entries: Sequence[Entry], height: int, cursor: Cursor) -> None:
        db = self._db
        with self._transaction(db, is_urgent=True):
            stored_height, stored = position_in(db)
            if self.is_superseded(stored):
                return
            last = row_of(db, 'SELECT number, digest FROM diseq_outcomes ORDER BY number DESC LIMIT 1')
            number, digest = last or (0, FIRST_DIGEST)
            is_same_log = stored is None or _log_of(stored) == _log_of(cursor)
            if not is_same_log or number < cursor['number'] - 1 - len(entries):
                raise bad_database('the database belongs to other namespaces or another chain, or has lost outcomes')
            # Another process may have applied some of them, even with later rules.
            new = [each for each in entries if each.number > number]
            assert all(each.number == at for at, each in enumerate(new, number + 1)), 'messages apply once, in order'
            # A request counts as expired once its last block is applied.
            assert not new or new[0].height > stored_height, 'a block that is applied in full has no further message'
            with self._given.unused(len(new)), self._rules.running():
                if new:
                    self._apply_all(new, number, digest)
            if new or height > stored_height:
                row_of(db, 'UPDATE diseq_state SET height = ?, cursor = ?, is_applying = 0', height, json.dumps(cursor))

    def _apply_all(self, entries: Sequence[Entry], after: int, digest: bytes) -> None:
        execute = plain_cursor(self._db).execute
        # If a statement rolls back and `apply` goes on, the missing mark or outcomes reveal it.
        execute('UPDATE diseq_state SET is_applying = 1')
        # Within a page, the last inserted rowid is the previous message's number. This makes it so at the start too.
        if after:
            execute('REPLACE INTO diseq_outcomes SELECT * FROM diseq_outcomes WHERE number = ?', [after])
        else:
            execute("INSERT INTO diseq_outcomes VALUES (0, 0, 0, '', '', '')")
            execute('DELETE FROM diseq_outcomes')
        for entry in entries:
            outcome = self._outcome_of(entry)
            digest = next_digest(digest, entry.id, outcome)
            row = entry.number, entry.height, entry.time, entry.id, outcome, digest
            execute('INSERT INTO diseq_outcomes VALUES (?, ?, ?, ?, ?, ?)', row)
        query = 'SELECT is_applying, (SELECT count(*) FROM diseq_outcomes WHERE number > ?) FROM diseq_state'
        is_marked, count = row_of(self._db, query, after)
        if not is_marked or count != len(entries):
            _fail_at(entries[-count], self._mark_inconsistent('apply'))

    def _outcome_of(self, entry: Entry) -> str:
        try:
            outcome = self._rules.outcome_of(entry)
            if not self._db.in_transaction:
                raise self._mark_inconsistent('apply')
            self._rules.check()
            return outcome
        except Exception as cause:
            if isinstance(cause, ReplicaError) and cause.code == 'outdated':
                error = ReplicaError(f'from {_place_of(entry)} on, {cause}', code='outdated')
                error.entry = entry
                raise error from None
            # A full disk ends the transaction too, and needs no rebuild, so the database is not marked.
            with suppress(self._db.ProgrammingError):
                if not isinstance(cause, ReplicaError) and not self._db.in_transaction:
                    _fail_at(entry, cause, _ENDED_TRANSACTION)
            _fail_at(entry, cause)

    def _mark_inconsistent(self, name: str) -> ReplicaError:
        """Writes may have been committed without their outcomes, so the database must not be used again."""
        self._db.set_authorizer(lambda *_: 0)
        with suppress(self._db.Error):
            if self._db.in_transaction:
                row_of(self._db, 'ROLLBACK')
            row_of(self._db, 'UPDATE diseq_state SET is_applying = 1')
        return bad_database(f'{name} must not commit or roll back; use a savepoint')

    @contextmanager
    def _transaction(self, db: sqlite3.Connection, *, is_urgent: bool = False) -> Generator[None]:
        """With `is_urgent`, it fails instead of waiting for another writer."""
        if db.in_transaction:
            raise bad_database('the connection has an open transaction; commit it, and do not pass autocommit=False')
        # Otherwise sqlite3 would hide the end of this transaction by opening another.
        level, db.isolation_level = db.isolation_level, None
        try:
            with at_once(db) if is_urgent else nullcontext():
                row_of(db, 'BEGIN IMMEDIATE')
            yield
            row_of(db, 'COMMIT')
        finally:
            # If `apply` has closed the connection, its own error says more.
            with suppress(db.ProgrammingError):
                if db.in_transaction:
                    row_of(db, 'ROLLBACK')
                db.isolation_level = level
        self.has_wal = not checkpoint(db)


def _place_of(entry: Entry) -> str:
    return f'message {entry.number} (block {entry.height}, index {entry.index}, id {entry.id})'


def _fail_at(entry: Entry, cause: Exception, advice: str = '') -> NoReturn:
    sentence = f'apply failed at {_place_of(entry)}: {type(cause).__name__}: {cause}{advice}'
    error = ReplicaError(sentence, code='apply-failed')
    error.entry = entry
    raise error from cause


def _log_of(cursor: Cursor) -> list[object]:
    return [cursor['checkpoint']['genesis'], cursor['namespace'], cursor.get('namespaces'), cursor['from']]
