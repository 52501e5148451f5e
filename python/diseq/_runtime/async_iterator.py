"""An asynchronous iterator that survives a timeout, a cancellation and the end of its event loop."""

import asyncio
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from typing import Any

from .._verifier.iterators import ReadAhead

# How long a backlog may keep the event loop's other tasks from running.
_SLICE_SECONDS = 0.002


class AsyncResumableIterator[T](AsyncGenerator[T, Any]):
    """The counterpart of `ResumableIterator`, with the same arguments. Unlike a native asynchronous generator, it is
    not closed with the event loop on which it first ran."""

    def __init__(
        self, read: Callable[[int], Awaitable[Sequence[T]]], stop: Callable[[], Awaitable[object]] | None = None
    ) -> None:
        self._read, self._stop, self._ahead = read, stop, ReadAhead[T]()
        self._pause_at = 0.0

    async def __anext__(self, _: object = None) -> T:
        ahead = self._require_idle()
        try:
            ahead.is_running = True
            if ahead.needs_batch():
                if time.monotonic() >= self._pause_at:
                    await asyncio.sleep(0)
                    self._pause_at = time.monotonic() + _SLICE_SECONDS
                ahead.set_batch(await self._read(ahead.count))
            item = ahead.peek(StopAsyncIteration)
            # With an `await` or a call after this line, a cancellation or a signal handler could lose the item.
            ahead.count += 1
            return item
        finally:
            ahead.is_running = False

    asend = __anext__

    async def athrow(self, kind: Any, value: Any = None, traceback: Any = None) -> T:
        """Ends the iterator, and raises the exception. `aclose` calls it too."""
        self._require_idle().set_batch([])
        if self._stop:
            await self._stop()
        return await super().athrow(kind, value, traceback)

    def _require_idle(self) -> ReadAhead[T]:
        if self._ahead.is_running:
            raise RuntimeError('asynchronous generator is already running')
        return self._ahead
