"""The event loop behind the blocking client, on one thread for the whole process.

A signal handler or a fork can strike anywhere, so callers share no lock with that thread: they pass work with
`call_soon_threadsafe`, and get results from a `SimpleQueue`. The thread runs none of the user's code either, because
that may call the client and wait for the thread. So even its log records are emitted by the callers.
"""

import _thread
import asyncio
import gc
import logging
import os
import queue
import selectors
import sys
import threading
from collections import deque
from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial

from .._errors import AbortedError
from .._verifier.private_loop import PrivateLoop
from .tasks import Work, ignore_outcome

_logger = logging.getLogger('diseq')

# A signal that reaches another thread does not interrupt a wait, so waits are short.
_WAKE_SECONDS = 0.25

_check: ContextVar[Callable[[], object]] = ContextVar('check', default=lambda: None)


# Threads are told apart by `_this_thread`, and `queue` is used by its full name, because gevent may patch both modules
# after this one has been imported.
_loop_of_thread: dict[tuple[int, int], Background] = {}
_logging_threads: set[tuple[int, int]] = set()
# By process, the loop of the calling thread if any, whether Python is shutting down, and how threads are started.
# gevent and eventlet change the latter, and a loop from before their patching no longer works.
# A child keeps its parent's, whose finalizers would close connections that the parent still uses.
type _Key = tuple[int, Background | None, bool, object]
_backgrounds: dict[_Key, Background] = {}


def _this_thread() -> tuple[int, int]:
    return os.getpid(), threading.get_ident()


def log(level: int, text: str) -> None:
    if running := _loop_of_thread.get(_this_thread()):
        running.records.append((level, text))
    else:
        _logger.log(level, '%s', text)


@contextmanager
def interrupted_by(check: Callable[[], object]) -> Generator[None]:
    """Calls `check` from time to time while this thread blocks in a call. If it raises, the call is cancelled."""
    token = _check.set(check)
    try:
        yield
    finally:
        _check.reset(token)


def background() -> Background:
    """The garbage collector may run a finalizer on the loop's own thread. If that calls the client, it gets another."""
    key = os.getpid(), _loop_of_thread.get(_this_thread()), sys.is_finalizing(), _thread.start_new_thread
    return _backgrounds.get(key) or _backgrounds.setdefault(key, Background(key))


class Background:
    def __init__(self, key: _Key) -> None:
        self._private = PrivateLoop(asyncio, selectors)
        self.loop: asyncio.AbstractEventLoop = self._private.loop
        self.records: deque[tuple[int, str]] = deque(maxlen=1_000)
        self._key, self._process = key, os.getpid()
        # Python runs no other thread during its last finalizers. The callers then take turns at running the loop.
        self._without_thread = threading.Lock() if sys.is_finalizing() else None
        if not self._without_thread:
            threading.Thread(target=self._serve, name='diseq', daemon=True).start()

    def run[T](self, work: Work[T]) -> T:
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
        ended: queue.SimpleQueue[None] = queue.SimpleQueue()
        try:
            self.loop.call_soon_threadsafe(start, partial(ended.put, None))
            while not self._has_ended(ended):
                self.emit_records()
                _check.get()()
                if os.getpid() != self._process:
                    raise AbortedError('the process was forked during the call', code='aborted')
        except BaseException:
            self.loop.call_soon_threadsafe(cancel)
            self._has_ended(ended)
            raise
        self.emit_records()

    def _serve(self) -> None:
        # Several callers may have made one at the same time.
        if _backgrounds.setdefault(self._key, self) is self:
            _loop_of_thread[_this_thread()] = self
            self._private.run_forever()
        self.loop.close()

    def _has_ended(self, ended: queue.SimpleQueue[None]) -> bool:
        seconds = _WAKE_SECONDS
        if self._without_thread and self._without_thread.acquire(blocking=False):
            try:
                _loop_of_thread[_this_thread()], seconds = self, 0
                self.loop.run_until_complete(asyncio.sleep(0.005))
                # The process is exiting. As with a daemon thread, its open connections need no finalizers.
                gc.freeze()
            finally:
                del _loop_of_thread[_this_thread()]
                self._without_thread.release()
        with suppress(queue.Empty):
            ended.get(timeout=seconds)
            return True
        return False

    def emit_records(self) -> None:
        # A handler that sends its records with the client would otherwise never finish while a node fails.
        if self.records and _this_thread() not in _logging_threads:
            try:
                _logging_threads.add(_this_thread())
                with suppress(IndexError):
                    for _ in range(len(self.records)):
                        log(*self.records.popleft())
            finally:
                _logging_threads.discard(_this_thread())
