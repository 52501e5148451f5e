"""Waits until messages are final, by asking the nodes in turn. The writer resends what a node has lost meanwhile."""

import asyncio
import time
from collections.abc import Generator, Iterable, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from .._errors import Error, WaitTimeoutError, copy_of, duplicate, outcome_unknown, rejection
from .._messages import Position
from .._runtime.tasks import Calls, Sharing
from .._transport.failover import POLL_SECONDS, Failover
from .._transport.node import Node
from .entry import QueueEntry
from .link import Anchor
from .lookups import OPEN_STATES, Lookups, States, is_rejected
from .queue import Queue

# How long one node may hold a lookup. It may be cut off, so the next lookup goes to another.
_HOLD_SECONDS = 2
# While one lookup is open, the next waits this long for company.
_GATHER_SECONDS = 0.005
# With this many open, further lookups are held only briefly, so that waits leave connections to other calls.
_MAX_LONG_LOOKUPS = 16


@dataclass(eq=False)
class _Wait:
    pending: dict[str, str]
    """The last state of each message that is not settled."""
    positions: dict[str, Position] = field(default_factory=dict)
    errors: dict[str, Error] = field(default_factory=dict)
    rejections: dict[str, tuple[Error, int]] = field(default_factory=dict)
    """For messages that are not queued: a node's rejection, and how many more polls may find the message elsewhere."""
    asked: list[Node] = field(default_factory=list)


@dataclass(eq=False)
class _Lookup:
    until: float
    ids: dict[str, None] = field(default_factory=dict)
    callers: int = 0


