"""Request keys in the log (docs/reference/replica-formats.md). src/client/sqlite/keys.ts is its counterpart."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING, NamedTuple

from ._items import Entry
from ._replica_sql import row_of

if TYPE_CHECKING:
    import sqlite3

TAG = b'\x0fdiseq/1/request'
HEADER_BYTES = len(TAG) + 32
REPEAT_OUTCOME = ''
"""The outcome that is stored, and digested, for a message whose key was known. No JSON text is empty."""

_USE = 'SELECT request, number FROM diseq_keys WHERE holder = ? AND key = ?'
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


def key_hash_in(entry: Entry) -> bytes | None:
    """None unless the message is validly signed, and starts with a header."""
    has_header = entry.sender and len(entry.content) >= HEADER_BYTES and entry.content.startswith(TAG)
    return entry.content[len(TAG) : HEADER_BYTES] if has_header else None


def first_use_of(db: sqlite3.Connection, request: KeyedRequest) -> FirstUse | None:
    """The owner's record comes first: a new signing key may have been rejected for this key before it was admitted. A
    signing key is a BLOB and an owner is TEXT, so no name can take the keys of a signing key."""
    sender, owner, key_hash = request
    row = row_of(db, _FIRST_USE, owner, key_hash, bytes.fromhex(sender), key_hash)
    return FirstUse(*row) if row else None


def record_use(db: sqlite3.Connection, request: KeyedRequest, first: FirstUse) -> None:
    """A repeat is recorded too, so that its signing key finds the first outcome even after it has lost its owner."""
    sender, owner, key_hash = request
    insert = 'REPLACE INTO diseq_keys VALUES (?, ?, ?, ?)'
    cursor = db.execute(insert, (bytes.fromhex(sender), key_hash, *first))
    if owner is not None:
        cursor.execute(insert, (owner, key_hash, *first))


def record_for_new_owner(db: sqlite3.Connection, owner: str, key_hash: bytes, use: FirstUse) -> None:
    """An earlier use of the key by that owner stays the first."""
    db.execute('INSERT OR IGNORE INTO diseq_keys VALUES (?, ?, ?, ?)', (owner, key_hash, *use))
