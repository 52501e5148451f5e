"""What the blocking replica and the one for asyncio share: everything but waiting."""

import logging
import os
import re
import threading
import time
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from itertools import count
from typing import Any, Literal
lazy import sqlite3

from .._errors import AbortedError, WaitTimeoutError
from .._items import Entry, Progress
from .._reading.contact import Contact
from .._reading.reading import Closes
from .._sending.signing import Sender
from .queries import LAST, Applied, Digest, digest_in, digest_with_tables_in, outcomes_after, position_in
from .read_only import ReadOnly
from .requests import Host
from .sql import ReplicaError, is_busy
from .steps import Pause
from .store import Application, Store

# Neither a signal that reaches another thread nor a node's return interrupts a wait, so waits are short.
WAKE_SECONDS = 0.25
# About 5 s.
_QUIET_ATTEMPTS = 100
_LOCKED = 'the database is locked by another connection, or by a query that was not read to its end'
_PRUNE_SECONDS = 60
# After a page that took longer, its report and those of prefetched pages are too old to give the lag.
_STALE_REPORT_SECONDS = 1


@dataclass(frozen=True)
class ReplicaStatus:
    number: int
    """How many messages are applied."""
    digest: str
    """The running digest after them."""
    height: int
    """The last block that is applied in full."""
    lag: int | None
    """How many later blocks the nodes last reported: 0 when caught up, None if unknown, as while no node is ready,
    the database is locked, or the report has waited a second behind `apply`."""


@dataclass(frozen=True)
class Comparison:
    result: Literal['equal', 'tables-differ', 'same-outcomes', 'diverged', 'diverged-earlier']
    """With equal outcomes up to message `number`: `equal` tables, `tables-differ`, or `same-outcomes` if the tables
    were not compared, because a replica is past it. Otherwise `diverged` at it, or `diverged-earlier` if a replica has
    pruned."""
    number: int


class Deadline:
    def __init__(self, timeout: float, what: str) -> None:
        if not timeout >= 0:
            raise ValueError('timeout: expected a number of seconds, or math.inf')
        self._end, self._sentence = time.monotonic() + timeout, f'{what} after {timeout:g} s'

    def left(self, is_locked: bool = False) -> float:
        """Seconds that any wait accepts. Raises WaitTimeoutError if there are none."""
        if (seconds := self._end - time.monotonic()) <= 0:
            raise self.error(is_locked)
        return min(seconds, threading.TIMEOUT_MAX)

    def error(self, is_locked: bool = False) -> WaitTimeoutError:
        return WaitTimeoutError(f'{self._sentence}: {_LOCKED}' if is_locked else self._sentence, code='timeout')


