"""Messages that are given as `json`. test/unit/client/connect/json-messages.test.ts checks the same vectors."""

import json
import math
import unittest
from dataclasses import replace
from datetime import date
from decimal import Decimal
from pathlib import Path

from diseq import AsyncClient, Client, Message, Sender

VECTORS = json.loads((Path(__file__).parents[2] / 'test/vectors/written-json.json').read_bytes())


class JsonMessages(unittest.TestCase):
    def test_json_has_the_bytes_of_the_vectors(self) -> None:
        for each in VECTORS['values']:
            self.assertEqual(Message(json=json.loads(each['value'])).data.decode(), each['data'])
        self.assertEqual(replace(Message(json=(1, 2), namespace='a'), timestamp=3), Message('[1,2]', 'a', 3))

    def test_json_that_would_not_arrive_unchanged_is_refused_with_its_path(self) -> None:
        for text in VECTORS['refused']:
            self.assertRaisesRegex(ValueError, '^json', Message, json=json.loads(text))
        for value in math.nan, 10**400, b'a', {1}, {1: 2}, Decimal(1), date.min:
            with self.assertRaisesRegex((TypeError, ValueError), r'^json\.legs\[1\]: .*; '):
                Message(json={'legs': [0, value]})

    def test_a_mistaken_message_names_the_remedy(self) -> None:
        self.assertRaisesRegex(TypeError, 'pass json=', Message, {'px': 1})
        self.assertRaisesRegex(TypeError, 'either data or json', Message, 'a', json=1)
        self.assertRaisesRegex(TypeError, 'either data or json', Message, namespace='a')
        signing = AsyncClient('http://127.0.0.1:1').sign(Message('a'), Sender())
        self.addCleanup(signing.close)
        self.assertRaisesRegex(TypeError, 'await .* sign', Client('http://127.0.0.1:1').send, signing)
