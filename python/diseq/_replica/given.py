"""Keeps the rules from using the program's connection, where they would see the tables as of the last page.

Other threads may use that connection meanwhile. SQLite's callbacks could tell them apart, but can deadlock with them,
and a row factory misses a query without rows. So the calls of the rules' own thread are watched.
"""

import gc
import operator
from collections.abc import Generator
from contextlib import contextmanager, nullcontext
from functools import partial
from types import BuiltinMethodType, MethodDescriptorType
from typing import Any
lazy import sqlite3

from .calls import watching_calls
from .sql import bad_database, is_busy

_USES_GIVEN = (
    'the rules use the connection that was passed to replicate, which does not see their changes; use their argument db'
)
# Watching slows every call, so a page of this size is watched only if somebody is using the connection.
_BACKLOG_MESSAGES = 100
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
    def unused(self, messages: int = 0) -> Generator[None]:
        """Raises ReplicaError `bad-database` if the rules, which run in this block, use the connection.

        For a backlog, it may raise UnwatchedUseError instead, but not twice in a row.
        """
        if self._is_own:
            yield
            return
        # Whoever uses a connection that is bound to another thread, it is not the rules.
        count = self._count if self._count and self._is_usable_here() else _no_uses
        before, is_watched = count(), self._is_in_use or messages < _BACKLOG_MESSAGES or not self._count
        try:
            with self._watching() if is_watched else nullcontext():
                yield
        except Exception as error:
            if _is_write_of_other(error) or _is_write_of_other(error.__cause__):
                raise bad_database(_USES_GIVEN) from error
            if is_watched or count() == before:
                raise
        finally:
            self._is_in_use = count() != before
        if self._is_in_use and not is_watched:
            raise UnwatchedUseError

    def _is_usable_here(self) -> bool:
        try:
            sqlite3.Connection.cursor(self._given)
        except sqlite3.ProgrammingError:
            return False
        return True

    @contextmanager
    def _watching(self) -> Generator[None]:
        is_used = False

        def watch(function: object, first: object) -> None:
            nonlocal is_used
            # A function of C, such as `map`, calls its argument unseen.
            is_used = is_used or self._queries(function, first) or self._queries(first, None)

        try:
            with watching_calls(watch):
                yield
        finally:
            if is_used:
                raise bad_database(_USES_GIVEN)

    def _queries(self, function: Any, first: object) -> bool:
        """Whether a call with this first argument queries the connection, or one of its cursors."""
        kind = type(function)
        if kind is partial:
            return self._queries(function.func, function.args[0] if function.args else first)
        if kind is BuiltinMethodType or kind is MethodDescriptorType:
            if function.__name__ not in _QUERYING:
                return False
            first = getattr(function, '__self__', first)
        elif kind is not operator.methodcaller:
            return False
        return first is self._given or (isinstance(first, sqlite3.Cursor) and first.connection is self._given)


def _is_write_of_other(error: BaseException | None) -> bool:
    """The replica holds the write lock, so only another connection can find the database locked or read-only."""
    return is_busy(error) or getattr(error, 'sqlite_errorname', None) == 'SQLITE_READONLY'


def _no_uses() -> None:
    pass
