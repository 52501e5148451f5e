"""Keeps the rules from using the program's connection, where they would see the tables as of the last page.

Other threads may use that connection meanwhile. SQLite's callbacks could tell them apart, but can deadlock with them,
and a row factory misses a query without rows. So a profile function watches the calls of the rules' own thread.
"""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from typing import Any
lazy import sqlite3

from ._replica_sql import bad_database, is_busy

_USES_GIVEN = (
    'the rules use the connection that was passed to replicate, which does not see their changes; use their argument db'
)
# Watching slows every call, so a page of this size is watched only if somebody is using the connection.
_BACKLOG_MESSAGES = 100
# A profile function misses a call from C, as by `functools.partial`, but sees the program fetch its rows.
_QUERYING = {'execute', 'executemany', 'executescript', 'fetchone', 'fetchmany', 'fetchall'}


class UnwatchedUseError(Exception):
    """Some thread has used the connection. Roll the page back, and apply it again, which is then watched."""


class GivenConnection:
    def __init__(self, given: sqlite3.Connection, own: sqlite3.Connection) -> None:
        self._given, self._is_own, self._is_in_use = given, given is own, False
        # CPython's `lru_cache` of a connection's statements counts their executions. It is not a public interface, so
        # without it, every page is watched.
        self._count = next((each.cache_info for each in gc.get_referents(given) if hasattr(each, 'cache_info')), None)

    @contextmanager
    def unused(self, messages: int = 0) -> Iterator[None]:
        """Raises ReplicaError `bad-database` if the rules, which run in this block, use the connection.

        For a backlog, it may raise UnwatchedUseError instead, but not twice in a row.
        """
        if self._is_own:
            yield
            return
        count = self._count or object
        before, is_watched = count(), self._is_in_use or messages < _BACKLOG_MESSAGES or not self._count
        try:
            with self._watching() if is_watched else nullcontext():
                yield
        except Exception as error:
            # The replica holds the write lock, so only another connection can find the database locked.
            if is_busy(error) or is_busy(error.__cause__):
                raise bad_database(_USES_GIVEN) from error
            if is_watched or count() == before:
                raise
        finally:
            self._is_in_use = count() != before
        if self._is_in_use and not is_watched:
            raise UnwatchedUseError

    @contextmanager
    def _watching(self) -> Iterator[None]:
        given, is_used = self._given, False

        def watch(_: object, event: str, function: Any) -> None:
            nonlocal is_used
            if event == 'c_call' and function.__name__ in _QUERYING:
                receiver = function.__self__
                is_used |= receiver is given or getattr(receiver, 'connection', None) is given

        previous = sys.getprofile()
        sys.setprofile(watch)
        try:
            yield
        finally:
            sys.setprofile(previous)
            if is_used:
                raise bad_database(_USES_GIVEN)
