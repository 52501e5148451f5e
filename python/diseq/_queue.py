"""The messages that a client is responsible for, from their call until they are settled (docs/protocol.md, rule O5).

A node preserves the order of the messages that it acknowledges, and each link starts at the head of this queue. So each
node holds a prefix of the same sequence, and it does not matter whose batches reach a block first.
"""

import copy
import math
import time
from collections import Counter, OrderedDict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from ._duplicates import Duplicates
from ._errors import AbortedError, DeniedError, Error
from ._failover import Patience, retry_time_of, warn_of_ids
from ._link import STALL_SECONDS, Link
from ._messages import MAX_REQUEST_MESSAGES, Message, size_of
from ._node import BALANCER_TRIES, Node
from ._submission import Submission

# Once this much is written and not settled, later calls wait.
_WINDOW_BYTES, _BYTES_PER_ENTRY = 32 * 2**20, 400
_MAX_LOST = 100_000
# Any other pause concerns all that the client sends to a node.
_PAUSES_OF_NAMESPACE = ('pool-full', 'over-quota')


class QueueEntry:
    """Consecutive messages of one call, which fit one request."""

    copies = 0
    """How many HTTP requests may have stored it."""
    since = 0
    """No copy is in a lower block."""
    is_acknowledged = False
    """Its caller knows that it is sent, so `close` waits for it, and its loss is reported."""
    is_owed = False
    """Its call has failed although the program still wanted it, as after a timeout, so `close` waits for it."""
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
        """The refusals that nodes have stated after their acknowledgement. Another's does not lift them."""
        self._set_messages(start, messages)

    def _set_messages(self, start: int, messages: list[Message]) -> None:
        self.start, self.messages, self.size = start, messages, sum(map(size_of, messages))
        self.open = {each.id: each for each in messages}
        """Those that are not settled."""
        self.namespaces = {each.namespace for each in messages}
        self.keys: list[object] = [self._call_key, *self.namespaces]
        """It must not overtake an entry with which it shares one."""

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

    def is_paused_at(self, node: Node) -> bool:
        if (refusal := self.refusals.get(node)) is None:
            return False
        # A denial may end, and an acknowledged message is kept for that.
        pause = STALL_SECONDS if self.is_acknowledged and isinstance(refusal, DeniedError) else math.inf
        return retry_time_of(refusal, pause) > time.monotonic()


