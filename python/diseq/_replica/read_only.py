"""Keeps the program's connection read-only while a replica runs: a write there would change only this replica."""

import threading
from contextlib import suppress
from typing import Any
lazy import sqlite3

from .sql import row_of

# By the connection's `id`: its settings before the first replica, and the replicas that keep it read-only. Those refer
# to the connection, so its `id` is not reused.
_protected: dict[int, tuple[int, Any, set[ReadOnly]]] = {}
_lock = threading.RLock()


class ReadOnly:
    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        with _lock:
            known = _protected.get(id(db))
            before, level, holders = known or (row_of(db, 'PRAGMA query_only')[0], db.isolation_level, set())
            row_of(db, 'PRAGMA query_only = ON')
            # Python would open a transaction for a write, and leave it open when the write is refused. Every later read
            # would then see the same outdated snapshot.
            db.isolation_level = None
            _protected[id(db)] = before, level, holders | {self}

    def release(self) -> None:
        """Call it in a thread of the program, to which the connection may be bound. It can be repeated."""
        db = self._db
        with _lock:
            before, level, holders = _protected.get(id(db), (0, None, set()))
            if holders != {self}:
                holders.discard(self)
                return
            # A connection that is bound to another thread stays protected until that thread calls this.
            with suppress(db.ProgrammingError):
                if not _is_closed(db):
                    row_of(db, f'PRAGMA query_only = {before}')
                    db.isolation_level = level
                del _protected[id(db)]


def _is_closed(db: sqlite3.Connection) -> bool:
    try:
        _ = db.in_transaction
    except db.ProgrammingError:
        return True
    return False
