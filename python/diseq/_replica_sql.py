"""What the parts of a replica that use the user's connection share."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ._errors import Error
from ._items import Entry

# Some builds of Python lack sqlite3, and the rest of the package works without it.
if TYPE_CHECKING:
    import sqlite3

BUSY_TIMEOUT_MS = 5_000
OF_APPLICATION = "name NOT GLOB 'sqlite_*' AND name NOT IN ('diseq_state', 'diseq_outcomes', 'diseq_requests')"
"""Selects the application's rows of `sqlite_master`."""


class ReplicaError(Error):
    """`code` is `expired`, `key-conflict`, `apply-failed`, `bad-database` or `pruned`."""

    entry: Entry | None = None
    """With `apply-failed`: the message at which the replica stopped. The exception of `apply` is the `__cause__`."""


def is_busy(error: BaseException) -> bool:
    """Whether another connection's lock, or an unfinished query, is in the way. Python 3.10 has no error codes."""
    return str(error) == 'database is locked'


def plain_cursor(db: sqlite3.Connection) -> sqlite3.Cursor:
    """Its rows are tuples, whatever the connection's `row_factory` is."""
    cursor = db.cursor()
    cursor.row_factory = None
    return cursor


def text_of(value: object) -> str:
    """A TEXT value, also if the connection's `text_factory` is `bytes`."""
    return value.decode() if isinstance(value, bytes | bytearray) else str(value)
