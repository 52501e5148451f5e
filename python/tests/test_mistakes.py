"""What `send` and `sign` do with a message that is not what its sender means, and what their errors say."""

import asyncio
import base64
import json
import unittest
from dataclasses import replace
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import test_http
from fake_node import FakeNode
from test_offline import VECTORS

from diseq import AsyncClient, Client, Message, NotSequencedError, RefusedError, Sender, Trust, _mistakes

TRUST = Trust(VECTORS['genesis'])
SIGNED = Sender().sign(Message('delivered', 'log', expires_at=9), TRUST)
NAMESPACES = json.loads((Path(__file__).parents[2] / 'test/vectors/blob-namespaces.json').read_text())


class Warnings(unittest.TestCase):
    def setUp(self) -> None:
        self.client = Client(FakeNode(self).url)
        self.addCleanup(self.client.close)

    def assert_warns_once(self, message: Message, pattern: str) -> None:
        for send in self.client.send_many, self.client.send_group, lambda messages: self.client.send(messages[0]):
            _mistakes._warned.clear()
            with self.assertLogs('diseq') as logs:
                send([message])
                send([message])
            self.assertEqual(len(logs.output), 1)
            self.assertRegex(logs.output[0], pattern)

    def test_a_signed_message_that_was_stored_wrongly_gets_a_warning(self) -> None:
        for text in base64.b64encode(SIGNED.data).decode(), SIGNED.data.hex(), f'\\x{SIGNED.data.hex().upper()}':
            self.assert_warns_once(Message(text, 'log'), 'encoded as text')
        self.assert_warns_once(replace(SIGNED, expires_at=None), 'lost its expires_at')

    def test_a_celestia_namespace_in_another_spelling_gets_a_warning(self) -> None:
        for name in NAMESPACES['misspelled']:
            self.assert_warns_once(Message('a', name), f'write it as {NAMESPACES["right"]}$')

    def test_other_messages_get_none(self) -> None:
        _mistakes._warned.clear()
        with self.assertNoLogs('diseq'):
            _mistakes.checked(SIGNED)
            self.client.send_many(Message('Dm', name) for name in [NAMESPACES['right'], *NAMESPACES['others']])

    def test_signing_with_an_expiry_and_no_nonce_gets_a_warning(self) -> None:
        url, sender, message = FakeNode(self).url, Sender(), Message('add 1', 'stock', expires_at=9)
        for sign in (
            Client(url, trust=TRUST).sign,
            lambda *arguments: asyncio.run(AsyncClient(url, trust=TRUST).sign(*arguments)),
        ):
            _mistakes._warned.clear()
            with self.assertNoLogs('diseq'):
                sign(replace(message, timestamp=1), sender)
            with self.assertLogs('diseq') as logs:
                self.assertEqual(sign(message, sender), sign(message, sender))
            self.assertEqual(len(logs.output), 1)
            self.assertIn('equal ones count once', logs.output[0])

    def test_a_sealed_message_is_not_signed(self) -> None:
        sealed = b'\x0ediseq/1/sealed' + bytes(200)
        for data in sealed, SIGNED.data[:111] + sealed:
            with self.assertRaisesRegex(ValueError, 'sealed already'):
                Sender().sign(replace(SIGNED, data=data), TRUST)


class Errors(unittest.TestCase):
    serve = test_http.Http.serve

    def test_an_error_has_the_code_of_the_node_and_the_index_in_its_call(self) -> None:
        messages = [Message('a'), Message('b'), Message('c', expires_at=1), Message('d')]

        def respond(request: BaseHTTPRequestHandler) -> test_http.Response:
            if request.command == 'GET':
                return 200, {}, {'finalHeight': 1}
            if 'states' in request.path:
                states = {each.id: 'expired' if each.expires_at else 'pending' for each in messages}
                return 200, {}, {'messages': [{'id': each, 'state': states[each]} for each in request.body['ids']]}
            for index, each in enumerate(request.body):
                if 'expiresAt' in each:
                    return 422, {}, {'type': 'urn:diseq:problem:expired', 'index': index}
            return 202, {}, {'ids': [Message(base64.b64decode(each['data'])).id for each in request.body]}

        with Client(self.serve(respond)) as client:
            for call, kind in (
                (client.send_many, RefusedError),
                (client.send_group, RefusedError),
                (client.wait_many, NotSequencedError),
            ):
                with self.subTest(call.__name__), self.assertRaises(kind) as caught:
                    call(messages)
                self.assertEqual((caught.exception.code, caught.exception.index), ('expired', 2))
            for awaited, may_become_final in (messages, True), (messages[2:3] * 2, False):
                with self.assertRaises(NotSequencedError) as failed:
                    client.wait_many(awaited)
                self.assertIs(failed.exception.may_become_final, may_become_final)
