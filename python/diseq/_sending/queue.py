"""The messages that a client is responsible for, from their call until they are final or have expired
(docs/protocol.md, rule O5). writer.py introduces the terms.

A node preserves the order of the messages that it acknowledges, and each link starts at the head of this queue. So
every node holds a prefix of the same sequence, and the order is the same whichever node's batches reach a block first.
"""

import math
import time
from collections import Counter, OrderedDict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from .._errors import AbortedError, Error, expiry, outcome_unknown
from .._messages import MAX_REQUEST_MESSAGES, Message
from .._transport.failover import STALL_SECONDS, warn_of_ids
from .._transport.node import BALANCER_TRIES
from .duplicates import Duplicates
from .entry import QueueEntry
from .link import Link
from .submission import Submission

# The send window: once this many bytes are written but not yet final, new entries wait. Each entry counts with a fixed
# overhead.
_WINDOW_BYTES, _BYTES_PER_ENTRY = 32 * 2**20, 400
_MAX_EXPIRED = 100_000


@dataclass
class _Pause:
    """Caches the result of a scan of the queue in which every unacknowledged entry was blocked. Until the pause ends,
    only entries that were added after the scan need to be examined."""

    until: float = math.inf
    blocked: set[object] = field(default_factory=set)
    """The ordering keys of the blocked entries. It also contains the link if all writes to its node are paused."""
    later: OrderedDict[QueueEntry, None] = field(default_factory=OrderedDict)
    """The entries that were added after the scan, and share no key with a blocked entry."""


