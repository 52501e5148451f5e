"""The request keys of version 0. Releases before 0.10.0 stored each signed message in `diseq_requests`, and the log has
no trace of its key, so such a key is never signed again. src/client/sqlite/earlier-requests.ts is its counterpart."""

from typing import Any
lazy import sqlite3

from .._messages import ENVELOPE_BYTES, Message
from .._proofs.delivery import first_valid_block
from .._proofs.proofs import SIGNED_LIFE_BLOCKS
from .queries import digest_in, position_in
from .sql import row_of, rows_of, text_of


class EarlierRequest:
    def __init__(self, row: tuple[Any, ...]) -> None:
        sender, message_id, namespace, data, timestamp, expires_at, number = row
        self.sender, self._id = text_of(sender), text_of(message_id)
        self.expires_at: int = expires_at
        self.message = Message(data, text_of(namespace), timestamp, expires_at)
        # Its number in the database that applied it, which may be another one; 0 if none has.
        self._number: int = number or 0
        # The outcomes up to this number lack it.
        self._searched = 0

    def has(self, message: Message) -> bool:
        return (self.message.namespace, self.message.data[ENVELOPE_BYTES:]) == (message.namespace, message.data)

    def outcome_in(self, db: sqlite3.Connection) -> str | None:
        """As canonical JSON. Unless its number is right, this reads each outcome once, at about 0.1 s per million."""
        query, last = 'SELECT outcome FROM diseq_outcomes WHERE id = ? AND number', digest_in(db)['number']
        if row := row_of(db, f'{query} = ?', self._id, self._number) or row_of(
            db, f'{query} > ?', self._id, self._searched
        ):
            return text_of(row[0])
        self._searched = last
        return None

    def is_unsendable(self, db: sqlite3.Connection) -> bool:
        """For a request without an outcome: whether sending it again is useless or unsafe. Nodes may forget one whose
        expiry is far ahead, as release 0.6.0 allowed, and would then sequence it twice."""
        is_long_lived = self.expires_at - position_in(db)[0] > SIGNED_LIFE_BLOCKS
        return self._number > 0 or (is_long_lived and _missing_height_in(db) > 0)

    def may_be_pruned(self, db: sqlite3.Connection) -> bool:
        """Whether it may be final in a block whose outcomes the database lacks."""
        return _missing_height_in(db) >= first_valid_block(self.expires_at)


def _missing_height_in(db: sqlite3.Connection) -> int:
    """The last block whose outcomes may be missing, because they are pruned or precede the first block; or 0."""
    number, height = row_of(db, 'SELECT number, height FROM diseq_outcomes ORDER BY number LIMIT 1') or (1, 0)
    _, cursor = position_in(db)
    return int(height if number > 1 else cursor['from'] - 1 if cursor else 0)


def earlier_requests(db: sqlite3.Connection, key: str) -> list[EarlierRequest]:
    """Those of every sender: a snapshot includes its giver's, and a member may have rotated its signing key."""
    query = 'SELECT sender, id, namespace, data, timestamp, expires_at, number FROM diseq_requests WHERE key = ?'
    return [EarlierRequest(row) for row in rows_of(db, query, key)]
