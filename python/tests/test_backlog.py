"""A failover after the client has evicted messages from its log (docs/protocol.md, rule O5)."""

import time
import unittest
from collections.abc import Iterator
from unittest import mock

from fake_node import PATIENCE_SECONDS, FakeNode

from diseq import Client, Message

EARLIER, EVICTED, LOGGED, LATER = (Message(bytes([each]) * 1_000) for each in range(4))


@mock.patch('diseq._order._MAX_LOG_BYTES', 2_000)
class Backlog(unittest.TestCase):
    def setUp(self) -> None:
        self.first, self.second = FakeNode(self), FakeNode(self)
        self.client = Client([self.first.url, self.second.url])
        self.addCleanup(self.client.close)

    def fail_over(self, *, is_awaited: bool = False) -> None:
        sent = self.client.send_many([EARLIER, EVICTED, LOGGED])
        if is_awaited:
            self.client.wait(sent[1])
        self.first.quota_bytes = 0
        self.client.send(LATER)
        self.assertEqual(self.second.stored, [LOGGED.data, LATER.data])

    def test_the_last_evicted_message_is_reported_if_the_next_node_does_not_know_it(self) -> None:
        with self.assertLogs('diseq', 'WARNING') as logs:
            self.fail_over()
        [warning] = logs.output
        self.assertRegex(warning, f'{self.second.url} does not know .*: {EVICTED.id}$')

    def test_a_slow_source_does_not_hold_the_report_back(self) -> None:
        def source() -> Iterator[Message]:
            deadline = time.monotonic() + PATIENCE_SECONDS
            while not logs.output:
                self.assertLess(time.monotonic(), deadline)
                yield Message(b'a')
                time.sleep(0.01)

        self.client.send_many([EARLIER, EVICTED, LOGGED])
        self.first.quota_bytes = 0
        with self.assertLogs('diseq', 'WARNING') as logs:
            self.client.send_many(source())
        self.assertIn(EVICTED.id, logs.output[0])

    def test_it_is_not_if_that_node_knows_it(self) -> None:
        self.second.final.add(EVICTED.id)
        with self.assertNoLogs('diseq', 'WARNING'):
            self.fail_over()

    def test_nor_if_the_client_has_seen_it_become_final(self) -> None:
        with self.assertNoLogs('diseq', 'WARNING'):
            self.fail_over(is_awaited=True)
