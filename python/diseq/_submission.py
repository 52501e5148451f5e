"""The messages of one call of `send`, `send_many` or `send_group`, on their way from the caller to a node."""

import asyncio
import math
import time
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from ._errors import Error, aborted, copy_of
from ._failover import Patience
from ._groups import as_group
from ._messages import MAX_REQUEST_MESSAGES, Message, Room, Sent
from ._mistakes import checked
from ._order import FirstAttempt
from ._tasks import require_timeout

L = TypeVar('L', bound='Ledger')


class Ledger:
    """What has become of each message of a call. The call's result and its error are derived from this alone.

    A message keeps its index in `entries`, where its acknowledgement replaces it. So a copy of that list has every
    message exactly once, wherever a signal handler has interrupted the caller, whatever the outbox is doing.
    """

    sent_count = 0
    exposed_count = 0
    """No node can have a message from this index on."""
    has_ended = False
    """No further request takes its messages."""
    error: Exception | None = None

    def __init__(self, messages: Iterable[Message]) -> None:
        self.entries: list[Any] = [*map(checked, messages), None]
        """A Sent or a Message each. The last is a slot for what a source gives, which the outbox does not read."""

    @property
    def count(self) -> int:
        return len(self.entries) - 1

    @property
    def unsent(self) -> list[Message]:
        return self.entries[self.sent_count : -1]

    def acknowledge(self, duplicates: list[bool]) -> None:
        """For as many of the first unsent messages."""
        start, end = self.sent_count, self.sent_count + len(duplicates)
        self.entries[start:end] = [Sent(self.entries[at].id, each) for at, each in enumerate(duplicates, start)]
        self.sent_count = end

    def end(self, error: Exception | None) -> None:
        """Takes a copy of the error, because calls that share a request fail together."""
        self.error, self.has_ended = None if error is None else copy_of(error), True

    def result(self) -> list[Sent]:
        """Call it after the end. It succeeds only if a node has acknowledged every message."""
        if self.error or self.sent_count < self.count:
            raise self.error or aborted()
        return self.entries[:-1]

    def __enter__(self: L) -> L:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        """Records on the error that ends the call, of whatever class, what became of the messages."""
        if error is None:
            return
        # An interrupted caller waits only briefly for the outbox's thread, which may post until the end.
        has_ended, entries = self.has_ended, self.entries[:]
        sent = [each for each in entries[:-1] if not isinstance(each, Message)]
        unsent = [each for each in entries if isinstance(each, Message)]
        may_become_final = len(sent) < (self.exposed_count if has_ended else len(entries) - 1)
        # Several calls can end with one object, as when their sources await one future. Only the first may write to it.
        own = error if vars(error).setdefault('sent', sent) is sent else copy_of(error)
        vars(own).update(sent=sent, unsent=unsent, may_become_final=may_become_final)
        notes = [each for each in getattr(own, '__notes__', []) if not str(each).startswith('diseq: ')]
        if unsent and not isinstance(own, Error):
            fate = 'may still become final' if may_become_final else 'were withdrawn'
            notes.append(f'diseq: {len(sent)} messages were sent; the next {len(unsent)} (`unsent`) {fate}')
        if notes or hasattr(own, '__notes__'):
            vars(own)['__notes__'] = notes
        if own is not error:
            raise own.with_traceback(error.__traceback__)


class Submission(Ledger):
    """A ledger with its place in the outbox. The caller's thread may `put` messages while earlier ones are sent."""

    patience: Patience
    """For its next request."""
    is_complete = False
    """The caller adds no more messages."""
    first_attempt: FirstAttempt | None = None
    """The first that may have stored unsent messages."""
    max_messages = MAX_REQUEST_MESSAGES
    """In a request that it begins. A refusal halves this or `max_submissions`, to find the message at fault."""
    max_submissions = MAX_REQUEST_MESSAGES
    linger: asyncio.TimerHandle | None = None
    waiter: asyncio.Future[None] | None = None
    on_end: Callable[[], object] | None = None

    def __init__(self, messages: Iterable[Message], timeout: float, *, is_group: bool = False) -> None:
        super().__init__(messages)
        self.timeout, self.deadline = timeout, time.monotonic() + require_timeout(timeout)
        self.is_group, self.quota_timeout = is_group, 0.0
        self.due_count = self.count
        """How many of its messages go out without waiting for more."""

    @property
    def namespaces(self) -> set[str | None]:
        return {each.namespace for each in self.unsent}

    def result(self) -> list[Sent]:
        return as_group(super().result()) if self.is_group else super().result()

    def wake(self) -> None:
        if self.waiter and not self.waiter.done():
            self.waiter.set_result(None)


class Stream(Submission):
    """A submission whose messages come from a source, one by one."""

    def __init__(self, timeout: float, quota_timeout: float | None, on_first: Callable[['Stream'], object]) -> None:
        super().__init__([], timeout)
        self.quota_timeout, self._on_first = math.inf if quota_timeout is None else quota_timeout, on_first
        self.awaited_count = 0
        """The source pauses until this many are sent, so it is at most two requests ahead."""
        self._room = Room()

    def put(self) -> bool:
        """Passes the message in the ledger's slot to the outbox. Returns whether the caller must await `Outbox.room`.

        Loops assign to the slot, because a signal handler may raise as a call starts, which would lose an argument.
        """
        message = checked(self.entries[-1])
        # This also spreads the hashing over time.
        _ = message.id
        is_full = not self._room.take(message)
        if is_full:
            self.awaited_count, self.due_count, self._room = self.due_count, self.count, Room()
            self._room.take(message)
        self.entries.append(None)
        if self.count == self.sent_count + 1:
            self._on_first(self)
        return is_full or self.has_ended
