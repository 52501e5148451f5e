"""`replicate` on a model log. test/full/ledger.test.ts has real nodes, kills and TypeScript."""

import asyncio
import hashlib
import json
import math
import re
import shutil
import sqlite3
import tempfile
import threading
import unittest
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import replace
from datetime import datetime, timezone
from importlib.util import find_spec
from itertools import product
from pathlib import Path
from typing import Any
from unittest import mock

from fake_node import PATIENCE_SECONDS, FakeNode, wait_for

import diseq
from diseq import Comparison, Entry, Message, Progress
from diseq._outcomes import FIRST_DIGEST, canonical_json, next_digest
from diseq._replica_settling import Facts, next_step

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
        return sender.sign(replace(message, expires_at=len(self.blocks) + self.life_blocks), TRUST)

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
        self, *, namespaces: list[str], cursor: Any = None, first: int = 1, last: Any = None
    ) -> Iterator[Entry | Progress]:
        last = len(self.blocks) if last == 'latest' else last
        start = {'checkpoint': {'genesis': ''}, 'namespace': '', 'namespaces': namespaces, 'from': first, 'number': 1}
        cursor = cursor or start
        while not self.is_closed:
            blocks = list(enumerate(self.blocks[:last], 1))
            placed = [(height, *each) for height, block in blocks[first - 1 :] for each in enumerate(block)]
            for number, (height, index, message) in list(enumerate(placed, 1))[cursor['number'] - 1 :]:
                cursor, content = {**cursor, 'number': number + 1}, message.data[111 if message.expires_at else 0 :]
                cursor['next'] = {'height': height, 'index': index + 1}
                fields = message.id, 'app', message.data, content, 0, message.expires_at, None, None, cursor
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


def restart(db: sqlite3.Connection) -> None:
    db.execute('ROLLBACK')
    db.execute('BEGIN')


def submit(replica: Any, text: str, key: str, timeout: float = 20) -> Any:
    return replica.submit(Message(text.encode(), 'app'), key=key, timeout=timeout)


def at(seconds: float) -> datetime:
    return datetime.fromtimestamp(seconds, timezone.utc)


class Outcomes(unittest.TestCase):
    def test_have_the_form_and_the_digest_of_the_vectors(self) -> None:
        digest = FIRST_DIGEST
        for vector in json.loads((VECTORS / 'outcomes.json').read_text())['outcomes']:
            self.assertEqual(canonical_json(json.loads(vector['json'])), vector['canonical'])
            digest = next_digest(digest, vector['id'], vector['canonical'])
            self.assertEqual(digest.hex(), vector['digest'])
        self.assertNotEqual(digest, FIRST_DIGEST)

    def test_may_have_tuples_and_surrogate_pairs(self) -> None:
        self.assertEqual(canonical_json((1, chr(0xD83D) + chr(0xDE00))), '[1,"\U0001f600"]')

    def test_exclude_what_json_or_typescript_would_change(self) -> None:
        for value in float('nan'), float('inf'), 2**53, -(2**53), b'', {1}, {1: 2}, at(0):
            with self.subTest(value), self.assertRaisesRegex(TypeError, 'an outcome must be JSON'):
                canonical_json({'nested': [value]})


class Vectors(unittest.TestCase):
    def test_read_json(self) -> None:
        vectors = json.loads((VECTORS / 'message-json.json').read_bytes())
        for each in vectors['texts']:
            for data in each['text'], each['text'].encode():
                found = json.dumps(diseq.read_json(data), ensure_ascii=False, separators=(',', ':'))
                self.assertEqual(found, each['value'], data)
        for data in *map(bytes.fromhex, vectors['invalidUtf8']), '[' * 100_000, '9' * 5_000, '"\ud83d"', None:
            self.assertIsNone(diseq.read_json(data))

    def test_digest_tables(self) -> None:
        for each in TABLES['digests']:
            for script in each['scripts']:
                with closing(sqlite3.connect(':memory:')) as db:
                    db.executescript(script)
                    db.row_factory, db.text_factory = lambda *_: None, bytes
                    self.assertEqual(diseq.digest_tables(db), each['digest'], script)
                    self.assertEqual(diseq.digest_tables(db, []), '0' * 64)
                    self.assertRaises(ValueError, diseq.digest_tables, db, ['missing'])


