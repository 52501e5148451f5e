"""The messages of one call of `send`, `send_many` or `send_group`, on their way from the caller to a node."""

import asyncio
import math
import time
from collections.abc import Callable, Iterable
from typing import TypeVar

from ._errors import Error, copy_of
from ._failover import Patience
from ._messages import MAX_REQUEST_MESSAGES, Message, Room, Sent
from ._mistakes import checked
from ._order import FirstAttempt
from ._tasks import require_timeout

S = TypeVar('S', bound='Submission')


class Submission:
    """The caller's thread may `put` messages while the outbox sends earlier ones. Each field has one writer, except
    `unsent`, to which the caller only appends, and from whose start the outbox only removes."""

    patience: Patience
    """For its next request."""
    error: Exception | None = None
    is_complete = False
    """The caller adds no more messages."""
    has_ended = False
    delivered_count = 0
    """How many of `unsent` a node may have stored without acknowledging them."""
    first_attempt: FirstAttempt | None = None
    """The first that may have stored them."""
    posted_count = 0
    """How many of `unsent` are in the request that is under way."""
    max_messages = MAX_REQUEST_MESSAGES
    """In a request that it begins. A refusal halves this or `max_submissions`, to find the message at fault."""
    max_submissions = MAX_REQUEST_MESSAGES
    taken: object = None
    """What a source has given, until it is in `unsent`."""
    linger: asyncio.TimerHandle | None = None
    waiter: asyncio.Future[None] | None = None
    on_end: Callable[[], object] | None = None

    def __init__(self, messages: Iterable[Message], timeout: float, *, is_group: bool = False) -> None:
        self.unsent, self.is_group = [checked(each) for each in messages], is_group
        self.sent: list[Sent] = []
        self.timeout, self.deadline = timeout, time.monotonic() + require_timeout(timeout)
        self.quota_timeout = 0.0
        self.due_count = len(self.unsent)
        """How many of its messages go out without waiting for more."""

    @property
    def namespaces(self) -> set[str | None]:
        return {each.namespace for each in self.unsent}

    def acknowledge(self, count: int, duplicates: set[str], start: int) -> None:
        """For its first `count` unsent messages, which were at `start` in their request."""
        sent = []
        for at in range(count):
            # A repeated message may be a duplicate only of its own first attempt.
            is_duplicate = bool(duplicates) and at >= self.delivered_count and str(start + at) in duplicates
            sent.append(Sent(self.unsent[at].id, is_duplicate))
        # No call separates these lines, so that an interrupted caller's thread finds no message in both lists.
        self.sent += sent
        del self.unsent[:count]
        self.delivered_count, self.posted_count = max(0, self.delivered_count - count), 0
        if not self.delivered_count:
            self.first_attempt = None
        self.max_submissions = MAX_REQUEST_MESSAGES

    def wake(self) -> None:
        if self.waiter and not self.waiter.done():
            self.waiter.set_result(None)

    def __enter__(self: S) -> S:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        """Records on the error that ends the call, of whatever class, what became of the messages."""
        if error is None:
            return
        # An interrupted caller waits only briefly for the outbox's thread, which may post and acknowledge until it has
        # ended the submission.
        is_running, sent, unsent = not self.has_ended, self.sent[:], self.unsent[:]
        may_become_final = bool((is_running and unsent) or self.posted_count or self.delivered_count)
        if isinstance(self.taken, Message):
            unsent.append(self.taken)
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


class Stream(Submission):
    """A submission whose messages come from a source, one by one."""

    def __init__(self, timeout: float, quota_timeout: float | None, on_first: Callable[['Stream'], object]) -> None:
        super().__init__([], timeout)
        self.quota_timeout, self._on_first = math.inf if quota_timeout is None else quota_timeout, on_first
        self.count = 0
        self.awaited_count = 0
        """The source pauses until this many are sent, so it is at most two requests ahead."""
        self._room = Room()

    def put(self) -> bool:
        """Moves `taken` to `unsent`. Returns whether the caller must await `Outbox.room` now.

        Loops assign to `taken`, because a signal handler may raise as a call starts, which would lose an argument.
        """
        message = checked(self.taken)
        # This also spreads the hashing over time.
        _ = message.id
        is_full = not self._room.take(message)
        if is_full:
            self.awaited_count, self.due_count, self._room = self.due_count, self.count, Room()
            self._room.take(message)
        self.taken = None
        self.unsent.append(message)
        self.count += 1
        if len(self.unsent) == 1:
            self._on_first(self)
        return is_full or self.has_ended
