"""Responses that a proxy, another service or a faulty node may give."""

import copy
import enum
import itertools
import json
import math
import os
import socket
import tempfile
import threading
import unittest
from collections.abc import Callable, Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from unittest import mock

from test_offline import VECTORS

import diseq
import diseq_verify
from diseq import Client, Message, Trust

type Response = tuple[int, dict[str, str], object]
MESSAGE = Message(b'a')


def follow(node: object, last: object = 'latest') -> Iterator[object]:
    return diseq_verify.consume(diseq_verify.read_genesis(json.dumps(VECTORS['genesis'])), [node], 'log', last=last)


class Http(unittest.TestCase):
    def serve(self, respond: Callable[[BaseHTTPRequestHandler], Response]) -> str:
        """The server closes each connection without reading the request's body, unless `respond` does."""

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                status, headers, body = respond(self)
                self.send_response_only(status)
                for name, value in headers.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body if isinstance(body, bytes) else json.dumps(body).encode())

            def handle(self) -> None:
                with suppress(ConnectionError):
                    super().handle()

            def log_message(self, *_: object) -> None:
                pass

            def do_POST(self) -> None:
                if int(self.headers['content-length']) < 1_000_000:
                    self.body = json.loads(self.rfile.read(int(self.headers['content-length'])))
                self.do_GET()

        server = ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f'http://127.0.0.1:{server.server_port}'

    def test_a_missing_proof_does_not_count_at_nodes_that_are_behind(self) -> None:
        def node(*codes: str | None) -> str:
            left = itertools.chain(codes, itertools.repeat(codes[-1]))
            headers = ({'diseq-not-ready': code} if code else {} for code in left)
            return self.serve(lambda _: (404, next(headers), {'type': 'urn:diseq:problem:not-found'}))

        behind, halted, ready = node('catching-up'), node('no-quorum'), node(None)
        for nodes, seconds, kind in [
            ([behind], 0, diseq.BusyError),
            ([halted, behind], 0, diseq.BusyError),
            ([behind, ready], 0, diseq.RefusedError),
            ([halted], 0, diseq.RefusedError),
            ([node('catching-up', None)], 60, diseq.RefusedError),
        ]:
            with self.subTest(nodes), self.assertRaises(kind):
                Client(nodes, trust=Trust(VECTORS['genesis']), busy_timeout=seconds).proof(MESSAGE)

    def test_the_lag_includes_the_blocks_that_all_nodes_know_they_lack(self) -> None:
        problem = {'type': 'urn:diseq:problem:not-found'}
        behind = self.serve(lambda _: (404, {'diseq-final-height': '7'}, problem))
        for nodes, lag in [([behind], 7), ([behind, self.serve(lambda _: (404, {}, problem))], 0)]:
            with Client(nodes, trust=Trust(VECTORS['genesis'])) as client:
                self.assertEqual(next(client.consume('log')).lag, lag)

    def test_a_response_that_is_not_from_a_node_is_named(self) -> None:
        cases: dict[str, Response] = {
            'does not respond like a DISEQ node': (200, {}, b'<html>'),
            'acknowledged other messages': (200, {}, {'finalHeight': 0, 'ids': ['0' * 64]}),
            'has no route /v1/status': (404, {}, b'<html>'),
            'redirects to https://node.example.org: use': (301, {'location': 'https://node.example.org'}, b''),
            'responded: HTTP 502': (502, {}, b'<html>'),
        }
        for sentence, response in cases.items():
            url = self.serve(lambda _, response=response: response).replace('//', '//anna:secret@')
            with self.subTest(sentence), self.assertRaisesRegex(diseq.UnavailableError, sentence) as caught:
                Client(url).send(MESSAGE)
            self.assertNotIn('secret', str(caught.exception))

    def test_an_unknown_host_and_another_service_get_one_warning_while_a_node_helps(self) -> None:
        def resolve(host: str, *rest: object, real: Callable[..., object] = socket.getaddrinfo) -> object:
            if host == 'node.invalid':
                raise socket.gaierror(socket.EAI_NONAME, 'unknown name')
            return real(host, *rest)

        page, node = self.serve(lambda _: (200, {}, b'<html>')), self.serve(lambda _: (200, {}, {}))
        with mock.patch('socket.getaddrinfo', resolve), self.assertLogs('diseq', 'WARNING') as logs:
            Client(['http://node.invalid', page, node]).get('/v1/status')
        self.assertRegex('\n'.join(logs.output), r'^.*node.invalid .*unknown name.*\n.*not respond like a DISEQ node$')

    def test_a_call_that_raises_one_nodes_error_warns_of_the_others(self) -> None:
        for status, problem in (401, 'unauthorized'), (400, 'invalid-parameter'):
            first = self.serve(lambda _: (200, {}, b'<html>'))
            second = self.serve(
                lambda _, status=status, code=problem: (status, {}, {'type': f'urn:diseq:problem:{code}'})
            )
            with self.subTest(status):
                with self.assertLogs('diseq', 'WARNING') as logs, self.assertRaises(diseq.Error) as caught:
                    Client([first, second], busy_timeout=0).get('/v1/status')
                [warning] = logs.output
                self.assertIn(second if caught.exception.node == first else first, warning)

    def test_a_call_that_times_out_warns_of_an_earlier_denial(self) -> None:
        denying = self.serve(lambda _: (401, {}, {'type': 'urn:diseq:problem:unauthorized'}))
        with socket.create_server(('127.0.0.1', 0)) as frozen, self.assertLogs('diseq', 'WARNING') as logs:
            client = Client([denying, f'http://127.0.0.1:{frozen.getsockname()[1]}'])
            self.assertRaises(diseq.DeadlineError, client.get, '/v1/status', timeout=2)
        self.assertIn(denying, logs.output[0])

    def test_a_refusal_is_read_although_the_upload_was_cut_off(self) -> None:
        url = self.serve(lambda request: (413 if request.command == 'POST' else 200, {}, {'finalHeight': 0}))
        with self.assertRaisesRegex(diseq.RefusedError, 'HTTP 413'):
            Client(url, busy_timeout=0).send(Message(bytes(20_000_000)))

    def test_every_request_names_the_client(self) -> None:
        agents: list[str] = []
        url = self.serve(lambda request: agents.append(request.headers['user-agent']) or (403, {}, {}))
        self.assertRaises(diseq.DeniedError, Client(url).get, '/v1/status')
        self.assertRaises(diseq_verify.Refused, next, follow(url))
        self.assertEqual(agents, ['diseq-python', 'diseq-verify'])

    def test_the_verifier_uses_a_proxy_only_for_other_machines_and_names_it(self) -> None:
        proxied: list[str] = []
        proxy = self.serve(lambda request: proxied.append(request.path) or (503, {}, b'<html>'))
        node = self.serve(lambda _: (403, {}, {}))
        with mock.patch.dict(os.environ, http_proxy=proxy.replace('//', '//anna:secret@'), no_proxy='', NO_PROXY=''):
            for url in node, node.replace('127.0.0.1', 'localhost'):
                self.assertRaisesRegex(diseq_verify.Refused, 'denied', next, follow(url))
            with self.assertRaisesRegex(diseq_verify.Refused, f'through the proxy {proxy[7:]}: HTTP 503'):
                next(follow('http://node.invalid'))
        self.assertEqual(proxied, ['http://node.invalid/v1/status'])

    def test_a_consumer_ends_at_a_wrong_scheme_and_a_redirect_that_loses_the_token(self) -> None:
        target = self.serve(lambda _: (401, {}, {}))
        url = self.serve(lambda _: (307, {'location': target}, b''))
        node = diseq_verify.Node(url, 'secret')
        self.assertRaisesRegex(diseq_verify.Refused, 'redirects to', next, follow(node, last=math.inf))
        with self.assertRaisesRegex(diseq_verify.Refused, 'check the scheme'):
            next(follow(url.replace('http', 'https'), last=math.inf))
        for address, cause in (url, 'redirects to'), (url.replace('http', 'https'), 'check the scheme'):
            with self.assertRaisesRegex(diseq.UnavailableError, cause):
                next(Client(address, trust=Trust(VECTORS['genesis'])).consume('log'))

    def test_a_token_file_without_the_url_is_named(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        url, path = self.serve(lambda _: (401, {}, {})), Path(folder.name, 'tokens')
        path.write_text(f'{url.replace("127.0.0.1", "localhost")} secret')
        with self.assertRaisesRegex(diseq.DeniedError, 'the token file has no line for this URL'):
            Client(url, token_file=path).get('/v1/status')

    def test_an_expiry_needs_a_proven_height(self) -> None:
        url = self.serve(lambda _: (200, {}, {'finalHeight': 10**9, 'to': 10**9}))
        self.assertRaises(diseq.VerificationError, Client(url, trust=Trust(VECTORS['genesis'])).expiry)

    def test_a_wait_raises_for_a_message_that_a_node_rejects(self) -> None:
        url = self.serve(lambda _: (200, {}, {'messages': [{'id': MESSAGE.id, 'state': 'expired'}]}))
        with self.assertRaisesRegex(diseq.OutcomeUnknownError, 'reports the message as expired'):
            Client(url).wait(MESSAGE.id.upper())

    def test_a_deadline_names_the_frozen_node(self) -> None:
        thawed = threading.Event()
        url = self.serve(lambda _: (thawed.wait(), (200, {}, {}))[1])
        self.addCleanup(thawed.set)
        client = Client(url)
        calls = [
            (client.wait, MESSAGE, 'unreachable'),
            (client.send, MESSAGE, 'timeout'),
            (client.get, '/v1/status', 'timeout'),
        ]
        for call, argument, code in calls:
            with self.assertRaises(diseq.DeadlineError) as caught:
                call(argument, timeout=0.1)
            self.assertEqual((caught.exception.node, caught.exception.code), (url, code))

    def test_a_call_that_retries_for_long_warns_once(self) -> None:
        responses = iter([503] * 6 + [200])
        url = self.serve(lambda _: (next(responses), {'retry-after': '0'}, {}))
        with mock.patch('diseq._transport.failover._QUIET_SECONDS', 0.6), self.assertLogs('diseq', 'WARNING') as logs:
            Client(url).get('/v1/status')
        self.assertEqual(logs.output, [f'WARNING:diseq:{url} responded: HTTP 503; still retrying'])

    def test_the_headers_of_a_response_are_limited(self) -> None:
        url = self.serve(lambda _: (200, {f'x-{number}': 'a' for number in range(1_000)}, {}))
        self.assertRaises(diseq.UnavailableError, Client(url).get, '/v1/status')

    def test_an_unknown_route_is_recognized_by_its_reason_code(self) -> None:
        url = self.serve(lambda _: (404, {}, {'type': 'urn:diseq:problem:not-found', 'reasonCode': 'no-such-route'}))
        self.assertRaisesRegex(diseq.UnavailableError, 'has no route', Client(url).get, '/v1/status')

    def test_an_error_that_is_rebuilt_from_its_text_calls_no_message_withdrawn(self) -> None:
        with self.assertRaises(diseq.RefusedError) as caught:
            Client(self.serve(lambda _: (422, {}, {'type': 'urn:diseq:problem:invalid-body'}))).get('/v1/status')
        error = caught.exception
        errors = [error, copy.copy(error), type(error)(*error.args)]
        self.assertEqual([each.may_become_final for each in errors], [False, False, True])

    def test_a_string_enum_is_selected_by_its_value(self) -> None:
        names = enum.Enum('names', {'ORDERS': 'orders', 'STOCK': 'stock/*'}, type=str)
        self.assertEqual([str(each) for each in diseq_verify.selection_of(list(names))], ['orders', 'stock/*'])

    def test_reads_find_their_chain_behind_a_balancer(self) -> None:
        trust = Trust(VECTORS['genesis'])
        own = {'diseq-node': 'a', 'diseq-genesis-hash': trust.genesis_hash}
        turns = itertools.cycle([{'diseq-node': 'b', 'diseq-genesis-hash': '00'}] * 2 + [own])
        found = {'finalHeight': 0}
        absent = {'type': 'urn:diseq:problem:not-found'}
        url = self.serve(
            lambda each: (404, next(turns), absent) if 'proofs' in each.path else (200, next(turns), found)
        )
        client = Client(url, trust=trust)
        self.assertEqual(client.expiry(), 4_096)
        self.assertEqual([each.lag for each in client.consume('log', first='latest', last='latest')], [0])
        self.assertEqual([each['lag'] for each in itertools.islice(follow(url, math.inf), 1)], [0])

    def test_only_an_import_outlasts_a_quota_beyond_the_busy_timeout(self) -> None:
        over_quota = 429, {'retry-after': '1'}, {'type': 'urn:diseq:problem:over-quota'}
        writes = iter([over_quota, over_quota, *[over_quota, (202, {}, {'ids': [MESSAGE.id]})] * 2])
        status = {'finalHeight': 1, 'messages': [{'id': MESSAGE.id, 'state': 'final', 'height': 1, 'index': 0}]}
        url = self.serve(lambda request: next(writes) if '?since' in request.path else (200, {}, status))
        client = Client(url, busy_timeout=0)
        with self.assertRaises(diseq.BusyError) as caught:
            client.send(MESSAGE)
        self.assertEqual((caught.exception.code, caught.exception.retry_after), ('over-quota', 1))
        self.assertRaises(diseq.BusyError, client.send_many, [MESSAGE], quota_timeout=0.5)
        self.assertEqual(client.send_many([MESSAGE]), [diseq.Sent(MESSAGE.id)])
        self.assertEqual(Client(url, busy_timeout=0).send_many([MESSAGE], quota_timeout=None), [diseq.Sent(MESSAGE.id)])

    def test_a_rotation_works_whether_the_file_or_the_node_is_first(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        path, valid, seen = Path(folder.name, 'tokens'), ['first'], []
        # What happens after each refusal.
        steps: list[Callable[[], object]] = []

        def respond(request: BaseHTTPRequestHandler) -> Response:
            seen.append(request.headers['authorization'].removeprefix('Bearer '))
            if seen[-1] == valid[-1]:
                return 200, {}, {}
            if steps:
                steps.pop(0)()
            return 401, {}, {}

        url = self.serve(respond)
        path.write_text(f'# Acme\r\n{url.upper()}/ "first"\r\nhttp://127.0.0.1:1 other\r\n', 'utf-16')
        client = Client(url, token_file=path)
        path.write_text('second')
        client.get('/v1/status')
        valid.append('second')
        client.get('/v1/status')
        valid.append('third')
        steps += [path.unlink, lambda: path.write_text(''), lambda: path.write_text('third')]
        client.get('/v1/status')
        self.assertEqual(seen, ['first', 'first', 'second', 'second', 'second', 'second', 'third'])

        path.write_text('wrong')
        self.assertRaises(diseq.DeniedError, Client(url, token_file=path).get, '/v1/status')
        self.assertEqual(seen[7:], ['wrong'])
