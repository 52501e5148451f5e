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

# Any other pause concerns all that the client sends to a node.
_PAUSES_OF_NAMESPACE = ('pool-full', 'over-quota')

type EntryState = Literal['queued', 'written', 'acknowledged', 'unknown']
"""The state of an entry in the queue. Protocol rule CL13 has the transitions, and TypeScript has the same type.

- queued: no request can have stored its messages.
- written: a request may have stored them, but no node has acknowledged them.
- acknowledged: a node has done so.
- unknown: they may be stored, but no node takes them. Later calls in their namespaces fail.
"""


class QueueEntry:
    """Consecutive messages of one call, which fit one request."""

    copies = 0
    """How many HTTP requests may have stored it."""
    since = 0
    """No copy is in a lower block."""
    blocks_close = False
    """`close` waits for this entry: it was acknowledged, or its call failed but was not cancelled."""
    has_failed = False
    """Its call ended before the acknowledgement."""
    # The other two states follow from `copies`.
    _state: Literal['acknowledged', 'unknown'] | None = None
    listed: Collection[str] = ()
    """The ids that its first acknowledgement has listed as duplicates."""
    refused_at = math.inf
    patience: Patience | None = None
    """Starts once every address has refused it or has failed."""

    def __init__(self, call: Submission, start: int, messages: list[Message]) -> None:
        self.call: Submission | None = call
        """While that waits for the acknowledgement."""
        self.is_group, self.created_at, self._call_key = call.is_group, time.monotonic(), call.key
        self.earlier: dict[str, int] = {}
        """The `since` of the messages that earlier calls may have stored."""
        self.refusals: dict[Node, Error] = {}
        self.rejections: dict[Node, Error] = {}
        """The refusals that nodes have made after acknowledging it. A further acknowledgement does not lift them."""
        self._set_messages(start, messages)

    def _set_messages(self, start: int, messages: list[Message]) -> None:
        self.start, self.messages, self.size = start, messages, sum(map(size_of, messages))
        self.open = {each.id: each for each in messages}
        """Those that are not settled."""
        self.namespaces = {each.namespace for each in messages}
        self.keys: list[object] = [self._call_key, *self.namespaces]
        """It must not overtake an entry with which it shares one."""

    @property
    def state(self) -> EntryState:
        return self._state or ('written' if self.copies else 'queued')

    def move_to(self, state: Literal['acknowledged', 'unknown']) -> None:
        self._state = state
        self.blocks_close |= state == 'acknowledged'

    @property
    def lowest_since(self) -> float:
        """Infinite while no node can have one of its messages."""
        own = self.since if self.copies else math.inf
        return min(own, *self.earlier.values()) if self.earlier else own

    @property
    def is_divisible(self) -> bool:
        return len(self.messages) > 1 and not self.is_group

    def part(self, start: int, end: int) -> QueueEntry:
        part = copy.copy(self)
        part._set_messages(self.start + start, self.messages[start:end])
        part.open = {each: message for each, message in part.open.items() if each in self.open}
        part.earlier = {each: self.earlier[each] for each in part.open.keys() & self.earlier.keys()}
        part.refusals, part.rejections = dict(self.refusals), dict(self.rejections)
        return part

    def pause_end_at(self, node: Node) -> float:
        if (refusal := self.refusals.get(node)) is None:
            return -math.inf
        if refusal._is_recovering and self.state != 'unknown':
            return retry_time_of(refusal, POLL_SECONDS)
        # An entry that may be stored outlives its call, and the refusal may end meanwhile.
        return retry_time_of(refusal, STALL_SECONDS if self.copies else math.inf)

    def pauses_node(self, node: Node) -> bool:
        """Whether its pause at that node applies to all entries, and not only to those behind it."""
        return self.refusals[node].status in (429, 503) and self.refusals[node].code not in _PAUSES_OF_NAMESPACE

    def is_paused_at(self, node: Node) -> bool:
        return self.pause_end_at(node) > time.monotonic()
