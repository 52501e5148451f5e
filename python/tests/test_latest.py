"""The latest block among several nodes (N7), in virtual time."""

import asyncio
import selectors
import unittest
from unittest import mock

from diseq._verifier import latest
from diseq._verifier.node import Report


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