class Queue:
    """Holds only data and runs no task, so if its event loop is closed, the next event loop can continue it."""

    def __init__(self, *, repeats_are_retries: bool) -> None:
        self.entries: OrderedDict[QueueEntry, None] = OrderedDict()
        self.by_id: dict[str, QueueEntry] = {}
        self.calls: set[Submission] = set()
        self.awaited: Counter[str] = Counter()
        self.expired: OrderedDict[str, Error] = OrderedDict()
        """The most recent messages that have expired with an unknown outcome. Each is kept until `wait` or `close` has
        reported it to the program."""
        self.stopped: dict[QueueEntry, Error] = {}
        """The entries in the state `unknown`, each with the error that later calls in its namespaces get. A new send or
        wait in such a namespace clears this, so that the nodes are asked again."""
        self.duplicates = Duplicates(repeats_are_retries)
        self.link: Link | None = None
        self.left_at: dict[str | None, float] = {}
        """When the client left each node (by identity) or address (by URL). Cleared when the link's oldest entry
        settles. Behind a load balancer, the client prefers a node that is not listed here."""
        self.progress_at, self.stall_seconds = -math.inf, STALL_SECONDS
        self._written_bytes = 0
        self._stopped_namespaces: set[str | None] = set()
        # Thousands of calls may pile up during a long pause. This cache keeps each new call from rescanning them all.
        self._pause: _Pause | None = None

    def add(self, call: Submission, messages: list[Message]) -> None:
        entry = QueueEntry(call, call.queued_count, messages)
        self.duplicates.admit(entry, call, self.by_id)
        call.queued_count += len(messages)
        if self.link:
            self.link.unacknowledged[entry] = None
        if self._pause and self._pause.blocked.isdisjoint([self.link, *entry.keys]):
            self._pause.later[entry] = None
        elif self._pause:
            self._pause.blocked.update(entry.keys)
        self.entries[entry] = None
        self._register(entry)
        self.retry_unknown(entry)
        for message_id in self.expired.keys() & entry.unsettled.keys() if self.expired else ():
            del self.expired[message_id]

    def end(self, call: Submission, error: Exception | None = None) -> None:
        """Ends a call. Its unacknowledged messages are removed from the queue, unless a node may have stored them."""
        if call.has_ended:
            return
        self.calls.discard(call)
        for entry in list(call.queued):
            if entry.lowest_since < math.inf:
                call.exposed_count = max(call.exposed_count, entry.start + len(entry.messages))
                self.duplicates.note_unanswered(entry)
            entry.call, entry.has_failed = None, True
            entry.blocks_close = error is not None and not isinstance(error, AbortedError)
            if not (entry.copies and entry.unsettled):
                self.remove(entry)
        call.queued.clear()
        if error and self.duplicates.has_retry(call.slots[call.queued_count : call.count]):
            call.exposed_count = call.count
        if not call.duplicates and (error or not call.is_complete or call.sent_count < call.count):
            self.duplicates.note_acknowledged(call)
        call.end(error)

    def start(self, link: Link, earlier: Link | None = None) -> None:
        """Makes `link` the current link, and schedules every entry for it. If `earlier` is a previous link to the same
        run of the node, the entries that it has acknowledged are not sent again."""
        if earlier:
            link.acknowledged.update(
                (each, ticket) for each, ticket in earlier.acknowledged.items() if each in self.entries
            )
            link.progress_at = earlier.progress_at
        self.resume()
        self.link, link.unacknowledged = (
            link,
            OrderedDict.fromkeys(each for each in self.entries if each not in link.acknowledged),
        )

    def may_retry_balancer(self, link: Link, error: Error) -> bool:
        """Whether to retry the link's address, because a load balancer there may lead to a node that has not been tried
        yet. If the node has refused messages as too old, a retry is worthwhile even if a load balancer is only
        suspected."""
        is_balanced = link.node.may_be_balanced() if error._min_since else link.node.is_balanced()
        return is_balanced and link.identity not in self.left_at and len(self.left_at) < BALANCER_TRIES

    def resume(self) -> None:
        """Discards the cached pause, so that `next_request` rescans the queue. Call it whenever an entry may have
        become unblocked or has been refused."""
        self._pause = None

    @property
    def resume_at(self) -> float:
        """The earliest time at which a paused entry may be sent again."""
        return self._pause.until if self._pause else math.inf

    def with_blockers(self, link: Link, due: Iterable[QueueEntry]) -> Iterator[tuple[QueueEntry, QueueEntry | None]]:
        """Yields each entry with the entry that blocks it, or with None if it can be sent. An entry is its own blocker
        if the link's node has paused it, or if it is waiting for room in the send window."""
        blockers: dict[object, QueueEntry] = {}
        is_full = self._written_bytes >= _WINDOW_BYTES
        for entry in due:
            blocker = next(filter(None, map(blockers.get, [link, *entry.keys])), None) if blockers else None
            if blocker is None and entry.refusals and entry.is_paused_at(link.node):
                blocker = entry
                if entry.pauses_node(link.node):
                    blockers[link] = entry
            elif blocker is None and is_full and not entry.copies:
                blocker = entry
            if blocker:
                blockers.update(dict.fromkeys(entry.keys, blocker))
            yield entry, blocker

    def needs_repeat_check(self, entry: QueueEntry) -> bool:
        """Whether the entry's call must fail if one of its messages is a repeat. Such an entry may go only to a node
        that has the latest blocks, because any other could miss the first copy."""
        return entry.call is not None and any(map(self.duplicates.rejects_repeat_of, entry.messages))

    def next_request(self, link: Link) -> list[QueueEntry]:
        """The entries for the next write: the oldest that are not blocked and fit into one request. A group gets a
        request of its own."""
        request: list[QueueEntry] = []
        size = count = 0
        held_back: set[object] = set()
        if (now := time.monotonic()) >= self.resume_at:
            self.resume()
        pause = _Pause()
        for entry, blocker in self.with_blockers(link, self._pause.later if self._pause else link.unacknowledged):
            if blocker:
                pause.blocked.update(entry.keys)
                if blocker is entry and (end := entry.pause_end_at(link.node)) > now:
                    pause.until = min(pause.until, end)
                    pause.blocked.update([link] if entry.pauses_node(link.node) else [])
                continue
            if not link.is_at_tip and (self.needs_repeat_check(entry) or not held_back.isdisjoint(entry.keys)):
                held_back.update(entry.keys)
                continue
            if entry.call is None and entry.is_divisible and len(entry.unsettled) < len(entry.messages):
                entry.messages = list(entry.unsettled.values())
            size, count = size + entry.size, count + len(entry.messages)
            is_over = size > link.max_bytes or count > MAX_REQUEST_MESSAGES
            if request and (is_over or entry.is_group or request[0].is_group):
                break
            if is_over and entry.is_divisible:
                self.split(entry, len(entry.messages) // 2)
                return self.next_request(link)
            request.append(entry)
        if pause.blocked and not (self._pause or request or held_back):
            self._pause = pause
        return request

    def add_copies(self, entry: QueueEntry, count: int) -> None:
        was_written, entry.copies = entry.copies > 0, entry.copies + count
        if entry in self.entries:
            self._written_bytes += ((entry.copies > 0) - was_written) * (entry.size + _BYTES_PER_ENTRY)
            if not entry.copies and entry.call is None:
                self.remove(entry)

    def split(self, entry: QueueEntry, *cuts: int) -> list[QueueEntry]:
        """Replaces an unacknowledged entry with its parts, cut at these offsets. The parts keep its position in the
        queue."""
        parts = [entry.part(*ends) for ends in pairwise(sorted({0, *cuts, len(entry.messages)}))]

        def replaced(entries: Iterable[QueueEntry]) -> OrderedDict[QueueEntry, None]:
            return OrderedDict.fromkeys(*(parts if old is entry else [old]) for old in entries)

        assert self.link is not None
        self.entries, self.link.unacknowledged = replaced(self.entries), replaced(self.link.unacknowledged)
        self.resume()
        self.stopped.pop(entry, None)
        self._unregister(entry)
        for part in parts:
            self._register(part)
        return parts

    def acknowledge(self, link: Link, entry: QueueEntry, ticket: float) -> None:
        if not link.acknowledged:
            link.progress_at = time.monotonic()
        del link.unacknowledged[entry]
        link.acknowledged[entry], entry.refused_at, entry.patience = ticket, math.inf, None
        entry.refusals = dict(entry.rejections)
        self.stopped.pop(entry, None)
        if self._pause:
            self._pause.later.pop(entry, None)
        if link.node not in entry.rejections:
            entry.move_to('acknowledged')
        if call := entry.call:
            del call.queued[entry]
            entry.call, self.progress_at = None, time.monotonic()

    def revoke(self, link: Link, rejections: Mapping[QueueEntry, Error]) -> None:
        """Marks entries as unacknowledged again, because the link's node has rejected them after acknowledging them."""
        for entry, error in rejections.items():
            entry.refusals[link.node] = entry.rejections[link.node] = error
            entry.refused_at = min(entry.refused_at, error._at)
            link.acknowledged.pop(entry, None)
        if rejections:
            self.start(link)

    def settle(self, entries: Iterable[QueueEntry], ids: Collection[str] | None = None) -> None:
        """Removes the messages with these ids, by default all, from the entries, because they need no more resends."""
        settled = None if ids is None else set(ids)
        for entry in [each for each in entries if each.call is None and each in self.entries]:
            own = entry.unsettled.keys() if settled is None else entry.unsettled.keys() & settled
            if own:
                self._note_progress(entry)
            if len(own) == len(entry.unsettled):
                self.remove(entry)
            else:
                self._unindex(entry, own)
                for message_id in own:
                    del entry.unsettled[message_id]

    def expire(self, entries: Sequence[QueueEntry], ids: set[str], height: int, url: str) -> None:
        """Removes those messages among `ids` whose expiry is at or below this height. Their outcome is unknown, because
        an earlier block may contain them."""
        cause, expired, unawaited = expiry(url), list[str](), list[str]()
        for entry in entries:
            own = [key for key, each in entry.unsettled.items() if key in ids and is_expired(each, height)]
            if own and entry.call:
                error = outcome_unknown(cause, own)
                error.index = entry.start + [each.id for each in entry.messages].index(own[0])
                self.end(entry.call, error)
            self.expired.update((each, cause) for each in own if each in self.awaited or not entry.has_failed)
            # Remember that these messages may be stored. If the program sends them again and is refused, the error must
            # not claim that they were never stored.
            self.duplicates.note_expired(entry, own)
            unawaited += self._unawaited(entry, own)
            expired += own
        while len(self.expired) > _MAX_EXPIRED:
            self.expired.popitem(last=False)
        self.settle(entries, expired)
        _report_unknown(cause, unawaited)

    def mark_unknown(self, entries: Sequence[QueueEntry], cause: Error) -> None:
        """Marks entries as unknown: they may be stored, but no node accepts them. They stay in the queue, so that later
        messages of their namespaces cannot overtake them."""
        _report_unknown(cause, [*self._unawaited(entry, entry.unsettled) for entry in entries])
        for entry in entries:
            entry.move_to('unknown')
            self.stopped[entry] = cause
            self._stopped_namespaces |= entry.namespaces

    def retry_unknown(self, entry: QueueEntry) -> None:
        """If an unknown entry has stopped a namespace of `entry`, offers all unknown entries to every node again. A new
        call therefore fails only if the nodes still refuse them."""
        if self._stopped_namespaces.isdisjoint(entry.namespaces):
            return
        for each in self.stopped:
            each.refusals, each.refused_at = {}, math.inf
        self.stopped, self._stopped_namespaces = {}, set()
        self.resume()

    def remove(self, entry: QueueEntry) -> None:
        was_full = self._written_bytes >= _WINDOW_BYTES
        if entry in self.entries:
            del self.entries[entry]
            self._unregister(entry)
            self.stopped.pop(entry, None)
        if entry.refusals or len(entry.namespaces) > 1 or was_full:
            self.resume()
        elif self._pause:
            self._pause.later.pop(entry, None)
        if self.link:
            self.link.unacknowledged.pop(entry, None)
            self.link.acknowledged.pop(entry, None)

    def _unawaited(self, entry: QueueEntry, ids: Iterable[str]) -> list[str]:
        """The ids of acknowledged messages that no `wait` is waiting for. No call would raise an error for them, so the
        client must log their unknown outcome."""
        return [each for each in ids if each not in self.awaited] if entry.state == 'acknowledged' else []

    def _note_progress(self, entry: QueueEntry) -> None:
        self.progress_at = time.monotonic()
        if self.link and entry is next(iter(self.link.acknowledged), None):
            self.link.progress_at, self.stall_seconds = self.progress_at, STALL_SECONDS
            self.left_at.clear()

    def _register(self, entry: QueueEntry) -> None:
        self.by_id.update(dict.fromkeys(entry.unsettled, entry))
        self._written_bytes += entry.size + _BYTES_PER_ENTRY if entry.copies else 0
        if entry.call:
            entry.call.queued[entry] = None

    def _unregister(self, entry: QueueEntry) -> None:
        self._unindex(entry, entry.unsettled)
        self._written_bytes -= entry.size + _BYTES_PER_ENTRY if entry.copies else 0
        if entry.call:
            del entry.call.queued[entry]

    def _unindex(self, entry: QueueEntry, ids: Iterable[str]) -> None:
        for message_id in ids:
            if self.by_id.get(message_id) is entry:
                del self.by_id[message_id]


def is_expired(message: Message, height: int) -> bool:
    """Whether no block above this height can include the message."""
    return message.expires_at is not None and message.expires_at <= height


def _report_unknown(cause: Error, ids: Sequence[str]) -> None:
    warn_of_ids(f'the outcome of acknowledged messages is unknown ({cause})', ids)
