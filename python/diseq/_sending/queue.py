"""The messages that a client is responsible for, from their call until they are final or expired (O5).

A node preserves the order of the messages that it acknowledges, and each link starts at the head of this queue. So each
node holds a prefix of the same sequence, and it does not matter whose batches reach a block first.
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

# Once this much is written and not settled, later calls wait.
_WINDOW_BYTES, _BYTES_PER_ENTRY = 32 * 2**20, 400
_MAX_EXPIRED = 100_000


@dataclass
class _Pause:
    """What a pass over the link's due entries has found, if none of them could be sent."""

    until: float = math.inf
    blocked: set[object] = field(default_factory=set)
    """The keys of the paused entries, and of those behind them."""
    later: OrderedDict[QueueEntry, None] = field(default_factory=OrderedDict)
    """The entries that were added since, and are not behind those."""


class Queue:
    """Has no task of its own, so an event loop that follows a closed one continues it."""

    def __init__(self, *, repeats_are_retries: bool) -> None:
        self.entries: OrderedDict[QueueEntry, None] = OrderedDict()
        self.by_id: dict[str, QueueEntry] = {}
        self.calls: set[Submission] = set()
        self.awaited: Counter[str] = Counter()
        self.expired: OrderedDict[str, Error] = OrderedDict()
        """The last messages that have expired with an unknown outcome, until a wait or `close` has raised that."""
        self.stopped: dict[QueueEntry, Error] = {}
        """The unknown entries with their errors, until a caller has them checked again."""
        self.duplicates = Duplicates(repeats_are_retries)
        self.link: Link | None = None
        self.left: dict[str | None, float] = {}
        """When the client has left each node or address, since the last progress. A load balancer may have others."""
        self.progress_at, self.stall_seconds = -math.inf, STALL_SECONDS
        self._written_bytes = 0
        self._stopped_namespaces: set[str | None] = set()
        # A long pause may collect thousands of calls, so a new call must not cause another pass over them.
        self._pause: _Pause | None = None

    def add(self, call: Submission, messages: list[Message]) -> None:
        entry = QueueEntry(call, call.queued_count, messages)
        self.duplicates.admit(entry, call, self.by_id)
        call.queued_count += len(messages)
        if self.link:
            self.link.due[entry] = None
        if self._pause and self._pause.blocked.isdisjoint([self.link, *entry.keys]):
            self._pause.later[entry] = None
        elif self._pause:
            self._pause.blocked.update(entry.keys)
        self.entries[entry] = None
        self._register(entry)
        self.recheck(entry)
        for message_id in self.expired.keys() & entry.open.keys() if self.expired else ():
            del self.expired[message_id]

    def end(self, call: Submission, error: Exception | None = None) -> None:
        """The caller stops waiting. Its messages are withdrawn, unless a node may have them."""
        if call.has_ended:
            return
        self.calls.discard(call)
        for entry in list(call.queued):
            if entry.lowest_since < math.inf:
                call.exposed_count = max(call.exposed_count, entry.start + len(entry.messages))
                self.duplicates.note_unanswered(entry)
            entry.call, entry.has_failed = None, True
            entry.blocks_close = error is not None and not isinstance(error, AbortedError)
            if not (entry.copies and entry.open):
                self.remove(entry)
        call.queued.clear()
        if error and self.duplicates.has_retry(call.slots[call.queued_count : call.count]):
            call.exposed_count = call.count
        if not call.duplicates and (error or not call.is_complete or call.sent_count < call.count):
            self.duplicates.note_acknowledged(call)
        call.end(error)

    def start(self, link: Link, earlier: Link | None = None) -> None:
        """`earlier` is a link to the same run of the node, which still holds what it has acknowledged."""
        if earlier:
            link.held.update((each, ticket) for each, ticket in earlier.held.items() if each in self.entries)
            link.progress_at = earlier.progress_at
        self.resume()
        self.link, link.due = link, OrderedDict.fromkeys(each for each in self.entries if each not in link.held)

    def may_try_sibling(self, link: Link, error: Error) -> bool:
        """Whether a load balancer at the link's address may have a node that has not had its turn. Before messages
        count as too old, it is worth finding out whether there is a load balancer."""
        is_balanced = link.node.may_be_balanced() if error._min_since else link.node.is_balanced()
        return is_balanced and link.identity not in self.left and len(self.left) < BALANCER_TRIES

    def resume(self) -> None:
        """Call it when a blocked entry may have become free, or an entry has been refused."""
        self._pause = None

    @property
    def resume_at(self) -> float:
        """When the first pause of an entry ends."""
        return self._pause.until if self._pause else math.inf

    def obstacles(self, link: Link, due: Iterable[QueueEntry]) -> Iterator[tuple[QueueEntry, QueueEntry | None]]:
        """Each of these due entries, with the one that holds it up. That is itself if it is paused at the link's node,
        or if it waits for room in the window."""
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

    def needs_verdict(self, entry: QueueEntry) -> bool:
        """Whether its call must learn of a repeat, which only a node with the latest blocks can recognize."""
        return entry.call is not None and any(map(self.duplicates.is_judged, entry.messages))

    def next_request(self, link: Link) -> list[QueueEntry]:
        request: list[QueueEntry] = []
        size = count = 0
        held_back: set[object] = set()
        if (now := time.monotonic()) >= self.resume_at:
            self.resume()
        pause = _Pause()
        for entry, blocker in self.obstacles(link, self._pause.later if self._pause else link.due):
            if blocker:
                pause.blocked.update(entry.keys)
                if blocker is entry and (end := entry.pause_end_at(link.node)) > now:
                    pause.until = min(pause.until, end)
                    pause.blocked.update([link] if entry.pauses_node(link.node) else [])
                continue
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
        """Replaces an entry that is due by its parts."""
        parts = [entry.part(*ends) for ends in pairwise(sorted({0, *cuts, len(entry.messages)}))]

        def replaced(entries: Iterable[QueueEntry]) -> OrderedDict[QueueEntry, None]:
            return OrderedDict.fromkeys(*(parts if old is entry else [old]) for old in entries)

        assert self.link is not None
        self.entries, self.link.due = replaced(self.entries), replaced(self.link.due)
        self.resume()
        self.stopped.pop(entry, None)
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
        self.stopped.pop(entry, None)
        if self._pause:
            self._pause.later.pop(entry, None)
        if link.node not in entry.rejections:
            entry.move_to('acknowledged')
        if call := entry.call:
            del call.queued[entry]
            entry.call, self.progress_at = None, time.monotonic()

    def revoke(self, link: Link, rejections: Mapping[QueueEntry, Error]) -> None:
        """Takes back entries that the link's node has acknowledged, and now rejects."""
        for entry, error in rejections.items():
            entry.refusals[link.node] = entry.rejections[link.node] = error
            entry.refused_at = min(entry.refused_at, error._at)
            link.held.pop(entry, None)
        if rejections:
            self.start(link)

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

    def expire(self, entries: Sequence[QueueEntry], ids: set[str], height: int, url: str) -> None:
        """Removes those of the messages that no block above this height can include. Their outcome is unknown."""
        cause, expired, unawaited = expiry(url), list[str](), list[str]()
        for entry in entries:
            own = [key for key, each in entry.open.items() if key in ids and is_expired(each, height)]
            if own and entry.call:
                error = outcome_unknown(cause, own)
                error.index = entry.start + [each.id for each in entry.messages].index(own[0])
                self.end(entry.call, error)
            self.expired.update((each, cause) for each in own if each in self.awaited or not entry.has_failed)
            # The refusal of a later call with these messages must not say that they were never stored.
            self.duplicates.note_expired(entry, own)
            unawaited += self._unawaited(entry, own)
            expired += own
        while len(self.expired) > _MAX_EXPIRED:
            self.expired.popitem(last=False)
        self.settle(entries, expired)
        _report_unknown(cause, unawaited)

    def stop(self, entries: Sequence[QueueEntry], cause: Error) -> None:
        """The entries may be stored, but no node takes them. They stay, because later ones must not overtake them."""
        _report_unknown(cause, [*self._unawaited(entry, entry.open) for entry in entries])
        for entry in entries:
            entry.move_to('unknown')
            self.stopped[entry] = cause
            self._stopped_namespaces |= entry.namespaces

    def recheck(self, entry: QueueEntry) -> None:
        """Offers the unknown entries to every node again if they stop this one. So a new call fails only if they are
        still refused."""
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
            self.link.due.pop(entry, None)
            self.link.held.pop(entry, None)

    def _unawaited(self, entry: QueueEntry, ids: Iterable[str]) -> list[str]:
        """Those whose caller counts on an acknowledgement, and would not hear that their outcome is unknown."""
        return [each for each in ids if each not in self.awaited] if entry.state == 'acknowledged' else []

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


def is_expired(message: Message, height: int) -> bool:
    """Whether no block above this height can include the message."""
    return message.expires_at is not None and message.expires_at <= height


def _report_unknown(cause: Error, ids: Sequence[str]) -> None:
    warn_of_ids(f'the outcome of acknowledged messages is unknown ({cause})', ids)
