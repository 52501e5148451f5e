"""The part of a client that belongs to one event loop: its running calls, and the order of their messages."""

import asyncio
import itertools
import math
import time
from typing import Any

from ._errors import NotSequencedError, WaitTimeoutError, too_old
from ._failover import POLL_SECONDS, Failover
from ._messages import Position
from ._node import BALANCER_TRIES, Node
from ._order import Order
from ._outbox import Outbox
from ._states import OPEN_STATES, OVERDUE_SECONDS, Lookups, States, survey
from ._tasks import Calls
from ._verifier.refusals import printable


class Session:
    def __init__(self, failover: Failover, order: Order, loop: asyncio.AbstractEventLoop) -> None:
        self.order, self.calls, self.outbox = order, Calls(failover.url_awaited_by), Outbox(failover, order, loop)
        self._failover, self._lookups = failover, Lookups(failover)

    async def close(self) -> None:
        await self.calls.abort()
        await self.outbox.close()
        for node in self._failover.nodes:
            await node.connections.close()

    async def positions_of(self, ids: list[str], timeout: float) -> list[Position]:
        """Waits until the messages are final, and resends those that a node has lost."""
        deadline = time.monotonic() + timeout
        positions: dict[str, Position] = {}
        turns = itertools.count()
        # A node that leaves messages pending may be cut off, so each of the others gets a turn before it does again.
        asked: list[Node] = []

        async def poll(node: Node) -> States:
            states = await self._check(node, pending) if next(turns) else {}
            asked[:] = [*(each for each in asked if each is not node), node]
            # Behind a load balancer, the long-polls may never reach the node that has just answered.
            if unsettled := [each for each in pending if each not in states or states[each]['state'] in OPEN_STATES]:
                # Even a short wait needs a second poll, which resends what was lost.
                until = min(time.monotonic() + min(OVERDUE_SECONDS, timeout / 2), deadline)
                states |= await self._lookups.states_of(node, unsettled, until)
            return states

        while pending := [each for each in dict.fromkeys(ids) if each not in positions]:
            polled_at = time.monotonic()
            states = await self._failover.run(poll, last=asked, deadline=deadline)
            self.order.note(states)
            settled = {each: state for each, state in states.items() if state['state'] not in OPEN_STATES}
            try:
                positions.update((each, _position_of(state, asked[-1], ids)) for each, state in settled.items())
            except NotSequencedError as error:
                failed = {each for each, state in settled.items() if state['state'] not in ('final', 'given-up')}
                error.may_become_final = not failed.issuperset(ids)
                raise
            if late := next((each for each in pending if each not in positions), None):
                if time.monotonic() >= deadline:
                    why = f'is not final after {timeout:g} s: it is {states[late]["state"]}'
                    raise WaitTimeoutError(f'message {late} {why}', code='timeout', node=asked[-1].url)
                await asyncio.sleep(min(polled_at + POLL_SECONDS, deadline) - time.monotonic())
        return [positions[each] for each in ids]

    async def _check(self, node: Node, ids: list[str]) -> States:
        """Resends to a node that lacks messages. Behind a load balancer, those that have them may be cut off."""
        for _ in range(BALANCER_TRIES):
            asked_at = time.monotonic()
            states = await self._lookups.states_of(node, ids)
            lost = [each for each in ids if states[each]['state'] == 'unknown']
            if lost or not node.is_balanced() or all(each['state'] != 'pending' for each in states.values()):
                break
        if due := next(filter(self.order.may_resend, lost), None):
            await self.outbox.resend_lost(node, states[due]['node'], asked_at)
        # A message that some node has pending, or that a node which is down may have, can yet become final.
        if given_up := [each for each in lost if each in self.order.given_up and not self.order.may_resend(each)]:
            for each, state in (await survey(self._failover, given_up)).items():
                states[each] = {'id': each, 'state': 'given-up'} if state['state'] == 'unknown' else state
        return states


def _position_of(state: dict[str, Any], node: Node, ids: list[str]) -> Position:
    """`ids` are those of the call."""
    if state['state'] == 'given-up':
        raise too_old(node.url, math.inf)
    if state['state'] != 'final':
        reason = f': {state["reason"]}' if 'reason' in state else ''
        why = printable(f'message {state["id"]} is {state["state"]}{reason}')
        error = NotSequencedError(why, code=state['state'], node=node.url)
        error.index = ids.index(state['id'])
        raise error
    return Position(state['height'], state['index'], state['id'])
