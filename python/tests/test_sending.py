"""Repeats, `close` and proofs, where they are particular to Python. test/conformance has the common cases."""

import asyncio
import hashlib
import itertools
import json
import time
import unittest
from collections.abc import AsyncIterator, Iterator
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from unittest import mock

import test_http
from fake_node import PATIENCE_SECONDS, FakeNode

import diseq
from diseq import AsyncClient, Client, Message
from diseq._proofs.positions import root_of
from diseq._sending.entry import QueueEntry
from diseq._sending.link import Link
from diseq._sending.queue import Queue
from diseq._sending.refusals import Refusals
from diseq._sending.submission import Submission
from diseq._verifier.set_chains import height_of_link
from diseq._verifier.trees import leaf_hash, levels_up, tree_root

A, B, C = (Message(each) for each in 'abc')


class Pauses(unittest.TestCase):
    def test_a_call_behind_a_paused_one_costs_no_pass_over_the_waiting_calls(self) -> None:
        queue, node, failover = Queue(repeats_are_retries=False), mock.Mock(), mock.Mock(genesis_hash=None)
        link = Link(node, 'node', 0)
        queue.start(link)

        def add(number: int, namespace: str) -> QueueEntry:
            message = Message(str(number), namespace)
            queue.add(Submission(failover, [message], 60), [message])
            return queue.by_id[message.id]

        first, pause = add(0, 'busy'), diseq.BusyError('over quota', code='over-quota', status=429)
        first.refusals[node], pause.retry_after = pause, 3_600
        self.assertEqual(queue.next_request(link), [])
        with mock.patch.object(first, 'pause_end_at', side_effect=AssertionError('visited again')):
            for number in range(1, 100):
                add(number, 'busy')
                self.assertEqual(queue.next_request(link), [])
            other = add(100, 'other')
            self.assertEqual(queue.next_request(link), [other])

    def test_the_message_that_a_busy_node_names_is_paused_although_another_is_larger(self) -> None:
        queue, failover = Queue(repeats_are_retries=False), mock.Mock(genesis_hash=None)
        link = Link(mock.Mock(), 'node', 0)
        queue.start(link)
        for message in Message('a large order', 'orders'), Message('x', 'stuck'):
            queue.add(Submission(failover, [message], 60), [message])
        order, _ = request = queue.next_request(link)
        error = diseq.BusyError('the pool is full', code='pool-full', status=503)
        error._index_in_request = 1
        Refusals(failover, queue).note(link, request, error)
        self.assertEqual(queue.next_request(link), [order])


class Repeats(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self)
        self.client = Client(self.node.url)
        self.addCleanup(self.client.close)

    def test_an_endless_import_stops_at_a_repeat_and_accounts_for_all_that_it_has_read(self) -> None:
        numbers = itertools.count()
        source = itertools.chain([A, B, A], (Message(b'%9000d' % each) for each in numbers))
        with self.assertRaises(diseq.DuplicateError) as caught:
            self.client.send_many(source)
        error, count = caught.exception, 3 + next(numbers)
        self.assertEqual((error.code, error.index, error.duplicates), ('duplicate', 2, [2]))
        self.assertEqual(len(error.sent) + len(error.unsent), count)
        self.assertEqual(error.stored, [0, 1, *range(3, len(error.sent))])
        self.assertEqual(set(error.ids), self.node.final)

    def test_a_repeat_ends_an_import_whose_source_is_waiting(self) -> None:
        async def source() -> AsyncIterator[Message]:
            yield A
            yield A
            await asyncio.Event().wait()

        async def send() -> None:
            async with AsyncClient(self.node.url) as client:
                await client.send_many(source(), timeout=PATIENCE_SECONDS)

        self.assertRaises(diseq.DuplicateError, asyncio.run, send())

    def test_a_failed_import_can_be_repeated_from_its_start_once(self) -> None:
        def failing() -> Iterator[Message]:
            yield from [A, B]
            raise KeyError

        self.assertRaises(KeyError, self.client.send_many, failing())
        self.assertEqual(len(self.client.send_many([A, B, C])), 3)
        with self.assertRaises(diseq.DuplicateError) as caught:
            self.client.send_many([A, B, C])
        self.assertEqual((caught.exception.duplicates, caught.exception.stored), ([0, 1, 2], []))

    def test_a_repeat_is_raised_although_the_import_then_fails_for_another_reason(self) -> None:
        self.client.send(A)
        self.node.quota_bytes = 500_000
        with self.assertRaises(diseq.DuplicateError) as caught:
            self.client.send_many([A, B, Message(bytes(900_000))], quota_timeout=0)
        self.assertEqual((caught.exception.duplicates, len(caught.exception.unsent)), ([0], 1))
        self.assertIsInstance(caught.exception.__cause__, diseq.BusyError)


