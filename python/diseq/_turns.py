"""Keeps the order of the tasks that have work to do before a message is queued. `send` queues at once, but `sign` and
a replica's `submit` wait for an expiry or a database, and a later call may be done first.

src/client/connect/turns.ts does the same.
"""

import asyncio
import math
from collections import deque
from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field

_has_turn = ContextVar('has_turn', default=False)


@dataclass
class _Line:
    unreleased: deque[Turn] = field(default_factory=deque)
    """The turns that are not yet free to go, in order."""
    open_count: int = 0
    """How many turns have not ended."""


# By client, event loop and namespace, while a turn is open.
_lines: dict[Hashable, _Line] = {}


class Turn:
    """A position among the calls of one client in one namespace. Take it before the first `await`, and queue the
    message right after `ready`, without another."""

    def __init__(self, client: object, namespace: str | None) -> None:
        self._loop = asyncio.get_running_loop()
        self._key = self if _has_turn.get() else (client, self._loop, namespace)
        self._line = _lines.setdefault(self._key, _Line())
        self._line.unreleased.append(self)
        self._line.open_count += 1
        self._waiter: asyncio.Future[None] | None = None
        self._has_ended = False

    def __enter__(self) -> Turn:
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    async def ready(self, timeout: float) -> bool:
        """Waits until the earlier turns have ended. Returns False after the timeout."""
        if self._has_ended or self._line.open_count == 1:
            return True
        self._waiter = self._waiter or self._loop.create_future()
        self._release()
        done, _ = await asyncio.wait([self._waiter], timeout=None if timeout == math.inf else timeout)
        return bool(done)

    def end(self) -> None:
        """May be called before `ready`, and more than once."""
        if self._has_ended:
            return
        self._has_ended = True
        self._line.open_count -= 1
        if not self._line.open_count:
            del _lines[self._key]
        elif not self._loop.is_closed():
            self._release()

    def _release(self) -> None:
        """Wakes all the waiting turns at the front, which then run in order. One for each iteration of a busy event
        loop would limit the throughput."""
        turns = self._line.unreleased
        while turns and (turns[0]._waiter or turns[0]._has_ended):
            if waiter := turns.popleft()._waiter:
                # A future that is done already would let its task overtake those that were just woken.
                self._loop.call_soon(waiter.set_result, None)


@contextmanager
def within_turn() -> Iterator[None]:
    """The calls in this block, and in its tasks, belong to the caller's turn. With their own they would wait for it."""
    token = _has_turn.set(True)
    try:
        yield
    finally:
        _has_turn.reset(token)
