"""`replicate` on a model log. test/full/ledger.test.ts has real nodes, kills and TypeScript."""

import asyncio
import hashlib
import json
import math
import sqlite3
import threading
import unittest
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any
from unittest import mock

from fake_node import PATIENCE_SECONDS, FakeNode, wait_for
from model_log import (
    SENDER,
    TABLES,
    TRUST,
    VECTORS,
    Log,
    ReplicaCase,
    append,
    at,
    init,
    owner,
    submit,
)

import diseq
from diseq import Comparison, Entry, Message
from diseq._json.read import json_error_of
from diseq._replica.outcomes import FIRST_DIGEST, canonical_json, next_digest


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

    def test_exclude_what_json_would_change(self) -> None:
        for value in float('nan'), float('inf'), b'', {1}, {1: 2}, at(0):
            with self.subTest(value), self.assertRaisesRegex(TypeError, 'an outcome must be JSON'):
                canonical_json({'nested': [value]})


class Vectors(unittest.TestCase):
    def test_read_json(self) -> None:
        vectors = json.loads((VECTORS / 'message-json.json').read_bytes())
        for each in vectors['texts']:
            self.assertEqual(json_error_of(each['text'].encode()), each.get('error'), each['text'])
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


class Replicas(ReplicaCase):
    def test_status_has_the_digest_of_ids_and_outcomes(self) -> None:
        log, db = Log('a', ''), self.open()
        db.row_factory = lambda _, row: {'row': row}
        with self.start(log, db, apply=lambda *_: None) as replica:
            replica.caught_up()
            digest = hashlib.sha256(bytes(32) + bytes.fromhex(log.blocks[0][0].id) + b'null').hexdigest()
            self.assertEqual(replica.status, diseq.ReplicaStatus(1, digest, 2, 0))
        replica.join()
        self.assert_fails('aborted', submit, replica, 'b', 'k')

    def test_gives_its_connection_a_journal_that_can_roll_back(self) -> None:
        def apply(db: sqlite3.Connection, _: Entry) -> None:
            for statement in 'SAVEPOINT s', "INSERT INTO lines VALUES ('undone')", 'ROLLBACK TO s', 'RELEASE s':
                db.execute(statement)

        for file, mode, expected in [
            (f'{self.file}1', 'off', 'wal'),
            (f'{self.file}2', 'memory', 'wal'),
            (f'{self.file}3', 'delete', 'wal'),
            (':memory:', 'off', 'memory'),
        ]:
            db = self.open(file)
            db.execute(f'PRAGMA journal_mode = {mode}')
            with self.start(Log('a'), db, apply=apply, open=lambda db=db: db) as replica:
                replica.caught_up()
            found = db.execute('SELECT (SELECT count(*) FROM lines), journal_mode FROM pragma_journal_mode')
            self.assertEqual(found.fetchall(), [(0, expected)])

    def test_refuses_to_start_if_a_query_keeps_like_case_sensitive(self) -> None:
        db = self.open(':memory:')
        db.execute('PRAGMA case_sensitive_like = ON')
        with closing(db.execute('VALUES (1), (2)')):
            self.assertRaisesRegex(diseq.ReplicaError, 'finish every query first', self.start, Log(), db)

    def test_takes_like_in_an_index(self) -> None:
        db = self.open()
        db.executescript("CREATE TABLE t (a TEXT) STRICT; CREATE INDEX i ON t (a) WHERE a LIKE 'x%'")
        self.start(Log('a'), db, init=None, apply=lambda *_: None, last=1).join()
        db.execute("CREATE INDEX j ON t (a) WHERE a LIKE 'y%'")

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

    def test_stops_just_before_a_message_for_which_apply_fails(self) -> None:
        log = Log('a', 'b bad c')
        for fail in (lambda: 1 / 0), set:

            def apply(db: sqlite3.Connection, entry: Entry, fail: Any = fail) -> object:
                return append(db, entry) and entry.content == b'bad' and fail()

            with self.assertLogs('diseq'), self.start(log, apply=apply) as replica:
                error = self.assert_fails('apply-failed', replica.join)
            self.assertRegex(str(error), f'message 3 \\(block 2, index 1, id {log.blocks[1][1].id}\\)')
            self.assertEqual((error.entry.content, self.column(), replica.status.height), (b'bad', 'a b', 1))
            self.assertTrue(self.assert_fails('apply-failed', submit, replica, 'd', 'k').may_become_final)
        self.assertEqual(submit(self.start(log), 'd', 'k'), 5)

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

    def test_a_copy_starts_another_member_whose_keys_are_its_own(self) -> None:
        log, copy = Log('a'), self.open(':memory:')
        self.assertEqual(submit(self.start(log), 'b', 'k'), 2)
        self.open().backup(copy)
        self.assertEqual(submit(self.start(log, copy, sender=diseq.Sender()), 'b', 'k'), 3)

    def test_a_request_waits_for_another_writer_until_its_own_deadline(self) -> None:
        log, holder = Log(), self.open()
        # A request that waited for SQLite's timeout instead would hang the test.
        replica = self.start(log, open=lambda: self.open(timeout=1e6))
        replica.caught_up()
        holder.execute('BEGIN EXCLUSIVE')
        log.add(Message(b'a', 'app'))
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(submit, replica, 'b', 'b')
            wait_for(lambda: replica.status.lag is None and log.sent)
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
            diseq.replicate(client, self.open(), namespaces=['app'], apply=append, owner=owner) as replica,
        ):
            replica.caught_up()
            for each in 'down', 'catching-up', 'no-validators':
                fault = each
                wait_for(lambda: replica.status.lag is None)
                fault = ''
                replica.caught_up(timeout=PATIENCE_SECONDS)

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
                same = 'equal' if length == 7 else 'same-outcomes'
                expected = Comparison(same, length) if wrong > length else Comparison(result, max(wrong, oldest))
                self.assertEqual((right.compare(other.digest), other.compare(right.digest)), (expected, expected))
        self.assert_fails('pruned', replica_of(3, 1).compare, replica_of(7, 4).digest)
        self.assertRaises(TypeError, right.compare, lambda _: {'number': 0, 'digest': 'Not Found'})

    def test_a_closed_replica_stops_reading_although_no_block_comes(self) -> None:
        node, others = FakeNode(self), set(threading.enumerate())
        with diseq.Client(node.url, trust=TRUST) as client:
            with diseq.replicate(client, self.open(), namespaces=['app'], apply=append, owner=owner):
                wait_for(lambda: node.held_count)
                (thread,) = (each for each in set(threading.enumerate()) - others if each.name == 'diseq-replica')
            thread.join(PATIENCE_SECONDS)
            self.assertFalse(thread.is_alive())

    def test_ends_with_a_client_that_is_closed_before_its_first_request(self) -> None:
        node, options = FakeNode(self), {'namespaces': ['app'], 'apply': append, 'owner': owner}

        async def main() -> None:
            async with diseq.AsyncClient(node.url, trust=TRUST) as client:
                replica = diseq.replicate(client, self.open(), **options)
            await asyncio.wait_for(replica.join(), PATIENCE_SECONDS)
            await asyncio.wait_for(replica._task, PATIENCE_SECONDS)

        asyncio.run(main())
        with diseq.Client(node.url, trust=TRUST) as client, mock.patch('diseq._replica.replica.threading') as threads:
            threads.Event = threading.Event
            replica = diseq.replicate(client, self.open(), **options)
        threading.Thread(**threads.Thread.call_args.kwargs).start()
        self.assert_fails('aborted', replica.caught_up)
        replica.join()

    def test_does_not_use_the_database_after_its_client_is_closed(self) -> None:
        node, options = FakeNode(self), {'namespaces': ['app'], 'apply': append, 'owner': owner, 'sender': SENDER}

        async def main() -> None:
            with closing(self.open()) as db:
                async with diseq.AsyncClient(node.url, trust=TRUST) as client:
                    replica = diseq.replicate(client, db, **options)
                    await asyncio.sleep(0)
                await asyncio.wait_for(replica._task, PATIENCE_SECONDS)
            await submit(replica, 'a', 'k')

        self.assert_fails('aborted', asyncio.run, main())

    def test_close_ends_a_request_that_is_waiting_for_a_node(self) -> None:
        node, options = FakeNode(self), {'namespaces': ['app'], 'apply': append, 'owner': owner, 'sender': SENDER}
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

    def test_replicas_start_on_a_new_file_at_the_same_time(self) -> None:
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda n: self.start(Log(), self.open(f'{self.file}{n // 4}')).close(), range(40)))

    def test_refuses_other_namespaces_except_after_its_last_block_and_reports_another_start(self) -> None:
        log = Log('a', 'b', 'c')
        self.start(Log(), last=2).close()
        self.assertRaisesRegex(diseq.ReplicaError, 'from block 1', self.start, log, namespaces=['*'], first=3)
        self.assertEqual([each.outcome for each in self.start(log, last=2).outcomes(after=0)], [1, 2])
        self.assertRaisesRegex(diseq.ReplicaError, 'from block 1', self.start, log, first=2)
        for first in 1, 2, 4:
            self.assertRaisesRegex(diseq.ReplicaError, 'up to block 2', self.start, log, namespaces=['*'], first=first)
        self.start(log, namespaces=['*'], first=3).caught_up()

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
            self.start(log, last=2).join()
            self.start(log, namespaces=['*'], first=3).caught_up()
        behind.add(*log.blocks[1])
        slower.join()
        self.assert_fails('bad-database', lambda: self.start(log, last=3))

    def test_the_step_before_a_change_of_namespaces_is_refused_if_the_database_began_after_it(self) -> None:
        log = Log('a', 'b')
        self.start(log, namespaces=['*'], first=2).caught_up()
        self.assertRaisesRegex(diseq.ReplicaError, 'from block 2', self.start, log, last=1)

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
            replica = diseq.replicate(
                log.for_asyncio(), self.open(), namespaces=['app'], init=init, apply=append, owner=owner
            )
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
            options = {'namespaces': ['app'], 'init': init, 'apply': append, 'owner': owner}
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

    def test_tasks_submit_in_order_although_an_earlier_one_takes_longer_to_sign(self) -> None:
        log = Log('a')
        client = log.for_asyncio()

        async def sign(message: Message, sender: diseq.Sender, **_: float) -> Message:
            await asyncio.sleep(0.01 * (5 - int(message.data[-1:])))
            return log.sign(message, sender)

        async def main() -> None:
            vars(client).update(sign=sign)
            options = {'namespaces': ['app'], 'init': init, 'apply': append, 'owner': owner, 'sender': SENDER}
            async with diseq.replicate(client, self.open(), **options) as replica:
                outcomes = await asyncio.gather(*(submit(replica, key, key) for key in '01234'))
                self.assertEqual(outcomes, [2, 3, 4, 5, 6])

        asyncio.run(main())

    def test_the_clients_close_lets_a_running_submit_finish(self) -> None:
        log = Log('a')
        client = log.for_asyncio()

        async def sign(message: Message, sender: diseq.Sender, **_: float) -> Message:
            await asyncio.sleep(0.05)
            return log.sign(message, sender)

        async def main() -> None:
            vars(client).update(sign=sign)
            options = {'namespaces': ['app'], 'init': init, 'apply': append, 'owner': owner, 'sender': SENDER}
            async with diseq.replicate(client, self.open(), **options) as replica:
                outcome = asyncio.create_task(submit(replica, 'b', 'b'))
                await client.close()
                self.assertEqual(outcome.result(), 2)

        asyncio.run(main())

    def test_reads_on_while_the_clients_close_waits_for_a_running_call(self) -> None:
        node, options = FakeNode(self), {'namespaces': ['app'], 'apply': append, 'owner': owner}

        async def main() -> None:
            client, expiry = diseq.AsyncClient(node.url, trust=TRUST), asyncio.get_running_loop().create_future()
            vars(client).update(expiry=lambda **_: expiry)
            async with diseq.replicate(client, self.open(), **options) as replica:
                await asyncio.to_thread(wait_for, lambda: node.held_count == 1)
                closing = asyncio.gather(client.sign(Message('a'), SENDER), client.close())
                # `close` has cancelled the request for a page, and the replica repeats it.
                await asyncio.to_thread(wait_for, lambda: node.held_count == 2)
                await replica.caught_up(timeout=PATIENCE_SECONDS)
                expiry.set_result(9)
                await closing
                await asyncio.wait_for(replica.join(), PATIENCE_SECONDS)

        asyncio.run(main())

    def test_with_asyncio(self) -> None:
        log = Log('a')

        async def main() -> None:
            options = {'namespaces': ['app'], 'init': init, 'apply': append, 'owner': owner, 'sender': SENDER}
            async with diseq.replicate(log.for_asyncio(), self.open(), **options) as replica:
                await replica.caught_up()
                self.assertEqual(await asyncio.gather(*(submit(replica, 'b', key) for key in 'kk')), [2, 2])
                self.assertEqual(await submit(replica, 'b', 'l'), 3)
                last = replica.status.number
                self.assertEqual(
                    await replica.compare(mock.AsyncMock(side_effect=replica.digest)), Comparison('equal', last)
                )
                log.error = diseq.RefusedError('expired', code='expired')
                with self.assertRaises(diseq.WaitTimeoutError):
                    await submit(replica, 'c', 'm', 0.02)
                self.assertEqual((await anext(replica.outcomes(after=2))).outcome, 3)
                holder = self.open()
                holder.execute('BEGIN IMMEDIATE')
                asyncio.get_running_loop().call_soon(holder.commit)
                await replica.prune(at(9))
                self.assertEqual(replica.digest(1)['number'], last)
                with self.assertRaisesRegex(diseq.ReplicaError, 'has expired'):
                    await replica.submit(Message('c', 'app', expires_at=1), key='m')
                waiting = asyncio.create_task(submit(replica, 'c', 'n'))
                await asyncio.sleep(0)
            await replica.join()
            with self.assertRaises(diseq.AbortedError):
                await waiting

        asyncio.run(main())

    def test_is_equal_only_with_equal_tables_and_says_if_they_were_not_compared(self) -> None:
        log = Log('a b')
        own, other = self.start(log), self.start(log, self.open(':memory:'))
        for each in own, other:
            each.caught_up()
        self.assertEqual(own.compare(other.digest).result, 'equal')
        self.assertEqual(own.compare(lambda at: {**other.digest(at), 'tables': None}).result, 'same-outcomes')
        self.assertRaises(TypeError, own.compare, lambda at: {**other.digest(at), 'tables': 'none'})
        self.open(isolation_level=None).execute("UPDATE lines SET text = 'c'")
        self.assertEqual(own.compare(other.digest).result, 'tables-differ')

    def test_status_timeouts_and_the_lag_are_right_while_apply_runs(self) -> None:
        for file in self.file, ':memory:':
            log, entered, resumed = Log('a'), threading.Event(), threading.Event()
            self.addCleanup(resumed.set)

            def apply(db: sqlite3.Connection, entry: Entry, events: Any = (entered, resumed)) -> object:
                if entry.text == 'slow':
                    events[0].set()
                    events[1].wait()
                return append(db, entry)

            replica = self.start(log, self.open(file), apply=apply)
            replica.caught_up()
            with mock.patch('diseq._replica.core._STALE_REPORT_SECONDS', math.inf):
                log.add(Message('slow', 'app'))
                entered.wait()
                self.assertEqual((replica.status.number, replica.status.height, replica.status.lag), (1, 1, 1))
            with mock.patch('diseq._replica.core._STALE_REPORT_SECONDS', 0):
                self.assertIsNone(replica.status.lag)
                self.assert_fails('timeout', submit, replica, 'b', 'k', 0.02)
                self.assert_fails('timeout', lambda replica=replica: replica.caught_up(timeout=0.02))
                # The replica learns of this block only by asking again.
                log.blocks.append([])
                resumed.set()
                replica.caught_up()
                self.assertEqual(replica.status.height, 3)

    def test_apply_does_not_block_the_event_loop(self) -> None:
        entered, resumed = threading.Event(), threading.Event()

        async def main() -> None:
            options = {'namespaces': ['app'], 'owner': owner, 'sender': SENDER}
            options['apply'] = lambda *_: entered.set() or resumed.wait(PATIENCE_SECONDS)
            async with diseq.replicate(Log('a').for_asyncio(), self.open(), **options) as replica:
                await asyncio.to_thread(entered.wait)
                with self.assertRaises(diseq.WaitTimeoutError):
                    await submit(replica, 'b', 'k', 0.02)
                self.assertEqual(replica.status.number, 0)
                resumed.set()
                self.assertTrue(await submit(replica, 'b', 'k'))

        asyncio.run(main())
