"""Tasks, sources, cancellation and `close`, in asyncio."""

import asyncio
import gc
import itertools
import unittest
import warnings
from collections.abc import AsyncIterator, Callable, Iterator
from functools import partial
from typing import Any
from unittest import mock

from fake_node import PATIENCE_SECONDS, FakeNode, wait_for
from test_offline import VECTORS

import diseq
from diseq import AsyncClient, Message, Trust
from diseq._sending.sending import GRACE_SECONDS
from diseq._transport.connections import MAX_CONNECTIONS

A, B = Message(b'a'), Message(b'b')
MANY = [Message(b'%d' % number) for number in range(256)]


async def until(condition: Callable[[], object]) -> None:
    await asyncio.to_thread(wait_for, condition)


async def stalling() -> AsyncIterator[Message]:
    yield A
    await asyncio.Event().wait()


class Async(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.node = FakeNode(self)
        self.client, self.reader = (
            AsyncClient(self.node.url),
            AsyncClient(self.node.url, trust=Trust(VECTORS['genesis'])),
        )
        self.tasks_before = len(asyncio.all_tasks())

    async def asyncTearDown(self) -> None:
        self.node.is_open.set()
        await self.client.close()
        await self.reader.close()
        await until(lambda loop=asyncio.get_running_loop(): len(asyncio.all_tasks(loop)) == self.tasks_before)  # noqa: B008

    async def test_tasks_share_requests_and_keep_their_order(self) -> None:
        send = self.client.send
        first, sent, last = await asyncio.gather(send(A), self.client.send_many(MANY), send(B))
        self.assertEqual(self.node.writes, [[each.data for each in [A, *MANY, B]]])
        self.assertEqual([each.id for each in [first, *sent, last]], [each.id for each in [A, *MANY, B]])

    async def test_a_list_may_be_reused_as_soon_as_the_call_is_made(self) -> None:
        batch = list(MANY)
        many = asyncio.create_task(self.client.send_many(batch))
        batch[:] = [A, B]
        group = asyncio.create_task(self.client.send_group(messages=batch))
        batch.clear()
        sent = [*await many, *await group]
        self.assertEqual([each.id for each in sent], [each.id for each in [*MANY, A, B]])

    async def test_a_request_that_is_too_old_to_repeat_stops_its_namespace_and_no_other(self) -> None:
        def prune_meanwhile(handler: Any) -> None:
            if handler.path != '/v1/messages?since=1':
                return post(handler)
            handler.rfile.read(int(handler.headers['content-length']))
            if self.node.held_count:
                return handler.respond(410, {'type': 'urn:diseq:problem:pruned', 'minSince': 80_000})
            handler.hold(self.node.is_open)
            status['finalHeight'] = 90_000
            return handler.respond(502, {})

        status, post = {'finalHeight': 0}, self.node.RequestHandlerClass.do_POST
        self.node.is_open.clear()
        with (
            mock.patch('fake_node._Handler.do_POST', prune_meanwhile),
            mock.patch('fake_node._Handler.do_GET', lambda handler: handler.respond(200, status)),
        ):
            await self.client.get('/v1/status')
            old = asyncio.create_task(self.client.send(A))
            await until(lambda: self.node.held_count)
            self.node.is_open.set()
            other = self.client.send(Message('c', 'other'))
            error, _ = await asyncio.gather(old, other, return_exceptions=True)
            (stopped,) = await asyncio.gather(self.client.send(B), return_exceptions=True)
            with self.assertRaises(diseq.OutcomeUnknownError):
                await self.client.close()
        self.assertEqual((error.status, error.may_become_final, self.node.stored), (410, True, [b'c']))
        self.assertEqual((stopped.code, stopped.ids, stopped.may_become_final), ('stopped', [A.id], False))

    async def test_waits_share_a_request_and_a_lost_message_delays_no_other(self) -> None:
        self.node.final.update(each.id for each in MANY)
        lost = asyncio.create_task(self.client.wait(A))
        positions = await asyncio.gather(*(self.client.wait(each) for each in MANY))
        self.assertEqual([each.id for each in positions], [each.id for each in MANY])
        shared = [(len(ids), wait_ms <= 250) for ids, wait_ms in self.node.lookups if ids != [A.id]]
        self.assertEqual(shared, [(257, True)])
        lost.cancel()

    async def test_a_source_is_at_most_two_requests_ahead_and_the_error_lists_what_it_gave(self) -> None:
        numbers = itertools.count()
        self.node.is_open.clear()
        with self.assertRaises(diseq.DeadlineError) as caught:
            await self.client.send_many((Message(b'%300000d' % each) for each in numbers), timeout=1)
        self.assertEqual([int(each.data) for each in caught.exception.unsent], list(range(next(numbers))))
        self.assertLessEqual(len(caught.exception.unsent), 5)

    async def test_a_slow_source_is_sent_as_it_comes(self) -> None:
        async def source() -> AsyncIterator[Message]:
            for count, message in enumerate([A, B], 1):
                yield message
                await until(lambda count=count: len(self.node.stored) == count)

        self.assertEqual(len(await self.client.send_many(source())), 2)

    async def test_the_messages_before_an_error_of_the_source_are_sent(self) -> None:
        def source() -> Iterator[Message]:
            yield A
            raise KeyError

        async def async_source() -> AsyncIterator[Message]:
            for message in source():
                yield message

        for each in source(), async_source():
            with self.assertRaises(KeyError) as caught:
                await self.client.send_many(each)
            self.assertEqual(([each.id for each in caught.exception.sent], caught.exception.unsent), ([A.id], []))

    async def test_close_delivers_the_sends_of_tasks_that_have_not_started(self) -> None:
        tasks = [asyncio.create_task(self.client.send(each)) for each in MANY]
        await self.client.close()
        self.assertEqual(self.node.stored, [each.data for each in MANY])
        self.assertEqual([each.id for each in await asyncio.gather(*tasks)], [each.id for each in MANY])

    async def test_close_stops_a_source_and_delivers_what_it_gave(self) -> None:
        def endless() -> Iterator[Message]:
            for number in itertools.count():
                given.append(Message(b'%100000d' % number, source.__name__))
                yield given[-1]

        async def async_endless() -> AsyncIterator[Message]:
            for message in endless():
                yield message

        for source in endless, async_endless:
            given: list[Message] = []
            self.node.is_open.clear()
            held_count = self.node.held_count
            sending = asyncio.create_task(self.client.send_many(source()))
            await until(lambda before=held_count: self.node.held_count > before)
            closing, count = asyncio.create_task(self.client.close()), len(given)
            await asyncio.sleep(2 * GRACE_SECONDS)
            self.node.is_open.set()
            await closing
            with self.assertRaises(diseq.AbortedError) as caught:
                await sending
            self.assertEqual((len(given), len(caught.exception.sent), caught.exception.unsent), (count, count, []))
            self.assertLessEqual({each.id for each in given}, self.node.final)

    async def test_tasks_that_sign_and_send_keep_their_order_while_the_expiry_is_renewed(self) -> None:
        async def place(message: Message) -> None:
            signed.append((await self.reader.sign(message, diseq.Sender())).data[111:])

        signed: list[bytes] = []
        # The first call waits for an expiry. Later ones find it cached, or have their own.
        tasks = [asyncio.create_task(place(Message('0'))), asyncio.create_task(place(Message('1', None, 1, 9)))]
        while not tasks[0].done():
            tasks.append(asyncio.create_task(place(Message(str(len(tasks))))))
            await asyncio.sleep(0)
        await asyncio.gather(*tasks)
        self.assertEqual(signed, [b'%d' % number for number in range(len(tasks))])

    async def test_a_send_follows_the_calls_that_were_started_before_it_and_close_delivers_them_all(self) -> None:
        client, sender = self.client, diseq.Sender()

        async def expiry(**_: float) -> int:
            await asyncio.sleep(delays.pop())
            return 9

        async def place(text: str) -> None:
            await client.send(await client.sign(Message(text), sender))

        delays = [0, 0, 0.02, 0.05]
        vars(client).update(expiry=expiry, _require_proofs=self.reader._require_proofs)
        calls = [
            place('a'),
            client.send(Message('b')),
            client.send_many([Message(text.rjust(200_000)) for text in 'cdefghijklmnopqrs']),
            client.sign(Message('never sent'), sender),
            place('t'),
            client.send_group([Message('u', 'other'), Message('v')]),
            client.send(Message('w', 'other')),
            place('x'),
            client.send_many(iter([Message('y')])),
        ]
        tasks = asyncio.gather(*calls)
        await client.close()
        # Only calls of one namespace keep their order, so `w` has to follow the group, but need not precede `x`.
        stored = bytes(each[-1] for each in self.node.stored)
        self.assertEqual(stored.replace(b'w', b''), b'abcdefghijklmnopqrstuvxy')
        self.assertEqual(bytes(each for each in stored if each in b'uvw'), b'uvw')
        await tasks

    async def test_a_send_that_waits_for_a_sign_has_its_timeout_and_close_names_it(self) -> None:
        client = self.reader
        client._failover.busy_timeout = 0
        with mock.patch('diseq._proofs.proofs.Proofs._find_expiry', lambda _: asyncio.Event().wait()):
            signing = asyncio.create_task(client.sign(A, diseq.Sender()))
            await asyncio.sleep(0)
            with self.assertRaises(diseq.DeadlineError) as late:
                await client.send(A, timeout=0.01)
            self.assertFalse(late.exception.may_become_final)
            results = asyncio.gather(signing, client.send(B), return_exceptions=True)
            with mock.patch('diseq._sending.sending._MIN_CLOSE_SECONDS', 0.1), self.assertRaises(diseq.Error) as caught:
                await client.close()
        self.assertEqual(caught.exception.ids, [B.id])
        self.assertEqual([type(each) for each in await results], [diseq.AbortedError] * 2)

    async def test_a_sign_that_fails_or_is_cancelled_holds_up_no_later_one(self) -> None:
        sign = partial(self.reader.sign, sender=diseq.Sender())
        with mock.patch('diseq._proofs.proofs.Proofs._find_expiry', lambda _: asyncio.Event().wait()):
            first = asyncio.create_task(sign(A))
            await asyncio.sleep(0)
            await sign(Message('b', 'other', 1, 9))
            with self.assertRaises(diseq.DeadlineError):
                await sign(Message('b', None, 1, 9), timeout=0.01)
            last = asyncio.create_task(sign(Message('c', None, 1, 9)))
            first.cancel()
            await asyncio.wait_for(last, PATIENCE_SECONDS)

    async def test_close_ends_consumers_while_it_waits_for_a_sign(self) -> None:
        async def read(**options: int) -> list[diseq.Item]:
            return [each async for each in self.reader.consume('log', **options)]

        expiry = asyncio.get_running_loop().create_future()
        vars(self.reader).update(expiry=lambda **_: expiry)
        readers = asyncio.gather(read(), read(last=9), return_exceptions=True)
        await until(lambda: self.node.held_count >= 2)
        signing = asyncio.create_task(self.reader.sign(A, diseq.Sender()))
        closing = asyncio.create_task(self.reader.close())
        items, error = await asyncio.wait_for(readers, PATIENCE_SECONDS)
        self.assertEqual(([each.lag for each in items], type(error)), ([0], diseq.AbortedError))
        self.assertFalse(closing.done())
        expiry.set_result(9)
        await closing
        self.assertEqual(signing.result().expires_at, 9)

    async def test_close_ends_every_wait_and_leaves_the_client_usable(self) -> None:
        async def read(**options: int) -> list[diseq.Item]:
            return [each async for each in self.reader.consume('log', **options)]

        client = self.reader
        client._failover.busy_timeout = 0
        self.node.is_open.clear()
        first = asyncio.create_task(client.send(MANY[0]))
        await until(lambda: self.node.held_count)
        calls = first, client.send_many(stalling()), client.wait(B), read(last=9), read()
        results = asyncio.gather(*calls, return_exceptions=True)
        await until(lambda: self.node.held_count >= 4)
        with (
            mock.patch('diseq._sending.sending._MIN_CLOSE_SECONDS', 0.3),
            self.assertRaises(diseq.WaitTimeoutError) as caught,
        ):
            await client.close()
        self.assertCountEqual(caught.exception.ids, [MANY[0].id, A.id])
        *errors, items = await asyncio.wait_for(results, PATIENCE_SECONDS)
        self.assertEqual([type(each) for each in errors], [diseq.AbortedError] * 4)
        self.assertEqual([each.may_become_final for each in errors], [True, False, True, False])
        self.assertEqual((errors[1].unsent, [each.lag for each in items]), ([A], [0]))
        self.node.is_open.set()
        await client.get('/v1/status')

    async def test_a_failed_import_releases_its_source_and_leaves_it_open_for_the_caller(self) -> None:
        closed: list[str] = []

        def source() -> Iterator[Message]:
            try:
                yield from (Message(bytes(300_000), timestamp=each) for each in itertools.count())
            finally:
                closed.append('sync')

        async def async_source() -> AsyncIterator[Message]:
            try:
                for each in itertools.count():
                    yield Message(bytes(300_000), timestamp=each)
            finally:
                closed.append('async')

        self.node.quota_bytes = 0
        gc.disable()
        self.addCleanup(gc.enable)
        kept, blocking, errors = source(), diseq.Client(self.node.url), []
        for call in [
            lambda: asyncio.to_thread(lambda: blocking.send_many(source(), quota_timeout=0)),
            lambda: self.client.send_many(source(), quota_timeout=0),
            lambda: self.client.send_many(async_source(), quota_timeout=0),
            lambda: self.client.send_many(kept, quota_timeout=0),
        ]:
            try:
                await call()
            except diseq.BusyError as error:
                errors.append(error)
        await until(lambda: len(closed) >= 3)
        self.assertEqual((closed, len(errors), len(next(kept).data)), (['sync', 'sync', 'async'], 4, 300_000))

    async def test_a_generator_that_a_failed_import_has_cancelled_does_not_pass_for_empty(self) -> None:
        self.node.quota_bytes, refused, cancelled = 0, stalling(), stalling()
        with self.assertRaises(diseq.BusyError):
            await self.client.send_many(refused, quota_timeout=0)
        self.node.quota_bytes = 99
        task = asyncio.create_task(self.client.send_many(cancelled))
        await until(lambda: self.node.final)
        task.cancel()
        await asyncio.wait([task])
        for source in refused, cancelled:
            with self.assertRaisesRegex(ValueError, 'had to cancel it'):
                await self.client.send_many(source)

    async def test_an_import_fails_if_its_source_cancels_it_while_it_waits_for_a_node(self) -> None:
        readers = []

        async def generate() -> AsyncIterator[Message]:
            readers.append(asyncio.current_task())
            for each in range(20):
                yield Message(b'%300000d' % each)

        async def send() -> None:
            with self.assertRaises(asyncio.CancelledError) as caught:
                await self.client.send_many(generate())
            self.assertEqual((caught.exception.sent, caught.exception.may_become_final), ([], True))

        self.node.is_open.clear()
        task = asyncio.create_task(send())
        await until(lambda: self.node.held_count)
        # As `asyncio.timeout` or a `TaskGroup` around the `yield` does.
        readers[0].cancel()
        await task

    async def test_imports_whose_sources_raise_one_exception_each_report_their_own_messages(self) -> None:
        class SourceError(Exception):
            def __init__(self, *, table: str) -> None:
                super().__init__(f'cannot read {table}')
                self.table = table

        messages = iter(MANY)

        def generate(count: int, error: Exception) -> Iterator[Message]:
            yield from itertools.islice(messages, count)
            raise error

        for shared in OSError(2, 'gone', 'rows.csv'), SourceError(table='rows'):
            calls = [self.client.send_many(generate(count, shared)) for count in (1, 5)]
            errors: list[Any] = await asyncio.gather(*calls, return_exceptions=True)
            self.assertEqual([len(each.sent) for each in errors], [1, 5])
            self.assertEqual({(type(each), str(each)) for each in errors}, {(type(shared), str(shared))})
            self.assertEqual(vars(errors[0]).keys(), vars(errors[1]).keys())

    async def test_calls_that_fail_with_one_unexpected_error_each_report_their_own_messages(self) -> None:
        with mock.patch('diseq._sending.writer.Writer._write', side_effect=MemoryError()):
            errors: Any = await asyncio.gather(self.client.send(A), self.client.send(B), return_exceptions=True)
        self.assertEqual([(type(each), each.unsent) for each in errors], [(MemoryError, [A]), (MemoryError, [B])])

    async def test_an_import_succeeds_only_if_every_message_is_acknowledged_whatever_has_ended_it(self) -> None:
        def source() -> Iterator[Message]:
            yield A
            queue.end(*queue.calls)

        queue = self.client._session().queue
        with self.assertRaises(diseq.AbortedError) as caught:
            await self.client.send_many(source())
        self.assertEqual((caught.exception.unsent, caught.exception.may_become_final), ([A], False))

    async def test_a_generator_that_was_not_waiting_continues_after_a_failed_import(self) -> None:
        messages = [Message(b'%300000d' % each) for each in range(8)]

        async def generate() -> AsyncIterator[Message]:
            for message in messages:
                yield message

        self.node.quota_bytes, source = 0, generate()
        with self.assertRaises(diseq.BusyError) as caught:
            await self.client.send_many(source, quota_timeout=0)
        self.node.quota_bytes = 10**6
        for rest in caught.exception.unsent, source, source:
            await self.client.send_many(rest)
        self.assertEqual(self.node.stored, [each.data for each in messages])

    async def test_a_consumer_keeps_the_cursor_that_it_was_given(self) -> None:
        cursor = {'height': 'the first'}
        with mock.patch('diseq._reading.reading.Consumer', side_effect=LookupError) as consumer:
            items = self.reader.consume('log', cursor=cursor)
            cursor['height'] = 'another'
            with self.assertRaises(LookupError):
                await anext(items)
        self.assertIn({'height': 'the first'}, consumer.call_args.args)

    async def test_a_consumer_that_starts_after_close_reads(self) -> None:
        items = self.reader.consume('log')
        await self.reader.close()
        self.assertEqual((await anext(items)).lag, 0)
        await self.reader.close()
        self.assertEqual([each async for each in items], [])

    async def test_calls_queue_for_connections_and_a_send_passes_them(self) -> None:
        self.node.is_open.clear()
        calls = asyncio.gather(*(self.client.get('/v1/slow') for _ in range(MAX_CONNECTIONS + 50)))
        await until(lambda: self.node.held_count >= MAX_CONNECTIONS)
        send = asyncio.create_task(self.client.send(A))
        await until(lambda: self.node.stored)
        self.assertLessEqual(self.node.held_count, MAX_CONNECTIONS + 1)
        self.node.is_open.set()
        await asyncio.gather(calls, send)

    async def test_calls_in_the_queue_do_not_wait_out_each_others_timeouts(self) -> None:
        self.node.is_open.clear()
        async with AsyncClient(self.node.url, timeout=1, busy_timeout=0) as client:
            calls = [client.get('/v1/slow') for _ in range(3 * MAX_CONNECTIONS)]
            errors = await asyncio.gather(*calls, return_exceptions=True)
        self.assertEqual({each.code for each in errors}, {'unreachable'})
        self.assertLessEqual(self.node.held_count, 2 * MAX_CONNECTIONS)

    # Otherwise, on a slow machine, the first waits would ask again before the last have started.
    @mock.patch('diseq._sending.waiting._HOLD_SECONDS', PATIENCE_SECONDS)
    async def test_only_the_first_waits_hold_a_connection_for_long(self) -> None:
        waits = []
        for message in MANY[:20]:
            waits.append(asyncio.create_task(self.client.wait(message)))
            await until(lambda wanted=message.id: any(wanted in ids for ids, _ in self.node.lookups))
        self.assertEqual([wait_ms > 250 for _, wait_ms in self.node.lookups[:17]], [True] * 16 + [False])
        for each in waits:
            each.cancel()

    async def test_cancellation_ends_a_wait_for_the_source(self) -> None:
        task = asyncio.create_task(self.client.send_many(stalling()))
        await until(lambda: self.node.final)
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task

    async def test_an_import_that_waits_for_its_quota_holds_up_only_its_own_namespaces(self) -> None:
        self.node.quota_bytes, send = 5, self.client.send
        waiting = asyncio.create_task(self.client.send_many([Message(b'import', 'log')]))
        await asyncio.gather(send(A), send(B))
        await send(Message(b'c', 'other'))
        with self.assertRaises(diseq.BusyError):
            await send(Message(b'd', 'log'))
        self.assertEqual((self.node.stored, self.node.refused_count), ([b'a', b'b', b'c'], 1))
        behind = asyncio.create_task(self.client.send_many([Message(b'e', 'log')]))
        await send(Message(b'f'))
        waiting.cancel()
        await asyncio.wait_for(behind, PATIENCE_SECONDS)
        self.assertEqual(self.node.stored[3:], [b'f', b'e'])

    async def test_the_calls_behind_such_an_import_keep_their_order(self) -> None:
        self.node.quota_bytes, self.node.retry_after = 5, 0
        calls = [Message(b'import', 'x')], [Message(b'a', 'x'), Message(b'b', 'y')], [Message(b'c', 'y')]
        done = asyncio.gather(*map(self.client.send_many, calls[:2]), self.client.send_group(calls[2]))
        await until(lambda: self.node.refused_count >= 2)
        self.node.quota_bytes = 99
        await asyncio.wait_for(done, PATIENCE_SECONDS)
        self.assertEqual(self.node.stored, [b'import', b'a', b'b', b'c'])


class Loops(unittest.TestCase):
    def test_a_client_outlives_its_event_loop(self) -> None:
        node = FakeNode(self)
        client = AsyncClient(node.url)
        for message in A, B:
            asyncio.run(client.send(message))
        self.assertEqual(node.stored, [b'a', b'b'])

    def test_close_waits_for_the_messages_of_loops_that_ran_side_by_side(self) -> None:
        node = FakeNode(self)
        client = AsyncClient(node.url)
        node.pending = {A.id, B.id}
        with asyncio.Runner() as first, asyncio.Runner() as second:
            first.run(client.send(A))
            second.run(client.send(B))
        node.pending, node.lookups = set(), []
        asyncio.run(client.close())
        self.assertEqual({each for ids, _ in node.lookups for each in ids}, {A.id, B.id})

    def test_loops_that_are_closed_by_hand_leave_no_connections(self) -> None:
        node = FakeNode(self)
        client = AsyncClient(node.url)
        with self.assertNoLogs('asyncio', 'ERROR'), warnings.catch_warnings():
            # asyncio misses the close of its transports.
            warnings.simplefilter('ignore', ResourceWarning)
            for message in MANY[:5]:
                loop = asyncio.new_event_loop()
                loop.run_until_complete(client.send(message))
                loop.close()
            wait_for(lambda: node.connection_count == 1)
            asyncio.run(client.close())
            wait_for(lambda: node.connection_count == 0)
            gc.collect()
