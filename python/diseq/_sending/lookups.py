"""Asks a node for the states of messages, such as `pending` or `final`. With a genesis file, a proven lookup reports a
message as `final` only after verifying its proof."""

import asyncio
import math
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from .._errors import RefusedError, VerificationError, checking
from .._messages import MAX_REQUEST_MESSAGES, Position
from .._proofs.positions import Header
from .._proofs.proofs import Proofs
from .._transport.failover import Failover, is_invalid
from .._transport.node import Node, Request, identity_of
from .._verifier.encodings import decode_header
from .._verifier.responses import Response
from .._verifier.strict_json import base64_of
from .link import Anchor, Link
from .queue import Queue

type States = dict[str, dict[str, Any]]
"""A node's report on each message, by message id."""

# The states in which a wait continues. `unproven` is set by the client, for a message that the node reports as final
# but whose proof did not fit into the response.
OPEN_STATES = ('unknown', 'pending', 'unproven')

# A node of release 0.9.0 proves one message per request: this many in one lookup, and this many at a time.
_MAX_SINGLE_PROOFS, _CONCURRENT_PROOFS = 100, 16
_LACKS_ROUTE_SECONDS = 60


class Lookups:
    def __init__(self, failover: Failover, queue: Queue, anchor: Anchor, proofs: Proofs | None) -> None:
        self._failover, self._queue, self._anchor, self._proofs = failover, queue, anchor, proofs
        self._lacks_route_until: dict[Node, float] = {}

    async def at_link(self, link: Link, ids: Sequence[str], *, is_proven: bool = False) -> States:
        template = Request('messages/states', node_id=link.identity, is_urgent=True)
        return await self._ask(link.node, template, ids, 0, is_proven)

    async def at_node(self, node: Node, ids: Sequence[str], until: float = 0) -> States:
        """Looks up messages at any node, with proofs if the client has a genesis file. The node may hold the request
        until all messages have settled, but not beyond the time `until`."""
        return await self._ask(node, Request('messages/states'), ids, until, is_proven=True)

    async def _ask(self, node: Node, template: Request, ids: Sequence[str], until: float, is_proven: bool) -> States:
        found: States = {}
        for at in range(0, len(ids), MAX_REQUEST_MESSAGES):
            part = list(ids[at : at + MAX_REQUEST_MESSAGES])
            query = {'waitMs': max(0, round(1_000 * (until - time.monotonic())))}
            request = replace(template, query=query, body={'ids': part})
            found |= await self._ask_once(node, request, part, self._proofs if is_proven else None)
        return found

    async def _ask_once(self, node: Node, request: Request, ids: list[str], proofs: Proofs | None) -> States:
        has_route = proofs is not None and time.monotonic() >= self._lacks_route_until.get(node, -math.inf)
        response = await self._failover.respond(
            node, replace(request, path='messages/proofs') if has_route else request
        )
        if has_route and response.status in (404, 405):
            self._lacks_route_until[node] = time.monotonic() + _LACKS_ROUTE_SECONDS
            return await self._ask_once(node, request, ids, proofs)
        body = _body_of(node, request, response)
        states = body.get('messages')
        if not isinstance(states, list) or [_id_of_state(each) for each in states] != ids:
            raise node.bad_reply()
        final = [each for each in states if each['state'] == 'final']
        link, headers = self._queue.link, list[Header]()
        link = link if link and (link.node, link.identity) == (node, identity_of(response)) else None
        try:
            if proofs and final:
                headers = await (self._verify(node, body, final) if has_route else _prove_each(proofs, node, final))
        except VerificationError:
            if link:
                link.progress_at = -math.inf
            raise
        # Only the current link's node may advance the anchor. Other nodes have not passed the handshake, and so may be
        # on a chain that was rolled back.
        if link and link is self._queue.link:
            self._anchor.note_watermark(link, response)
            for header in headers:
                self._anchor.advance(header['height'], header['id'].hex())
            if self._proofs is None and final:
                self._anchor.advance(max(each['height'] for each in final), None)
        return {each['id']: each for each in states}

    async def _verify(self, node: Node, body: dict[str, Any], final: list[dict[str, Any]]) -> list[Header]:
        assert self._anchor.verifier is not None
        claims: dict[int, list[tuple[int, str]]] = {}
        for each in final:
            claims.setdefault(each['height'], []).append((each['index'], each['id']))
        with checking(node.url):
            headers = await self._anchor.verifier.positions(node, body.get('blocks'), claims)
        heights = {each['height'] for each in headers}
        for each in final:
            each['state'] = 'final' if each['height'] in heights else 'unproven'
        return headers


def is_rejected(state: dict[str, Any]) -> bool:
    """Whether the node says that the message cannot become final."""
    return state['state'] not in ('final', *OPEN_STATES)


def _body_of(node: Node, request: Request, response: Response) -> dict[str, Any]:
    """Parses a lookup's response. The client's lookups are always valid, so a node that refuses one as invalid is
    faulty. That becomes a `bad-reply` error, after which failover tries the next node."""
    try:
        return node.body_of(request, response)
    except RefusedError as error:
        if is_invalid(error):
            raise node.bad_reply(f'refuses a lookup with HTTP {error.status}') from error
        raise


async def _prove_each(proofs: Proofs, node: Node, final: list[dict[str, Any]]) -> list[Header]:
    for each in final[_MAX_SINGLE_PROOFS:]:
        each['state'] = 'unproven'
    positions = [Position(each['height'], each['index'], each['id']) for each in final[:_MAX_SINGLE_PROOFS]]
    headers: list[Header] = []
    for at in range(0, len(positions), _CONCURRENT_PROOFS):
        asks = (proofs.at_node(node, each.id, each) for each in positions[at : at + _CONCURRENT_PROOFS])
        for result in await asyncio.gather(*asks, return_exceptions=True):
            if isinstance(result, BaseException):
                if isinstance(result, RefusedError) and (result.status == 404 or is_invalid(result)):
                    raise _unproven(node)
                raise result
            headers.append(decode_header(base64_of(result[0]['header'])))
    return headers


def _unproven(node: Node) -> VerificationError:
    why = 'cannot prove a message that it reports as final'
    return VerificationError(f'{node.url} {why}', code='not-in-sequence', node=node.url)


def _id_of_state(state: object) -> object:
    """The message id in a node's report, or None if the report is malformed."""
    match state:
        case {'state': 'final', 'id': found, 'height': int(), 'index': int()}:
            return found
        case {'state': str(name), 'id': found} if name not in ('final', 'unproven'):
            return found
    return None
