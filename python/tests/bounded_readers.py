"""Where a consumer ends, and whose messages it accepts. test/full/cpu/python-consumer.test.ts serves their chain."""

import os
import tempfile
import unittest
from datetime import UTC, datetime
from pathlib import Path
from unittest import mock

import diseq

SERVER, SENDERS, TRUST = os.environ['SERVER'], os.environ['SENDERS'], diseq.Trust(os.environ['GENESIS'])


def client_of(node: str) -> diseq.Client:
    return diseq.Client(SERVER + node, trust=TRUST)


ITEMS = list(client_of('good').consume('log', last=7))
ENTRIES = [each for each in ITEMS if isinstance(each, diseq.Entry)]


class BoundedReaders(unittest.TestCase):
    def test_a_period_has_exactly_the_messages_before_its_end(self) -> None:
        times = sorted({each.time for each in ENTRIES})
        for since, until in [(0, times[0]), (0, times[1]), (0, times[1] + 1), (times[1], times[2] + 1)]:
            items = client_of('good').consume('log', since=since, until=until)
            self.assertEqual(
                [each.id for each in items if isinstance(each, diseq.Entry)],
                [each.id for each in ENTRIES if since <= each.time < until],
            )

    def test_a_period_without_a_later_block_fails(self) -> None:
        client = client_of('good')
        with self.assertRaisesRegex(diseq.Error, 'proven up to block 7 .*emptyBlockIntervalMs'):
            next(client.consume('log', until=datetime(2200, 1, 1, tzinfo=UTC)))
        with self.assertRaisesRegex(ValueError, 'either'):
            client.consume('log', until=ENTRIES[0].time, last=3)

    def test_a_block_that_is_dated_in_the_future_ends_no_period(self) -> None:
        until = ENTRIES[-1].time
        with mock.patch('diseq._verifier.periods.now_ms', return_value=until - 60_000):
            self.assertTrue(list(client_of('good').consume('log', until=until)))
        with mock.patch('diseq._verifier.periods.now_ms', return_value=until - 60_001):
            items = client_of('good').consume('log', until=until)
            self.assertRaisesRegex(diseq.Error, 'cannot prove the end of the period', list, items)

    @mock.patch('diseq._verifier.consumer.Consumer.last_before_until', mock.AsyncMock(return_value=7))
    def test_a_period_fails_if_a_rollback_has_given_its_heights_to_later_blocks(self) -> None:
        items = client_of('good').consume('log', until=ENTRIES[-1].time)
        self.assertRaisesRegex(diseq.Error, 'no longer before the end of the period', list, items)

    def test_an_edit_of_the_senders_applies_to_the_next_page_and_an_invalid_one_stops_the_consumer(self) -> None:
        def accepted_after(edited: str) -> list[int]:
            with tempfile.TemporaryDirectory() as folder:
                path, heights = Path(folder, 'senders'), []
                path.write_text(SENDERS)
                for item in client_of('good').consume('log', senders=path, last=7):
                    path.write_text(edited)
                    heights += [item.height] if isinstance(item, diseq.Entry) else []
                return heights

        self.assertEqual(accepted_after(SENDERS), [1, 3])
        self.assertEqual(accepted_after(SENDERS.replace('to=3', 'to=1')), [1])
        self.assertRaisesRegex(ValueError, 'senders', accepted_after, '')

    @mock.patch('diseq._verifier.latest.LAG_SECONDS', 0)
    def test_the_latest_block_is_never_below_a_message_that_the_client_knows_to_be_final(self) -> None:
        client = client_of('balanced')
        self.assertEqual(list(client.consume('log', last='latest'))[-1].height, 2)
        client.proof(ENTRIES[-1].id)
        for items in client.consume('log', last='latest'), client.consume('log', first='latest', last='latest'):
            self.assertRaisesRegex(diseq.Error, 'last write is at block 5', list, items)


if __name__ == '__main__':
    unittest.main()
