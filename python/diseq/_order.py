"""Keeps messages in order across a failover (docs/protocol.md, rule O5).

A node preserves the order of the messages that it acknowledges. The client adds one rule: before a node gets a new
request, it gets every earlier acknowledged message that may still be pending. Each node then holds a prefix of the same
sequence, so it does not matter whose batches reach a block first.
"""

import asyncio
import math
import time
from collections import Counter, OrderedDict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any, NamedTuple
from weakref import WeakSet

from ._destination import STILL_PENDING, Destination
from ._errors import DeniedError, Error, RefusedError, UnavailableError, busy, may_be_stored
from ._failover import POLL_SECONDS, Failover
from ._messages import Message, in_requests, size_of
from ._node import Node
from ._states import OPEN_STATES, States, states_of, survey

_MAX_LOG_BYTES, _BYTES_PER_RECORD = 32 * 2**20, 400
_MAX_EVICTED_NAMESPACES, _MAX_GIVEN_UP = 10_000, 100_000
# How often a group is offered again, for about 3 s, to a node that refuses it and reports none of it as pending.
_MAX_GROUP_REPEATS = 3 / POLL_SECONDS


@dataclass(eq=False)
class FirstAttempt:
    """Of a request that a node may have stored without acknowledging it."""

    since: int
    """No copy of it can be in a lower block. A repeat or a status may lower it."""
    at: float
    was_only_busy: bool = True
    """Then it does not age, or a long wait for room at a node of an earlier release would fail by time alone."""


@dataclass(eq=False)
class _Group:
    """It is resent as a whole, because a rollback may have undone the block in which some of it was seen."""

    messages: Sequence[Message]
    record_count: int = 0
    size: int = 0
    """Counts toward the log's limit until its last record is gone."""
    repeats: Counter[Node] = field(default_factory=Counter)
    """For each node, since one last accepted it. The count outlasts a call, whose timeout may be shorter."""


class _Record(NamedTuple):
    message: Message
    group: _Group | None
    since: int
    """No lower block contains it."""
    size: int


class _Log:
    """Acknowledged messages that may be pending, oldest first, in bounded memory."""

    def __init__(self) -> None:
        self.records: OrderedDict[str, _Record] = OrderedDict()
        self.evicted: OrderedDict[str | None, str] = OrderedDict()
        """The last evicted message of each namespace. Unless it is a repeat, those before it are final first."""
        self.unchecked: set[str] = set()
        """Those of `evicted` that were neither seen to be settled nor reported."""
        self._size = 0
        # No record's `since` is higher, so most statuses need no pass over the log.
        self._highest_since = 0

    def add(self, messages: Sequence[Message], since: int, *, is_group: bool) -> None:
        group = _Group(messages) if is_group else None
        for message in messages:
            if message.id not in self.records:
                record = self.records[message.id] = _Record(message, group, since, size_of(message) + _BYTES_PER_RECORD)
                self._size += record.size
                if group:
                    group.record_count, group.size = group.record_count + 1, group.size + record.size
        self.lower_since(messages, since)
        self._highest_since = max(self._highest_since, since)
        while self._size > _MAX_LOG_BYTES:
            message_id, oldest = next(iter(self.records.items()))
            self.discard(message_id)
            self.unchecked.discard(self.evicted.pop(oldest.message.namespace, ''))
            self.evicted[oldest.message.namespace] = message_id
            self.unchecked.add(message_id)
            if len(self.evicted) > _MAX_EVICTED_NAMESPACES:
                self.unchecked.discard(self.evicted.popitem(last=False)[1])

    def lower_since(self, messages: Sequence[Message], height: int) -> None:
        """Records a further copy of the messages. After a rollback, it may become final in an earlier block."""
        for message in messages:
            if (record := self.records.get(message.id)) and record.since > height:
                self.records[message.id] = record._replace(since=height)

    def lower_all(self, height: int) -> None:
        if height < self._highest_since:
            self._highest_since = height
            self.lower_since([each.message for each in self.records.values()], height)

    def discard(self, message_id: str) -> None:
        self.unchecked.discard(message_id)
        record = self.records.pop(message_id, None)
        if record and (group := record.group):
            group.record_count -= 1
            self._size -= 0 if group.record_count else group.size
        elif record:
            self._size -= record.size