@mock.patch('diseq._sending.sending._MIN_CLOSE_SECONDS', 0.3)
class Close(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self)
        self.node.pending.add(B.id)

    def test_a_with_block_raises_for_what_is_not_final_and_the_client_starts_afresh(self) -> None:
        with self.assertRaises(diseq.WaitTimeoutError) as caught, Client(self.node.url, busy_timeout=0) as client:
            client.send_many([A, B])
        self.assertEqual((caught.exception.ids, caught.exception.may_become_final), ([B.id], True))
        with client:
            client.send(C)
        self.assertEqual(self.node.stored, [b'a', b'b', b'c'])

    def test_the_exception_of_the_block_takes_precedence(self) -> None:
        client = Client(self.node.url, busy_timeout=0)
        with self.assertLogs('diseq', 'WARNING') as logs, self.assertRaises(KeyError), client:
            client.send(B)
            raise KeyError
        self.assertIn(B.id, logs.output[0])

    def test_ctrl_c_does_not_wait_for_a_halted_chain(self) -> None:
        client, started_at = Client(self.node.url, busy_timeout=3_600), time.monotonic()
        with self.assertLogs('diseq', 'WARNING') as logs, self.assertRaises(KeyboardInterrupt), client:
            client.send(B)
            raise KeyboardInterrupt
        self.assertIn(B.id, logs.output[0])
        self.assertLess(time.monotonic() - started_at, PATIENCE_SECONDS)

    def test_a_later_event_loop_waits_for_the_messages_of_an_earlier_one(self) -> None:
        client = AsyncClient(self.node.url, busy_timeout=0)
        asyncio.run(client.send(B))
        with self.assertRaises(diseq.WaitTimeoutError) as caught:
            asyncio.run(client.close())
        self.assertEqual(caught.exception.ids, [B.id])


class ValidatorSets(unittest.TestCase):
    serve = test_http.Http.serve

    def test_a_tip_that_later_validators_have_signed_needs_the_links_to_their_set(self) -> None:
        vectors = json.loads((Path(__file__).parents[2] / 'test/vectors/set-proofs.json').read_bytes())
        *links, tip = vectors['sets']['links']
        responses = {
            'status': {'finalHeight': height_of_link(tip)},
            'headers': {'headers': [tip['header']], 'finalization': tip['finalization']},
            'messages': {'ids': [A.id]},
        }

        def respond(request: BaseHTTPRequestHandler) -> test_http.Response:
            body = responses.get(request.path.removeprefix('/v1/').partition('?')[0])
            return (200, {}, body) if body else (404, {}, {'type': 'urn:diseq:problem:not-found'})

        def send() -> diseq.Sent:
            return asyncio.run(AsyncClient(url, trust=diseq.Trust(vectors['genesis'])).send(A))

        url = self.serve(respond)
        self.assertRaisesRegex(diseq.VerificationError, 'other-validators', send)
        for incomplete in links[:1], links[1:]:
            responses['validators/sets'] = {'links': incomplete}
            self.assertRaisesRegex(diseq.VerificationError, 'other-validators', send)
        responses['validators/sets'] = {'links': links}
        self.assertEqual(send().id, A.id)


class Multiproofs(unittest.TestCase):
    def test_every_selection_of_a_small_tree_holds_and_no_changed_one_does(self) -> None:
        for size in range(1, 8):
            ids = [hashlib.sha256(bytes([each])).digest() for each in range(size)]
            root = tree_root(ids)
            for mask in range(1, 2**size):
                indexes = [at for at in range(size) if mask >> at & 1]
                leaves, path = [(at, ids[at].hex()) for at in indexes], path_of(ids, indexes)
                self.assertEqual(root_of(leaves[::-1], size, path), root)
                (index, first), *others = leaves
                for changed, changed_path in [
                    (leaves, [*path, root]),
                    ([(index, root.hex()), *others], path),
                    ([(index + 1, first), *others], path),
                    ([(index - 8, first), *others], path),
                    ([(index, '0' * 64), *leaves], path),
                    (others, path),
                    *[(leaves, path[1:])] * bool(path),
                ]:
                    self.assertNotEqual(root_of(changed, size, changed_path), root)


def path_of(ids: list[bytes], known: list[int]) -> list[bytes]:
    level, path = [leaf_hash(each) for each in ids], []
    while len(level) > 1:
        path += [level[at ^ 1] for at in known if at ^ 1 < len(level) and at ^ 1 not in known]
        level, known = levels_up(level), sorted({at // 2 for at in known})
    return path