class Waits:
    def __init__(self, failover: Failover, queue: Queue, anchor: Anchor, lookups: Lookups) -> None:
        self._failover, self._queue, self._anchor, self._lookups = failover, queue, anchor, lookups
        self._sharing = Sharing()
        # The lookups that further calls can still join: by node, and by whether it is to wait.
        self._gathering: dict[tuple[Node, bool], _Lookup] = {}
        self._open_count = 0

    async def positions_of(self, ids: list[str], timeout: float) -> list[Position]:
        deadline = time.monotonic() + timeout
        with self._awaiting(ids) as wait:
            while wait.pending:
                await self._poll(wait, min(_HOLD_SECONDS, timeout / 2), deadline)
                if failed := next(filter(wait.errors.__contains__, ids if wait.errors else ()), None):
                    error = copy_of(wait.errors[failed])
                    error.index, error.may_become_final = ids.index(failed), len(wait.errors) < len(set(ids))
                    raise error
                if wait.pending and time.monotonic() >= deadline:
                    raise self._late(wait, f'after {timeout:g} s')
        return [wait.positions[each] for each in ids]

    async def flush(self, entries: Sequence[QueueEntry], patience: float) -> None:
        """Waits for all of the messages, until none has settled for `patience` seconds. The error has `ids`."""
        # Another flush may end first, and forget these.
        expired = {each: outcome_unknown(cause, [each]) for each, cause in self._queue.expired.items()}
        # Unlike the client's calls, this one is not aborted by another `close`.
        calls, deadline = Calls(self._failover.url_awaited_by), time.monotonic() + patience
        with self._awaiting(*entry.unsettled for entry in entries) as wait:
            try:
                while count := len(wait.pending):
                    left = deadline - time.monotonic()
                    if left <= 0:
                        raise self._late(wait, f'after {patience:g} s without progress')
                    await calls.run(self._poll(wait, _HOLD_SECONDS, deadline), left, grace=_HOLD_SECONDS)
                    self._skip_withdrawn(wait, entries)
                    deadline = time.monotonic() + patience if len(wait.pending) < count else deadline
                if cause := next(iter({**expired, **wait.errors}.values()), None):
                    raise copy_of(cause)
            except Error as error:
                error.ids = [*expired, *wait.errors, *wait.pending]
                error.may_become_final = True
                error.args = (f'{len(error.ids)} sent messages (`ids`) are not known to be final: {error}',)
                raise
            finally:
                for each in expired:
                    self._queue.expired.pop(each, None)

    def _skip_withdrawn(self, wait: _Wait, entries: Sequence[QueueEntry]) -> None:
        """The last request of a failed call may have shown that no node has its messages."""
        for each in [*entry.unsettled for entry in entries if not entry.copies]:
            if each in wait.pending and each not in self._queue.by_id:
                del wait.pending[each]
                self._release([each])

    @contextmanager
    def _awaiting(self, ids: Iterable[str]) -> Generator[_Wait]:
        wait = _Wait(dict.fromkeys(ids, 'unknown'))
        self._queue.awaited.update(wait.pending.keys())
        for entry in filter(None, map(self._queue.by_id.get, wait.pending if self._queue.stopped else ())):
            self._queue.retry_unknown(entry)
        try:
            yield wait
        finally:
            self._release(wait.pending)

    def _release(self, ids: Iterable[str]) -> None:
        awaited = self._queue.awaited
        for each in ids:
            awaited[each] -= 1
            if not awaited[each]:
                awaited.pop(each)

    async def _poll(self, wait: _Wait, hold_seconds: float, deadline: float) -> None:
        """Asks one node, and records what is settled."""
        ids, polled_at = list(wait.pending), time.monotonic()

        async def ask(node: Node) -> States:
            states: States = {}
            # Behind a load balancer, the long polls may never reach the only node that knows.
            if wait.asked and node.is_balanced():
                states = await node.ask_until(lambda: self._states_of(node, ids), lambda found: not _open_ids(found))
            wait.asked = [*(each for each in wait.asked if each is not node), node]
            if unsettled := _open_ids(states) if states else ids:
                states |= await self._states_of(node, unsettled, min(time.monotonic() + hold_seconds, deadline))
            return states

        states = await self._failover.run(ask, last=wait.asked, deadline=deadline)
        self._record(wait, states)
        if len(wait.pending) == len(ids):
            await asyncio.sleep(min(polled_at + POLL_SECONDS, deadline) - time.monotonic())

    def _record(self, wait: _Wait, states: States) -> None:
        queue, url, settled = self._queue, wait.asked[-1].url, []
        for each, state in states.items():
            wait.pending[each], entry = state['state'], queue.by_id.get(each)
            if state['state'] == 'final':
                # The proof exposes a node whose acknowledgement has hidden a repeat.
                is_checked = self._anchor.verifier and entry and entry.state == 'acknowledged'
                if entry and is_checked and state['height'] < queue.duplicates.bound_of(entry, entry.unsettled[each]):
                    wait.errors[each] = duplicate([0], [], [], url)
                else:
                    wait.positions[each] = Position(state['height'], state['index'], each)
            elif cause := self._why_unknown(wait, state, url):
                wait.errors[each] = outcome_unknown(cause, [each])
            else:
                continue
            del wait.pending[each]
            queue.expired.pop(each, None)
            self._release([each])
            if entry and state['state'] == 'final' and state['height'] <= self._anchor.height:
                settled.append(each)
        queue.settle(dict.fromkeys(queue.by_id[each] for each in settled), settled)

    def _why_unknown(self, wait: _Wait, state: dict[str, Any], url: str) -> Error | None:
        """None if the wait goes on. The writer decides about queued messages. For others, every node gets a turn."""
        queue, key = self._queue, state['id']
        if state['state'] == 'unproven':
            return None
        if entry := queue.by_id.get(key):
            return queue.stopped.get(entry)
        if key in queue.expired:
            return queue.expired[key]
        cause, polls_left = wait.rejections.pop(key, (None, len(self._failover.nodes)))
        cause = rejection(url, state) if is_rejected(state) else cause
        if cause and state['state'] != 'pending':
            if polls_left == 1:
                return cause
            wait.rejections[key] = cause, polls_left - 1
        return None

    def _late(self, wait: _Wait, when: str) -> Error:
        late, state = next(iter(wait.pending.items()))
        url = (wait.asked or self._failover.nodes[:1])[-1].url
        return WaitTimeoutError(f'message {late} is not final {when}: it is {state}', code='timeout', node=url)

    async def _states_of(self, node: Node, ids: Sequence[str], until: float = 0) -> States:
        """Shares a lookup with the calls that start one at about the same time."""
        found: States = {}
        while True:
            asked_at = time.monotonic()
            states, is_brief = await self._join(node, ids, until)
            found.update((each, states[each]) for each in ids)
            ids = _open_ids(found)
            if not (ids and is_brief and time.monotonic() < until):
                return found
            await asyncio.sleep(min(asked_at + POLL_SECONDS, until) - time.monotonic())

    async def _join(self, node: Node, ids: Sequence[str], until: float) -> tuple[States, bool]:
        key = node, until > time.monotonic()
        lookup = self._gathering.setdefault(key, _Lookup(until))
        # A node waits for all messages of a request, so one that is stuck must not hold up other calls for long.
        is_crowded = self._open_count >= _MAX_LONG_LOOKUPS
        if lookup.callers or is_crowded:
            lookup.until = min(lookup.until, until, time.monotonic() + POLL_SECONDS)
        lookup.callers += 1
        lookup.ids.update(dict.fromkeys(ids))

        async def ask() -> States:
            try:
                await asyncio.sleep(_GATHER_SECONDS if self._open_count else 0)
            finally:
                if self._gathering.get(key) is lookup:
                    del self._gathering[key]
            self._open_count += 1
            try:
                return await self._lookups.at_node(node, list(lookup.ids), lookup.until)
            finally:
                self._open_count -= 1

        return await self._sharing.join(lookup, ask), is_crowded or lookup.callers > 1


def _open_ids(states: States) -> list[str]:
    return [each for each, state in states.items() if state['state'] in OPEN_STATES]