class Order:
    """Its methods that post must not run concurrently."""

    def __init__(self, failover: Failover) -> None:
        self._failover, self._log = failover, _Log()
        self.given_up: OrderedDict[str, None] = OrderedDict()
        """The last messages that were too old to resend."""
        self._caught_up_at: dict[Node, float] = {}
        # The oldest message that each address has refused as too old.
        self._refused: dict[Node, str] = {}
        # The node that has the whole log.
        self._holder: Destination | None = None
        self._attempts: WeakSet[FirstAttempt] = WeakSet()
        # The lowest next height of the statuses that `_apply_statuses` has not seen yet.
        self._status_height = math.inf
        failover.listen_to_statuses(self._note_status)

    def _note_status(self, height: int) -> None:
        """Any thread may call this, so it leaves the log alone."""
        if height < self._status_height:
            self._status_height = height

    def _apply_statuses(self) -> None:
        """Call before each request. A node that seems to lag may be on a chain that was rolled back, where the copies
        of earlier requests can become final at its next height."""
        height, self._status_height = self._status_height, math.inf
        if height < math.inf:
            self._log.lower_all(int(height))
            for attempt in self._attempts:
                attempt.since = min(attempt.since, int(height))

    def first_attempt(self, at: float) -> FirstAttempt:
        """Records that the last `post`, which started at this time, may have left a copy."""
        attempt = FirstAttempt(self.height, at)
        self._attempts.add(attempt)
        return attempt

    async def prepare(self, node: Node) -> None:
        """Makes a node at this address the holder. One that has failed may have lost its messages."""
        if self._holder is None or (self._holder.node, self._holder.failures) != (node, node.failures):
            destination = Destination(self._failover, node, None, self.height)
            await self._catch_up(destination)
            self._holder = destination
        elif self._holder.is_height_stale:
            await self._holder.identify()

    @property
    def height(self) -> int:
        """No lower block can contain the copy that the last `post` may have left at the holder."""
        return self._holder.height if self._holder else 1

    async def post(self, messages: Sequence[Message], earlier: Sequence[FirstAttempt], *, is_group: bool) -> set[str]:
        """Sends one request to the holder. Returns the indexes of the duplicates, as text. Raises Error."""
        holder, since = self._holder, math.inf
        assert holder is not None, 'a node gets new messages only after the earlier ones'
        age = max((0 if each.was_only_busy else time.monotonic() - each.at for each in earlier), default=None)

        async def post() -> set[str]:
            nonlocal since
            self._apply_statuses()
            since = min((each.since for each in earlier), default=math.inf)
            return await holder.post(messages, since, is_group, age)

        duplicates = await holder.at_any_node(post)
        self._log.add(messages, int(min(since, holder.height)), is_group=is_group)
        return duplicates

    def note(self, states: States) -> None:
        """Settled messages need no resend, whichever node says so. No other state counts."""
        for message_id, state in states.items():
            if state['state'] not in OPEN_STATES:
                self._log.discard(message_id)

    def may_resend(self, message_id: str) -> bool:
        return message_id in self._log.records

    async def resend_lost(self, node: Node, identity: str | None, asked_at: float) -> None:
        """Catches up the very node that did not know a message. If it is ready, it also gets the next ones."""
        if self._caught_up_at.get(node, 0) < asked_at:
            destination = Destination(self._failover, node, identity, self.height)
            if (await self._catch_up(destination)).get('isReady') is not False:
                self._holder = destination
                self._failover.prefer(node)

    async def _catch_up(self, to: Destination) -> dict[str, Any]:
        """Gives the node every message of the log that can still become final. Returns its status."""
        status, records = await to.identify(), self._log.records
        await self._await_pending(to, list(self._log.evicted.values()))
        self._failover.report_unordered(to.node, sorted(self._log.unchecked))
        self._log.unchecked.clear()
        groups = dict.fromkeys(each.group for each in records.values() if each.group)
        ids = dict.fromkeys([*records, *(each.id for group in groups for each in group.messages)])
        states = await self._look_up(to, list(ids))
        settled = {each for each, state in states.items() if state['state'] not in OPEN_STATES}
        final_height = status['finalHeight'] if isinstance(status.get('finalHeight'), int) else 0
        expired = [each for each, record in records.items() if (record.message.expires_at or math.inf) <= final_height]
        self._abandon(to, expired, 'their expires_at has passed; look them up before you replace them')
        try:
            for group, run in groupby(list(records.values()), lambda each: each.group):
                # Only this node's answer splits a group: somebody has had part of it sequenced alone.
                if group and settled.isdisjoint(each.id for each in group.messages):
                    await self._resend_group(to, group)
                else:
                    for request in in_requests([each.message for each in run]):
                        await self._resend(to, request, is_group=False)
        except RefusedError as error:
            # The refusal concerns earlier messages, so another node may still accept the new ones.
            if not isinstance(error, DeniedError) and error.status != 410:
                raise UnavailableError(str(error), code=error.code, node=to.node.url, status=error.status) from error
            raise
        self._caught_up_at[to.node] = time.monotonic()
        return status

    async def _resend_group(self, to: Destination, group: _Group) -> None:
        """A node refuses a group of which a part is final or pending in another batch. While it is pending, the group
        may still become final whole. A proxy that allows only writes hides which it is, so only a lasting refusal
        splits the group."""
        while True:
            try:
                await self._resend(to, group.messages, is_group=True)
                break
            except RefusedError as error:
                if error.code != 'not-a-group':
                    raise
            await self._await_pending(to, [each.id for each in group.messages])
            if group.repeats[to.node] >= _MAX_GROUP_REPEATS:
                await self._resend(to, group.messages, is_group=False)
                break
            await asyncio.sleep(POLL_SECONDS)
            group.repeats[to.node] += 1
        group.repeats.clear()

    async def _resend(self, to: Destination, messages: Sequence[Message], *, is_group: bool) -> None:
        """One message that is no longer valid fails its whole request, so bisection finds and reports it."""
        due = [each for each in messages if self.may_resend(each.id)]
        if not due:
            return
        records = self._log.records
        since, request = min(records[each.id].since for each in due), messages if is_group else due

        async def post() -> None:
            nonlocal since
            self._apply_statuses()
            since = min((records[each.id].since for each in due if each.id in records), default=since)
            is_refused = False
            try:
                await to.post(request, since, is_group, math.inf)
            except Error as error:
                is_refused = not may_be_stored(error)
                raise
            finally:
                # Also a request that is cancelled or left unanswered may have stored a copy.
                if not is_refused:
                    self._log.lower_since(due, to.height)

        try:
            await to.at_any_node(post)
        except Error as error:
            if error._min_since > since:
                await self._give_up(to, error)
                await self._resend(to, request, is_group=is_group)
            elif error.status in (410, 413, 422) and len(due) > 1 and not is_group:
                await self._resend(to, due[: len(due) // 2], is_group=False)
                await self._resend(to, due[len(due) // 2 :], is_group=False)
            elif error.status in (410, 422):
                self._abandon(to, [each.id for each in due], str(error))
            else:
                raise

    async def _give_up(self, to: Destination, refusal: Error) -> None:
        """Reports the messages that are too old for the node, unless they are settled. Other nodes get a turn first."""
        old = [each for each, record in self._log.records.items() if record.since < refusal._min_since]
        await self._await_pending(to, old)
        self.note(await survey(self._failover, list(filter(self.may_resend, old))))
        old = list(filter(self.may_resend, old))
        if old and len(self._failover.nodes) > 1 and self._refused.get(to.node) != old[0]:
            self._refused[to.node], refusal._is_provisional = old[0], True
            raise refusal
        self._abandon(to, old, str(refusal))
        self.given_up.update(dict.fromkeys(old))
        while len(self.given_up) > _MAX_GIVEN_UP:
            self.given_up.popitem(last=False)

    def _abandon(self, to: Destination, ids: Sequence[str], why: str) -> None:
        for message_id in ids:
            self._log.discard(message_id)
        self._failover.report_abandoned(to.node, ids, why)

    async def _await_pending(self, to: Destination, ids: Sequence[str]) -> None:
        """Later messages must not overtake those that the node has heard of. Raises BusyError while one is pending."""
        if any(each['state'] == 'pending' for each in (await self._look_up(to, ids)).values()):
            raise busy(to.node.url, STILL_PENDING, 'busy')

    async def _look_up(self, to: Destination, ids: Sequence[str]) -> States:
        """A proxy may allow only writes."""
        with suppress(RefusedError):
            states = await to.at_any_node(lambda: states_of(self._failover, to.node, ids, node_id=to.identity))
            self.note(states)
            return states
        return {}
