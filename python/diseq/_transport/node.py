"""HTTP requests to one node. A proxy or another service may be at its address, so no response is taken for granted."""

import json
import math
import os
import ssl
import threading
import time
import zlib
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from functools import partial
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

import aiohttp
from aiohttp.http import HttpProcessingError
from yarl import URL

from .._errors import BusyError, DeniedError, Error, RefusedError, UnavailableError, busy, too_old
from .._verifier.node import Node as VerifierNode
from .._verifier.refusals import Refused, printable
from .._verifier.responses import Body, Misconfigured, Response, is_not_there, is_permanent, unreachable
from .._verifier.tasks import in_thread
from .connections import Connections

# How often a request goes to a load balancer, to reach a certain node or one that accepts it.
BALANCER_TRIES = 17

_UPLOAD_BYTES_PER_SECOND = 12_500
_UPLOAD_PART_BYTES = 2**20
# Checking this much takes a few milliseconds.
_MAX_INLINE_BYTES = 8_192
# Each thread that computes delays the event loop by a switch interval, so they take turns. A fork gets a new lock.
_turn_of_process: dict[int, threading.Lock] = {}


@dataclass(frozen=True)
class Request:
    path: str
    """Below /v1/."""
    query: Mapping[str, Any] = field(default_factory=dict)
    body: bytes | None = None
    """The JSON of a POST."""
    node_id: str | None = None
    """As from `identity_of`. Any other node behind the address refuses the request with 412."""
    timeout: float = math.inf
    """Applies if it is shorter than the client's."""
    is_urgent: bool = False
    """It does not queue for a connection. Only for requests of which few are open at a time."""
    statuses: list[int] | None = None
    """Collects the HTTP status of each attempt, or 0 if it got none."""
    id: str | None = None
    """The header `diseq-request`."""

    @property
    def hold_seconds(self) -> float:
        """How long the node may wait before it responds."""
        return float(self.query.get('waitMs', 0)) / 1_000


