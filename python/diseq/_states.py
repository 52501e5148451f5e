"""Asks a node for the states of messages."""

import asyncio
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from ._failover import POLL_SECONDS, Failover
from ._messages import MAX_REQUEST_MESSAGES
from ._node import Node, Request, identity_of
from ._tasks import Sharing
from ._verifier.tasks import with_timeout

States = dict[str, dict[str, Any]]
"""By message id. The field `node` has the identity of the node that gave the state."""

# A message that is not final after this time is looked up on another node.
OVERDUE_SECONDS = 5
OPEN_STATES = ('pending', 'unknown')

# How long the nodes have to respond when all are asked.
_SURVEY_SECONDS = 3
# While one lookup is open, the next waits this long for company.
_GATHER_SECONDS = 0.005
# With this many open, further lookups are held only briefly, so that waits leave connections to other calls.
_MAX_LONG_LOOKUPS = 16


async def states_of(
    failover: Failover, node: Node, ids: Sequence[str], until: float = 0, node_id: str | None = None
) -> States:
    """The node may wait until `until` for all of the messages to settle."""
    found: States = {}
    for at in range(0, len(ids), MAX_REQUEST_MESSAGES):
        part = list(ids[at : at + MAX_REQUEST_MESSAGES])
        query = {'waitMs': max(0, round(1_000 * (until - time.monotonic())))}
        request = Request('messages/states', query, {'ids': part}, node_id)
        response = await failover.respond(node, request)
        states, identity = node.body_of(request, response).get('messages'), identity_of(response)
        if not isinstance(states, list) or [_id_of_state(each) for each in states] != part:
            raise node.bad_reply()
        found.update((each['id'], {**each, 'node': identity}) for each in states)
    return found


async def survey(failover: Failover, ids: Sequence[str]) -> States:
    """Asks all nodes. A settled state counts before a pending one, and `unknown` only if every node says so."""
    asks = [with_timeout(states_of(failover, node, ids), _SURVEY_SECONDS) for node in failover.nodes]
    answers = [each for each in await asyncio.gather(*asks, return_exceptions=True) if isinstance(each, dict)]
    is_complete = len(answers) == len(asks)
    states = [state for answer in answers for state in answer.values() if is_complete or state['state'] != 'unknown']
    ranks = {'unknown': 0, 'pending': 1}
    return {each['id']: each for each in sorted(states, key=lambda each: ranks.get(each['state'], 2))}


@dataclass(eq=False)
class _Lookup:
    until: float
    ids: dict[str, None] = field(default_factory=dict)
    callers: int = 0


class Lookups:
    """Merges the lookups that the calls of one event loop start at about the same time."""

    def __init__(self, failover: Failover) -> None:
        self._failover, self._sharing = failover, Sharing()
        # By node, and by whether it is to wait.
        self._gathering: dict[tuple[Node, bool], _Lookup] = {}
        self._open_count = 0

    async def states_of(self, node: Node, ids: Sequence[str], until: float = 0) -> States:
        found: States = {}
        while True:
            asked_at = time.monotonic()
            states, is_brief = await self._join(node, ids, until)
            found.update((each, states[each]) for each in ids)
            ids = [each for each in ids if found[each]['state'] in OPEN_STATES]
            if not (ids and is_brief and time.monotonic() < until):
                return found
            await asyncio.sleep(min(asked_at + POLL_SECONDS, until) - time.monotonic())

    async def _join(self, node: Node, ids: Sequence[str], until: float) -> tuple[States, bool]:
        key = node, until > time.monotonic()
        lookup = self._gathering.setdefault(key, _Lookup(until))
        # A node waits for all messages of a request, so one that is stuck must not hold up other calls for long.
        is_crowded = self._open_count >= _MAX_LONG_LOOKUPS
        if lookup.callers or is_crowded:
            lookup.until = min(lookup.until, until, time.monotonic() + POLL_SECONDS)
        lookup.callers += 1
        lookup.ids.update(dict.fromkeys(ids))

        async def ask() -> States:
            try:
                await asyncio.sleep(_GATHER_SECONDS if self._open_count else 0)
            finally:
                if self._gathering.get(key) is lookup:
                    del self._gathering[key]
            self._open_count += 1
            try:
                return await states_of(self._failover, node, list(lookup.ids), lookup.until)
            finally:
                self._open_count -= 1

        return await self._sharing.join(lookup, ask), is_crowded or lookup.callers > 1


def _id_of_state(state: object) -> object:
    """None unless the state is well-formed."""
    match state:
        case {'state': 'final', 'id': found, 'height': int(), 'index': int()}:
            return found
        case {'state': str(name), 'id': found} if name != 'final':
            return found
    return None
