"""An entry of the queue, and its states."""

import copy
import math
import time
from collections.abc import Collection
from typing import Literal

from .._errors import Error
from .._messages import Message, size_of
from .._transport.failover import POLL_SECONDS, STALL_SECONDS, Patience, retry_time_of
from .._transport.node import Node
from .submission import Submission

# A 429 or 503 with one of these codes pauses only the refused namespaces. With any other code, it pauses all writes to
# the node.
_PAUSES_OF_NAMESPACE = ('pool-full', 'over-quota')

type EntryState = Literal['queued', 'written', 'acknowledged', 'unknown']
"""The state of an entry in the queue. Protocol rule CL13 has the transitions, and TypeScript has the same type.

- queued: no request can have stored its messages.
- written: a request may have stored them, but no node has acknowledged them.
- acknowledged: a node has acknowledged them.
- unknown: they may be stored, but no node accepts them. Later calls in their namespaces fail.
"""


class QueueEntry:
    """Consecutive messages of one call, which fit one request."""

    copies = 0
    """How many HTTP requests may have stored these messages at a node."""
    since = 0
    """The lowest block height that can contain a copy which this entry has written. It is set at the first write."""
    blocks_close = False
    """Whether `close` waits for this entry: a node has acknowledged it, or its call has failed but was not
    cancelled."""
    has_failed = False
    """Whether the entry's call ended before any node had acknowledged the entry."""
    # None stands for `queued` or `written`, which `state` derives from `copies`.
    _state: Literal['acknowledged', 'unknown'] | None = None
    listed_duplicates: Collection[str] = ()
    """The ids that the first acknowledgement of this entry listed as duplicates."""
    refused_at = math.inf
    patience: Patience | None = None
    """The deadlines for retrying this entry. They are set once every node has refused the entry or has failed."""

    def __init__(self, call: Submission, start: int, messages: list[Message]) -> None:
        self.call: Submission | None = call
        """The call that is waiting for this entry. None once a node has acknowledged the entry, or the call has
        ended."""
        self.is_group, self.created_at, self._call_key = call.is_group, time.monotonic(), call.key
        self.earlier: dict[str, int] = {}
        """For each message that an earlier call may have stored, by id: the lowest block that can contain that copy."""
        self.refusals: dict[Node, Error] = {}
        self.rejections: dict[Node, Error] = {}
        """The errors of nodes that acknowledged this entry, and then reported that it cannot become final. Unlike other
        refusals, these stay after a new acknowledgement."""
        self._set_messages(start, messages)

    def _set_messages(self, start: int, messages: list[Message]) -> None:
        self.start, self.messages, self.size = start, messages, sum(map(size_of, messages))
        self.unsettled = {each.id: each for each in messages}
        """The messages that may still need a resend, by id."""
        self.namespaces = {each.namespace for each in messages}
        self.keys: list[object] = [self._call_key, *self.namespaces]
        """The entry's call and namespaces. An entry is never sent before an earlier entry with which it shares a
        key."""

    @property
    def state(self) -> EntryState:
        return self._state or ('written' if self.copies else 'queued')

    def move_to(self, state: Literal['acknowledged', 'unknown']) -> None:
        self._state = state
        self.blocks_close |= state == 'acknowledged'

    @property
    def lowest_since(self) -> float:
        """The lowest block that can contain one of the entry's messages. Infinite if no node can have any of them."""
        own = self.since if self.copies else math.inf
        return min(own, *self.earlier.values()) if self.earlier else own

    @property
    def is_divisible(self) -> bool:
        return len(self.messages) > 1 and not self.is_group

    def part(self, start: int, end: int) -> QueueEntry:
        part = copy.copy(self)
        part._set_messages(self.start + start, self.messages[start:end])
        part.unsettled = {each: message for each, message in part.unsettled.items() if each in self.unsettled}
        part.earlier = {each: self.earlier[each] for each in part.unsettled.keys() & self.earlier.keys()}
        part.refusals, part.rejections = dict(self.refusals), dict(self.rejections)
        return part

    def pause_end_at(self, node: Node) -> float:
        """When the entry may be offered to this node again after a refusal: -inf if there was none, and inf for
        never."""
        if (refusal := self.refusals.get(node)) is None:
            return -math.inf
        if refusal._is_recovering and self.state != 'unknown':
            return retry_time_of(refusal, POLL_SECONDS)
        # An entry that may be stored stays in the queue after its call has failed. So it is offered again periodically,
        # in case the cause of the refusal has gone away.
        return retry_time_of(refusal, STALL_SECONDS if self.copies else math.inf)

    def pauses_node(self, node: Node) -> bool:
        """Whether the node's refusal of this entry pauses all writes to that node, and not only the later entries that
        share a key with this one."""
        return self.refusals[node].status in (429, 503) and self.refusals[node].code not in _PAUSES_OF_NAMESPACE

    def is_paused_at(self, node: Node) -> bool:
        return self.pause_end_at(node) > time.monotonic()
