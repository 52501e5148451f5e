"""How calls run as tasks: each with its own deadline, and with work that several of them share."""

import asyncio
import math
from collections.abc import Callable, Coroutine, Hashable
from dataclasses import dataclass
from typing import Any

from .._errors import Error, aborted, copy_of, timed_out
from .._verifier.tasks import stop

type Work[T] = Coroutine[Any, Any, T]


def require_timeout(timeout: float) -> float:
    if not timeout >= 0:
        raise ValueError('timeout: expected a number of seconds, or math.inf')
    return timeout


class Calls:
    """The running calls of one event loop, except submissions, which the queue has."""

    def __init__(self, url_awaited_by: Callable[[asyncio.Task[Any]], str]) -> None:
        self._url_awaited_by = url_awaited_by
        self._tasks: set[asyncio.Task[Any]] = set()
        self._reads: set[asyncio.Task[Any]] = set()

    def start[T](self, work: Work[T]) -> asyncio.Task[T]:
        """A task that `abort` cancels."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.remove)
        task.add_done_callback(ignore_outcome)
        return task

    def start_read[T](self, work: Work[T]) -> asyncio.Task[T]:
        """A consumer's request for a page, which `cancel_reads` cancels too."""
        self._reads.add(task := self.start(work))
        task.add_done_callback(self._reads.remove)
        return task

    def cancel_reads(self) -> None:
        """Wakes the waiting consumers. One that is not stopped repeats its request."""
        for task in self._reads:
            task.cancel()

    async def run[T](self, work: Work[T], timeout: float = math.inf, *, grace: float = 0) -> T:
        """However the call ends, its work has ended too. Raises DeadlineError `grace` seconds after the timeout."""
        task = self.start(work)
        try:
            await asyncio.wait([task], timeout=None if timeout == math.inf else timeout + grace)
            if not task.done():
                raise timed_out(timeout, self._url_awaited_by(task))
            if task.cancelled():
                raise aborted()
            return task.result()
        finally:
            if not task.done():
                await stop([task])

    async def abort(self) -> None:
        await stop(list(self._tasks))


@dataclass
class _Shared:
    task: asyncio.Task[Any]
    callers: int = 0


class Sharing:
    """Concurrent callers with the same key await one task, which ends with the last of them."""

    def __init__(self) -> None:
        self._running: dict[Hashable, _Shared] = {}

    async def join[T](self, key: Hashable, work: Callable[[], Work[T]]) -> T:
        key = asyncio.get_running_loop(), key
        shared = self._running.get(key)
        if shared is None or shared.task.done():
            shared = self._running[key] = _Shared(asyncio.create_task(work()))
        shared.callers += 1
        try:
            await asyncio.wait([shared.task])
            if isinstance(error := shared.task.exception(), Error):
                raise copy_of(error)
            result: T = shared.task.result()
            return result
        finally:
            shared.callers -= 1
            if not shared.callers:
                if self._running.get(key) is shared:
                    del self._running[key]
                await stop([shared.task])


def ignore_outcome(task: asyncio.Task[Any]) -> None:
    """asyncio logs an error that nobody has retrieved, as that of a call that was cancelled just when it failed."""
    if not task.cancelled():
        task.exception()
