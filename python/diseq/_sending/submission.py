"""The messages of one call of `send`, `send_many` or `send_group`, on their way from the caller to a node."""

import asyncio
import math
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, Self

from .._errors import Error, aborted, copy_of, duplicate
from .._messages import Message, Room, Sent
from .._runtime.tasks import require_timeout
from .._transport.failover import Failover
from .groups import as_group
from .mistakes import check
from .turns import Turn


class Ledger:
    """What has become of each message of a call. The call's result and its error are derived from this alone.

    A message keeps its index in `slots`, where its acknowledgement replaces it. So a copy of that list has every
    message exactly once, wherever a signal handler has interrupted the caller, whatever the writer is doing.
    """

    sent_count = 0
    exposed_count = 0
    """No node can have a message from this index on."""
    may_have_stored_repeat = False
    """A node that has pruned a repeat's first copy may have taken it as new."""
    has_ended = False
    """Its caller no longer waits."""
    error: Exception | None = None

    def __init__(self, messages: Iterable[Message]) -> None:
        self.slots: list[Any] = [*messages, None]
        """A Sent or a Message each. The last is for what a source gives, and is not queued."""

    @property
    def count(self) -> int:
        return len(self.slots) - 1

    def result(self) -> list[Sent]:
        """Call it after the end. It succeeds only if a node has acknowledged every message."""
        if self.error or self.sent_count < self.count:
            raise self.error or aborted()
        return self.slots[:-1]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        """Records on the error that ends the call, of whatever class, what became of the messages."""
        if error is None:
            return
        # An interrupted caller waits only briefly for the writer's thread, which may post until the end.
        has_ended, slots = self.has_ended, self.slots[:]
        sent = [each for each in slots[:-1] if not isinstance(each, Message)]
        unsent = [each for each in slots if isinstance(each, Message)]
        may_become_final = len(sent) < (self.exposed_count if has_ended else len(slots) - 1)
        may_become_final |= self.may_have_stored_repeat
        # A node also refuses the resend of a split group, whose messages are final.
        may_become_final |= isinstance(error, Error) and error.code == 'not-a-group'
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
    """A ledger with its entries in the queue. The caller's thread may `put` messages while earlier ones are sent."""

    is_complete = False
    """The caller adds no more messages."""
    is_cut_off = False
    """`close` has stopped its source, so it fails once the messages that it has taken are sent."""
    is_finite = False
    """Its source is a list or a tuple, which `close` lets finish."""
    turn: Turn | None = None
    """Later calls wait for it until all its messages are queued."""
    earlier: Mapping[str | None, asyncio.Future[None]] = frozendict()
    """What the messages of each namespace wait for before they are queued."""
    is_held = False
    """It is waiting for one of those."""
    has_unchecked = False
    """It has signed messages whose chain was not known yet."""
    queued_count = 0
    quota_timeout = 0.0
    timer: asyncio.TimerHandle | None = None
    linger: asyncio.TimerHandle | None = None
    waiter: asyncio.Future[None] | None = None
    on_end: Callable[[], object] | None = None

    def __init__(
        self, failover: Failover, messages: Iterable[Message], timeout: float, *, is_group: bool = False
    ) -> None:
        super().__init__(messages)
        self._failover, self.is_group, self.key = failover, is_group, object()
        self.check(self.slots[:-1])
        self.timeout, self.deadline = timeout, time.monotonic() + require_timeout(timeout)
        self.due_count = self.count
        """How many of its messages go out without waiting for more."""
        self.queued: dict[Any, None] = {}
        """Its entries that no node has acknowledged yet."""
        self.duplicates: set[int] = set()
        """The indexes of the repeats that fail it."""
        self.sinces: list[tuple[int, int]] = []
        """Where each acknowledged entry ends, and the lowest block that may contain it."""

    @property
    def is_done(self) -> bool:
        return self.sent_count == self.count and (self.is_complete or bool(self.duplicates))

    def take_turn(self, turn: Turn) -> None:
        self.turn = turn
        if not turn.is_alone:
            self.earlier = dict.fromkeys(turn.namespaces, turn.released())

    def check(self, messages: Iterable[Message]) -> None:
        """Raises TypeError or ValueError for what must not be sent."""
        for message in messages:
            if not check(message, self._failover.genesis_hash):
                self.has_unchecked = True

    def acknowledge(self, count: int, marked: Collection[int], since: int) -> None:
        """For as many of the first unsent messages. `marked` has the offsets of the duplicates among them."""
        start, end = self.sent_count, self.sent_count + count
        self.slots[start:end] = [Sent(each.id, at in marked) for at, each in enumerate(self.slots[start:end])]
        self.sent_count = end
        self.sinces.append((end, since))

    def end(self, error: Exception | None) -> None:
        """Takes a copy of the error, because calls that share a request fail together. Repeats take precedence, because
        a caller that resumes after `sent` would never hear of them."""
        if self.duplicates:
            stored = [at for at in range(self.sent_count) if at not in self.duplicates]
            self.error = duplicate(sorted(self.duplicates), stored, [self.slots[at].id for at in stored])
            self.error.__cause__ = error
        elif error or self.is_cut_off:
            self.error = copy_of(error or aborted())
        self.has_ended = True
        if self.turn:
            self.turn.end()
        for timer in filter(None, [self.timer, self.linger]):
            timer.cancel()
        self.wake()
        if self.on_end:
            self.on_end()

    def result(self) -> list[Sent]:
        return as_group(super().result()) if self.is_group else super().result()

    def wake(self) -> None:
        if self.waiter and not self.waiter.done() and not self.waiter.get_loop().is_closed():
            self.waiter.set_result(None)


class Stream(Submission):
    """A submission whose messages come from a source, one by one."""

    def __init__(
        self, failover: Failover, timeout: float, quota_timeout: float | None, on_first: Callable[[Stream], object]
    ) -> None:
        super().__init__(failover, [], timeout)
        self.quota_timeout, self._on_first = math.inf if quota_timeout is None else quota_timeout, on_first
        self.awaited_count = 0
        """The source pauses until this many are sent, so it is at most two requests ahead."""
        self._room = Room()

    def put(self) -> bool:
        """Passes the message in the ledger's last slot on. Returns whether the caller must await `Sending.room`.

        Loops assign to the slot, because a signal handler may raise as a call starts, which would lose an argument.
        """
        if self.is_cut_off:
            return True
        message = self.slots[-1]
        if not check(message, self._failover.genesis_hash):
            self.has_unchecked = True
        # This also spreads the hashing over time.
        _ = message.id
        is_full = not self._room.take(message)
        if is_full:
            self.awaited_count, self.due_count, self._room = self.due_count, self.count, Room()
            self._room.take(message)
        self.slots.append(None)
        if self.count == self.queued_count + 1:
            self._on_first(self)
        return is_full or self.has_ended or bool(self.duplicates)
