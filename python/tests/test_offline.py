"""Messages, keys, proofs and arguments, without a network."""

import base64
import inspect
import json
import pickle
import re
import tempfile
import unittest
from argparse import ArgumentTypeError
from dataclasses import replace
from datetime import date, datetime
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

import diseq
from diseq import Client, Message, Sender, Trust
from diseq._items import item_of
from diseq._messages import MAX_REQUEST_BYTES, encode, in_requests, request_body_of
from diseq._verifier.options import time_option
from diseq._verifier.periods import time_of
from diseq._verifier.tokens import read_tokens

VECTORS = json.loads((Path(__file__).parents[2] / 'test/vectors/signed-messages.json').read_bytes())
SEED = bytes([7] * 32)
KEY = Ed25519PrivateKey.from_private_bytes(SEED)
URLS = ['http://127.0.0.1:1', 'http://127.0.0.1:2']


class Offline(unittest.TestCase):
    def file(self, content: bytes) -> Path:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        path = Path(folder.name, 'a file')
        path.write_bytes(content)
        return path

    def test_signing_gives_the_bytes_of_the_vectors(self) -> None:
        for vector, namespace in zip(VECTORS['vectors'], ['orders', None], strict=False):
            signed = Sender(KEY).sign(Message(b'sell 500 at 120', namespace, 5, 10_000), Trust(VECTORS['genesis']))
            self.assertEqual(encode(signed).hex(), vector['message'])
            self.assertEqual(Sender(KEY).public_key, vector['result']['sender'])

    def test_a_genesis_file_may_have_come_by_email_or_chat(self) -> None:
        genesis = VECTORS['genesis']
        text = json.dumps(json.loads(genesis) if isinstance(genesis, str) else genesis, indent=2)
        for form in [
            f'Here it is:\n```json\n{text}\n```\nAnna',
            text.replace(' ', '\xa0'),
            re.sub('"(.*?)"', '\u201c\\1\u201d', text),
            re.sub('(?m)^', '> ', re.sub('([0-9a-f]{40})', '\\1\r\n', text)),
        ]:
            for source in (form, form.encode(), self.file(form.encode())):
                self.assertEqual(Trust(source).genesis_hash, Trust(text).genesis_hash)
        for form in [f'```\n{text[:-9]}\n```', f'{text}\n{text}']:
            self.assertRaises(ValueError, Trust, form)

    def test_a_key_loads_from_every_format(self) -> None:
        pem = KEY.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        jwk = {'kty': 'OKP', 'crv': 'Ed25519', 'd': base64.urlsafe_b64encode(SEED).decode().rstrip('=')}
        for content in [
            pem,
            pem.decode().replace('\n', '\r\n').encode('utf-16'),
            KEY.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()),
            KEY.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()),
            json.dumps(jwk).encode(),
        ]:
            self.assertEqual(Sender.load(self.file(content)).public_key, Sender(KEY).public_key)
        other = ec.generate_private_key(ec.SECP256R1()).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        for content in [b'', b'[]', b'{}', b'\xff\x00\x01', other]:
            with self.assertRaisesRegex(ValueError, 'a file: expected an unencrypted Ed25519 secret key'):
                Sender.load(self.file(content))

    def test_a_genesis_is_a_path_or_text_or_parsed(self) -> None:
        text = json.dumps(VECTORS['genesis'], indent=2)
        path = self.file(text.encode('utf-16'))
        sources = [VECTORS['genesis'], text, text.encode('utf-8-sig'), path, str(path)]
        self.assertEqual(len({Trust(each).genesis_hash for each in sources}), 1)

    def test_an_invalid_proof_names_its_check(self) -> None:
        with self.assertRaises(diseq.VerificationError) as caught:
            Trust(VECTORS['genesis']).verify({'type': 'other'})
        # Process pools pickle errors.
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).code, 'other-type')

    def test_the_package_has_the_license_of_the_project(self) -> None:
        folder = Path(__file__).parents[1]
        self.assertEqual((folder / 'LICENSE').read_text(), (folder.parent / 'LICENSE').read_text())

    def test_both_clients_take_the_same_arguments(self) -> None:
        def methods_of(kind: type) -> dict[str, object]:
            found = inspect.getmembers(kind, inspect.isfunction)
            return {
                name: [(each.name, each.kind, each.default) for each in inspect.signature(method).parameters.values()]
                for name, method in found
                if name == '__init__' or not name.startswith('_')
            }

        self.assertEqual(methods_of(Client), methods_of(diseq.AsyncClient))

    def test_a_message_copies_its_buffer(self) -> None:
        buffer = bytearray(b'a')
        message = Message(buffer)
        buffer[0] = 0
        self.assertEqual(message, Message(b'a'))

    def test_text_is_utf_8_in_both_directions(self) -> None:
        text = '\ufeffgrüße 😀\r\n'
        message = Message(text, 'log')
        self.assertEqual((message, message.id), (same := Message(text.encode(), 'log'), same.id))
        self.assertEqual(replace(message, data='a').data, b'a')
        fields = {'number': 1, 'height': 2, 'index': 0, 'time': 3, 'id': '', 'namespace': 'log', 'timestamp': 0}
        item = {'kind': 'message', **fields, 'cursor': {}, 'data': b'a\xff'}
        self.assertEqual([item_of(item).text, item_of({**item, 'content': message.data}).text], ['a\ufffd', text])

    def test_a_date_starts_at_midnight_in_utc(self) -> None:
        self.assertEqual([time_of(date(2030, 1, 31)), time_option(' 2030-01-31')], [1_896_048_000_000] * 2)

    def test_bounds_are_parsed_as_the_node_parses_them(self) -> None:
        bounds = json.loads((Path(__file__).parents[2] / 'test/data/period-bounds.json').read_text('utf-8'))
        for text, ms in bounds['accepted'].items():
            self.assertEqual([time_option(text), time_of(ms)], [ms, ms], text)
        for text, cause in bounds['refused'].items():
            with self.assertRaisesRegex(ArgumentTypeError, cause, msg=text):
                time_option(text)

    def test_a_token_may_be_written_as_a_variable(self) -> None:
        for line in 'DISEQ_TOKEN=a=', 'export DISEQ_TOKEN="a="\r', " DISEQ_TOKEN='a=' # Acme":
            self.assertEqual(read_tokens(line), {None: 'a='})

    def test_requests_stay_within_both_limits(self) -> None:
        self.assertEqual([len(each) for each in in_requests([Message(b'')] * 10_001)], [10_000, 1])
        for namespace in ['"' * 64, '\0' * 64, 'é' * 32, '😀' * 16]:
            request = next(in_requests([Message(b'a', namespace, 2**32 - 1, 2**53 - 1)] * 10_000))
            self.assertLessEqual(len(request_body_of(request)), MAX_REQUEST_BYTES)

    def test_a_request_and_the_text_of_a_message_are_json_with_its_fields(self) -> None:
        self.assertEqual(request_body_of([Message(b''), Message(b'a')]), b'[{"data":""},{"data":"YQ=="}]')
        for namespace in ['a', '"},{\\', '\0\n\x7f', 'é\u2028😀']:
            message = Message(b'\xff\xfe', namespace, 2**32 - 1, 0)
            fields = {'data': '//4=', 'namespace': namespace, 'timestamp': 2**32 - 1, 'expiresAt': 0}
            self.assertEqual(json.loads(request_body_of([message])), [fields])
            text = json.dumps({'id': message.id, **fields}, separators=(',', ':'), ensure_ascii=False)
            self.assertEqual(message.to_text(), text)

    def test_invalid_arguments_get_one_sentence_without_secrets(self) -> None:
        trust = Trust(VECTORS['genesis'])
        client = Client(URLS, trust=trust)
        cases = {
            'data: expected str or bytes, got int': lambda: Message(1),
            'data: the text has a lone surrogate at index 1': lambda: Message('a\ud800'),
            'namespace: expected 1 to 64 bytes of UTF-8, got 0': lambda: Message(b'', ''),
            'namespace: expected 1 to 64 bytes of UTF-8, got 66': lambda: Message(b'', 'é' * 33),
            'timestamp: expected an integer from 0 to 2': lambda: Message(b'', timestamp=2**32),
            'timestamp: expected int, got float': lambda: Message(b'', timestamp=1.5),
            'expires_at: a signed message needs a height': lambda: Sender().sign(Message(b''), trust),
            'expected an Ed25519PrivateKey, got str': lambda: Sender('secret'),
            'not a valid genesis file': lambda: Trust({}),
            'checkpoint: field "type" is missing': lambda: Trust(VECTORS['genesis'], {}),
            'nodes: expected at least one URL': lambda: Client([]),
            'node: expected a URL such as': lambda: Client('anna:secret@localhost:8080'),
            '^expected a URL such as': lambda: Client('http://anna:secret@localhost:port'),
            'each token needs a line "URL TOKEN"': lambda: Client(URLS, token='secret'),
            'with several nodes': lambda: Client(URLS, token_file=self.file(b'secret')),
            'expected one token, or a password': lambda: Client(URLS[0], token='secret\nx'),
            'a file: it contains no token': lambda: Client(URLS, token_file=self.file(b'# none\n')),
            'line 2: expected a URL': lambda: Client(URLS, token_file=self.file(b'\nsecret http://a')),
            'a second token for the same node': lambda: Client(URLS[0], token_file=self.file(b'secret\nsecret2')),
            'a file: line 1: expected a token, not': lambda: Client(URLS, token_file=self.file(b'DISEQ_NODE=secret')),
            'pass only one of': lambda: Client(URLS[0], token='secret', token_file='a'),
            'trust: expected diseq.Trust': lambda: Client(URLS, trust='genesis.json'),
            'consume needs the genesis file': lambda: Client(URLS).consume('a'),
            "cursor: expected an item's cursor, got str": lambda: client.consume('a', cursor='{}'),
            'first and last: expected block heights': lambda: client.consume('a', last='last'),
            "block heights, or 'latest'": lambda: client.consume('a', last=-1),
            'since: expected a time with a time zone': lambda: client.consume('a', since=datetime(2030, 1, 31)),
            'Unix epoch; this looks like seconds': lambda: client.consume('a', since=1_896_091_200),
            'expected a diseq.Message, got bytes': lambda: client.send(b'a'),
            'expected a message id of 64 hex digits': lambda: client.wait('ab'),
            'timeout: expected a number': lambda: client.send(Message(b''), timeout=-1),
            'path: expected a route that starts with /v1/': lambda: client.get('status'),
        }
        for sentence, call in cases.items():
            with self.subTest(sentence):
                with self.assertRaisesRegex((TypeError, ValueError), sentence) as caught:
                    call()
                self.assertNotIn('secret', str(caught.exception))

    def test_items_are_constructed_matched_and_compared_by_their_released_fields(self) -> None:
        position = {'number': 1, 'height': 2, 'index': 3, 'namespace': 'log', 'cursor': {}}
        skipped = item_of({'kind': 'skipped', **position, 'reason': 'unlisted', 'id': 'ab', 'sender': 'cd'})
        progress = item_of({'kind': 'progress', 'height': 2, 'time': 5, 'lag': 7, 'cursor': {}})
        self.assertEqual((skipped.id, skipped.sender, progress.lag), ('ab', 'cd', 7))
        self.assertEqual((skipped, progress), (diseq.Skipped(1, 2, 3, 'unlisted', {}), diseq.Progress(2, 5, {})))
        self.assertEqual(diseq.Skipped.__match_args__, ('number', 'height', 'index', 'reason', 'cursor'))
        self.assertEqual(diseq.Progress.__match_args__, ('height', 'time', 'cursor'))
