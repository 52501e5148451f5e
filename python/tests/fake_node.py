"""A node that acknowledges messages, reports them as final, and proves nothing."""

import base64
import json
import math
import threading
import time
import unittest
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from diseq import Message

# Only a failing test waits this long. It is below the client's own timeouts.
PATIENCE_SECONDS = 20


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, 'timed out'
        time.sleep(0.01)


class FakeNode(ThreadingHTTPServer):
    request_queue_size = 512

    def __init__(self, test: unittest.TestCase) -> None:
        super().__init__(('127.0.0.1', 0), _Handler)
        self.url = f'http://127.0.0.1:{self.server_port}'
        self.writes: list[list[bytes]] = []
        self.lookups: list[tuple[list[str], int]] = []
        """The ids and `waitMs` of each."""
        self.final: set[str] = set()
        self.pending: set[str] = set()
        """These never become final."""
        self.positions: dict[str, dict[str, int]] = {}
        """Of the messages that are not the first of block 1."""
        self.held_count = self.connection_count = 0
        self.quota_bytes = math.inf
        """A write with more data is refused, and its client is told to return after `retry_after` seconds."""
        self.retry_after, self.refused_count = 3_600, 0
        self.refuses_groups = False
        self.is_open = threading.Event()
        """While it is clear, writes are stored but not acknowledged."""
        self.is_open.set()
        self.has_stopped = threading.Event()
        threading.Thread(target=self.serve_forever, args=[0.01]).start()
        for cleanup in self.server_close, self.shutdown, self.has_stopped.set, self.is_open.set:
            test.addCleanup(cleanup)

    @property
    def stored(self) -> list[bytes]:
        return [data for write in self.writes for data in write]


class _Handler(BaseHTTPRequestHandler):
    server: FakeNode
    protocol_version = 'HTTP/1.1'
    disable_nagle_algorithm = True

    def handle(self) -> None:
        self.server.connection_count += 1
        with suppress(ConnectionError):
            super().handle()
        self.server.connection_count -= 1

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        if self.path == '/v1/status':
            heights = [self.server.positions.get(each, {}).get('height', 1) for each in set(self.server.final)]
            return self.respond(200, {'finalHeight': max(heights, default=0)})
        if self.path == '/v1/slow':
            self.hold(self.server.is_open)
            return self.respond(200, {})
        if 'waitMs' in self.path:
            self.hold(self.server.has_stopped)
        return self.respond(404, {'type': 'urn:diseq:problem:not-found'})

    def do_POST(self) -> None:
        node, body = self.server, json.loads(self.rfile.read(int(self.headers['content-length'])))
        if 'states' in self.path or 'proofs' in self.path:
            wait_ms = int(self.path.partition('waitMs=')[2])
            node.lookups.append((body['ids'], wait_ms))
            if wait_ms and not node.final.issuperset(body['ids']):
                self.hold(node.has_stopped, wait_ms / 1_000)
            states = [{'id': each, 'state': 'final' if each in node.final else 'unknown'} for each in body['ids']]
            states = [{**each, 'state': 'pending'} if each['id'] in node.pending else each for each in states]
            placed = [{**each, 'height': 1, 'index': 0, **node.positions.get(each['id'], {})} for each in states]
            return self.respond(200, {'messages': placed})
        write = [base64.b64decode(each['data']) for each in body]
        if node.refuses_groups and 'group' in self.path:
            return self.respond(409, {'type': 'urn:diseq:problem:not-a-group', 'code': 'not-a-group', 'index': 0})
        if sum(map(len, write)) > node.quota_bytes:
            node.refused_count += 1
            return self.respond(429, {'type': 'urn:diseq:problem:over-quota'})
        node.writes.append(write)
        fields = [(each.get('namespace'), each.get('timestamp', 0), each.get('expiresAt')) for each in body]
        ids = [Message(data, *rest).id for data, rest in zip(write, fields, strict=True)]
        firsts = {each: at for at, each in reversed(list(enumerate(ids)))}
        duplicates = [at for at, each in enumerate(ids) if each in node.final or firsts[each] < at]
        if not node.is_open.is_set():
            self.hold(node.is_open)
        node.final.update(set(ids) - node.pending)
        return self.respond(202, {'ids': ids, 'duplicates': duplicates})

    def hold(self, until: threading.Event, seconds: float | None = None) -> None:
        self.server.held_count += 1
        until.wait(seconds)

    def respond(self, status: int, body: object, headers: dict[str, str] | None = None) -> None:
        data = json.dumps(body).encode()
        self.send_response_only(status)
        self.send_header('content-length', str(len(data)))
        for name, value in (headers or {}).items():
            self.send_header(name, value)
        if status == 429:
            self.send_header('retry-after', str(self.server.retry_after))
        self.end_headers()
        self.wfile.write(data)
