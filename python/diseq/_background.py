"""The event loop behind the blocking client, on one thread for the whole process.

A signal handler or a fork can strike anywhere, so callers share no lock with that thread: they pass work with
`call_soon_threadsafe`, and get results from a `SimpleQueue`. The thread runs none of the user's code either, because
that may call the client and wait for the thread. So even its log records are emitted by the callers.
"""

import asyncio
import gc
import logging
import os
import selectors
import sys
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from queue import Empty, SimpleQueue
from typing import TypeVar

from ._errors import AbortedError
from ._tasks import Work, ignore_outcome

T = TypeVar('T')

_logger = logging.getLogger('diseq')

# A signal that reaches another thread does not interrupt a wait, so waits are short.
_WAKE_SECONDS = 0.25


class _ThreadState(threading.local):
    running: 'Background | None' = None
    is_logging = False


_thread = _ThreadState()
# By process, the loop of the calling thread if any, and whether Python is shutting down.
# A child keeps its parent's, whose finalizers would close connections that the parent still uses.
_backgrounds: dict[tuple[int, 'Background | None', bool], 'Background'] = {}


def log(level: int, text: str) -> None:
    if _thread.running:
        _thread.running.records.append((level, text))
    else:
        _logger.log(level, '%s', text)


def background() -> 'Background':
    """The garbage collector may run a finalizer on the loop's own thread. If that calls the client, it gets another."""
    key = os.getpid(), _thread.running, sys.is_finalizing()
    if key not in _backgrounds:
        new = Background()
        if _backgrounds.setdefault(key, new) is not new:
            new.loop.call_soon_threadsafe(new.loop.stop)
    return _backgrounds[key]


class Background:
    def __init__(self) -> None:
        # A fork shares an epoll instance with its parent. `poll` has no state in the kernel.
        poll = getattr(selectors, 'PollSelector', selectors.SelectSelector)
        self.loop = asyncio.SelectorEventLoop(poll())
        self.records: deque[tuple[int, str]] = deque(maxlen=1_000)
        self._process = os.getpid()
        # Python runs no other thread during its last finalizers, and 3.12.1 starts none in `atexit`. The callers then
        # take turns at running the loop.
        self._without_thread = None if not sys.is_finalizing() and self._start_thread() else threading.Lock()

    def run(self, work: Work[T]) -> T:
        """Blocks until the work has ended. An interruption, such as Ctrl-C, cancels it."""
        tasks: list[asyncio.Task[T]] = []

        def start(on_end: Callable[[], object]) -> None:
            tasks.append(self.loop.create_task(work))
            tasks[0].add_done_callback(ignore_outcome)
            tasks[0].add_done_callback(lambda _: on_end())

        self.block(start, lambda: [each.cancel() for each in tasks])
        return tasks[0].result()

    def block(self, start: Callable[[Callable[[], object]], object], cancel: Callable[[], object]) -> None:
        """Runs `start` on the loop, and waits until that calls its argument. An interruption runs `cancel` there."""
        ended: SimpleQueue[None] = SimpleQueue()
        try:
            self.loop.call_soon_threadsafe(start, partial(ended.put, None))
            while not self._has_ended(ended):
                self._emit_records()
                if os.getpid() != self._process:
                    raise AbortedError('the process was forked during the call', code='aborted')
        except BaseException:
            self.loop.call_soon_threadsafe(cancel)
            self._has_ended(ended)
            raise
        self._emit_records()

    def _start_thread(self) -> bool:
        try:
            threading.Thread(target=self._serve, name='diseq', daemon=True).start()
        except RuntimeError:
            if threading.main_thread().is_alive():
                raise
            return False
        return True

    def _serve(self) -> None:
        _thread.running = self
        self.loop.run_forever()
        self.loop.close()

    def _has_ended(self, ended: SimpleQueue[None]) -> bool:
        seconds = _WAKE_SECONDS
        if self._without_thread and self._without_thread.acquire(blocking=False):
            try:
                _thread.running, seconds = self, 0
                self.loop.run_until_complete(asyncio.sleep(0.005))
                # The process is exiting. As with a daemon thread, its open connections need no finalizers.
                gc.freeze()
            finally:
                _thread.running = None
                self._without_thread.release()
        with suppress(Empty):
            ended.get(timeout=seconds)
            return True
        return False

    def _emit_records(self) -> None:
        # A handler that sends its records with the client would otherwise never finish while a node fails.
        if self.records and not _thread.is_logging:
            try:
                _thread.is_logging = True
                with suppress(IndexError):
                    for _ in range(len(self.records)):
                        log(*self.records.popleft())
            finally:
                _thread.is_logging = False
