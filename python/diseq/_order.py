"""Keeps messages in order across a failover (docs/protocol.md, rule O5).

A node preserves the order of the messages that it acknowledges. The client adds one rule: before a node gets a new
request, it gets every earlier acknowledged message that may still be pending. Each node then holds a prefix of the same
sequence, so it does not matter whose batches reach a block first. A load balancer may have several nodes at one
address, so every request names the node that it is meant for.
"""

import logging
import math
import time
from collections import OrderedDict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import groupby
from typing import Any, NamedTuple

from ._background import log
from ._balancers import OtherNodeError, respond_named
from ._coverage import Age, Coverage, coverage_of, look_up, require_repeatable
from ._errors import BusyError, Error, RefusedError, UnavailableError
from ._failover import POLL_SECONDS, Failover, is_invalid
from ._messages import MAX_REQUEST_MESSAGES, Message, in_requests, size_of, to_json
from ._node import Node, Request
from ._states import OPEN_STATES, OVERDUE_SECONDS, States, states_of

_MAX_LOG_BYTES, _BYTES_PER_RECORD = 32 * 2**20, 400
_MAX_EVICTED_NAMESPACES = 10_000
_IDS_PER_REPORT = 1_000


class _Record(NamedTuple):
    message: Message
    group: tuple[str, ...] | None
    """The ids of its atomic group."""
    age: Age
    size: int


class _Log:
    """Acknowledged messages that may be pending, oldest first, in bounded memory."""

    def __init__(self) -> None:
        self.records: OrderedDict[str, _Record] = OrderedDict()
        self.evicted: OrderedDict[str | None, str] = OrderedDict()
        """The last evicted message of each namespace. Once it is final, so are those before it."""
        self._size = 0

    def add(self, messages: Sequence[Message], ids: Sequence[str], age: Age, *, is_group: bool) -> None:
        group = tuple(ids) if is_group else None
        for message, message_id in zip(messages, ids, strict=True):
            if message_id not in self.records:
                record = self.records[message_id] = _Record(message, group, age, size_of(message) + _BYTES_PER_RECORD)
                self._size += record.size
        while self._size > _MAX_LOG_BYTES:
            message_id, oldest = self.records.popitem(last=False)
            self._size -= oldest.size
            self.evicted[oldest.message.namespace] = message_id
            self.evicted.move_to_end(oldest.message.namespace)
            if len(self.evicted) > _MAX_EVICTED_NAMESPACES:
                self.evicted.popitem(last=False)

    def discard(self, message_id: str) -> None:
        if record := self.records.pop(message_id, None):
            self._size -= record.size


class _Holder(NamedTuple):
    """The node that has the whole log."""

    node: Node
    failures: int
    """Those of its address, when it got the log."""
    id: str | None


