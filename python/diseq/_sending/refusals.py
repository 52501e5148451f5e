"""Decides what to do when a node refuses a write or fails.

A refused entry is paused, resent in smaller requests, or offered to another node. Its call fails only when no node is
left to try, so adding a node to `nodes` never turns a success into a failure (docs/protocol.md, rule CL9).
"""

import math
import time
from bisect import bisect_right
from collections.abc import Sequence
from itertools import accumulate
from typing import NamedTuple

from .._errors import BusyError, DeniedError, Error, RefusedError, busy, copy_of, namespace_stopped
from .._messages import MAX_REQUEST_BYTES
from .._transport.failover import SHORT_PAUSE_SECONDS, STALL_SECONDS, Failover, RoundError, is_invalid, retry_time_of
from .._transport.node import Node
from .entry import QueueEntry
from .link import Link
from .queue import Queue

_STILL_PENDING = 'has earlier messages of this client that are not final yet'


class _Stop(NamedTuple):
    """An entry that may be stored but that no node accepts, followed by the later entries that must not overtake it."""

    cause: Error
    entries: list[QueueEntry]


class Refusals:
    def __init__(self, failover: Failover, queue: Queue) -> None:
        self._failover, self._queue = failover, queue
        self.failures: dict[Node, Error] = {}
        """For each node, the error that ended its last link or handshake."""

    def note(self, link: Link, request: Sequence[QueueEntry], error: Error) -> None:
        """Records the error of a write on the entries that caused it, which pauses them at this node. If the node
        itself is at fault, raises the error instead, which ends the link."""
        nodes = [link.node]
        if error._min_since:
            refused = [each for each in link.unacknowledged if each.lowest_since < error._min_since]
        elif isinstance(error, BusyError) and (
            error.status == 429 or error.code not in ('', 'no-validator', 'other-node')
        ):
            # If the node names no message, pause only one entry, because the others may still fit. Prefer an entry of
            # `send_many`, which can wait longest for quota, and then the largest.
            largest = max(request, key=lambda each: (bool(each.call and each.call.quota_timeout), each.size))
            refused = [_named_in(request, error)[0] or largest]
        elif isinstance(error, RefusedError):
            if (entry := self._find_culprit(link, request, error)) is None:
                return
            refused = [entry]
            if error.code == 'not-a-group' and entry.copies:
                # An earlier copy of the group may be pending in another node's batch. Once that copy is final, this
                # node will accept the resend, so keep retrying.
                error._is_recovering = True
            elif is_invalid(error) and entry.state == 'queued':
                nodes = self._failover.nodes
            elif isinstance(error, DeniedError) and len(entry.namespaces) == 1:
                refused = [each for each in link.unacknowledged if each.namespaces == entry.namespaces]
        else:
            refused = []
        may_differ_by_node = not isinstance(error, BusyError) and not is_invalid(error)
        if not refused or (may_differ_by_node and self._queue.may_retry_balancer(link, error)):
            raise error
        for entry in refused:
            entry.refusals.update(dict.fromkeys(nodes, error))
            entry.refused_at = min(entry.refused_at, error._at)
        self._queue.resume()

    def better_nodes(self, link: Link) -> list[Node]:
        """The other nodes that are worth trying, because the link's node has paused an entry for long and they have
        not."""
        now, better = time.monotonic(), set[Node]()
        for entry in (each for each in link.unacknowledged if link.node in each.refusals):
            is_long = retry_time_of(entry.refusals[link.node], math.inf) > now + SHORT_PAUSE_SECONDS
            waited = now - max(entry.refused_at, link.started_at)
            if is_long or waited >= min(STALL_SECONDS, self._failover.busy_timeout):
                better.update(each for each in self._failover.nodes if not entry.is_paused_at(each))
        return [each for each in self._failover.nodes if each in better and each is not link.node]

    def review(self) -> None:
        """Fails the calls that no node can serve. If an entry may be stored and the nodes refuse it permanently, it
        becomes unknown, and later calls in its namespaces fail too (docs/protocol.md, rule CL13)."""
        queue, link = self._queue, self._queue.link
        blockers = dict(queue.with_blockers(link, link.unacknowledged)) if link else {}
        stops: dict[QueueEntry, _Stop] = {}
        stops_by_key: dict[object, _Stop] = {}
        for entry in list(link.unacknowledged if link else queue.entries):
            stop = next(filter(None, map(stops_by_key.get, entry.keys)), None) if stops else None
            call = entry.call
            is_due = entry.start == call.sent_count if call else entry.refusals and entry in queue.entries
            if stop is None and is_due and (error := self._final_error(entry, blockers.get(entry))):
                if call:
                    self._fail(entry, error)
                if entry.copies and _lasting_refusals(entry):
                    stop = stops[entry] = _Stop(error, [])
            if stop:
                stop.entries.append(entry)
                stops_by_key.update(dict.fromkeys(entry.keys if entry.copies else (), stop))
        for cause, entries in stops.values():
            self._stop(entries, cause)
        if link:
            self._end_overdue(link, blockers)

    def _stop(self, entries: list[QueueEntry], cause: Error) -> None:
        stored = [each for each in entries if each.copies and each in self._queue.entries]
        ids = [*entry.unsettled for entry in stored]
        is_over_quota = any(each.code == 'over-quota' for each in entries[0].refusals.values())
        for entry in entries:
            if entry.call and not (is_over_quota and entry.call.quota_timeout):
                self._queue.end(entry.call, namespace_stopped(cause, ids))
        self._queue.mark_unknown([each for each in stored if each.call is None], cause)

    def _end_overdue(self, link: Link, blockers: dict[QueueEntry, QueueEntry | None]) -> None:
        """Fails the calls that have waited too long for room in the send window, while no message has become final."""
        overdue = time.monotonic() - max(self._failover.busy_timeout, STALL_SECONDS)
        for entry, blocker in blockers.items() if self._queue.progress_at < overdue else ():
            if entry.call and blocker and not (blocker.refusals or entry.refusals) and entry.created_at < overdue:
                self._queue.end(entry.call, busy(link.node.url, _STILL_PENDING, 'busy'))

    def _find_culprit(self, link: Link, request: Sequence[QueueEntry], error: Error) -> QueueEntry | None:
        """Returns the entry that caused a refusal.

        If the node names a message, that message is split off into an entry of its own, so that the messages before it
        are still sent. A group is never split. If the culprit is unknown, halves the request size to find it, and
        returns None.
        """
        named, offset = _named_in(request, error)
        entry = named or request[0]
        if offset is None and (len(request) > 1 or entry.is_divisible):
            link.max_bytes = sum(each.size for each in request) / 2
            return None
        link.max_bytes = MAX_REQUEST_BYTES
        error.index = None if offset is None else entry.start + offset
        if offset is not None and entry.is_divisible and entry in link.unacknowledged:
            return self._queue.split(entry, offset, offset + 1)[offset > 0]
        return entry

    def _final_error(self, entry: QueueEntry, blocker: QueueEntry | None) -> Error | None:
        """The error with which to give up on this entry, once every node has refused it or has failed, and none is
        worth waiting for. Until then, None."""
        errors = [self._error_at(each, entry, blocker) for each in self._failover.nodes]
        if not all(errors):
            return None
        failure, call = RoundError(list(filter(None, errors))), entry.call
        lasting = _lasting_refusals(entry) if entry.copies else []
        # An unknown entry was already retried for `busy_timeout` before it became unknown, so do not wait again.
        if lasting and entry.state == 'unknown':
            return lasting[-1]
        if entry.patience is None:
            entry.patience = self._failover.patience(*(call.deadline, call.quota_timeout) if call else ())
            # If the entry's own call has ended, count the start of its retries as progress. The calls behind it then
            # wait for the result of those retries, instead of timing out first.
            self._queue.progress_at = self._queue.progress_at if call else time.monotonic()
        if self._failover.retry_time(failure, entry.patience) is not None:
            return None
        self._failover.report([each for each in failure.errors if each is not failure.most_telling])
        return lasting[-1] if lasting else failure.most_telling

    def _error_at(self, node: Node, entry: QueueEntry, blocker: QueueEntry | None) -> Error | None:
        """Why this node cannot accept the entry now: its refusal of the entry or of the entry's blocker, or its last
        failure. None if the node is worth trying."""
        if own := entry.refusals.get(node):
            return own
        error = blocker.refusals.get(node) if blocker else None
        if not isinstance(error, BusyError):
            error = None if self._queue.link and self._queue.link.node is node else self.failures.get(node)
        # An error from before this entry was queued or refused may be outdated. It counts only if the node asked for a
        # long pause that has not ended yet.
        asked_at = entry.created_at if entry.call else entry.refused_at
        is_current = error and (
            error._at >= asked_at or retry_time_of(error, 0) > time.monotonic() + SHORT_PAUSE_SECONDS
        )
        return error if is_current else None

    def _fail(self, entry: QueueEntry, error: Error) -> None:
        assert entry.call is not None
        own = copy_of(error)
        if own.index is not None and not entry.start <= own.index < entry.start + len(entry.messages):
            own.index = None
        self._queue.end(entry.call, own)
        entry.patience = None


def _named_in(request: Sequence[QueueEntry], error: Error) -> tuple[QueueEntry, int] | tuple[None, None]:
    """The entry with the message that a refusal names, and the index of the message in that entry."""
    ends, index = list(accumulate(len(each.messages) for each in request)), error._index_in_request
    if index is None or not 0 <= index < ends[-1]:
        return None, None
    at = bisect_right(ends, index)
    return request[at], index - ends[at] + len(request[at].messages)


def _lasting_refusals(entry: QueueEntry) -> list[Error]:
    """The entry's refusals that waiting will not fix: all except those for load or quota."""
    return [each for each in entry.refusals.values() if not isinstance(each, BusyError)]
