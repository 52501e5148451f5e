"""What refusals and failures mean for the entries of the queue: a pause, a smaller request, another node's turn, or the
end of a call. A further node never makes a call fail (docs/protocol.md, rule CL9)."""

import math
import time
from bisect import bisect_right
from collections.abc import Sequence
from itertools import accumulate

from ._errors import BusyError, DeniedError, Error, NotSequencedError, RefusedError, busy, copy_of, unconfirmed
from ._failover import SHORT_PAUSE_SECONDS, Failover, RoundError, is_invalid, retry_time_of
from ._link import STALL_SECONDS, Link
from ._messages import MAX_REQUEST_BYTES
from ._node import Node
from ._queue import Queue, QueueEntry
from ._watcher import Watcher

_STILL_PENDING = 'has earlier messages of this client that are not final yet'


class Refusals:
    def __init__(self, failover: Failover, queue: Queue, watcher: Watcher, *, is_wary: bool) -> None:
        # With a genesis file, one node's word does not end an acknowledged message.
        self._is_wary = is_wary
        self._failover, self._queue, self._watcher = failover, queue, watcher
        self.failures: dict[Node, Error] = {}
        """How the last link or handshake at each address has ended."""

    def note(self, link: Link, request: Sequence[QueueEntry], error: Error) -> None:
        """Pauses the entries that have caused the error of a write. Raises it if it is a failure of the node."""
        nodes = [link.node]
        if error._min_since:
            refused = [each for each in link.due if each.lowest_since < error._min_since]
        elif isinstance(error, BusyError) and (
            error.status == 429 or error.code not in ('', 'no-validator', 'other-node')
        ):
            # The node may take the smaller ones. An import can wait longest.
            refused = [max(request, key=lambda each: (bool(each.call and each.call.quota_timeout), each.size))]
        elif isinstance(error, RefusedError):
            if (entry := self._blame(link, request, error)) is None:
                return
            refused = [entry]
            if error.code == 'not-a-group' and entry.call and entry.copies:
                # Its earlier copy may be pending in another node's batch. Once that is final, the node accepts it.
                error = busy(link.node.url, _STILL_PENDING, 'busy')
            elif is_invalid(error) and not (self._is_wary and entry.is_acknowledged):
                nodes = self._failover.nodes
            elif isinstance(error, DeniedError) and len(entry.namespaces) == 1:
                refused = [each for each in link.due if each.namespaces == entry.namespaces]
        else:
            refused = []
        is_for_address = not isinstance(error, BusyError) and not is_invalid(error)
        if not refused or (is_for_address and self._queue.may_try_sibling(link, error)):
            raise error
        for entry in refused:
            entry.refusals.update(dict.fromkeys(nodes, error))
            entry.refused_at = min(entry.refused_at, error._at)

    def better_nodes(self, link: Link) -> list[Node]:
        """Those that may take an entry which the link's node does not take soon."""
        now, better = time.monotonic(), set[Node]()
        for entry in (each for each in link.due if link.node in each.refusals):
            is_long = retry_time_of(entry.refusals[link.node], math.inf) > now + SHORT_PAUSE_SECONDS
            waited = now - max(entry.refused_at, link.started_at)
            if is_long or waited >= min(STALL_SECONDS, self._failover.busy_timeout):
                better.update(each for each in self._failover.nodes if not entry.is_paused_at(each))
        return [each for each in self._failover.nodes if each in better and each is not link.node]

    async def review(self) -> None:
        """Ends the calls that have no hope left, and gives up the entries that are refused for good.

        Raises Error if the link's node fails meanwhile.
        """
        queue, link = self._queue, self._queue.link
        blockers = dict(queue.obstacles(link)) if link else {}
        hopeless: dict[QueueEntry, Error] = {}
        for entry in list(link.due if link else queue.entries):
            call = entry.call
            is_judged = entry.start == call.sent_count if call else entry.refusals and entry in queue.entries
            if is_judged and (error := self._verdict(entry, blockers.get(entry))):
                is_for_good = not all(isinstance(each, BusyError) for each in entry.refusals.values())
                if call:
                    self._fail(entry, error, is_for_good)
                if is_for_good and entry in queue.entries and not self._is_kept(entry):
                    hopeless[entry] = self._credible(entry, error)
        if hopeless:
            errors = {each: error for entry, error in hopeless.items() for each in entry.open}
            await self._watcher.give_up(list(hopeless), errors)
        if link:
            # A group that is refused because it is pending in another batch needs no verdict once it is final.
            groups = [each for each in link.due if not each.call and link.node in each.refusals]
            groups = [each for each in groups if each.refusals[link.node].code == 'not-a-group']
            await self._watcher.retire_final(link, [each for each in groups if each not in hopeless])
            self._end_overdue(link, blockers)

    def _is_kept(self, entry: QueueEntry) -> bool:
        """A denial also holds for the namespace's later messages, so giving up an acknowledged one gains nothing, and
        loses it if a failed node comes back."""
        is_denied = all(isinstance(each, DeniedError) for each in entry.refusals.values())
        return entry.is_acknowledged and is_denied and len(entry.refusals) < len(self._failover.nodes)

    def _credible(self, entry: QueueEntry, error: Error) -> Error:
        is_alone = len(entry.rejections) < min(2, len(self._failover.nodes))
        return unconfirmed(error) if isinstance(error, NotSequencedError) and is_alone else error

    def _end_overdue(self, link: Link, blockers: dict[QueueEntry, QueueEntry | None]) -> None:
        """Ends the calls that wait for an entry that no node takes, or for room in the window while nothing settles."""
        overdue = time.monotonic() - max(self._failover.busy_timeout, STALL_SECONDS)
        for entry, blocker in blockers.items():
            # Only room in the window can come from the progress of other namespaces.
            if self._queue.progress_at >= overdue and not (blocker and blocker.refusals):
                continue
            is_waiting = blocker and not entry.refusals and not isinstance(blocker.refusals.get(link.node), BusyError)
            if entry.call and is_waiting and entry.created_at < overdue:
                self._queue.end(entry.call, busy(link.node.url, _STILL_PENDING, 'busy'))

    def _blame(self, link: Link, request: Sequence[QueueEntry], error: Error) -> QueueEntry | None:
        """The entry that has caused a refusal, cut down to one message unless it is a group; None if that takes a
        smaller request to find out. The messages before it are still sent."""
        ends, index = list(accumulate(len(each.messages) for each in request)), error._index_in_request
        entry, offset = request[0], None
        if index is not None and 0 <= index < ends[-1]:
            at = bisect_right(ends, index)
            entry, offset = request[at], index - ends[at] + len(request[at].messages)
        if offset is None and (len(request) > 1 or entry.is_divisible):
            link.max_bytes = sum(each.size for each in request) / 2
            return None
        link.max_bytes = MAX_REQUEST_BYTES
        error.index = None if offset is None else entry.start + offset
        if offset is not None and entry.is_divisible and entry in link.due:
            return self._queue.split(entry, offset, offset + 1)[offset > 0]
        return entry

    def _verdict(self, entry: QueueEntry, blocker: QueueEntry | None) -> Error | None:
        """An error once every address has refused the entry or has failed, and waiting for any of them is pointless."""
        errors = [self._error_at(each, entry, blocker) for each in self._failover.nodes]
        if not all(errors):
            return None
        failure, call = RoundError(list(filter(None, errors))), entry.call
        if entry.patience is None:
            entry.patience = self._failover.patience(*(call.deadline, call.quota_timeout) if call else ())
            # The calls behind it wait for its verdict.
            self._queue.progress_at = self._queue.progress_at if call else time.monotonic()
        if self._failover.retry_time(failure, entry.patience) is not None:
            return None
        self._failover.report([each for each in failure.errors if each is not failure.most_telling])
        return failure.most_telling

    def _error_at(self, node: Node, entry: QueueEntry, blocker: QueueEntry | None) -> Error | None:
        if own := entry.refusals.get(node):
            return own
        error = blocker.refusals.get(node) if blocker else None
        if not isinstance(error, BusyError):
            error = None if self._queue.link and self._queue.link.node is node else self.failures.get(node)
        # An older error counts only if the node has asked to be left alone.
        asked_at = entry.created_at if entry.call else entry.refused_at
        is_current = error and (
            error._at >= asked_at or retry_time_of(error, 0) > time.monotonic() + SHORT_PAUSE_SECONDS
        )
        return error if is_current else None

    def _fail(self, entry: QueueEntry, error: Error, is_for_good: bool) -> None:
        assert entry.call is not None
        own = copy_of(error)
        if own.index is not None and not entry.start <= own.index < entry.start + len(entry.messages):
            own.index = None
        later = [each for each in entry.call.queued if each is not entry]
        self._queue.end(entry.call, own)
        if is_for_good:
            # They would leave a gap in the import.
            for each in later:
                self._queue.remove(each)
        else:
            entry.patience = None