class ReplicaCore:
    def __init__(self, closes: Closes, db: sqlite3.Connection, application: Application, sender: Sender | None) -> None:
        self._store, self._names = Store(db, application), application.namespaces
        self._connections = self._store.connections
        self.lock = self._connections.lock
        """Held while the replica writes. Hold it to see one state in several queries, or to share `db` safely."""
        self._host = Host(application, sender, self._reading_unless_closed, self._is_caught_up)
        first, self._last = application.first, application.last
        self._range: dict[str, Any] = {'namespaces': self._names, 'first': first}
        if self._last:
            self._range['last'] = self._last
        # Set once the program has closed the replica or the client. No new work then touches the database.
        self._is_released = False
        self._page: list[Entry] = []
        # The last block that the nodes have reported, and the last that is applied. They change together.
        self._report: tuple[int | None, int] = None, 0
        # The latest block when the nodes were last asked for it, after a slow page.
        self._latest_height = 0
        # The time at which the page that is being applied has arrived.
        self._page_start: float | None = None
        # The time spent on pages since the lag was last known to be fresh.
        self._backlog_seconds = 0.0
        self._contact, self._busy_count = Contact(), 0
        # Why the replica has stopped, and whether that is a regular end. The first item counts.
        self._ends: list[tuple[BaseException, bool]] = []
        self._is_applying, self._process = False, os.getpid()
        self._closes, self._closes_before = closes, closes.count
        self._status_before_page = self._status_now()
        if self._store.is_superseded(cursor := position_in(self._connections.own)[1]):
            self._stop()
        else:
            self._range['cursor'] = cursor
        self._read_only = None if self._connections.own is db else ReadOnly(db)

    @property
    def status(self) -> ReplicaStatus:
        """It does not wait for `apply`."""
        # The lag is read first, so that a lag of 0 never comes with an earlier height.
        lag, is_waiting = self._lag, self._is_applying and self._connections.is_in_memory
        return ReplicaStatus(*(self._status_before_page if is_waiting else self._status_now()), lag)

    def digest(self, number: int | None = None) -> Digest:
        """The running digest after a message, by default the last; or after the nearest one that is retained.

        For the last message it adds `tables`, which reads every row; `status` does not.
        """
        if number is not None and (type(number) is not int or number < 0):
            raise ValueError(f"number: expected a message's number, got {number!r}")
        number = LAST if number is None else min(number, LAST)
        if (found := self._running_digest(number)) != self._running_digest(LAST):
            return found
        with self._connections.scanning() as db:
            return digest_with_tables_in(db, number)

    def _status_now(self) -> tuple[int, str, int]:
        with self._reading() as db:
            # Read first, so that the digest covers every block up to the height.
            height, found = position_in(db)[0], digest_in(db)
        return found['number'], found['digest'], height

    def _running_digest(self, number: int) -> Digest:
        with self._reading() as db:
            return digest_in(db, number)

    def _pruning(self, before: datetime, patience: float) -> Iterator[float]:
        """The rules of `prune`. Yields a pause in seconds whenever the database is busy, or `apply` has run for
        `patience` seconds."""
        if not isinstance(before, datetime) or before.utcoffset() is None:
            raise TypeError('before: expected a datetime with a time zone')
        prune = partial(self._unless_applying, partial(self._store.prune, round(1_000 * before.timestamp())), patience)
        deadline, attempts = Deadline(_PRUNE_SECONDS, 'nothing was pruned'), count(1)
        while isinstance(pause := self._poll(prune, deadline, attempts), Pause):
            yield min(pause.seconds, busy_pause(next(attempts)))

    def _unless_applying[T](self, work: Callable[[], T], patience: float) -> tuple[T] | None:
        """Runs work that needs the replica's own connection; None if that is not free within `patience` seconds."""
        self._require_same_process()
        if not self.lock.acquire(timeout=patience):
            return None
        try:
            return (work(),)
        finally:
            self.lock.release()
            self._close_if_stopped()

    def _outcomes_reader[T](
        self, until: Callable[[Callable[[], list[Applied] | None], Deadline], T], after: int | None, timeout: float
    ) -> Callable[[int], T]:
        """The `read` of the iterator that `outcomes` returns. `until` is the replica's way to wait."""
        if after is not None and (type(after) is not int or not 0 <= after <= LAST):
            raise ValueError(f"after: expected a message's number, got {after!r}")
        # By the count of items before a batch, the number after which it starts. Repeats make the two differ.
        starts = {0: self.status.number if after is None else after}

        def find(count: int) -> list[Applied] | None:
            nonlocal starts
            if found := self._next_outcomes(starts[count]):
                starts = {count: starts[count], count + len(found): found[-1].number}
            return found

        return lambda count: until(partial(find, count), Deadline(timeout, 'no outcome has arrived'))

    def _next_outcomes(self, after: int) -> list[Applied] | None:
        """Empty at the end, and None while there may be more."""
        self._stop_with_client()
        if self._is_released:
            return []
        # Read first, because the last page may be committed in between.
        had_stopped = bool(self._ends)
        with self._reading() as db:
            return outcomes_after(db, after) or ([] if had_stopped and self._has_stopped() else None)

    @property
    def _lag(self) -> int | None:
        start, (reported, applied) = self._page_start, self._report
        is_stale = start is not None and time.monotonic() - start > _STALE_REPORT_SECONDS
        is_unknown = is_stale or self._contact.is_lost or self._busy_count or self._ends
        return None if is_unknown or reported is None else max(reported, self._latest_height) - applied

    def _require_same_process(self) -> None:
        if os.getpid() != self._process:
            raise RuntimeError('a replica does not survive a fork; close its database before, and call replicate after')

    @contextmanager
    def _reading(self) -> Generator[sqlite3.Connection]:
        self._require_same_process()
        with self._connections.reading() as db:
            yield db

    @contextmanager
    def _reading_unless_closed(self) -> Generator[sqlite3.Connection]:
        self._stop_with_client()
        if self._is_released and self._has_stopped():
            self._require_running()
        with self._reading() as db:
            yield db

    def _require_shared_connection(self) -> None:
        """Call it in the thread that applies pages."""
        with self.lock:
            self._require_running()
            try:
                position_in(self._connections.own)
            except self._connections.own.ProgrammingError as error:
                name = 'db' if self._connections.is_in_memory else 'open'
                raise ValueError(f'{name}: expected an open connection with check_same_thread=False') from error

    def _start_page(self, end: Progress) -> None:
        """The page's blocks count as lag until they are applied."""
        self._page_start, (reported, applied) = time.monotonic(), self._report
        is_known = end.lag is not None and reported is not None
        self._report = (end.height + (end.lag or 0) if is_known else None), applied

    def _commit(self, end: Progress) -> bool:
        """Returns False if the database is busy, and the page must be offered again."""
        try:
            with self.lock:
                self._require_running()
                if self._connections.is_in_memory:
                    self._status_before_page = self._status_now()
                try:
                    self._is_applying = True
                    self._store.commit(self._page, end.height, end.cursor)
                finally:
                    self._is_applying = False
        except Exception as error:
            if not is_busy(error):
                raise
            self._busy_count += 1
            if self._busy_count == _QUIET_ATTEMPTS:
                logging.getLogger('diseq').warning('the replica is waiting: %s', _LOCKED)
            return False
        finally:
            self._close_if_stopped()
        self._page, self._busy_count = [], 0
        return True

    def _retry_checkpoint(self) -> None:
        """Call it from time to time, because an idle chain brings no further page."""
        if self._store.has_wal:
            self._unless_applying(self._store.retry_checkpoint, 0)

    def _needs_latest_height(self, end: Progress) -> bool:
        """Call it once after each page. The last of a backlog may have been prefetched during any earlier one."""
        seconds = time.monotonic() - (self._page_start or 0)
        self._backlog_seconds += seconds
        is_stale = (self._backlog_seconds if end.lag == 0 else seconds) > _STALE_REPORT_SECONDS
        if is_stale:
            self._report = None, end.height
        if is_stale or end.lag == 0:
            self._backlog_seconds = 0
        return is_stale and end.height != self._last

    def _end_page(self, end: Progress) -> None:
        self._report = (None if end.lag is None else end.height + end.lag), end.height
        self._page_start = None

    def _poll[T](self, find: Callable[[], T | None], deadline: Deadline, busy_attempts: Iterator[int]) -> T | Pause:
        """The result of `find`, or else the longest pause before it is called again."""
        self._require_same_process()
        try:
            found = self._find_without_waiting(find)
        except Exception as error:
            if not is_busy(error):
                raise
            return Pause(min(deadline.left(is_locked=True), busy_pause(next(busy_attempts))))
        finally:
            self._restore_given()
        return Pause(min(deadline.left(self._busy_count > 0), WAKE_SECONDS)) if found is None else found

    def _find_without_waiting[T](self, find: Callable[[], T | None]) -> T | None:
        """A database in memory has no second connection to read on."""
        if not self._connections.is_in_memory:
            return find()
        found = self._unless_applying(find, 0.01)
        return found[0] if found else None

    def _stop(self, error: BaseException | None = None) -> None:
        """Without an error, the replica or its client was closed, or it has applied its last block."""
        if not self._ends:
            # The log comes first, because a program may exit as soon as it sees the end. One that exits without
            # closing its replica has no fault to report.
            if error and not isinstance(error, AbortedError):
                logging.getLogger('diseq').error('the replica has stopped: %s', error, exc_info=error)
            self._ends.append((error or AbortedError('the replica was closed', code='aborted'), error is None))

    def _close_if_stopped(self, patience: float = 0) -> None:
        """If another thread is using the replica's connection, that one calls this again."""
        if self._ends and self.lock.acquire(timeout=patience):
            try:
                if not self._is_applying:
                    self._store.close()
            finally:
                self.lock.release()

    def _restore_given(self) -> None:
        """Ends `query_only` on the program's connection if the replica has stopped. Call it in the program's thread."""
        if self._ends and self._read_only:
            self._read_only.release()

    def _stop_with_client(self) -> None:
        """The consumer alone would miss a `close` that precedes its first step."""
        if self._closes.count != self._closes_before:
            self._is_released = True
            self._stop()

    def _require_running(self) -> None:
        self._stop_with_client()
        if self._ends:
            raise self._ends[0][0].with_traceback(None)

    def _has_stopped(self) -> bool:
        """Raises the error that stopped it, if any."""
        self._stop_with_client()
        if (has_ended := bool(self._ends)) and not self._ends[0][1]:
            self._require_running()
        return has_ended

    def _is_caught_up(self) -> bool:
        self._require_running()
        return self._lag == 0

    def _bisection(self) -> Generator[int, Any, tuple[Comparison, str | None]]:
        """Yields message numbers, and is sent the other replica's digests. Replicas that differ once stay different.

        If the outcomes are equal, it also returns the other's digest of its tables, for `_compare_tables`.
        """
        agreed = 0
        differing, is_equal, tables = yield from self._probe(LAST)
        if is_equal:
            return Comparison('same-outcomes', differing), tables
        while differing - agreed > 1:
            middle = (agreed + differing) // 2
            number, is_equal, _ = yield from self._probe(middle)
            if number < middle:
                raise ValueError(f'the other replica no longer has message {middle}')
            if is_equal:
                agreed = number
            elif number > middle:
                return Comparison('diverged-earlier', number), None
            else:
                differing = number
        return Comparison('diverged', differing), None

    def _compare_tables(self, found: Comparison, tables: str | None) -> Comparison:
        if not (own := tables and self.digest(found.number).get('tables')):
            return found
        return Comparison('equal' if own == tables else 'tables-differ', found.number)

    def _probe(self, number: int) -> Generator[int, Any, tuple[int, bool, str | None]]:
        """Compares the nearest message that both replicas retain."""
        match (yield self._running_digest(number)['number']):
            case {'number': int(found), 'digest': digest, **rest} if _are_hashes(digest, rest.get('tables') or digest):
                tables: Any = rest.get('tables')
                own = self._running_digest(min(found, LAST))
            case _:
                raise TypeError("expected the result of the other replica's digest(number)")
        if own['number'] != found:
            raise ReplicaError('the replicas retain no message in common', code='pruned')
        return found, own['digest'] == digest, tables


def _are_hashes(*values: object) -> bool:
    return all(isinstance(each, str) and re.fullmatch('[0-9a-f]{64}', each) for each in values)


def busy_pause(attempt: int) -> float:
    """Another worker usually holds the lock for one commit, so the first pauses are short."""
    return min(2.0 ** min(attempt - 1, 6), 50) / 1_000
