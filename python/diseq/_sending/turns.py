"""Keeps the order of an event loop's calls in each namespace. `sign`, a replica's `submit` and `send_many` of a list
take time to queue their messages, so each takes a turn, and later calls wait for it. If no turn is open, `send` queues
at once.

The client cannot know whether a signed message will be sent. So the turn of `sign` ends when it returns, and a `send`
of the result goes ahead of the calls that were made during the signing. src/client/connect/turns.ts does the same.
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
    """The turns of one namespace, while it has any."""

    last_signed: int
    """The number of the latest `sign` that has returned. Calls of `sign` are numbered by their start."""
    barrier: int = 0
    """The results of `sign` up to this number must wait like other messages, or they would overtake an earlier send."""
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
        """Whether a send of these messages needs a turn."""
        if not self.lines or _has_turn.get():
            return False
        lines = ((each, self.lines.get(each.namespace)) for each in messages)
        return any(line and self._sign_numbers.get(each, 0) <= line.barrier for each, line in lines)

    def for_send(self, messages: Collection[Message], *, is_long: bool = False) -> Turn:
        """A turn in which to queue these messages. Take it before the first `await`."""
        turn = self._take({each.namespace for each in messages}, is_long)
        for message in messages:
            line = self.lines[message.namespace]
            # A program that sends signed messages late must keep their order too, so those being signed now follow.
            line.barrier = max(line.barrier, self._sign_count if message in self._sign_numbers else line.last_signed)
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
        """For each namespace with open turns, a future that is done once those have ended."""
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
    """A position among the calls of its namespaces. Unless it is long, its call queues the messages and ends it as soon
    as it is released, without another `await`."""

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
        """Done once the earlier turns have ended."""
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
        """May be called before its release, and more than once."""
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
    """Wakes all the waiting turns at the front, which then run in order. One for each iteration of a busy event loop
    would limit the throughput."""
    lines = list(changed)
    while lines:
        turn = next(iter(lines.pop().blocking), None)
        if turn is None or turn._waiter is None or turn._is_released or turn._waiter.get_loop().is_closed():
            continue
        if any(next(iter(line.blocking)) is not turn for line in turn._lines.values()):
            continue
        turn._is_released = True
        # A future that is done already would let its task overtake those that were just woken.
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
    """The calls in this block, and in its tasks, belong to the caller's turn. With their own they would wait for it."""
    token = _has_turn.set(True)
    try:
        yield
    finally:
        _has_turn.reset(token)
