"""Handles refusals and failures of nodes. An entry is paused, sent in smaller requests or offered to another node,
until no node is left. Adding a node to `nodes` never turns a success into a failure (docs/protocol.md, rule CL9)."""

import math
import time
from bisect import bisect_right
from collections.abc import Sequence
from itertools import accumulate
from typing import NamedTuple

from .._errors import BusyError, DeniedError, Error, RefusedError, busy, copy_of, namespace_stopped, outcome_unknown
from .._messages import MAX_REQUEST_BYTES
from .._transport.failover import SHORT_PAUSE_SECONDS, STALL_SECONDS, Failover, RoundError, is_invalid, retry_time_of
from .._transport.node import Node
from .entry import QueueEntry
from .link import Link
from .queue import Queue

_STILL_PENDING = 'has earlier messages of this client that are not final yet'


class _Stop(NamedTuple):
    """An entry that may be stored and that no node takes, with the entries behind it."""

    cause: Error
    entries: list[QueueEntry]


class Refusals:
    def __init__(self, failover: Failover, queue: Queue) -> None:
        self._failover, self._queue = failover, queue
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
            # Unless the node names a message, it may take the smaller ones. An import can wait longest.
            largest = max(request, key=lambda each: (bool(each.call and each.call.quota_timeout), each.size))
            refused = [_named_in(request, error)[0] or largest]
        elif isinstance(error, RefusedError):
            if (entry := self._blame(link, request, error)) is None:
                return
            refused = [entry]
            if error.code == 'not-a-group' and entry.copies:
                # Its earlier copy may be pending in another node's batch. Once that is final, the node accepts it.
                error._is_recovering = True
            elif is_invalid(error) and entry.state == 'queued':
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
        self._queue.resume()

    def better_nodes(self, link: Link) -> list[Node]:
        """Those that may take an entry which the link's node does not take soon."""
        now, better = time.monotonic(), set[Node]()
        for entry in (each for each in link.due if link.node in each.refusals):
            is_long = retry_time_of(entry.refusals[link.node], math.inf) > now + SHORT_PAUSE_SECONDS
            waited = now - max(entry.refused_at, link.started_at)
            if is_long or waited >= min(STALL_SECONDS, self._failover.busy_timeout):
                better.update(each for each in self._failover.nodes if not entry.is_paused_at(each))
        return [each for each in self._failover.nodes if each in better and each is not link.node]

    def review(self) -> None:
        """Fails the calls that no node can serve. An entry that may be stored and is lastingly refused becomes unknown,
        and stops the entries behind it (CL13)."""
        queue, link = self._queue, self._queue.link
        blockers = dict(queue.obstacles(link, link.due)) if link else {}
        stops: dict[QueueEntry, _Stop] = {}
        stops_by_key: dict[object, _Stop] = {}
        for entry in list(link.due if link else queue.entries):
            stop = next(filter(None, map(stops_by_key.get, entry.keys)), None) if stops else None
            call = entry.call
            is_due = entry.start == call.sent_count if call else entry.refusals and entry in queue.entries
            if stop is None and is_due and (error := self._verdict(entry, blockers.get(entry))):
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
        ids = [*entry.open for entry in stored]
        is_over_quota = any(each.code == 'over-quota' for each in entries[0].refusals.values())
        for entry in entries:
            if entry.call and not (is_over_quota and entry.call.quota_timeout):
                self._queue.end(entry.call, (outcome_unknown if entry.copies else namespace_stopped)(cause, ids))
        self._queue.stop([each for each in stored if each.call is None], cause)

    def _end_overdue(self, link: Link, blockers: dict[QueueEntry, QueueEntry | None]) -> None:
        """Fails the calls that wait for room in the window while nothing settles."""
        overdue = time.monotonic() - max(self._failover.busy_timeout, STALL_SECONDS)
        for entry, blocker in blockers.items() if self._queue.progress_at < overdue else ():
            if entry.call and blocker and not (blocker.refusals or entry.refusals) and entry.created_at < overdue:
                self._queue.end(entry.call, busy(link.node.url, _STILL_PENDING, 'busy'))

    def _blame(self, link: Link, request: Sequence[QueueEntry], error: Error) -> QueueEntry | None:
        """The entry that has caused a refusal, cut down to one message unless it is a group; None if that takes a
        smaller request to find out. The messages before it are still sent."""
        named, offset = _named_in(request, error)
        entry = named or request[0]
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
        lasting = _lasting_refusals(entry) if entry.copies else []
        # An unknown entry has already used up its `busy_timeout`.
        if lasting and entry.state == 'unknown':
            return lasting[-1]
        if entry.patience is None:
            entry.patience = self._failover.patience(*(call.deadline, call.quota_timeout) if call else ())
            # The calls behind it wait for its verdict.
            self._queue.progress_at = self._queue.progress_at if call else time.monotonic()
        if self._failover.retry_time(failure, entry.patience) is not None:
            return None
        self._failover.report([each for each in failure.errors if each is not failure.most_telling])
        return lasting[-1] if lasting else failure.most_telling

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
    """Those that waiting is not expected to lift."""
    return [each for each in entry.refusals.values() if not isinstance(each, BusyError)]
