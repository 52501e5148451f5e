"""Request keys in the log (docs/reference/replica-formats.md). src/client/sqlite/keys.ts is its counterpart."""

import hashlib
import math
from typing import NamedTuple
lazy import sqlite3

from .._verifier.content import REQUEST_TAG
from .sql import row_of

TAG = REQUEST_TAG
REPEAT_OUTCOME = ''
"""The outcome that is stored, and digested, for a message whose key was known. No JSON text is empty."""

_USE = 'SELECT request, number FROM diseq_keys WHERE holder = ? AND key = ? AND number < ?'
_FIRST_USE = f'{_USE} UNION ALL {_USE} LIMIT 1'


class KeyedRequest(NamedTuple):
    sender: str
    """The signing key in hex."""
    owner: str | None
    key_hash: bytes


class FirstUse(NamedTuple):
    """The message that first used a key."""

    request_hash: bytes
    number: int


def hash_of_key(key: str) -> bytes:
    return hashlib.sha256(key.encode()).digest()


def hash_of_request(namespace: str, content: bytes) -> bytes:
    name = namespace.encode()
    return hashlib.sha256(bytes([len(name)]) + name + content).digest()


def first_use_of(db: sqlite3.Connection, request: KeyedRequest, before: float = math.inf) -> FirstUse | None:
    """The owner's record comes first: a new signing key may have been rejected for this key before it was admitted. A
    signing key is a BLOB and an owner is TEXT, so no name can take the keys of a signing key.

    Only a message whose number is below `before` counts.
    """
    sender, owner, key_hash = request
    row = row_of(db, _FIRST_USE, owner, key_hash, before, bytes.fromhex(sender), key_hash, before)
    return FirstUse(*row) if row else None


def record_use(db: sqlite3.Connection, request: KeyedRequest, use: FirstUse) -> bool:
    """Records a use under the signing key and the owner, unless they have one. False if either had."""
    sender, owner, key_hash = request
    # This also ignores the row of a missing owner.
    insert = 'INSERT OR IGNORE INTO diseq_keys VALUES (?, ?, ?, ?), (?, ?, ?, ?)'
    cursor = db.execute(insert, (bytes.fromhex(sender), key_hash, *use, owner, key_hash, *use))
    return cursor.rowcount == (1 if owner is None else 2)


def record_repeat(db: sqlite3.Connection, request: KeyedRequest, number: int) -> None:
    """Gives both records the first use, so that the signing key finds the first outcome even after it has lost its
    owner."""
    sender, owner, key_hash = request
    first = first_use_of(db, request, number)
    assert first, 'a repeat has a first use'
    update = 'UPDATE diseq_keys SET request = ?, number = ? WHERE holder IN (?, ?) AND key = ?'
    db.execute(update, (*first, bytes.fromhex(sender), owner, key_hash))
