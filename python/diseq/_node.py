"""HTTP requests to one node. A proxy or another service may be at its address, so no response is taken for granted."""

import json
import math
import os
import ssl
import time
import weakref
import zlib
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from functools import partial
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

import diseq_verify
from diseq_verify import Refused, Response

from ._errors import BusyError, DeniedError, Error, RefusedError, UnavailableError

# Servers close idle connections after a few seconds, and a request that meets the close fails.
_IDLE_SECONDS = 1
_UPLOAD_BYTES_PER_SECOND = 12_500


@dataclass(frozen=True)
class Request:
    path: str
    """Below /v1/."""
    query: Mapping[str, Any] = field(default_factory=dict)
    body: object = None
    """The JSON of a POST."""
    node_id: str | None = None
    """Any other node behind the address refuses the request with 412."""
    timeout: float = math.inf
    """Applies if it is shorter than the client's."""


@dataclass(frozen=True)
class Reply:
    body: dict[str, Any]
    node_id: str | None
    genesis_hash: str | None


class Node(diseq_verify.Node):
    """The verifier's node, with POST, persistent connections and TLS settings."""

    def __init__(self, url: str, token: str, *, timeout: float, tls: Callable[[], ssl.SSLContext]) -> None:
        super().__init__(url, token)  # type: ignore[no-untyped-call]
        self.failures = 0
        """A node that has failed may have lost its messages."""
        self._timeout, self._tls, self._address = timeout, tls, urlsplit(self.url)
        # Each with the time until which it may be reused, and its process, because a fork shares sockets.
        self._idle: deque[tuple[HTTPConnection, float, int]] = deque()
        weakref.finalize(self, _close_all, self._idle)

    def close(self) -> None:
        _close_all(self._idle)

    def exchange(self, path: str, query: dict[str, Any], attempt: Any) -> Response:
        """Called by the verifier's consumer."""
        return self._exchange(Request(path, query), attempt.heard if attempt else None)

    def call(self, request: Request) -> Reply:
        """The node's successful response. Raises Error."""
        try:
            response = self.admitted(partial(self._exchange, request))
        except Refused as refusal:
            reason, detail = refusal.args
            raise UnavailableError(f'{self.url} is unavailable: {detail}', code=reason, node=self.url) from None
        body = None
        with suppress(ValueError, RecursionError):
            body = json.loads(response.body)
        if not 200 <= response.status < 300:
            raise self._error_of(request, response, body if isinstance(body, dict) else {})
        if not isinstance(body, dict):
            raise self.bad_reply()
        return Reply(body, response.headers.get('diseq-node'), response.headers.get('diseq-genesis-hash'))

    def bad_reply(self, why: str = 'does not respond like a DISEQ node') -> Error:
        return UnavailableError(f'{self.url} {why}', code='bad-reply', node=self.url)

    def _exchange(self, request: Request, on_bytes: Callable[[int], None] | None = None) -> Response:
        body = None if request.body is None else json.dumps(request.body, separators=(',', ':')).encode()
        headers = {
            'accept': 'application/json',
            'accept-encoding': 'gzip',
            'cache-control': 'max-age=0',
            'content-type': body and 'application/json',
            'authorization': self.authorization,
            'diseq-node': request.node_id,
        }
        target = quote(f'{self._address.path}/v1/{request.path}', safe='/%?&=:+*')
        target += f'{"&" if "?" in target else "?"}{urlencode(request.query, doseq=True)}' if request.query else ''
        timeout = min(request.timeout, self._timeout) + float(request.query.get('waitMs', 0)) / 1_000
        connection = self._connection(timeout + len(body or b'') / _UPLOAD_BYTES_PER_SECOND)
        try:
            if connection.sock is None:
                connection.connect()
            # A server that refuses a large request may respond and close before it has read all of it.
            with suppress(BrokenPipeError, ConnectionResetError):
                given = {name: value for name, value in headers.items() if value}
                connection.request('GET' if body is None else 'POST', target, body, given)
            with connection.getresponse() as reply:
                heard = on_bytes if on_bytes and reply.status == 200 else lambda size: None
                response = Response(reply.status, reply.headers, *diseq_verify.read_body(reply, heard))
        except BaseException as error:
            connection.close()
            if isinstance(error, OSError | HTTPException | UnicodeError | zlib.error):
                raise Refused('unreachable', diseq_verify.printable(str(error))) from None
            raise
        self._idle.append((connection, time.monotonic() + _IDLE_SECONDS, os.getpid()))
        return response

    def _connection(self, timeout: float) -> HTTPConnection:
        # Sockets take no infinite timeout.
        timeout = min(timeout, 1e6)
        with suppress(IndexError):
            while True:
                connection, until, process = self._idle.popleft()
                if connection.sock and time.monotonic() < until and process == os.getpid():
                    connection.sock.settimeout(timeout)
                    return connection
                connection.close()
        if self._address.scheme == 'https':
            return HTTPSConnection(self._address.netloc, timeout=timeout, context=self._tls())
        return HTTPConnection(self._address.netloc, timeout=timeout)

    def _error_of(self, request: Request, response: Response, problem: dict[str, Any]) -> Error:
        status = response.status
        if 300 <= status < 400:
            location = diseq_verify.printable(response.headers.get('location', 'another address'))
            return self.bad_reply(f'redirects to {location}: use that address')
        if status == 404 and not diseq_verify.is_not_there(response.body):
            causes = 'it is not a DISEQ node, runs another version, or is behind a misconfigured proxy'
            return self.bad_reply(f'has no route /v1/{request.path}: {causes}')
        kind: type[Error] = UnavailableError if status >= 500 or status == 408 else RefusedError
        kind = {401: DeniedError, 403: DeniedError, 429: BusyError, 503: BusyError}.get(status, kind)
        code = str(problem.get('type', '')).removeprefix('urn:diseq:problem:')
        detail = diseq_verify.printable(str(problem.get('detail') or f'HTTP {status}'))
        error = kind(f'{self.url} responded: {detail}', code=code, node=self.url, status=status)
        if isinstance(error, BusyError):
            error.retry_after = _seconds_of(response.headers.get('retry-after', ''))
        return error


def _seconds_of(retry_after: str) -> float:
    with suppress(ValueError, OverflowError):
        return float(max(0, int(retry_after)))
    with suppress(ValueError, OverflowError):
        return max(0, parsedate_to_datetime(retry_after).timestamp() - time.time())
    return BusyError.retry_after


def _close_all(idle: deque[tuple[HTTPConnection, float, int]]) -> None:
    with suppress(IndexError):
        while True:
            idle.pop()[0].close()
