"""Sends messages in order, also across a failover (docs/protocol.md, rule O5).

A node preserves the order of the messages that it acknowledges. The client adds one rule: before a node gets a new
request, it gets every earlier acknowledged message that may still be pending. Each node then holds a prefix of the same
sequence, so it does not matter whose batches reach a block first.
"""

import math
import threading
import time
from collections import OrderedDict, defaultdict, deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any

from ._errors import BusyError, Error, RefusedError, UnavailableError
from ._failover import POLL_SECONDS, Failover, is_invalid
from ._messages import MAX_REQUEST_MESSAGES, Message, Sent, in_requests, size_of, to_json
from ._node import Node, Reply, Request

# A message that is not final after this time is looked up on another node.
OVERDUE_SECONDS = 5
OPEN_STATES = ('pending', 'unknown')

_MAX_LOG_BYTES, _BYTES_PER_RECORD = 32 * 2**20, 400
_MAX_EVICTED_NAMESPACES = 10_000
# Gives a lower bound on an era's duration.
_MIN_BLOCK_SECONDS = 0.005


@dataclass(frozen=True)
class _Record:
    message: Message
    group: tuple[str, ...] | None
    """The ids of its atomic group."""
    at: float


class _Log:
    """Acknowledged messages that may be pending, oldest first, in bounded memory."""

    def __init__(self) -> None:
        self.records: OrderedDict[str, _Record] = OrderedDict()
        self.evicted: OrderedDict[str | None, str] = OrderedDict()
        """The last evicted message of each namespace. Once it is final, so are those before it."""
        self._size = 0

    def add(self, record: _Record) -> None:
        if self.records.setdefault(record.message.id, record) is record:
            self._size += size_of(record.message) + _BYTES_PER_RECORD
        while self._size > _MAX_LOG_BYTES:
            oldest = next(iter(self.records.values())).message
            self.discard(oldest.id)
            self.evicted[oldest.namespace] = oldest.id
            self.evicted.move_to_end(oldest.namespace)
            if len(self.evicted) > _MAX_EVICTED_NAMESPACES:
                self.evicted.popitem(last=False)

    def discard(self, message_id: str) -> None:
        if record := self.records.pop(message_id, None):
            self._size -= size_of(record.message) + _BYTES_PER_RECORD


@dataclass
class _Affinity:
    """The node behind an address that acknowledged the latest messages. A load balancer may have others."""

    node_id: str | None = None
    ids: deque[str] = field(default_factory=lambda: deque(maxlen=MAX_REQUEST_MESSAGES))


