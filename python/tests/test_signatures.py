"""The checks of a page's signatures, which several threads share."""

import json
import random
import unittest
from itertools import count
from pathlib import Path
from unittest import mock

from diseq import Trust
from diseq._verifier import ed25519
from diseq._verifier.cores import map_on_cores
from diseq._verifier.encodings import decode_message
from diseq._verifier.namespace_proofs import Entry
from diseq._verifier.senders import STEP_MESSAGES, judge_sender, judge_senders

VECTORS = json.loads((Path(__file__).parents[2] / 'test/vectors/signed-messages.json').read_bytes())


class Signatures(unittest.TestCase):
    def test_every_point_of_small_order_is_a_weak_key(self) -> None:
        # L times any point has small order, and the curve has eight such points.
        points = filter(None, (ed25519.point_decode(y.to_bytes(32, 'little')) for y in count(2)))
        small: set[bytes] = set()
        while len(small) < 8:
            small.add(ed25519.point_encode(ed25519.point_mul(ed25519.L, next(points))))
        self.assertEqual({int.from_bytes(key, 'little') % 2**255 for key in small}, ed25519.SMALL_ORDER_YS)
        self.assertTrue(all(map(ed25519.is_weak_key, small)))
        self.assertFalse(ed25519.is_weak_key((ed25519.P - 2).to_bytes(32, 'little')))
        self.assertTrue(ed25519.is_weak_key(ed25519.P.to_bytes(32, 'little')))

    @mock.patch('os.process_cpu_count', lambda: 4)
    def test_each_message_of_a_long_page_gets_its_own_verdict(self) -> None:
        trust = Trust(VECTORS['genesis'])._genesis
        cases = [each for each in VECTORS['vectors'] if each['result'].get('reason') != 'bad-message']
        page = []
        for index, case in enumerate(random.Random(1).choices(cases, k=3 * STEP_MESSAGES + 1)):
            encoded = bytes.fromhex(case['message'])
            page.append((case['height'], Entry(index, encoded, decode_message(encoded, trust.message_bytes))))
        expected = [judge_sender(trust, None, entry.encoded, height) for height, entry in page]
        self.assertLessEqual({None, 'bad-signature', 'not-signed'}, {each.get('reason') for each in expected})
        self.assertEqual(list(judge_senders(trust, page)), expected)

    @mock.patch('os.process_cpu_count', lambda: 2)
    def test_the_caller_does_the_work_of_a_thread_that_stops_or_cannot_start(self) -> None:
        stops = [SystemExit()]

        def work(item: int) -> int:
            if stops:
                raise stops.pop()
            return -item

        with mock.patch('_thread.start_new_thread', lambda run, _: self.assertRaises(SystemExit, run)):
            self.assertEqual(map_on_cores(work, [1, 2, 3]), [-1, -2, -3])
        with mock.patch('_thread.start_new_thread', side_effect=RuntimeError):
            self.assertEqual(map_on_cores(work, [1, 2, 3]), [-1, -2, -3])
