"""Asks a node for the states of messages, such as `pending` or `final`. With a genesis file, a proven lookup reports a
message as `final` only after verifying its proof."""

import json
import math
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from .._errors import RefusedError, VerificationError, checking
from .._messages import MAX_REQUEST_MESSAGES
from .._proofs.positions import Header
from .._transport.failover import Failover, is_invalid
from .._transport.node import Node, Request, identity_of
from .._verifier.responses import Response
from .link import Anchor, Link
from .queue import Queue

type States = dict[str, dict[str, Any]]
"""A node's report on each message, by message id."""

# The states in which a wait continues. `unproven` is set by the client, for a message that the node reports as final
# but whose proof did not fit into the response.
OPEN_STATES = ('unknown', 'pending', 'unproven')


class Lookups:
    def __init__(self, failover: Failover, queue: Queue, anchor: Anchor) -> None:
        self._failover, self._queue, self._anchor = failover, queue, anchor

    async def at_link(self, link: Link, ids: Sequence[str], *, is_proven: bool = False) -> States:
        template = Request('messages/states', node_id=link.identity, is_urgent=True)
        return await self._ask(link.node, template, ids, 0, is_proven)

    async def at_node(self, node: Node, ids: Sequence[str], until: float = 0) -> States:
        """Looks up messages at any node, with proofs if the client has a genesis file. The node may hold the request
        until all messages have settled, but not beyond the time `until`."""
        return await self._ask(node, Request('messages/states'), ids, until, is_proven=True)

    async def _ask(self, node: Node, template: Request, ids: Sequence[str], until: float, is_proven: bool) -> States:
        found: States = {}
        needs_proofs = is_proven and self._anchor.verifier is not None
        template = replace(template, path='messages/proofs') if needs_proofs else template
        for at in range(0, len(ids), MAX_REQUEST_MESSAGES):
            part = list(ids[at : at + MAX_REQUEST_MESSAGES])
            query = {'waitMs': max(0, round(1_000 * (until - time.monotonic())))}
            request = replace(template, query=query, body=json.dumps({'ids': part}, separators=(',', ':')).encode())
            found |= await self._ask_once(node, request, part, needs_proofs)
        return found

    async def _ask_once(self, node: Node, request: Request, ids: list[str], needs_proofs: bool) -> States:
        response = await self._failover.respond(node, request)
        body = _body_of(node, request, response)
        states = body.get('messages')
        if not isinstance(states, list) or [_id_of_state(each) for each in states] != ids:
            raise node.bad_reply()
        final = [each for each in states if each['state'] == 'final']
        link, headers = self._queue.link, list[Header]()
        link = link if link and (link.node, link.identity) == (node, identity_of(response)) else None
        try:
            if needs_proofs and final:
                headers = await self._verify(node, body, final)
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
            if self._anchor.verifier is None and final:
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


def _id_of_state(state: object) -> object:
    """The message id in a node's report, or None if the report is malformed."""
    match state:
        case {'state': 'final', 'id': found, 'height': int(), 'index': int()}:
            return found
        case {'state': str(name), 'id': found} if name not in ('final', 'unproven'):
            return found
    return None
