"""Keeps concurrent asyncio calls in the order in which they started, within each namespace.

`send` normally queues its message at once. But `sign`, a replica's `submit` and `send_many` of a list must await
something first, so a later `send` could overtake them. To prevent that, each of them takes a *turn*, which is a
position in a line for each of its namespaces. A later call waits until the turns before it have ended.

For example, task 1 runs `send(await sign(order))`, and then task 2 runs `send(cancellation)`. Task 2 waits for the turn
of `sign`, so the order is queued first.

The client cannot know whether a signed message will ever be sent. So the turn of `sign` ends when it returns, and an
immediate `send` of its result skips the line. src/client/connect/turns.ts does the same.
"""

import asyncio
import math
from collections import OrderedDict
from collections.abc import Collection, Generator, Iterable
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Self
from weakref import WeakKeyDictionary

from .._messages import Message

_has_turn = ContextVar('has_turn', default=False)


@dataclass
class _Line:
    """The line of turns in one namespace. It exists only while at least one of them is open."""

    last_signed: int
    """The sequence number of the latest `sign` that has returned. Calls of `sign` are numbered as they start."""
    barrier: int = 0
    """A message from a `sign` with a higher number than this may skip the line. One with this number or a lower one
    must wait, because it would otherwise overtake a `send` that was called before its own."""
    blocking: OrderedDict[Turn, None] = field(default_factory=OrderedDict)
    """The turns that later ones must wait for, in order."""
    open_count: int = 0


class Turns:
    def __init__(self) -> None:
        self.lines: dict[str | None, _Line] = {}
        self.unfinished: set[Turn] = set()
        """The running calls of `sign` and `submit`, which `close` lets finish."""
        self._sign_count = 0
        self._sign_numbers: WeakKeyDictionary[Message, int] = WeakKeyDictionary()

    def must_wait(self, messages: Iterable[Message]) -> bool:
        """Whether a send of these messages must take a turn and wait, instead of queueing them at once."""
        if not self.lines or _has_turn.get():
            return False
        lines = ((each, self.lines.get(each.namespace)) for each in messages)
        return any(line and self._sign_numbers.get(each, 0) <= line.barrier for each, line in lines)

    def for_send(self, messages: Collection[Message], *, is_long: bool = False) -> Turn:
        """Takes a turn for sending these messages. Call it before the first `await`, so that turns follow the order of
        the calls. `is_long` is for a call that queues its messages in several steps."""
        turn = self._take({each.namespace for each in messages}, is_long)
        # Looking up a message hashes it, so skip that if the program has signed none.
        signed = {each.namespace for each in messages if each in self._sign_numbers} if self._sign_numbers else set()
        for namespace in turn.namespaces:
            line = self.lines[namespace]
            # Messages that are already signed must not skip past this turn. If this call has signed messages, the
            # program sends them with a delay, so those that are still being signed must not skip past it either.
            line.barrier = max(line.barrier, self._sign_count if namespace in signed else line.last_signed)
        return turn

    def for_sign(self, message: Message) -> Turn:
        turn = self._take([] if _has_turn.get() else [message.namespace])
        turn.number = self._sign_count = self._sign_count + 1
        return turn

    def note_signed(self, turn: Turn, signed: Message) -> Message:
        if not _has_turn.get():
            self._sign_numbers[signed] = self.lines[signed.namespace].last_signed = turn.number
        return signed

    def snapshot(self) -> dict[str | None, asyncio.Future[None]]:
        """For each namespace that has open turns now, a future that is done once all of those turns have ended."""
        turns = {namespace: self._take([namespace]) for namespace in list(self.lines)}
        for turn in turns.values():
            turn.released().add_done_callback(turn.end)
        return {namespace: turn.released() for namespace, turn in turns.items()}

    @contextmanager
    def delaying_close(self) -> Generator[None]:
        self.unfinished.add(turn := self._take([]))
        try:
            yield
        finally:
            turn.end()
            self.unfinished.remove(turn)

    def _take(self, namespaces: Collection[str | None], is_long: bool = False) -> Turn:
        for namespace in namespaces:
            self.lines.setdefault(namespace, _Line(self._sign_count))
        return Turn(self.lines, namespaces, is_long)


class Turn:
    """A call's position in the lines of its namespaces. It is *released* once no earlier turn blocks it.

    After its release, a short turn must queue its messages and end without another `await`, so several short turns can
    be released together. A long turn blocks later ones until it ends.
    """

    number = 0
    has_ended = False

    def __init__(self, lines: dict[str | None, _Line], namespaces: Collection[str | None], is_long: bool) -> None:
        self._all_lines, self._lines = lines, {each: lines[each] for each in namespaces}
        self.namespaces, self._is_long, self._is_released = namespaces, is_long, False
        self._waiter: asyncio.Future[None] | None = None
        for line in self._lines.values():
            line.blocking[self] = None
            line.open_count += 1

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    def released(self) -> asyncio.Future[None]:
        """A future that is done when it is this call's turn to queue its messages."""
        if self._waiter is None:
            self._waiter = asyncio.get_running_loop().create_future()
            _release(self._lines.values())
        return self._waiter

    async def ready(self, timeout: float) -> bool:
        """Waits until the earlier turns have ended. Returns False after the timeout."""
        if self.has_ended or self.is_alone:
            return True
        try:
            async with asyncio.timeout(None if timeout == math.inf else timeout):
                await self.released()
        except TimeoutError:
            return False
        return True

    @property
    def is_alone(self) -> bool:
        return all(line.open_count == 1 for line in self._lines.values())

    def end(self, *_: object) -> None:
        """Leaves the lines, and releases the turns that were waiting for this one. It is safe to call before this turn
        has been released, and more than once."""
        if self.has_ended:
            return
        self.has_ended = True
        for namespace, line in self._lines.items():
            line.blocking.pop(self, None)
            line.open_count -= 1
            if not line.open_count:
                del self._all_lines[namespace]
        _release(self._lines.values())


def _release(changed: Iterable[_Line]) -> None:
    """Releases all consecutive waiting turns at the front of these lines, whose tasks then run in order. Releasing only
    one for each iteration of the event loop would limit the throughput."""
    lines = list(changed)
    while lines:
        turn = next(iter(lines.pop().blocking), None)
        if turn is None or turn._waiter is None or turn._is_released or turn._waiter.get_loop().is_closed():
            continue
        if any(next(iter(line.blocking)) is not turn for line in turn._lines.values()):
            continue
        turn._is_released = True
        # Resolve the future in a later callback. If it were done before its task awaits it, that task would continue at
        # once, and overtake the tasks that were released just before it.
        turn._waiter.get_loop().call_soon(_wake, turn._waiter)
        if not turn._is_long:
            for line in turn._lines.values():
                del line.blocking[turn]
                lines.append(line)


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


@contextmanager
def within_turn() -> Generator[None]:
    """Makes the calls in this block, and in tasks that it starts, use the caller's turn. If they took turns of their
    own, they would deadlock waiting for the caller's turn to end."""
    token = _has_turn.set(True)
    try:
        yield
    finally:
        _has_turn.reset(token)