class Order:
    """Its methods that post must not run concurrently."""

    def __init__(self, failover: Failover) -> None:
        self._failover, self._log = failover, _Log()
        self._holder: _Holder | None = None
        self._caught_up_at: dict[Node, float] = {}
        # That of the last acknowledgement. It holds for later messages too.
        self._min_height = 1

    def age_of_new(self) -> Age:
        """That of a message whose first attempt starts now."""
        return Age(self._min_height, time.time())

    async def prepare(self, node: Node, move: OtherNodeError | None = None) -> None:
        """Makes the node at this address the holder. `move` is what `post` has just raised."""
        if move:
            self._holder = None
            # The former node is probably alive, and waiting for its messages costs no quota.
            await self._await_pending(node, list(self._log.records)[-MAX_REQUEST_MESSAGES:], OVERDUE_SECONDS)
        if self._holder is None or self._holder[:2] != (node, node.failures):
            self._holder, _ = await self._catch_up(node, move.node_id if move else None)

    async def post(
        self, messages: Sequence[Message], earlier: Mapping[str, Age], *, is_group: bool, is_repeated: bool
    ) -> set[str]:
        """Sends one request to the holder. Returns the indexes of the duplicates, as text. Raises Error.

        `earlier` has the messages that an earlier attempt may have stored.
        """
        holder, ids = self._holder, [message.id for message in messages]
        assert holder is not None
        age = min([self.age_of_new(), *earlier.values()], key=lambda each: each.sent_at)
        if time.time() - age.sent_at > OVERDUE_SECONDS:
            await require_repeatable(self._failover, holder.node, holder.id, earlier)
        body, headers = await self._post(holder, messages, ids, is_group=is_group, is_repeated=is_repeated)
        self._holder = holder._replace(id=headers.get('diseq-node'))
        with suppress(ValueError):
            age = Age(int(headers.get('diseq-min-height', '')))
            self._min_height = age.min_height
        self._log.add(messages, ids, age, is_group=is_group)
        listed = body.get('duplicates')
        return set(map(str, listed)) if isinstance(listed, list) else set()

    def note(self, states: States) -> None:
        """Settled messages need no resend."""
        for message_id, state in states.items():
            if state['state'] not in OPEN_STATES:
                self._log.discard(message_id)

    async def resend_lost(self, node: Node, ids: Iterable[str], asked_at: float) -> None:
        """Catches up a node that did not know these messages. If it is ready, it also gets the next ones."""
        if self._caught_up_at.get(node, 0) < asked_at and any(each in self._log.records for each in ids):
            try:
                holder, status = await self._catch_up(node)
            except OtherNodeError as move:
                holder, status = await self._catch_up(node, move.node_id)
            if status.get('isReady') is not False:
                self._holder = holder
                self._failover.prefer(node)

    async def _catch_up(self, node: Node, node_id: str | None = None) -> tuple[_Holder, dict[str, Any]]:
        """Gives the node every message of the log that can still become final. Also returns its status."""
        failover, failures, has_log = self._failover, node.failures, bool(self._log.records or self._log.evicted)
        if not has_log and failover.genesis_hash is None and len(failover.nodes) == 1:
            return _Holder(node, failures, node_id), {}
        # Any response shows the chain and the node's id, and so keeps messages away from a node of another network.
        response = await failover.respond(node, Request('status', is_urgent=True))
        holder = _Holder(node, failures, node_id or response.headers.get('diseq-node'))
        if not has_log:
            return holder, {}
        status = node.body_of(Request('status'), response)
        try:
            await self._await_pending(node, list(self._log.evicted.values()), 0)
            for group, records in groupby(await self._due_at(node, holder.id, status), lambda each: each.group):
                messages = [each.message for each in records]
                is_whole = group is not None and len(group) == len(messages)
                for request in [messages] if is_whole else in_requests(messages):
                    await self._resend(holder, request, is_group=is_whole)
        except RefusedError as error:
            # The refusal concerns earlier messages, so another node may still accept the new ones.
            if is_invalid(error):
                raise UnavailableError(str(error), code=error.code, node=node.url, status=error.status) from error
            raise
        self._caught_up_at[node] = time.monotonic()
        return holder, status

    async def _due_at(self, node: Node, node_id: str | None, status: dict[str, Any]) -> list[_Record]:
        final_height, records = Coverage.of(node, status).final_height, self._log.records
        ages = {each: record.age for each, record in records.items()}
        states, unsafe = await look_up(self._failover, node, node_id, ages)
        self.note(states)
        uncertain = [each for each, state in unsafe.items() if state == 'uncertain']
        self._abandon(
            node, uncertain, 'they may be final in blocks that it has pruned; look them up at an archive node'
        )
        for message_id in unsafe:
            self._log.discard(message_id)
        expired = [each for each, record in records.items() if (record.message.expires_at or math.inf) <= final_height]
        self._abandon(node, expired, 'their expires_at has passed; look them up before you replace them')
        return list(records.values())

    def _abandon(self, node: Node, ids: Sequence[str], why: str) -> None:
        """Stops resending these messages, and reports every id."""
        for message_id in ids:
            self._log.discard(message_id)
        for at in range(0, len(ids), _IDS_PER_REPORT):
            listed = ' '.join(ids[at : at + _IDS_PER_REPORT])
            log(logging.WARNING, f'acknowledged messages were not resent to {node.url} ({why}): {listed}')

    async def _resend(self, holder: _Holder, messages: Sequence[Message], *, is_group: bool) -> None:
        """One message that is no longer valid fails its whole request, so bisection finds and reports it."""
        try:
            await self._post(holder, messages, [each.id for each in messages], is_group=is_group, is_repeated=True)
        except RefusedError as error:
            if error.status in (410, 413, 422) and len(messages) > 1 and not is_group:
                half = len(messages) // 2
                await self._resend(holder, messages[:half], is_group=False)
                await self._resend(holder, messages[half:], is_group=False)
            elif error.status in (410, 422):
                self._abandon(holder.node, [each.id for each in messages], str(error))
            else:
                raise

    async def _post(
        self, holder: _Holder, messages: Sequence[Message], ids: list[str], *, is_group: bool, is_repeated: bool
    ) -> tuple[dict[str, Any], Mapping[str, str]]:
        node, query = holder.node, {'group': 'true'} if is_group else {}
        listed = list(map(to_json, messages))
        request = Request('messages', query, listed, holder.id, self._failover.genesis_hash, is_urgent=True)
        response = await respond_named(self._failover, node, request)
        # A node refuses a group that is pending in another node's batch, but accepts it once that is final.
        if response.status == 409 and is_group and is_repeated:
            raise _still_pending(node)
        # Nodes of release 0.6.0 and earlier refuse this even while they are behind, and say so only in words.
        if response.status == 422 and b'is too far ahead' in response.body:
            (await coverage_of(self._failover, node, holder.id)).require_current(node)
        body = node.body_of(request, response)
        if body.get('ids') != ids:
            raise node.bad_reply('acknowledged other messages than it was sent')
        return body, response.headers

    async def _await_pending(self, node: Node, ids: Sequence[str], seconds: float) -> None:
        """Raises BusyError if one is still pending after this time."""
        states = await states_of(self._failover, node, ids, time.monotonic() + seconds)
        self.note(states)
        if any(each['state'] == 'pending' for each in states.values()):
            raise _still_pending(node)


def _still_pending(node: Node) -> Error:
    error = BusyError(f'{node.url} has earlier messages of this client pending', code='busy', node=node.url)
    error.retry_after = POLL_SECONDS
    return error
