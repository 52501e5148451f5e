"""The latest block among several nodes (N7), in virtual time, and behind a load balancer."""

import asyncio
import itertools
import json
import re
import selectors
import unittest
from typing import Any
from unittest import mock

from fake_node import FakeNode
from test_offline import VECTORS

import diseq
from diseq._verifier import latest
from diseq._verifier.node import Node, Report


class VirtualClock(selectors.SelectSelector):
    """Skips the time for which its event loop would sleep."""

    seconds = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        assert timeout is not None, 'nothing is left to wait for'
        self.seconds += timeout
        return []


def node_at(height: int, delay: float) -> mock.Mock:
    async def report(_trust: object) -> Report:
        await asyncio.sleep(delay)
        return Report(**dict.fromkeys(Report._fields))._replace(node=node, height=height)

    node = mock.Mock(
        url='http://node', paused_until=0, report=report, proven_height=mock.AsyncMock(return_value=height)
    )
    return node


class Latest(unittest.TestCase):
    def test_a_node_has_one_second_to_report_more_than_a_stale_one(self) -> None:
        clock, anchor = VirtualClock(), mock.Mock(checkpoint={'height': 1})
        loop = asyncio.SelectorEventLoop(clock)
        self.addCleanup(loop.close)
        with mock.patch.object(loop, 'time', lambda: clock.seconds), mock.patch.object(latest, 'monotonic', loop.time):
            for delay, height in [(0.9, 5), (1.1, 2)]:
                nodes, known = [node_at(2, 0), node_at(5, delay)], mock.Mock(height=1)
                self.assertEqual(loop.run_until_complete(latest.highest_above(nodes, anchor, 'log')), height)
                self.assertEqual(
                    loop.run_until_complete(latest.latest_height(nodes, anchor, 'log', known, mock.Mock())), height
                )

    def test_a_slow_node_of_a_halted_chain_is_asked_once_and_counts(self) -> None:
        async def get(*_arguments: object) -> dict[str, object]:
            await asyncio.sleep(0.3)
            return {'finalHeight': 5, 'isReady': False}

        clock, slow = VirtualClock(), Node('http://slow')
        loop = asyncio.SelectorEventLoop(clock)
        self.addCleanup(loop.close)
        slow.has_changed = True
        with (
            mock.patch.object(loop, 'time', lambda: clock.seconds),
            mock.patch.object(latest, 'monotonic', loop.time),
            mock.patch('diseq._verifier.node.monotonic', loop.time),
            mock.patch.object(slow, 'get', get),
        ):
            reports, _ = loop.run_until_complete(latest.survey([node_at(2, 0), slow], mock.Mock()))
        self.assertEqual(([each.height for each in reports], clock.seconds), ([2, 5], 0.3))


class Balancer(unittest.TestCase):
    def test_signing_counts_from_the_chain_s_height_while_a_node_behind_the_address_catches_up(self) -> None:
        def respond(handler: Any) -> None:
            height, code = next(turns), 200
            body: dict[str, object] = {'finalHeight': height, 'isReady': height == 9_000}
            if asked := re.search(r'from=(\d+)', handler.path):
                body = {'type': 'diseq/1/header-chain', 'to': int(asked[1])}
                if int(asked[1]) > height:
                    body, code = {'type': 'urn:diseq:problem:not-found'}, 404
            handler.respond(code, body, {'diseq-node': str(height), 'diseq-genesis-hash': trust.genesis_hash})

        node, trust = FakeNode(self), diseq.Trust(VECTORS['genesis'])
        with (
            mock.patch('fake_node._Handler.do_GET', respond),
            mock.patch('diseq._proofs.proofs.verify', lambda _, text: json.loads(text)),
        ):
            for heights in [9_000, 3], [3, 9_000], [3, 9_000, 9_000], [9_000, 3, 0], [0, 0, 9_000]:
                turns = itertools.cycle(heights)
                with self.subTest(heights), diseq.Client(node.url, trust=trust) as client:
                    self.assertEqual(client.sign(diseq.Message(b'a'), diseq.Sender()).expires_at, 9_000 + 4_096)