class Node(VerifierNode):
    """The verifier's node, with POST, persistent connections and TLS settings."""

    def __init__(self, url: str, token: str, *, timeout: float, tls: Callable[[], ssl.SSLContext]) -> None:
        super().__init__(url, token)  # type: ignore[no-untyped-call]
        address = urlsplit(self.url)
        self.connections = Connections(tls() if address.scheme == 'https' else None)
        self._timeout, self._origin, self._path = timeout, URL(f'{address.scheme}://{address.netloc}'), address.path

    def may_be_balanced(self) -> bool:
        """Also true while one node has responded too rarely to rule out a load balancer."""
        return self.is_balanced() or (self.id is not None and self.streak < 4)

    async def exchange(self, path: str, query: dict[str, Any], attempt: Any) -> Response:
        """Called by the verifier's consumer."""
        response = await self._exchange(Request(path, query, is_urgent=True), attempt)
        if 300 <= response.status < 400:
            raise Misconfigured('bad-reply', f'it {_redirection_of(response)}')
        return response

    async def compute[T](self, size: int, work: Callable[..., T], *arguments: object) -> T:
        def in_turn() -> T:
            with _turn_of_process.setdefault(os.getpid(), threading.Lock()):
                return work(*arguments)

        return work(*arguments) if size <= _MAX_INLINE_BYTES else await in_thread(in_turn)

    async def respond(self, request: Request, genesis_hash: str | None) -> Response:
        """Any HTTP response; at a load balancer, of this chain and the named node if possible. Raises Error."""
        exchange = partial(self._exchange, request, genesis_hash=genesis_hash)
        try:
            for _ in range(BALANCER_TRIES):
                response = await self.repeated(exchange, genesis_hash, not request.node_id)
                # If the peer id is the same, the node has restarted.
                if response.status != 412 or not request.node_id or self.id == request.node_id.partition('/')[0]:
                    break
            return response
        except Refused as refusal:
            reason, detail = refusal.args
            error = UnavailableError(f'{self.url} is unavailable: {detail}', code=reason, node=self.url)
            error._is_permanent = is_permanent(refusal)
            error._is_undelivered = isinstance(refusal.__cause__, aiohttp.ClientConnectorError)
            raise error from refusal.__cause__

    def body_of(self, request: Request, response: Response) -> dict[str, Any]:
        """The JSON of a successful response. Raises Error."""
        body = None
        with suppress(ValueError, RecursionError):
            body = json.loads(response.body)
        if not 200 <= response.status < 300:
            problem = body if isinstance(body, dict) else {}
            error = self._error_of(request, response, problem)
            # A proxy may have repeated a write, so only the named node's own refusal shows that it has stored nothing.
            is_declined = error.code == 'no-validator' and problem.get('reasonCode') != 'disk-stalled'
            is_refusal = response.status < 500 or is_declined or problem.get('nothingStored') is True
            error._is_undelivered = is_refusal and 'type' in problem and identity_of(response) == request.node_id
            # A size limit is the exception, because it applies to every attempt.
            error._is_undelivered |= response.status == 413
            raise error
        if not isinstance(body, dict):
            raise self.bad_reply()
        return body

    def bad_reply(self, why: str = 'does not respond like a DISEQ node') -> Error:
        return UnavailableError(f'{self.url} {why}', code='bad-reply', node=self.url)

    async def _exchange(self, request: Request, attempt: Any = None, genesis_hash: str | None = None) -> Response:
        body = request.body
        headers = {
            'accept': 'application/json',
            'accept-encoding': 'gzip',
            'cache-control': 'max-age=0',
            'content-type': body and 'application/json',
            'content-length': body and str(len(body)),
            'user-agent': 'diseq-python',
            'authorization': self.authorization,
            'diseq-node': request.node_id,
            'diseq-request': request.id,
            # A node of another chain refuses a POST at once, instead of storing or holding it.
            'diseq-genesis-hash': body and genesis_hash,
        }
        target = quote(f'{self._path}/v1/{request.path}', safe='/%?&=:+*')
        target += f'{"&" if "?" in target else "?"}{urlencode(request.query, doseq=True)}' if request.query else ''
        # Timers take no infinite timeout. aiohttp notices no silence during an upload, so that gets a total.
        silence = min(request.timeout, self._timeout, 1e6)
        read = silence + request.hold_seconds + len(body or b'') / _UPLOAD_BYTES_PER_SECOND
        total = silence + read if body else None
        statuses = [] if request.statuses is None else request.statuses
        statuses.append(0)
        try:
            async with (
                self.connections.session(None if request.is_urgent else silence) as session,
                session.request(
                    'GET' if body is None else 'POST',
                    URL(f'{self._origin}'.rstrip('/') + target, encoded=True),
                    data=_in_parts(body) if body and len(body) > _UPLOAD_PART_BYTES else body,
                    headers={name: value for name, value in headers.items() if value},
                    timeout=aiohttp.ClientTimeout(total, connect=silence, sock_read=read, ceil_threshold=math.inf),
                    allow_redirects=False,
                ) as reply,
            ):
                statuses[-1] = reply.status
                return await _read(reply, attempt)
        except TimeoutError as error:
            raise Refused('unreachable', 'timed out') from error
        except (OSError, aiohttp.ClientError, HttpProcessingError, UnicodeError, zlib.error) as error:
            cause = error.__cause__ if isinstance(error.__cause__, ssl.SSLError) else error
            raise unreachable(cause) from error

    def _error_of(self, request: Request, response: Response, problem: dict[str, Any]) -> Error:
        status = response.status
        if 300 <= status < 400:
            error = self.bad_reply(_redirection_of(response))
            error._is_permanent = True
            return error
        if status == 404 and not is_not_there(response.body):
            causes = 'it is not a DISEQ node, runs another version, or is behind a misconfigured proxy'
            return self.bad_reply(f'has no route /v1/{request.path}: {causes}')
        if status == 412 and request.node_id:
            return busy(self.url, 'leads to another node now', 'other-node')
        if status == 410 and 'since' in request.query and isinstance(problem.get('minSince'), int):
            return too_old(self.url, problem['minSince'])
        kind: type[Error] = UnavailableError if status >= 500 or status == 408 else RefusedError
        kind = {401: DeniedError, 403: DeniedError, 429: BusyError, 503: BusyError}.get(status, kind)
        code = str(problem.get('type', '')).removeprefix('urn:diseq:problem:')
        detail = printable(str(problem.get('detail') or f'HTTP {status}')) + self.token_hint(status)
        error = kind(f'{self.url} responded: {detail}', code=code, node=self.url, status=status)
        error._is_permanent = isinstance(error, DeniedError)
        error._not_ready = response.headers.get('diseq-not-ready')
        error._index_in_request = problem['index'] if isinstance(problem.get('index'), int) else None
        if request.body is not None and code == 'no-validator':
            error._not_ready = problem.get('reasonCode')
            error._is_recovering = error._not_ready in ('catching-up', 'disk-stalled')
        if isinstance(error, BusyError):
            error.retry_after = _seconds_of(response.headers.get('retry-after', ''))
        return error


def identity_of(response: Response) -> str | None:
    """PEER_ID/INSTANCE, which changes with each start of a node; None if a proxy has responded."""
    peer_id = response.headers.get('diseq-node')
    return peer_id and f'{peer_id}/{response.headers.get("diseq-instance")}'


async def _read(reply: aiohttp.ClientResponse, attempt: Any) -> Response:
    body = Body(reply.status, reply.headers, attempt)
    try:
        while part := await reply.content.readany():
            body.add(part)
    except aiohttp.ClientError:
        # The status of a refusal counts even if a reset follows it.
        if not 400 <= reply.status < 500:
            raise
    return body.end()


async def _in_parts(body: bytes) -> AsyncIterator[bytes]:
    for at in range(0, len(body), _UPLOAD_PART_BYTES):
        yield body[at : at + _UPLOAD_PART_BYTES]


def _redirection_of(response: Response) -> str:
    location = printable(response.headers.get('location', 'another address'))
    return f'redirects to {location}: use that address'


def _seconds_of(retry_after: str) -> float:
    with suppress(ValueError, OverflowError):
        return float(max(0, int(retry_after)))
    with suppress(ValueError, OverflowError):
        return max(0, parsedate_to_datetime(retry_after).timestamp() - time.time())
    return BusyError.retry_after
