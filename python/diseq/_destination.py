"""Posts messages to one node, which decides whether a repeat is safe (docs/protocol.md, rules CL4 and CL8)."""

import math
import re
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any, TypeVar

from ._errors import Error, RefusedError, UnavailableError, busy, too_old
from ._failover import Failover
from ._messages import Message, to_json
from ._node import BALANCER_TRIES, Node, Request, identity_of
from ._verifier.refusals import printable

T = TypeVar('T')

STILL_PENDING = 'has earlier messages of this client pending'
# A node of release 0.7.0 or earlier cannot prune a message's id this soon.
_RECENT_SECONDS = 5


class Destination:
    """A node at an address. A load balancer may have several there, and a restart makes a new one."""

    def __init__(self, failover: Failover, node: Node, identity: str | None = None) -> None:
        self._failover, self.node, self.failures = failover, node, node.failures
        self.identity = identity
        """Requests name it. None until a node has responded."""
        self._is_pinned = identity is not None

    async def identify(self) -> dict[str, Any]:
        """The status, if there is one. Any response shows the chain, and keeps messages away from another network."""
        request = Request('status', node_id=self.identity if self._is_pinned else None, is_urgent=True)
        response = await self._failover.respond(self.node, request)
        self.identity = request.node_id or identity_of(response)
        with suppress(Error):
            return self.node.body_of(request, response)
        return {}

    async def at_any_node(self, action: Callable[[], Awaitable[T]]) -> T:
        """Until an acknowledgement pins a node, moves on to other nodes behind the address while they decline."""
        refusals: dict[str | None, Error] = {}
        for _ in range(BALANCER_TRIES):
            try:
                if not (self.identity and self.identity in refusals):
                    return await action()
            except Error as error:
                if self._is_pinned or not error._is_undelivered or not self.node.is_balanced():
                    raise
                refusals[self.identity] = error
            await self.identify()
        # The node with the longest history loses the fewest messages.
        self.identity = min(refusals, key=lambda each: (refusals[each].status != 410, refusals[each]._min_since))
        raise refusals[self.identity]

    async def post(
        self, messages: Sequence[Message], since: int, is_group: bool, age: float | None
    ) -> tuple[set[str], int]:
        """The indexes of the duplicates, as text, and the acknowledgement's lowest height or 0. Raises Error.

        No block below `since` contains the messages. `age` is the time since a node may have stored them, if any may.
        """
        node, query = self.node, {'group': 'true'} if is_group else {}
        if '/' in (self.identity or '') or (self.identity is None and age is not None):
            query['since'] = str(since)
        elif age is not None and age > _RECENT_SECONDS:
            await self._require_all_ids()
        listed = list(map(to_json, messages))
        request = Request('messages', query, listed, self.identity, self._failover.genesis_hash, is_urgent=True)
        response = await self._failover.respond(node, request)
        if response.status == 400 and 'since' in query and self.identity is None and identity_of(response):
            self.identity = identity_of(response)
            return await self.post(messages, since, is_group, age)
        # A node refuses a group that is pending in another node's batch, but accepts it once that is final.
        if response.status == 409 and is_group and age is not None:
            raise busy(node.url, STILL_PENDING, 'busy')
        # Nodes of release 0.6.0 and earlier refuse this even while they are behind, and say so only in words.
        if response.status == 422 and b'is too far ahead' in response.body:
            self._require_current(await self._status())
        body = node.body_of(request, response)
        if body.get('ids') != [message.id for message in messages]:
            raise node.bad_reply('acknowledged other messages than it was sent')
        self.identity, self._is_pinned = identity_of(response), True
        duplicates, min_height = body.get('duplicates'), response.headers.get('diseq-min-height', '')
        indexes = set(map(str, duplicates)) if isinstance(duplicates, list) else set()
        return indexes, int(min_height) if re.fullmatch('[0-9]{1,15}', min_height) else 0

    async def _require_all_ids(self) -> None:
        """Nodes of release 0.7.0 and earlier refuse `since`, so one gets a repeat only if it can forget no id."""
        status = await self._status()
        if status.get('eraBlocks') or status.get('usesStateSync') is not False:
            self._require_current(status)
        if status.get('eraBlocks') and (status.get('usesStateSync') or status.get('firstHeight') not in (None, 0, 1)):
            raise too_old(self.node.url, math.inf)

    async def _status(self) -> dict[str, Any]:
        """A proxy may allow only writes."""
        try:
            return await self._failover.call(self.node, Request('status', node_id=self.identity, is_urgent=True))
        except Error as error:
            if isinstance(error, RefusedError) or error.code == 'bad-reply':
                return {}
            raise

    def _require_current(self, status: dict[str, Any]) -> None:
        if status.get('reasonCode') in ('catching-up', 'no-validators'):
            url, why = self.node.url, printable(str(status.get('reason') or status['reasonCode']))
            error = UnavailableError(f'{url} may be behind the chain: {why}', code='behind', node=url, status=503)
            error._is_undelivered = True
            raise error