class Queue:
    """Has no task of its own, so an event loop that follows a closed one continues it."""

    def __init__(self, *, repeats_are_retries: bool) -> None:
        self.entries: OrderedDict[QueueEntry, None] = OrderedDict()
        self.by_id: dict[str, QueueEntry] = {}
        self.calls: set[Submission] = set()
        self.awaited: Counter[str] = Counter()
        self.lost: OrderedDict[str, Error] = OrderedDict()
        """The last acknowledged messages that the client has given up, until a wait or `close` has raised that."""
        self.duplicates = Duplicates(repeats_are_retries)
        self.link: Link | None = None
        self.left: dict[str | None, float] = {}
        """When the client has left each node or address, since the last progress. A load balancer may have others."""
        self.progress_at, self.stall_seconds = -math.inf, STALL_SECONDS
        self._written_bytes = 0

    def add(self, call: Submission, messages: list[Message]) -> None:
        entry = QueueEntry(call, call.queued_count, messages)
        self.duplicates.admit(entry, call, self.by_id)
        call.queued_count += len(messages)
        if self.link:
            self.link.due[entry] = None
        self.entries[entry] = None
        self._register(entry)
        for message_id in self.lost.keys() & entry.open.keys() if self.lost else ():
            del self.lost[message_id]

    def end(self, call: Submission, error: Exception | None = None) -> None:
        """The caller stops waiting. Its messages are withdrawn, unless a node may have them."""
        if call.has_ended:
            return
        self.calls.discard(call)
        for entry in list(call.queued):
            if entry.lowest_since < math.inf:
                call.exposed_count = max(call.exposed_count, entry.start + len(entry.messages))
                self.duplicates.note_unanswered(entry)
            entry.call, entry.is_owed = None, error is not None and not isinstance(error, AbortedError)
            if not (entry.copies and entry.open):
                self.remove(entry)
        call.queued.clear()
        if not call.duplicates and (error or not call.is_complete or call.sent_count < call.count):
            self.duplicates.note_acknowledged(call)
        call.end(error)

    def start(self, link: Link, earlier: Link | None = None) -> None:
        """`earlier` is a link to the same run of the node, which still holds what it has acknowledged."""
        if earlier:
            link.held.update((each, ticket) for each, ticket in earlier.held.items() if each in self.entries)
            link.progress_at = earlier.progress_at
        self.link, link.due = link, OrderedDict.fromkeys(each for each in self.entries if each not in link.held)

    def may_try_sibling(self, link: Link, error: Error) -> bool:
        """Whether a load balancer at the link's address may have a node that has not had its turn. Before messages are
        given up as too old, it is worth finding out whether there is a load balancer."""
        is_balanced = link.node.may_be_balanced() if error._min_since else link.node.is_balanced()
        return is_balanced and link.identity not in self.left and len(self.left) < BALANCER_TRIES

    def obstacles(self, link: Link) -> Iterator[tuple[QueueEntry, QueueEntry | None]]:
        """Each entry that the node lacks, with the one that holds it up. That is itself if it is paused there, or if it
        waits for room in the window."""
        blockers: dict[object, QueueEntry] = {}
        is_full = self._written_bytes >= _WINDOW_BYTES
        for entry in link.due:
            blocker = next(filter(None, map(blockers.get, [link, *entry.keys])), None) if blockers else None
            if blocker is None and entry.refusals and entry.is_paused_at(link.node):
                blocker, refusal = entry, entry.refusals[link.node]
                if refusal.status in (429, 503) and refusal.code not in _PAUSES_OF_NAMESPACE:
                    blockers[link] = entry
            elif blocker is None and is_full and not entry.copies:
                blocker = entry
            if blocker:
                blockers.update(dict.fromkeys(entry.keys, blocker))
            yield entry, blocker

    def needs_verdict(self, entry: QueueEntry) -> bool:
        """Whether its call must learn of a repeat, which only a node with the latest blocks can recognize."""
        return entry.call is not None and any(map(self.duplicates.is_judged, entry.messages))

    def next_request(self, link: Link) -> list[QueueEntry]:
        request: list[QueueEntry] = []
        size = count = 0
        held_back: set[object] = set()
        for entry in (each for each, blocker in self.obstacles(link) if blocker is None):
            if not link.is_at_tip and (self.needs_verdict(entry) or not held_back.isdisjoint(entry.keys)):
                held_back.update(entry.keys)
                continue
            if entry.call is None and entry.is_divisible and len(entry.open) < len(entry.messages):
                entry.messages = list(entry.open.values())
            size, count = size + entry.size, count + len(entry.messages)
            is_over = size > link.max_bytes or count > MAX_REQUEST_MESSAGES
            if request and (is_over or entry.is_group or request[0].is_group):
                break
            if is_over and entry.is_divisible:
                self.split(entry, len(entry.messages) // 2)
                return self.next_request(link)
            request.append(entry)
        return request

    def add_copies(self, entry: QueueEntry, count: int) -> None:
        was_written, entry.copies = entry.copies > 0, entry.copies + count
        if entry in self.entries:
            self._written_bytes += ((entry.copies > 0) - was_written) * (entry.size + _BYTES_PER_ENTRY)
            if not entry.copies and entry.call is None:
                self.remove(entry)

    def split(self, entry: QueueEntry, *cuts: int) -> list[QueueEntry]:
        """Replaces an entry that is due by its parts."""
        parts = [entry.part(*ends) for ends in pairwise(sorted({0, *cuts, len(entry.messages)}))]

        def replaced(entries: Iterable[QueueEntry]) -> OrderedDict[QueueEntry, None]:
            return OrderedDict.fromkeys(new for old in entries for new in (parts if old is entry else [old]))

        assert self.link is not None
        self.entries, self.link.due = replaced(self.entries), replaced(self.link.due)
        self._unregister(entry)
        for part in parts:
            self._register(part)
        return parts

    def acknowledge(self, link: Link, entry: QueueEntry, ticket: float) -> None:
        if not link.held:
            link.progress_at = time.monotonic()
        del link.due[entry]
        link.held[entry], entry.refused_at, entry.patience = ticket, math.inf, None
        entry.refusals = dict(entry.rejections)
        if call := entry.call:
            del call.queued[entry]
            entry.call, entry.is_acknowledged, self.progress_at = None, True, time.monotonic()

    def settle(self, entries: Iterable[QueueEntry], ids: Collection[str] | None = None) -> None:
        """These messages of the entries, or all of them, need no resend any more."""
        settled = None if ids is None else set(ids)
        for entry in [each for each in entries if each.call is None and each in self.entries]:
            own = entry.open.keys() if settled is None else entry.open.keys() & settled
            if own:
                self._note_progress(entry)
            if len(own) == len(entry.open):
                self.remove(entry)
            else:
                self._unindex(entry, own)
                for message_id in own:
                    del entry.open[message_id]

    def lose(self, entries: Sequence[QueueEntry], errors: Mapping[str, Error]) -> None:
        """Gives these messages of the entries up, and reports the acknowledged ones that nobody awaits."""
        unreported: dict[str, list[str]] = {}
        for entry in entries:
            for message_id in filter(errors.__contains__, entry.open):
                if message_id in self.awaited:
                    self.lost[message_id] = errors[message_id]
                elif entry.is_acknowledged:
                    self.lost[message_id] = errors[message_id]
                    unreported.setdefault(str(errors[message_id]), []).append(message_id)
        while len(self.lost) > _MAX_LOST:
            self.lost.popitem(last=False)
        self.settle(entries, errors)
        for why, ids in unreported.items():
            warn_of_ids(f'acknowledged messages are not resent any more ({why})', ids)

    def remove(self, entry: QueueEntry) -> None:
        if entry in self.entries:
            del self.entries[entry]
            self._unregister(entry)
        if self.link:
            self.link.due.pop(entry, None)
            self.link.held.pop(entry, None)

    def _note_progress(self, entry: QueueEntry) -> None:
        self.progress_at = time.monotonic()
        if self.link and entry is next(iter(self.link.held), None):
            self.link.progress_at, self.stall_seconds = self.progress_at, STALL_SECONDS
            self.left.clear()

    def _register(self, entry: QueueEntry) -> None:
        self.by_id.update(dict.fromkeys(entry.open, entry))
        self._written_bytes += entry.size + _BYTES_PER_ENTRY if entry.copies else 0
        if entry.call:
            entry.call.queued[entry] = None

    def _unregister(self, entry: QueueEntry) -> None:
        self._unindex(entry, entry.open)
        self._written_bytes -= entry.size + _BYTES_PER_ENTRY if entry.copies else 0
        if entry.call:
            del entry.call.queued[entry]

    def _unindex(self, entry: QueueEntry, ids: Iterable[str]) -> None:
        for message_id in ids:
            if self.by_id.get(message_id) is entry:
                del self.by_id[message_id]
