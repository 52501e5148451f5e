"""What callers read from a replica's tables. src/client/sqlite/queries.ts is its counterpart."""

import json
from dataclasses import dataclass
from typing import TypedDict
lazy import sqlite3

from .._items import Cursor
from .keys import REPEAT_OUTCOME
from .outcomes import FIRST_DIGEST, Outcome
from .sql import ReplicaError, bad_database, row_of, rows_of, snapshot, text_of
from .table_digest import digest_state

LAST = 2**53 - 1
# The most outcomes that one call parses, which takes milliseconds.
_OUTCOMES_PER_READ = 256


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


class _RunningDigest(TypedDict):
    number: int
    digest: str


class Digest(_RunningDigest, total=False):
    """The running digest after a message, as JSON that replicas in any language exchange."""

    tables: str
    """The digest of the tables and their AUTOINCREMENT counters after that message, if it is the replica's last."""


def position_in(db: sqlite3.Connection) -> tuple[int, Cursor | None]:
    """The last block that is applied in full, and the cursor."""
    height, cursor, is_applying = row_of(db, 'SELECT height, cursor, is_applying FROM diseq_state')
    if is_applying:
        raise bad_database('apply or init has ended its transaction, so the database may be inconsistent; rebuild it')
    return height, cursor and json.loads(cursor)


def digest_in(db: sqlite3.Connection, number: int = LAST) -> Digest:
    """After this message, or the nearest one that is retained."""
    nearest = 'max((SELECT min(number) FROM diseq_outcomes), min(?, (SELECT max(number) FROM diseq_outcomes)))'
    row = number and row_of(db, f'SELECT number, digest FROM diseq_outcomes WHERE number = {nearest}', number)
    found, digest = row or (0, FIRST_DIGEST)
    return {'number': found, 'digest': digest.hex()}


def digest_with_tables_in(db: sqlite3.Connection, number: int) -> Digest:
    """The same, with the digest of the tables if that message is the last."""
    with snapshot(db):
        if (found := digest_in(db, number)) == digest_in(db):
            found['tables'] = digest_state(db)
        return found


def outcomes_after(db: sqlite3.Connection, after: int) -> list[Applied]:
    """Some of the next outcomes, without repeats. Raises ReplicaError `pruned`."""
    query = (
        'SELECT number, height, time, id, outcome, (SELECT min(number) FROM diseq_outcomes) FROM diseq_outcomes '
        'WHERE number > ? AND outcome != ? ORDER BY number LIMIT ?'
    )
    rows = rows_of(db, query, after, REPEAT_OUTCOME, _OUTCOMES_PER_READ)
    (oldest,) = rows[0][-1:] if rows else row_of(db, 'SELECT min(number) FROM diseq_outcomes')
    if (oldest or 0) > after + 1:
        raise ReplicaError(f'the outcome of message {after + 1} is pruned', code='pruned')
    return [Applied(number, height, time, text_of(id), json.loads(text)) for number, height, time, id, text, _ in rows]
