"""What `send` and `sign` do with a message that is not what its sender means, and what their errors say."""

import asyncio
import base64
import itertools
import json
import unittest
from dataclasses import replace
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any
from unittest import mock

import test_http
from fake_node import FakeNode
from test_offline import VECTORS

from diseq import (
    AsyncClient,
    Client,
    Message,
    OutcomeUnknownError,
    RefusedError,
    Sender,
    Trust,
    WaitTimeoutError,
)
from diseq._sending import mistakes

TRUST = Trust(VECTORS['genesis'])
SIGNED = Sender().sign(Message('delivered', 'log', 1, 9), TRUST)
NAMESPACES = json.loads((Path(__file__).parents[2] / 'test/vectors/blob-namespaces.json').read_text())


class Mistakes(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode(self)
        self.client = Client(self.node.url)
        self.addCleanup(self.client.close)

    def assert_refused(self, client: Client, message: Message, pattern: str) -> None:
        for send in client.send_many, client.send_group, lambda messages: client.send(messages[0]):
            self.assertRaisesRegex(ValueError, pattern, send, [message])
        self.assertEqual(self.node.stored, [])

    def test_a_signed_message_that_was_stored_wrongly_is_refused(self) -> None:
        for text in base64.b64encode(SIGNED.data).decode(), SIGNED.data.hex(), f'\\x{SIGNED.data.hex().upper()}':
            self.assert_refused(self.client, Message(text, 'log'), 'encoded as text')
        self.assert_refused(self.client, replace(SIGNED, expires_at=None), 'lost its expires_at')

    def test_an_edited_signed_message_is_refused_with_or_without_the_genesis_file(self) -> None:
        def respond(handler: Any, status: int, body: object) -> None:
            plain(handler, status, body, {'diseq-genesis-hash': TRUST.genesis_hash})

        plain = self.node.RequestHandlerClass.respond
        edits = {'namespace': 'other'}, {'timestamp': 2}, {'data': SIGNED.data + b'!'}, {'data': SIGNED.data[:50]}
        with mock.patch('fake_node._Handler.respond', respond):
            for edit, trust in itertools.product(edits, [TRUST, None]):
                self.assert_refused(Client(self.node.url, trust=trust), replace(SIGNED, **edit), 'has changed since')
            self.client.send(Message.from_text(SIGNED.to_text()))
        self.assertEqual(self.node.stored, [SIGNED.data])

    def test_a_celestia_namespace_in_another_spelling_is_refused(self) -> None:
        for name in NAMESPACES['misspelled']:
            self.assert_refused(self.client, Message('a', name), f'write it as {NAMESPACES["right"]}$')

    def test_one_that_may_be_an_ordinary_name_gets_one_warning(self) -> None:
        with mock.patch.object(mistakes, '_has_warned', False), self.assertLogs('diseq') as logs:
            self.client.send_many(Message(text, NAMESPACES['ambiguous']) for text in 'ab')
        [warning] = logs.output
        self.assertRegex(warning, f'write it as {NAMESPACES["right"]}$')

    def test_other_namespaces_get_none(self) -> None:
        with mock.patch.object(mistakes, '_has_warned', False), self.assertNoLogs('diseq'):
            self.client.send_many(Message('Dm', name) for name in [NAMESPACES['right'], *NAMESPACES['others']])

    def test_signing_with_an_expiry_needs_a_timestamp(self) -> None:
        url, sender, message = self.node.url, Sender(), Message('add 1', 'stock', expires_at=9)
        for sign in (
            Client(url, trust=TRUST).sign,
            lambda *arguments: asyncio.run(AsyncClient(url, trust=TRUST).sign(*arguments)),
            lambda unsigned, key: key.sign(unsigned, TRUST),
        ):
            self.assertEqual(sign(replace(message, timestamp=1), sender).timestamp, 1)
            self.assertRaisesRegex(ValueError, 'timestamp: .* count once', sign, message, sender)

    def test_a_signed_message_is_not_signed_again(self) -> None:
        self.assertRaisesRegex(ValueError, 'signed already', Client(self.node.url, trust=TRUST).sign, SIGNED, Sender())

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

        with (
            self.assertRaises(WaitTimeoutError),
            mock.patch('diseq._sending.sending._MIN_CLOSE_SECONDS', 0),
            Client(self.serve(respond), busy_timeout=0) as client,
        ):
            for call, kind in (
                (client.send_many, RefusedError),
                (client.send_group, RefusedError),
                (client.wait_many, OutcomeUnknownError),
            ):
                with self.subTest(call.__name__), self.assertRaises(kind) as caught:
                    call(messages)
                self.assertEqual((caught.exception.code, caught.exception.index), ('expired', 2))
            for awaited in messages, messages[2:3] * 2:
                with self.assertRaises(OutcomeUnknownError) as failed:
                    client.wait_many(awaited)
                self.assertEqual((failed.exception.may_become_final, failed.exception.ids), (True, [messages[2].id]))