class Replicas(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.file = str(Path(folder.name, 'app.sqlite'))

    def open(self, file: str = '', **options: Any) -> sqlite3.Connection:
        db = sqlite3.connect(file or self.file, **{'check_same_thread': False, **options})
        self.addCleanup(db.close)
        return db

    def start(self, log: Log, db: sqlite3.Connection | None = None, **options: Any) -> diseq.Replica:
        defaults = {'namespaces': ['app'], 'init': init, 'apply': append, 'sender': SENDER}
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

    def test_status_has_the_digest_of_ids_and_outcomes(self) -> None:
        log, db = Log('a', ''), self.open()
        db.row_factory = lambda _, row: {'row': row}
        with self.start(log, db, apply=lambda *_: None) as replica:
            replica.caught_up()
            digest = hashlib.sha256(bytes(32) + bytes.fromhex(log.blocks[0][0].id) + b'null').hexdigest()
            self.assertEqual(replica.status, diseq.ReplicaStatus(1, digest, 2, 0))
        replica.join()
        self.assert_fails('aborted', submit, replica, 'b', 'k')

    def test_makes_commits_durable_and_waits_for_locks(self) -> None:
        db = self.open(timeout=0)
        db.execute('PRAGMA synchronous = NORMAL')
        self.start(Log(), db).close()
        settings = [db.execute(f'PRAGMA {each}').fetchone()[0] for each in ['synchronous', 'fullfsync', 'busy_timeout']]
        self.assertEqual(settings, [3, 1, 5_000])

    def test_does_not_make_sqlite_sync_a_directory_if_the_file_system_cannot(self) -> None:
        db = self.open()
        with mock.patch('os.fsync', side_effect=OSError('Invalid argument')):
            self.start(Log(), db).close()
        self.assertEqual(db.execute('PRAGMA synchronous').fetchall(), [(2,)])

    def test_gives_its_connection_a_journal_that_can_roll_back(self) -> None:
        def apply(db: sqlite3.Connection, _: Entry) -> None:
            for statement in 'SAVEPOINT s', "INSERT INTO lines VALUES ('undone')", 'ROLLBACK TO s', 'RELEASE s':
                db.execute(statement)

        for file, mode, expected in [
            (f'{self.file}1', 'off', 'memory'),
            (f'{self.file}2', 'memory', 'memory'),
            (f'{self.file}3', 'wal', 'wal'),
            (':memory:', 'off', 'memory'),
        ]:
            db = self.open(file)
            db.execute(f'PRAGMA journal_mode = {mode}')
            with self.start(Log('a'), db, apply=apply) as replica:
                replica.caught_up()
            found = db.execute('SELECT (SELECT count(*) FROM lines), journal_mode FROM pragma_journal_mode')
            self.assertEqual(found.fetchall(), [(0, expected)])

    def test_warns_of_a_build_of_sqlite_that_changes_the_case_of_non_ascii_letters(self) -> None:
        for strict in True, None, False:
            db = self.open(':memory:')
            db.create_function('lower', 1, str.lower)
            with self.assertNoLogs('diseq') if strict is False else self.assertLogs('diseq', 'WARNING'):
                self.start(Log(), db, strict=strict).close()

    def test_does_not_send_a_request_that_an_interrupted_call_has_left_uncommitted(self) -> None:
        log, db = Log('a'), self.open()
        replica = self.start(log, db)
        replica.caught_up()
        signed = log.sign(Message(b'pay', 'app', 1), SENDER)
        row = SENDER.public_key, 'key', signed.id, 'app', signed.data, signed.timestamp, signed.expires_at
        with replica.lock:
            db.execute('INSERT INTO diseq_requests VALUES (?, ?, ?, ?, ?, ?, ?, NULL)', row)
        self.assert_fails('bad-database', submit, replica, 'pay', 'key')
        self.assertEqual(log.sent, [])

    def test_strict_refuses_to_start_if_a_query_keeps_like_case_sensitive(self) -> None:
        db = self.open(':memory:')
        db.execute('PRAGMA case_sensitive_like = ON')
        with closing(db.execute('VALUES (1), (2)')):
            self.assertRaisesRegex(diseq.ReplicaError, 'finish every query first', self.start, Log(), db, strict=True)

    def test_strict_takes_like_in_an_index(self) -> None:
        db = self.open()
        db.executescript("CREATE TABLE t (a TEXT) STRICT; CREATE INDEX i ON t (a) WHERE a LIKE 'x%'")
        self.start(Log('a'), db, strict=True, init=None, apply=lambda *_: None).caught_up()
        db.execute("CREATE INDEX j ON t (a) WHERE a LIKE 'y%'")

    def test_a_signal_handler_that_reads_the_status_takes_no_rows_from_a_query(self) -> None:
        class Interrupted(sqlite3.Cursor):
            def fetchall(self) -> list[Any]:
                if handlers:
                    handlers.pop()()
                return super().fetchall()

        class Connection(sqlite3.Connection):
            def cursor(self, *_: Any, **__: Any) -> Any:
                return super().cursor(Interrupted)

        handlers: list[Any] = []
        replica = self.start(Log('a b'), self.open(factory=Connection))
        replica.caught_up()
        with replica.lock:
            expected = replica.digest(1)
            handlers.append(lambda: replica.status)
            self.assertEqual((replica.digest(1), handlers), (expected, []))

    def test_refuses_calls_after_a_fork(self) -> None:
        replica = self.start(Log())
        replica.caught_up()
        with mock.patch('os.getpid', return_value=0):
            self.assertRaisesRegex(RuntimeError, 'fork', submit, replica, 'a', 'k')

    def test_threads_and_connections_share_a_database_and_its_keys(self) -> None:
        log = Log('a b', 'c')
        # The other requests' blocks may come between a signature and its send.
        log.life_blocks = 100
        both = self.start(log), self.start(log)
        with ThreadPoolExecutor(16) as pool:
            outcomes = list(pool.map(lambda n: submit(both[n % 2], 'x', str(n // 4)), range(32)))
        self.assertEqual(sorted(outcomes[::4]), list(range(4, 12)))
        self.assertEqual(outcomes, [each for each in outcomes[::4] for _ in range(4)])
        self.assertEqual(self.column(), 'a b c' + ' x' * 8)
        self.assert_fails('key-conflict', submit, both[0], 'y', '0')

    def test_waits_while_another_connection_holds_the_write_lock(self) -> None:
        log, db, holder, statements = Log('a'), self.open(timeout=0.001), self.open(), []
        replica = self.start(log, db)
        replica.caught_up()
        holder.execute('BEGIN IMMEDIATE')
        db.set_trace_callback(statements.append)
        log.add(Message(b'b', 'app'))
        wait_for(lambda: statements.count('BEGIN IMMEDIATE') >= 2)
        holder.commit()
        wait_for(lambda: replica.status.number == 2)

    def test_stops_just_before_a_message_for_which_apply_fails(self) -> None:
        log = Log('a', 'b bad c')
        for fail in (lambda: 1 / 0), set:

            def apply(db: sqlite3.Connection, entry: Entry, fail: Any = fail) -> object:
                return append(db, entry) and entry.content == b'bad' and fail()

            with self.assertLogs('diseq'), self.start(log, apply=apply) as replica:
                error = self.assert_fails('apply-failed', replica.join)
            self.assertRegex(str(error), f'message 3 \\(block 2, index 1, id {log.blocks[1][1].id}\\)')
            self.assertEqual((error.entry.content, self.column(), replica.status.height), (b'bad', 'a b', 1))
            self.assert_fails('apply-failed', submit, replica, 'd', 'k')
        self.assertEqual(submit(self.start(log), 'd', 'k'), 5)

    def test_does_not_use_a_database_again_after_apply_has_ended_the_transaction(self) -> None:
        for end in sqlite3.Connection.commit, sqlite3.Connection.rollback, restart:
            log, db = Log('a b'), self.open(':memory:')
            with self.assertLogs('diseq'):
                replica = self.start(log, db, apply=lambda db, entry, end=end: end(db) or append(db, entry))
                self.assertIn('must not commit or roll back', str(self.assert_fails('apply-failed', replica.join)))
            self.assert_fails('bad-database', self.start, log, db)

    def test_says_so_if_apply_has_ended_the_transaction_before_it_raised(self) -> None:
        for statement, is_ended in ('ROLLBACK', True), ('SELECT 1', False):
            with self.assertLogs('diseq'):
                db = self.open(':memory:')
                replica = self.start(Log('a'), db, apply=lambda db, _, sql=statement: db.execute(sql) and 1 / 0)
                error = self.assert_fails('apply-failed', replica.join)
            self.assertEqual('the transaction has ended, so rebuild' in str(error), is_ended)

    def test_names_what_is_wrong_with_its_arguments(self) -> None:
        async def apply(*_: object) -> None:
            pass

        log, db = Log(), self.open()
        self.assertRaisesRegex(TypeError, 'synchronous', self.start, log, apply=apply)
        with self.assertLogs('diseq'):
            replica = self.start(log, self.open(':memory:', check_same_thread=True))
            self.assertRaisesRegex(ValueError, 'check_same_thread=False', replica.caught_up)
        replica = self.start(log, db, first=2)
        self.assertRaisesRegex(ValueError, 'namespace', replica.submit, Message(b'', 'app/x'), key='k')
        self.assert_fails('timeout', submit, replica, 'before the first block', 'k', 0.02)
        self.assertEqual(log.sent, [])
        replica.close()
        db.execute('BEGIN')
        self.assert_fails('bad-database', self.start, log, db)

    def test_equal_requests_with_different_keys_count_even_if_they_draw_the_same_nonce(self) -> None:
        log = Log()
        replica, log.error = self.start(log), diseq.RefusedError('too large', code='message-too-large')
        with mock.patch('secrets.randbits', side_effect=[7, 7, 8]):
            for key in 'one', 'two':
                self.assert_fails('message-too-large', submit, replica, 'a', key)
        log.error = None
        self.assertEqual([submit(replica, 'a', key) for key in ['one', 'two', 'one']], [1, 2, 1])

    def test_a_request_expires_when_the_replica_passes_its_last_block_whatever_a_node_says(self) -> None:
        log = Log()
        replica, log.error = self.start(log), diseq.NotSequencedError('expired', code='expired')
        with ThreadPoolExecutor() as pool:
            calls = {key: pool.submit(submit, replica, key, key) for key in ['late', 'lost']}
            wait_for(lambda: len(log.sent) == 2)
            log.add()
            log.add()
            wait_for(lambda: replica.status.height == 2)
            log.error = diseq.RefusedError('pruned', code='pruned', status=410)
            self.assert_fails('timeout', submit, replica, 'lost', 'lost', 0.02)
            log.add(next(each for each in log.sent if each.data.endswith(b'late')))
            self.assertEqual(calls['late'].result(), 1)
            self.assert_fails('expired', calls['lost'].result)

    def test_a_copy_starts_another_member_whose_keys_are_its_own(self) -> None:
        log, copy = Log('a'), self.open(':memory:')
        self.assertEqual(submit(self.start(log), 'b', 'k'), 2)
        self.open().backup(copy)
        self.assertEqual(submit(self.start(log, copy, sender=diseq.Sender()), 'b', 'k'), 3)

    def test_pruning_keeps_the_digest_and_pending_requests(self) -> None:
        log = Log()
        replica, whole = self.start(log), self.start(log, self.open(':memory:'))
        submit(replica, 'a', 'applied')
        log.error = diseq.UnavailableError('down', code='unreachable')
        self.assert_fails('unreachable', submit, replica, 'b', 'expired')
        for text in b'c', b'd', b'e', b'f':
            log.add(Message(text, 'app'))
        self.assert_fails('unreachable', submit, replica, 'g', 'pending')
        wait_for(lambda: replica.status.height == 5)
        for seconds, keys, oldest in (
            (1, 'applied expired pending', 1),
            (1.001, 'expired pending', 2),
            (9, 'pending', 5),
        ):
            replica.prune(at(seconds))
            self.assertEqual(self.column('SELECT key FROM diseq_requests ORDER BY key'), keys)
            self.assertEqual(replica.digest(1)['number'], oldest)
        log.error = None
        self.assertEqual(submit(replica, 'g', 'pending'), 6)
        wait_for(lambda: whole.status == replica.status)

    def test_pruning_keeps_a_key_that_expired_after_its_date_in_a_quiet_application(self) -> None:
        log = Log('a')
        replica = self.start(log)
        replica.caught_up()
        log.error = diseq.UnavailableError('down', code='unreachable')
        self.assert_fails('unreachable', submit, replica, 'b', 'first')
        for _ in range(4):
            log.add()
        log.add(Message(b'b', 'app'))
        wait_for(lambda: replica.status.height == 6)
        replica.prune(at(1.5))
        self.assert_fails('expired', submit, replica, 'b', 'first')

    def returning(self, number: int | None, later: str, first: int = 1, pruned_to: int = 0) -> diseq.Replica:
        """A member has sent `paid`, which is in block 2, and `lost`. It takes its requests to another's database."""
        log, old, db = Log('a'), self.open(':memory:'), self.open(':memory:', isolation_level=None)
        with self.start(log, old) as replica:
            submit(replica, 'paid', 'paid')
            log.error = diseq.UnavailableError('down', code='unreachable')
            self.assert_fails('unreachable', submit, replica, 'lost', 'lost')
        log.error = None
        old.execute("UPDATE diseq_requests SET number = ? WHERE key = 'paid'", [number])
        for text in later:
            log.add(Message(text.encode(), 'app'))
        with self.start(log, db, first=first) as giver:
            giver.caught_up()
            giver.prune(at(pruned_to))
        rows = old.execute('SELECT * FROM diseq_requests')
        db.executemany('INSERT INTO diseq_requests VALUES (?, ?, ?, ?, ?, ?, ?, ?)', rows)
        return self.start(log, db, first=first)

    def test_a_request_from_another_database_finds_its_outcome_by_id_and_is_pruned_only_with_it(self) -> None:
        for number, later in product([None, 1, 2, 9], ['bcd', '']):
            replica = self.returning(number, later)
            replica.prune(at(2))
            self.assertEqual(submit(replica, 'paid', 'paid'), 2)
            if later:
                self.assert_fails('expired', submit, replica, 'lost', 'lost')

    def test_a_request_in_blocks_whose_outcomes_the_database_lacks_is_neither_expired_nor_new(self) -> None:
        for number, later, gap in product([None, 2], ['bcde', 'b'], [{'first': 3}, {'pruned_to': 9}]):
            replica = self.returning(number, later, **gap)
            replica.prune(at(1))
            self.assert_fails('pruned', submit, replica, 'paid', 'paid')
            if later != 'b':
                self.assert_fails('expired', submit, replica, 'lost', 'lost')
                with mock.patch.object(Log, 'consume', side_effect=diseq.RefusedError('gone', code='pruned')):
                    self.assertRaisesRegex(diseq.ReplicaError, 'may have been applied', submit, replica, 'lost', 'lost')

    def test_a_request_that_nodes_may_have_forgotten_is_resent_only_once_caught_up(self) -> None:
        log = Log()
        log.sign = lambda message, sender, **_: sender.sign(replace(message, expires_at=10**6), TRUST)
        replica, log.error = self.start(log), diseq.UnavailableError('down', code='unreachable')
        self.assert_fails('unreachable', submit, replica, 'a', 'k')
        log.error = None
        with mock.patch.object(diseq.Replica, '_lag', 1):
            self.assert_fails('timeout', submit, replica, 'a', 'k', 0.05)
        self.assertEqual((len(log.sent), submit(replica, 'a', 'k')), (1, 1))

    def test_does_not_look_current_during_an_unfinished_read_and_resumes_after_it(self) -> None:
        log, db = Log('a b c'), self.open()
        db.execute('PRAGMA journal_mode = WAL')
        reader, writer = self.start(log, db), self.start(log)
        reader.caught_up()
        with reader.lock:
            rows = db.execute('SELECT text FROM lines')
        submit(writer, 'd', 'd')
        wait_for(lambda: reader.status.lag is None)
        self.assertIn('not read to its end', str(self.assert_fails('timeout', lambda: reader.caught_up(timeout=0))))
        with reader.lock:
            rows.close()
        reader.caught_up()
        self.assertEqual(reader.status.number, 4)

    def test_a_request_waits_for_another_writer_until_its_own_deadline(self) -> None:
        for mode in 'WAL', 'DELETE':
            log, db, holder = Log(), self.open(self.file + mode), self.open(self.file + mode)
            db.execute(f'PRAGMA journal_mode = {mode}')
            # A request that waited for SQLite's timeout instead would hang the test.
            db.execute(f'PRAGMA busy_timeout = {2**31 - 1}')
            replica = self.start(log, db)
            replica.caught_up()
            holder.execute('BEGIN EXCLUSIVE')
            log.add(Message(b'a', 'app'))
            with ThreadPoolExecutor() as pool:
                waiting = pool.submit(submit, replica, 'b', 'b')
                self.assert_fails('timeout', submit, replica, 'c', 'c', 0.05)
                holder.commit()
                self.assertEqual(waiting.result(), 2)

    def test_the_lag_is_unknown_while_its_node_fails_or_is_not_ready(self) -> None:
        node, fault = FakeNode(self), ''

        def respond(handler: Any) -> None:
            if handler.path == '/v1/status':
                code = '' if fault == 'down' else fault
                return handler.respond(200, {'finalHeight': 0, 'reasonCode': code, 'isReady': not code})
            return handler.respond(500 if fault == 'down' else 404, {'type': 'urn:diseq:problem:not-found'})

        with (
            mock.patch.object(node.RequestHandlerClass, 'do_GET', respond),
            self.assertLogs('diseq'),
            diseq.Client(node.url, trust=TRUST) as client,
            diseq.replicate(client, self.open(), namespaces=['app'], apply=append) as replica,
        ):
            replica.caught_up()
            for each in 'down', 'catching-up', 'no-validators':
                fault = each
                wait_for(lambda: replica.status.lag is None)
                fault = ''
                replica.caught_up(timeout=PATIENCE_SECONDS)

    def test_a_database_of_release_0_6_0_keeps_its_digest_and_its_keys(self) -> None:
        shutil.copy(VECTORS.parent / 'data' / 'replica-of-0.6.0.sqlite', self.file)
        sender = mock.Mock(public_key=self.column('SELECT DISTINCT sender FROM diseq_requests'))
        replica = self.start(Log('a b', '', 'c d e', '', 'f'), namespaces=['log'], sender=sender, strict=False)
        replica.caught_up()
        digest = '4999958005a85313ab1ece85c12874343ae9bf4ebe720c5a41bf491f3c6eff63'
        self.assertEqual((replica.status.number, replica.digest(5)['digest']), (6, digest))
        self.assertEqual(replica.submit(Message(b'two', 'log'), key='applied'), 5)
        self.assert_fails('expired', lambda: replica.submit(Message(b'lost', 'log'), key='expired'))

    def test_a_comparison_finds_a_wrong_outcome_however_far_either_replica_has_got_or_pruned(self) -> None:
        def replica_of(length: int, oldest: int, wrong: int = 0) -> diseq.Replica:
            replica = self.start(Log(*'abcdefg'[:length]), self.open(':memory:'), apply=lambda _, e: e.number == wrong)
            replica.caught_up()
            replica.prune(at(oldest))
            return replica

        for length, oldest in (7, 1), (4, 1), (7, 4), (5, 5), (0, 1):
            right = replica_of(length, oldest)
            for wrong in range(1, 9):
                other, result = replica_of(7, 1, wrong), 'diverged-earlier' if wrong <= oldest > 1 else 'diverged'
                expected = Comparison('equal', length) if wrong > length else Comparison(result, max(wrong, oldest))
                self.assertEqual((right.compare(other.digest), other.compare(right.digest)), (expected, expected))
        self.assert_fails('pruned', replica_of(3, 1).compare, replica_of(7, 4).digest)
        self.assertRaises(TypeError, right.compare, lambda _: {'number': 0, 'digest': 'Not Found'})

    def test_a_closed_replica_stops_reading_although_no_block_comes(self) -> None:
        node, others = FakeNode(self), set(threading.enumerate())
        with diseq.Client(node.url, trust=TRUST) as client:
            with diseq.replicate(client, self.open(), namespaces=['app'], apply=append):
                wait_for(lambda: node.held_count)
                (thread,) = (each for each in set(threading.enumerate()) - others if each.name == 'diseq-replica')
            thread.join(PATIENCE_SECONDS)
            self.assertFalse(thread.is_alive())

    def test_ends_with_a_client_that_is_closed_before_its_first_request(self) -> None:
        node, options = FakeNode(self), {'namespaces': ['app'], 'apply': append}

        async def main() -> None:
            async with diseq.AsyncClient(node.url, trust=TRUST) as client:
                replica = diseq.replicate(client, self.open(), **options)
            await asyncio.wait_for(replica.join(), PATIENCE_SECONDS)
            await asyncio.wait_for(replica._task, PATIENCE_SECONDS)

        asyncio.run(main())
        with diseq.Client(node.url, trust=TRUST) as client, mock.patch('diseq._replica.threading') as threads:
            threads.Condition = threading.Condition
            replica = diseq.replicate(client, self.open(), **options)
        threading.Thread(**threads.Thread.call_args.kwargs).start()
        self.assert_fails('aborted', replica.caught_up)
        replica.join()

    def test_does_not_use_the_database_after_its_client_is_closed(self) -> None:
        node, options = FakeNode(self), {'namespaces': ['app'], 'apply': append, 'sender': SENDER}

        async def main() -> None:
            with closing(self.open()) as db:
                async with diseq.AsyncClient(node.url, trust=TRUST) as client:
                    replica = diseq.replicate(client, db, **options)
                    await asyncio.sleep(0)
                await asyncio.wait_for(replica._task, PATIENCE_SECONDS)
            await submit(replica, 'a', 'k')

        self.assert_fails('aborted', asyncio.run, main())

    def test_close_ends_a_request_that_is_waiting_for_a_node(self) -> None:
        node, options = FakeNode(self), {'namespaces': ['app'], 'apply': append, 'sender': SENDER}
        node.is_open.clear()
        with ThreadPoolExecutor() as pool, diseq.Client(node.url, trust=TRUST) as client:
            with diseq.replicate(client, self.open(), **options) as replica:
                call = pool.submit(submit, replica, 'a', 'k', math.inf)
                wait_for(lambda: len(node.stored) == 1)
            self.assert_fails('aborted', call.result, PATIENCE_SECONDS)

        async def main() -> None:
            async with diseq.AsyncClient(node.url, trust=TRUST) as client:
                async with diseq.replicate(client, self.open(), **options) as replica:
                    call = asyncio.create_task(submit(replica, 'b', 'l', math.inf))
                    await asyncio.to_thread(wait_for, lambda: len(node.stored) == 2)
                await asyncio.wait_for(call, PATIENCE_SECONDS)

        self.assert_fails('aborted', asyncio.run, main())

    def test_every_combination_of_facts_gives_the_settling_step_of_the_vectors(self) -> None:
        vectors = json.loads((VECTORS / 'replica-settling.json').read_bytes())
        for values in product(*vectors['facts'].values()):
            facts = dict(zip(vectors['facts'], values, strict=True))
            rows = (row for row in vectors['rows'] if all(facts[name] in each for name, each in row['when'].items()))
            self.assertEqual(next_step(Facts(*values)), next(rows)['step'], facts)

    def test_strict_refuses_the_schemas_of_the_vectors_and_the_default_warns_of_them(self) -> None:
        for each in TABLES['schemas']:
            db = self.open(':memory:')
            db.executescript(each['script'])
            if each['problem'] is None:
                self.start(Log(), db, strict=True).close()
                continue
            self.assertRaisesRegex(
                diseq.ReplicaError, f'^strict: {re.escape(each["problem"])}$', self.start, Log(), db, strict=True
            )
            with self.assertLogs('diseq') as logs:
                self.start(Log(), db).close()
            self.assertIn(each['problem'], logs.output[0])

    def test_strict_stops_at_a_forbidden_statement_and_leaves_the_database_intact(self) -> None:
        for sql in 'COMMIT', 'ROLLBACK', 'PRAGMA defer_foreign_keys = ON', 'CREATE TABLE loose (a)':

            def apply(db: sqlite3.Connection, entry: Entry, sql: str = sql) -> object:
                with suppress(sqlite3.Error):
                    db.execute(sql if entry.text == 'b' else '')
                return append(db, entry)

            log, db = Log('a b c'), self.open(':memory:')
            with self.assertLogs('diseq'), self.start(log, db, apply=apply, strict=True) as replica:
                self.assertRegex(str(self.assert_fails('apply-failed', replica.caught_up)), 'message 2 .* strict: ')
            self.assertEqual(submit(self.start(log, db, strict=True), 'd', 'k'), 4)

    @unittest.skipUnless(find_spec('sqlalchemy'), 'test/compat/replicas.test.ts installs SQLAlchemy')
    def test_a_plain_session_of_sqlalchemy_does_no_harm_and_one_with_a_savepoint_works(self) -> None:
        from sqlalchemy import create_engine, text
        from sqlalchemy.orm import Session

        def apply(_: object, entry: Entry) -> None:
            with Session(bind, join_transaction_mode='create_savepoint') as session:
                session.execute(text('INSERT INTO lines VALUES (:text)'), {'text': entry.text})
                if entry.text != 'undone':
                    session.commit()

        log, db = Log('a undone b'), self.open()
        bind = create_engine('sqlite://', creator=lambda: db)
        with self.assertLogs('diseq'), self.start(log, db, apply=apply, strict=True) as replica:
            self.assertIn('SQLAlchemy', str(self.assert_fails('apply-failed', replica.caught_up)))
        db = self.open()
        with create_engine('sqlite://', creator=lambda: db).connect() as connection:
            bind = connection
            connection.begin()
            with self.start(log, db, apply=apply, strict=True) as replica:
                submit(replica, 'c', 'k')
        self.assertEqual(self.column(), 'a b c')

    def test_strict_replicas_start_on_a_new_file_at_the_same_time(self) -> None:
        with ThreadPoolExecutor(4) as pool:
            list(
                pool.map(lambda n: self.start(Log(), self.open(f'{self.file}{n // 4}'), strict=True).close(), range(40))
            )

    def test_refuses_other_namespaces_except_after_its_last_block_and_reports_another_start(self) -> None:
        log = Log('a', 'b', 'c')
        self.assertEqual([each.outcome for each in self.start(log, last=2).outcomes(after=0)], [1, 2])
        self.assertRaisesRegex(diseq.ReplicaError, 'from block 1', self.start, log, first=2, strict=True)
        with self.assertLogs('diseq'):
            self.start(log, first=2, last=2).join()
        for first in 1, 2, 4:
            self.assertRaisesRegex(diseq.ReplicaError, 'up to block 2', self.start, log, namespaces=['*'], first=first)
        self.start(log, namespaces=['*'], first=3, strict=True).caught_up()

    def test_namespaces_change_at_a_block_in_which_apply_has_failed_unless_a_part_of_it_is_applied(self) -> None:
        def change_after_failure(block: str) -> object:
            log, db = Log('1', '', block), self.open(':memory:')
            with self.assertLogs('diseq'), self.start(log, db, apply=lambda _, entry: int(entry.text)) as replica:
                self.assert_fails('apply-failed', replica.caught_up)
            with mock.patch.object(log, 'consume', wraps=log.consume) as consume:
                self.start(log, db, namespaces=['*'], first=3).caught_up()
            return consume.call_args.kwargs['cursor']['next']

        self.assertEqual(change_after_failure('bad'), {'height': 3, 'index': 0})
        self.assert_fails('bad-database', change_after_failure, '2 bad')

    def test_the_step_before_a_change_of_namespaces_ends_in_a_slower_worker_and_at_a_restart(self) -> None:
        log, behind = Log('a', 'b', 'c'), Log('a')
        slower = self.start(behind, last=2)
        slower.caught_up()
        for _ in 'changed', 'restarted':
            self.start(log, last=2, strict=True).join()
            self.start(log, namespaces=['*'], first=3, strict=True).caught_up()
        behind.add(*log.blocks[1])
        slower.join()
        self.assert_fails('bad-database', lambda: self.start(log, last=3))

    def test_an_expiry_counts_from_the_latest_block_even_if_that_has_not_reached_the_replica(self) -> None:
        log = Log('a')
        replica = self.start(log)
        replica.caught_up()
        log.blocks.append([])
        self.assertEqual(replica.submit(Message('b', 'app', expires_at=8_194), key='k'), 2)

    def test_refuses_an_expiry_at_which_the_signature_would_not_count(self) -> None:
        replica = self.start(Log('a'))
        self.assertRaisesRegex(ValueError, 'up to 8193', replica.submit, Message('b', 'app', expires_at=8_194), key='k')
        self.assertEqual(replica.submit(Message('b', 'app', expires_at=8_193), key='k'), 2)

    def test_an_imported_request_with_a_far_expiry_finds_its_outcome(self) -> None:
        for number, later in product([None, 9], [2_000, 9_000]):
            log, db = Log(), self.open(':memory:', isolation_level=None)
            log.sign = lambda message, sender, **_: sender.sign(replace(message, expires_at=9_000), TRUST)
            with self.start(log, db) as replica:
                submit(replica, 'a', 'k')
            log.blocks += [[Message('b', 'app')], *[[]] * later]
            db.execute('UPDATE diseq_requests SET number = ?', [number])
            replica = self.start(log, db)
            replica.caught_up()
            self.assertEqual(submit(replica, 'a', 'k'), 1)

    def test_a_connection_may_read_text_as_bytes(self) -> None:
        log, db = Log(), self.open(isolation_level=None)
        db.text_factory = bytes
        replica = self.start(log, db)
        for _ in 'new', 'imported':
            self.assertEqual(submit(replica, 'a', 'k'), 1)
            with replica.lock:
                db.execute('UPDATE diseq_requests SET number = NULL')
        self.assertEqual(next(replica.outcomes(after=0)).id, log.sent[0].id)

    def test_every_worker_follows_all_committed_outcomes(self) -> None:
        log = Log('a ' * 300)
        first, second = self.start(log), self.start(log)
        first.caught_up()
        new, whole = first.outcomes(), second.outcomes(after=0)
        submit(second, 'b', 'k')
        self.assertEqual(next(new), diseq.Applied(301, 2, 2_000, log.sent[0].id, 301))
        self.assertEqual([next(whole).outcome for _ in range(301)], list(range(1, 302)))
        self.assert_fails('timeout', next, first.outcomes(timeout=0))
        first.prune(at(9))
        self.assert_fails('pruned', next, first.outcomes(after=299))
        first.close()
        self.assertEqual(list(new), [])

    def test_outcomes_continue_after_a_timeout_and_repeat_an_error(self) -> None:
        log = Log('a')
        replica = self.start(log)
        replica.caught_up()
        with closing(replica.outcomes(after=0, timeout=0)) as outcomes:
            self.assertEqual(outcomes.send(None).number, 1)
            self.assert_fails('timeout', next, outcomes)
            submit(replica, 'b', 'k')
            self.assertEqual(next(outcomes).number, 2)
            for key in 'lm':
                submit(replica, 'c', key)
            replica.prune(at(9))
            for _ in range(2):
                self.assert_fails('pruned', next, outcomes)
        self.assertEqual(list(outcomes), [])

    def test_outcomes_do_not_end_quietly_with_the_event_loop_of_their_replica(self) -> None:
        log = Log('a')

        async def main() -> AsyncIterator[diseq.Applied]:
            replica = diseq.replicate(log.for_asyncio(), self.open(), namespaces=['app'], init=init, apply=append)
            await replica.caught_up()
            outcomes = replica.outcomes()
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(outcomes), 0.01)
            log.add(Message('b', 'app'))
            self.assertEqual((await anext(outcomes)).number, 2)
            return outcomes

        with self.assertNoLogs('diseq'):
            outcomes = asyncio.run(main())
        with self.assertRaisesRegex(diseq.AbortedError, 'event loop has ended'):
            asyncio.run(anext(outcomes))

    def test_a_wait_ends_if_it_is_cancelled_just_as_the_replica_changes(self) -> None:
        async def main(turns: int) -> None:
            options = {'namespaces': ['app'], 'init': init, 'apply': append}
            async with diseq.replicate(Log('a').for_asyncio(), self.open(':memory:'), **options) as replica:
                await replica.caught_up()
                joining = asyncio.create_task(replica.join())
                await asyncio.sleep(0.01)
                replica._notify()
                for _ in range(turns):
                    await asyncio.sleep(0)
                joining.cancel()
                await asyncio.wait([joining], timeout=PATIENCE_SECONDS)
                self.assertTrue(joining.cancelled())

        for turns in range(6):
            asyncio.run(main(turns))

    def test_with_asyncio(self) -> None:
        log = Log('a')

        async def main() -> None:
            options = {'namespaces': ['app'], 'init': init, 'apply': append, 'sender': SENDER}
            async with diseq.replicate(log.for_asyncio(), self.open(), **options) as replica:
                await replica.caught_up()
                self.assertEqual(await asyncio.gather(*(submit(replica, 'b', key) for key in 'kkl')), [2, 2, 3])
                self.assertEqual(
                    await replica.compare(mock.AsyncMock(side_effect=replica.digest)), Comparison('equal', 3)
                )
                log.error = diseq.RefusedError('expired', code='expired')
                with self.assertRaises(diseq.WaitTimeoutError):
                    await submit(replica, 'c', 'm', 0.02)
                self.assertEqual((await anext(replica.outcomes(after=2))).outcome, 3)
                holder = self.open()
                holder.execute('BEGIN IMMEDIATE')
                asyncio.get_running_loop().call_soon(holder.commit)
                await replica.prune(at(9))
                self.assertEqual(replica.digest(1)['number'], 3)
                for _ in range(3):
                    log.add()
                with self.assertRaisesRegex(diseq.ReplicaError, 'has expired'):
                    await submit(replica, 'c', 'm')
                waiting = asyncio.create_task(submit(replica, 'c', 'n'))
                await asyncio.sleep(0)
            await replica.join()
            with self.assertRaises(diseq.AbortedError):
                await waiting

        asyncio.run(main())
