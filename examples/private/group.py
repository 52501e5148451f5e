"""The rules of a private namespace, and how a member writes to it. group.ts has the same ones, and the reasons."""

import json
import re
from pathlib import Path
from sqlite3 import Connection

from cipher import GroupKey, decrypt, encrypt

from diseq import Entry, Message, Replica, ReplicaError, read_json

NAMESPACE = 'shared/private'


def init(db: Connection, members: list[str]) -> None:
    db.execute('CREATE TABLE members (sender TEXT PRIMARY KEY, confirmed TEXT) STRICT')
    db.execute('CREATE TABLE keys (number INTEGER PRIMARY KEY, id TEXT UNIQUE) STRICT')
    db.execute('CREATE TABLE notes (number INTEGER PRIMARY KEY, sender TEXT, note TEXT) STRICT')
    db.executemany('INSERT INTO members VALUES (?, NULL)', [[sender] for sender in members])


class Group:
    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._keys: dict[str, GroupKey] = {}

    def apply(self, db: Connection, entry: Entry) -> str:
        if not db.execute('SELECT 1 FROM members WHERE sender = ?', [entry.sender]).fetchall():
            return 'not a member'
        text = entry.content.decode('latin1')
        if match := re.fullmatch('confirm ([0-9a-f]{64})', text):
            return confirm(db, str(entry.sender), match[1])
        ids = key_ids(db)
        plain = decrypt(self.key(ids[0]), f'{entry.sender} {NAMESPACE}', text) if ids else None
        if plain is None:
            return 'unreadable'
        # Your own rules start here.
        note = read_json(plain)
        if not isinstance(note, str):
            return 'malformed'
        db.execute('INSERT INTO notes (sender, note) VALUES (?, ?)', [entry.sender, note])
        return 'stored'

    def key(self, key_id: str) -> GroupKey:
        """Raises for a missing key, which stops the replica."""
        if key_id not in self._keys:
            secrets = [path.read_bytes() for path in self._folder.iterdir() if path.is_file()]
            keys = [GroupKey(secret) for secret in secrets if len(secret) == 32]
            self._keys = {key.id: key for key in keys}
        if key_id not in self._keys:
            raise LookupError(f"{self._folder} lacks the group's key {key_id}")
        return self._keys[key_id]

    def submit(self, replica: Replica, db: Connection, sender: str, request: str, note: str) -> object:
        """A retry after a rotation conflicts with the first request, until it is encrypted with that request's key."""
        failure: Exception = LookupError('no key is in force yet; every member must confirm one')
        plain = json.dumps(note, ensure_ascii=False).encode()
        for key_id in key_ids(db):
            token = encrypt(self.key(key_id), f'{sender} {NAMESPACE}', request, plain)
            try:
                return replica.submit(Message(token.encode(), NAMESPACE), key=request)
            except ReplicaError as error:
                if error.code != 'key-conflict':
                    raise
                failure = error
        raise failure


def confirm(db: Connection, sender: str, key_id: str) -> str:
    """A key comes into force once it is the last that every member has confirmed."""
    if key_id in key_ids(db):
        return 'used before'
    db.execute('UPDATE members SET confirmed = ? WHERE sender = ?', [key_id, sender])
    if db.execute('SELECT 1 FROM members WHERE confirmed IS NOT ?', [key_id]).fetchall():
        return 'confirmed'
    db.execute('INSERT INTO keys (id) VALUES (?)', [key_id])
    return 'in force'


def key_ids(db: Connection) -> list[str]:
    """The key in force comes first."""
    return [key_id for (key_id,) in db.execute('SELECT id FROM keys ORDER BY number DESC')]
