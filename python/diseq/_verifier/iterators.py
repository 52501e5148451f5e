"""An iterator that survives an interruption."""

from collections.abc import Callable, Generator, Sequence
from typing import Any, Generic, TypeVar

# Python before 3.12 cannot parse `class C[T]`, and would then not get as far as reporting that it is too old.
Value = TypeVar('Value')


class ReadAhead(Generic[Value]):
    """How many items an iterator has returned, and the batch that it is returning."""

    def __init__(self) -> None:
        self.count = 0
        self.is_running = False
        # The count at which the batch starts, and its items. It is None once the iterator has ended.
        self.batch: tuple[int, Sequence[Value]] | None = 0, []

    def needs_batch(self) -> bool:
        return self.batch is not None and self.count == self.batch[0] + len(self.batch[1])

    def set_batch(self, items: Sequence[Value]) -> None:
        self.batch = (self.count, items) if items else None

    def peek(self, end: type[Exception]) -> Value:
        if self.batch is None:
            raise end
        return self.batch[1][self.count - self.batch[0]]


class ResumableIterator(Generator[Value, Any]):
    """A generator that no error finishes. Any exception finishes a native generator, even a timeout or one from a signal
    handler, and its next call then looks like the regular end.

    `read(count)` returns some of the items after the first `count`, or none at the end. If it is called again with the
    same count, it must start at the same item. `stop()` ends whatever an interrupted `read` has left running.
    """

    def __init__(self, read: Callable[[int], Sequence[Value]], stop: Callable[[], object] | None = None) -> None:
        self._read, self._stop, self._ahead = read, stop, ReadAhead[Value]()

    def __next__(self, _: object = None) -> Value:
        ahead = self._require_idle()
        try:
            ahead.is_running = True
            if ahead.needs_batch():
                ahead.set_batch(self._read(ahead.count))
            item = ahead.peek(StopIteration)
            # Python runs signal handlers at calls and in loops. With either after this line, one could lose the item.
            ahead.count += 1
            return item
        finally:
            ahead.is_running = False

    send = __next__

    def throw(self, kind: Any, value: Any = None, traceback: Any = None) -> Value:
        """Ends the iterator, and raises the exception. `close` calls it too."""
        self._require_idle().set_batch([])
        if self._stop:
            self._stop()
        return super().throw(kind, value, traceback)

    def _require_idle(self) -> ReadAhead[Value]:
        if self._ahead.is_running:
            raise ValueError('generator already executing')
        return self._ahead
