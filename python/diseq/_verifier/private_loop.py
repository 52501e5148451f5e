"""An event loop that the rest of the program does not notice.

gevent and eventlet turn threads into greenlets, which share asyncio's state of one real thread. While that state names
a running loop, `asyncio.run` fails, and so does every Django query.
"""

import os
import sys
import threading
from types import ModuleType
from typing import Any


class PrivateLoop:
    """For a thread of its own. Other greenlets run only while it polls, so it restores their state for that time."""

    def __init__(self, asyncio: ModuleType, selectors: ModuleType) -> None:
        """The caller imports the modules: the offline commands do not load them, and a finalizer cannot."""
        # A fork shares an epoll instance with its parent. `poll` has no state in the kernel.
        selector = getattr(selectors, 'PollSelector', selectors.SelectSelector)()
        self.poll, selector.select = selector.select, self.select
        self.asyncio, self.loop, self.process = asyncio, asyncio.SelectorEventLoop(selector), os.getpid()
        self.other: tuple[Any, Any] = None, (None, None)

    def run_forever(self) -> None:
        self.swap()
        try:
            self.loop.run_forever()
        finally:
            self.swap()

    def select(self, timeout: float | None = None) -> list:
        self.swap()
        try:
            events = self.poll(timeout)
            # A greenlet survives a fork, and would read the responses that are meant for the parent.
            if os.getpid() != self.process:
                threading.Event().wait()
            return events
        finally:
            self.swap()

    def swap(self) -> None:
        (loop, hooks), self.other = self.other, (self.asyncio._get_running_loop(), sys.get_asyncgen_hooks())
        self.asyncio._set_running_loop(loop)
        sys.set_asyncgen_hooks(*hooks)
