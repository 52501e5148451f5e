"""What the client asks a node to prove: a message's position, and a height from which to count an expiry."""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from .._errors import BusyError, RefusedError, VerificationError, checking
from .._messages import Position
from .._runtime.tasks import Sharing
from .._transport.failover import POLL_SECONDS, Failover
from .._transport.node import Node, Request
from .._verifier.proofs import verify
from .._verifier.refusals import demand
from .trust import Trust, text_of

# A signed message counts in this many blocks, which end at its expiry.
SIGNED_LIFE_BLOCKS = 8_192
_EXPIRY_CACHE_SECONDS = 1


class Proofs:
    def __init__(self, failover: Failover, trust: Trust) -> None:
        self.trust, self._failover, self._sharing = trust, failover, Sharing()
        self._expiry, self._expiry_until = 0, -math.inf

    def recent_expiry(self) -> int | None:
        return self._expiry if time.monotonic() < self._expiry_until else None

    async def expiry(self) -> int:
        return self.recent_expiry() or await self._sharing.join('expiry', self._find_expiry)

    async def of_message(self, message_id: str, position: Position | None) -> tuple[dict[str, Any], Position]:
        """The proof, and the position that it proves."""
        return await self._until_caught_up(lambda node: self._at_node(node, message_id, position))

    async def _at_node(self, node: Node, message_id: str, position: Position | None) -> tuple[dict[str, Any], Position]:
        query: dict[str, object] = {'sets': 'true'}
        expected: dict[str, object] = {'id': message_id}
        if position:
            query['height'] = position.height
            expected.update(height=position.height, index=position.index)
        proof = await self._failover.call(node, Request(f'messages/{message_id}/proof', query))
        proven = await self._verified(node, proof, 'finality-proof')
        if any(proven[name] != value for name, value in expected.items()):
            why = f'proves message {proven["id"]} at {proven["height"]}/{proven["index"]} instead'
            raise VerificationError(f'{node.url} {why}', code='other-message', node=node.url)
        return proof, Position(proven['height'], proven['index'], message_id)

    async def _until_caught_up[T](self, ask: Callable[[Node], Awaitable[T]]) -> T:
        """A 404 does not count while no node is ready and one has said in this call that it is behind (CL7)."""
        until = self._failover.patience().until
        misses: dict[str | None, RefusedError] = {}

        async def noting(node: Node) -> T:
            try:
                return await ask(node)
            except RefusedError as error:
                if error.status == 404:
                    misses[error._not_ready] = error
                raise

        while True:
            try:
                return await self._failover.run(noting, deadline=until)
            except RefusedError as error:
                behind = misses.get('catching-up')
                if error.status != 404 or behind is None or None in misses:
                    raise
            if time.monotonic() + POLL_SECONDS >= until:
                raise BusyError(str(behind), code='not-ready', node=behind.node)
            await asyncio.sleep(POLL_SECONDS)

    async def _find_expiry(self) -> int:
        heights: list[int] = []
        asked: list[Node] = []

        async def ask(node: Node) -> bool:
            status = await node.ask_until(partial(self._failover.call, node, Request('status')), _is_ready, probes=True)
            height = status.get('finalHeight')
            if height != 0:
                request = Request('headers', {'from': height, 'limit': 1, 'sets': 'true'})
                respond = partial(self._failover.respond, node, request)
                response = await node.ask_until(respond, lambda each: each.status != 404)
                height = (await self._verified(node, node.body_of(request, response), 'header-chain'))['to']
            heights.append(height)
            asked.append(node)
            return _is_ready(status)

        # A node that is catching up may lag by more than a message's life, so the others are asked too.
        for _ in self._failover.nodes:
            if await self._failover.run(ask, last=asked):
                break
        self._expiry = max(heights) + SIGNED_LIFE_BLOCKS // 2
        self._expiry_until = time.monotonic() + _EXPIRY_CACHE_SECONDS
        return self._expiry

    async def _verified(self, node: Node, proof: dict[str, Any], kind: str) -> dict[str, Any]:
        """What a node's proof proves."""
        with checking(node.url):
            demand(proof.get('type') == f'diseq/1/{kind}', 'other-type')
            text = text_of(proof)
            proven: dict[str, Any] = await node.compute(len(text), verify, self.trust._anchor, text)
            return proven


def _is_ready(status: dict[str, Any]) -> bool:
    return status.get('isReady') is not False
