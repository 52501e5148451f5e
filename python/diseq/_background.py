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
import threading
from collections import deque
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import TypeVar

from ._errors import AbortedError
from ._tasks import Work, ignore_outcome

T = TypeVar('T')

_logger = logging.getLogger('diseq')

# A signal that reaches another thread does not interrupt a wait, so waits are short.
_WAKE_SECONDS = 0.25
_UNWIND_SECONDS = 0.25


class _ThreadState(threading.local):
    running: 'Background | None' = None
    is_logging = False


_thread = _ThreadState()
# By process and by the loop of the calling thread, if any. A child keeps its parent's, whose finalizers would close
# connections that the parent still uses.
_backgrounds: dict[tuple[int, 'Background | None'], 'Background'] = {}


def log(level: int, text: str) -> None:
    if _thread.running:
        _thread.running.records.append((level, text))
    else:
        _logger.log(level, '%s', text)


def background() -> 'Background':
    """The garbage collector may run a finalizer on the loop's own thread. If that calls the client, it gets another."""
    key = os.getpid(), _thread.running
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
        self._without_thread: threading.Lock | None = None
        try:
            threading.Thread(target=self._serve, name='diseq', daemon=True).start()
        except RuntimeError:
            if threading.main_thread().is_alive():
                raise
            # Python 3.12.1 starts no thread in `atexit`, so the callers take turns at running the loop.
            self._without_thread = threading.Lock()

    def run(self, work: Work[T]) -> T:
        """Blocks until the work has ended. An interruption, such as Ctrl-C, cancels it."""
        ended: SimpleQueue[asyncio.Task[T]] = SimpleQueue()
        tasks: list[asyncio.Task[T]] = []

        def start() -> None:
            tasks.append(self.loop.create_task(work))
            tasks[0].add_done_callback(ended.put)

        task = None
        try:
            self.loop.call_soon_threadsafe(start)
            while (task := self._next(ended, _WAKE_SECONDS)) is None:
                self._emit_records()
                if os.getpid() != self._process:
                    raise AbortedError('the process was forked during the call', code='aborted')
        except BaseException:
            self.loop.call_soon_threadsafe(lambda: [each.cancel() for each in tasks])
            if task := task or self._next(ended, _UNWIND_SECONDS):
                ignore_outcome(task)
            raise
        self._emit_records()
        return task.result()

    def _serve(self) -> None:
        _thread.running = self
        self.loop.run_forever()
        self.loop.close()

    def _next(self, ended: SimpleQueue[asyncio.Task[T]], seconds: float) -> asyncio.Task[T] | None:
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
            return ended.get(timeout=seconds)
        return None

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
