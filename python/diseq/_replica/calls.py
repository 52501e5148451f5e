"""Reports the calls that one thread makes. A profile function would miss those of objects such as a `partial`."""

import sys
import threading
from collections.abc import Callable, Generator
from contextlib import contextmanager

type Watcher = Callable[[object, object], None]

_TOOL_NAME = 'diseq'
# The others are reserved for debuggers, coverage, profilers and optimizers, and are taken only if these are in use.
_TOOL_IDS = 4, 3, 5, 2, 1, 0

_lock = threading.Lock()
_watchers: dict[int, Watcher] = {}


@contextmanager
def watching_calls(watcher: Watcher) -> Generator[None]:
    """Gives the watcher each function that this thread calls in the block, with its first argument."""
    monitoring, thread = sys.monitoring, threading.get_ident()
    with _lock:
        tool = _tool_id()
        _watchers[thread] = watcher
        monitoring.set_events(tool, monitoring.events.CALL)
    try:
        yield
    finally:
        with _lock:
            del _watchers[thread]
            if not _watchers:
                monitoring.set_events(tool, monitoring.events.NO_EVENTS)


def _tool_id() -> int:
    monitoring = sys.monitoring
    tools = [(monitoring.get_tool(each), each) for each in _TOOL_IDS]
    for name, tool in tools:
        if name == _TOOL_NAME:
            return tool
    for name, tool in tools:
        if name is None:
            monitoring.use_tool_id(tool, _TOOL_NAME)
            monitoring.register_callback(tool, monitoring.events.CALL, _on_call)
            return tool
    raise RuntimeError('a replica needs one of the tool ids of sys.monitoring, but all are in use')


def _on_call(_code: object, _offset: int, function: object, first: object) -> None:
    if watcher := _watchers.get(threading.get_ident()):
        watcher(function, first)
