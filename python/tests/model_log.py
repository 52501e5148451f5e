"""A log in memory, and replicas on it."""

import asyncio
import json
import sqlite3
import tempfile
import threading
import unittest
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from unittest import mock

import diseq
from diseq import Entry, Message, Progress
from diseq._replica.keys import TAG, hash_of_key

VECTORS = Path(__file__).parents[2] / 'test' / 'vectors'
TRUST = diseq.Trust(json.loads((VECTORS / 'signed-messages.json').read_text())['genesis'])
TABLES = json.loads((VECTORS / 'replica-tables.json').read_bytes())
SENDER = diseq.Sender()


class Log(diseq.Client):
    """A client of a log in memory. Each argument is a block, and each word a message. A block takes one second."""

    def __init__(self, *blocks: str) -> None:
        super().__init__('http://127.0.0.1:1')
        self.blocks = [[Message(word.encode(), 'app') for word in each.split()] for each in blocks]
        self.sent: list[Message] = []
        self.life_blocks = 3
        self.error: diseq.Error | None = None
        self.is_closed, self.changes = False, threading.Condition()

    def add(self, *messages: Message) -> None:
        with self.changes:
            self.blocks.append(list(messages))
            self.changes.notify_all()

    def close(self) -> None:
        with self.changes:
            self.is_closed = True
            self.changes.notify_all()

    def sign(self, message: Message, sender: diseq.Sender, **_: float) -> Message:
        expires_at = message.expires_at or len(self.blocks) + self.life_blocks
        return sender.sign(replace(message, expires_at=expires_at), TRUST)

    def send(self, message: Message, **_: float) -> Message:
        with self.changes:
            self.sent.append(message)
            if self.error:
                raise self.error
            if not any(message in each for each in self.blocks):
                self.add(message)
        return message

    def wait(self, message: Message, **_: float) -> diseq.Position:
        return mock.Mock(diseq.Position, height=next(at for at, each in enumerate(self.blocks, 1) if message in each))

    def consume(
        self, *, namespaces: list[str], cursor: Any = None, first: Any = 1, last: Any = None
    ) -> Iterator[Entry | Progress]:
        first = len(self.blocks) + 1 if first == 'latest' else first
        last = len(self.blocks) if last == 'latest' else last
        start = {'checkpoint': {'genesis': ''}, 'namespace': '', 'namespaces': namespaces, 'from': first, 'number': 1}
        cursor = cursor or start
        while not self.is_closed:
            blocks = list(enumerate(self.blocks[:last], 1))
            placed = [(height, *each) for height, block in blocks[first - 1 :] for each in enumerate(block)]
            for number, (height, index, message) in list(enumerate(placed, 1))[cursor['number'] - 1 :]:
                cursor, content = {**cursor, 'number': number + 1}, message.data[111 if message.expires_at else 0 :]
                cursor['next'] = {'height': height, 'index': index + 1}
                sender = message.data[15:47].hex() if message.expires_at else None
                fields = message.id, 'app', message.data, content, 0, message.expires_at, sender, None, cursor
                yield Entry(number, height, index, 1_000 * height, *fields)
            yield Progress(len(blocks), 0, {**cursor, 'next': {'height': len(blocks) + 1, 'index': 0}}, lag=0)
            if len(blocks) == last:
                return
            with self.changes:
                while not self.is_closed and len(self.blocks) == len(blocks):
                    self.changes.wait()

    def for_asyncio(self) -> diseq.AsyncClient:
        async def consume(**options: Any) -> AsyncIterator[Entry | Progress]:
            for item in self.consume(**options):
                yield item
                while isinstance(item, Progress) and item.height == len(self.blocks):
                    await asyncio.sleep(0.001)

        calls = {name: mock.AsyncMock(side_effect=getattr(self, name)) for name in ['sign', 'send', 'wait']}
        client = diseq.AsyncClient('http://127.0.0.1:1')
        vars(client).update(consume=consume, **calls)
        return client


def append(db: sqlite3.Connection, entry: Entry) -> object:
    db.execute('INSERT INTO lines VALUES (?)', [entry.content.decode()])
    return db.execute('SELECT count(*) FROM lines').fetchone()[0]


def init(db: sqlite3.Connection) -> None:
    db.execute('CREATE TABLE lines (text TEXT) STRICT')


def owner(_: sqlite3.Connection, sender: str) -> str:
    return sender


def versioned(db: sqlite3.Connection, entry: Entry) -> object:
    """A message that is a number sets the version."""
    if entry.text.isdecimal():
        db.execute('UPDATE diseq_rules SET version = ?', [int(entry.text)])
    return append(db, entry)


def keyed(key: str, text: str) -> Message:
    return Message(TAG + hash_of_key(key) + text.encode(), 'app', 1)


def submit(replica: Any, text: str, key: str, timeout: float = 20) -> Any:
    return replica.submit(Message(text.encode(), 'app'), key=key, timeout=timeout)


def at(seconds: float) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)


class ReplicaCase(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.file = str(Path(folder.name, 'app.sqlite'))

    def open(self, file: str = '', **options: Any) -> sqlite3.Connection:
        db = sqlite3.connect(file or self.file, **{'check_same_thread': False, **options})
        self.addCleanup(db.close)
        return db

    def start(self, log: Log, db: sqlite3.Connection | None = None, **options: Any) -> diseq.Replica:
        defaults = {'namespaces': ['app'], 'init': init, 'apply': append, 'owner': owner, 'sender': SENDER}
        replica = diseq.replicate(log, db or self.open(), **{**defaults, **options})
        self.addCleanup(log.close)
        self.addCleanup(replica.close)
        return replica

    def column(self, query: str = 'SELECT text FROM lines') -> str:
        return ' '.join(text for (text,) in self.open().execute(query))

    def assert_fails(self, code: str, call: Any, *arguments: object) -> Any:
        with self.assertRaises(diseq.Error) as caught:
            call(*arguments)
        self.assertEqual(caught.exception.code, code, caught.exception)
        return caught.exception