class Outbox:
    def __init__(self, failover: Failover) -> None:
        self._failover = failover
        # Allows one unacknowledged request at a time, and guards the fields below.
        self._lock = threading.Lock()
        self._log = _Log()
        # The node that has the whole log, and its count of failures at the time.
        self._holder: tuple[Node, int] | None = None
        self._affinities: defaultdict[Node, _Affinity] = defaultdict(_Affinity)
        # Final messages leave the log at the next send, so that a wait never needs the lock for them.
        self._settled: deque[str] = deque(maxlen=_MAX_LOG_BYTES // _BYTES_PER_RECORD)

    def send(self, messages: Sequence[Message], *, is_group: bool = False, quota_timeout: float = 0) -> list[Sent]:
        """Sends one request. Raises Error."""
        ids = tuple(message.id for message in messages)
        is_repeated = False

        def deliver(node: Node) -> list[Sent]:
            nonlocal is_repeated
            while self._settled:
                self._log.discard(self._settled.popleft())
            if self._holder != (node, node.failures):
                self._catch_up(node)
                self._holder = node, node.failures
            try:
                reply = self._post(node, messages, is_group=is_group, is_repeated=is_repeated)
            except UnavailableError as error:
                is_repeated = is_repeated or error.status != 429
                raise
            for message in messages:
                self._log.add(_Record(message, ids if is_group else None, time.time()))
            listed = reply.body.get('duplicates')
            duplicates = set(map(str, listed)) if isinstance(listed, list) and not is_repeated else set()
            return [Sent(each, str(at) in duplicates) for at, each in enumerate(ids)]

        return self._failover.run(deliver, lock=self._lock, quota_timeout=quota_timeout)

    def states(
        self, node: Node, ids: Sequence[str], wait: float = 0, deadline: float = math.inf
    ) -> dict[str, dict[str, Any]]:
        """What the node knows of these messages. It may wait for `wait` seconds until all are settled.

        At `deadline` the node has another second to respond.
        """
        found: dict[str, dict[str, Any]] = {}
        until = min(time.monotonic() + wait, deadline)
        for at in range(0, len(ids), MAX_REQUEST_MESSAGES):
            part = list(ids[at : at + MAX_REQUEST_MESSAGES])
            query = {'waitMs': max(0, round(1_000 * (until - time.monotonic())))}
            request = Request('messages/states', query, {'ids': part}, timeout=1 + deadline - until)
            states = self._failover.call(node, request).body.get('messages')
            if not isinstance(states, list) or [_id_of_state(each) for each in states] != part:
                raise node.bad_reply()
            found.update(zip(part, states, strict=True))
        self._settled.extend(each for each, state in found.items() if state['state'] not in OPEN_STATES)
        return found

    def resend_lost(self, node: Node, ids: Iterable[str]) -> None:
        """Catches a node up that does not know these messages. If it is ready, it also gets the next ones."""
        with self._lock:
            if any(each in self._log.records for each in ids) and self._catch_up(node).get('isReady') is not False:
                self._holder = node, node.failures
                self._failover.prefer(node)

    def _catch_up(self, node: Node) -> dict[str, Any]:
        """Gives the node every message of the log that can still become final. Returns its status."""
        # This also keeps messages away from a node of another network.
        status = self._failover.call(node, Request('status')).body
        heights = [status.get(name) or 0 for name in ('finalHeight', 'firstHeight', 'eraBlocks')]
        if not all(isinstance(each, int) for each in heights):
            raise node.bad_reply()
        final_height, first_height, era_blocks = heights
        # A node that has pruned an era no longer knows its messages, and would sequence them again (E4).
        known_since = time.time() - era_blocks * _MIN_BLOCK_SECONDS if first_height > 1 and era_blocks else 0

        def is_due(record: _Record) -> bool:
            state, expires_at = states[record.message.id]['state'], record.message.expires_at
            is_open = state == 'pending' or (state == 'unknown' and record.at >= known_since)
            return is_open and (expires_at is None or expires_at > final_height)

        try:
            self._await_pending(node, list(self._log.evicted.values()), wait=0)
            states = self.states(node, list(self._log.records))
            for group, records in groupby(filter(is_due, self._log.records.values()), lambda each: each.group):
                messages = [each.message for each in records]
                is_whole = group is not None and len(group) == len(messages)
                for request in [messages] if is_whole else in_requests(messages):
                    self._resend(node, request, is_group=is_whole)
        except RefusedError as error:
            # The refusal concerns earlier messages, so another node may still accept the new ones.
            if is_invalid(error):
                raise UnavailableError(str(error), code=error.code, node=node.url, status=error.status) from error
            raise
        return status

    def _resend(self, node: Node, messages: Sequence[Message], *, is_group: bool) -> None:
        """One message that is no longer valid fails its whole request, so bisection finds and drops it."""
        try:
            self._post(node, messages, is_group=is_group, is_repeated=True)
        except RefusedError as error:
            if error.status in (413, 422) and len(messages) > 1 and not is_group:
                half = len(messages) // 2
                self._resend(node, messages[:half], is_group=False)
                self._resend(node, messages[half:], is_group=False)
            elif error.status != 422:
                raise

    def _post(self, node: Node, messages: Sequence[Message], *, is_group: bool, is_repeated: bool) -> Reply:
        affinity, ids = self._affinities[node], [message.id for message in messages]
        query, body = {'group': 'true'} if is_group else {}, [to_json(message) for message in messages]
        try:
            reply = self._failover.call(node, Request('messages', query, body, affinity.node_id))
        except RefusedError as error:
            if error.status == 412 and affinity.node_id:
                self._await_pending(node, list(affinity.ids), wait=OVERDUE_SECONDS)
                del self._affinities[node]
                return self._post(node, messages, is_group=is_group, is_repeated=is_repeated)
            # A node refuses a group that is pending in another node's batch, but accepts it once that is final.
            if error.status == 409 and is_group and is_repeated:
                raise _still_pending(node) from error
            raise
        if reply.body.get('ids') != ids:
            raise node.bad_reply('acknowledged other messages than it was sent')
        affinity.node_id = reply.node_id
        affinity.ids.extend(ids)
        return reply

    def _await_pending(self, node: Node, ids: Sequence[str], *, wait: float) -> None:
        """Raises BusyError while one is pending. One that is still unknown after `wait` is lost, and not awaited."""
        if any(each['state'] == 'pending' for each in self.states(node, ids, wait).values()):
            raise _still_pending(node)


def _id_of_state(state: object) -> object:
    """None unless the state is well-formed."""
    match state:
        case {'state': 'final', 'id': found, 'height': int(), 'index': int()}:
            return found
        case {'state': str(name), 'id': found} if name != 'final':
            return found
    return None


def _still_pending(node: Node) -> Error:
    error = BusyError(f'{node.url} has earlier messages of this client pending', code='busy', node=node.url)
    error.retry_after = POLL_SECONDS
    return error
