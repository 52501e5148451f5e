"""One run of `consume`, on top of the verifier's consumer."""

import asyncio
import copy
import logging
import math
import os
from collections.abc import Callable, Sequence
from contextvars import ContextVar
from datetime import date
from functools import partial
from typing import Any, Literal

from .._errors import aborted, checking, reading_arguments, sentence_of
from .._items import Cursor, Item, item_of
from .._messages import require_namespace
from .._proofs.trust import Trust
from .._runtime.background import log
from .._runtime.tasks import Calls
from .._transport.node import Node
from .._verifier.consumer import Consumer
from .._verifier.failover import once_a_minute
from .._verifier.periods import time_of, until_of
from .._verifier.refusals import Refused
from .._verifier.senders import senders_in
from .._verifier.subjects import subject_of as parse_subject
from .._verifier.tasks import stop
from .contact import wanted_contact

# How long the request for a page goes on after its caller was interrupted. If it ended with the caller, a program with
# a short timeout would never get a slow page, or get past a frozen node.
_UNATTENDED_SECONDS = 5

is_for_replica = ContextVar('is_for_replica', default=False)


def for_replica[**P, T](consume: Callable[P, T]) -> Callable[P, T]:
    """Wraps a client's `consume`. Its consumers then read on while `close` waits for `submit`, which needs them."""

    def marked(*arguments: P.args, **options: P.kwargs) -> T:
        with is_for_replica.set(True):
            return consume(*arguments, **options)

    return marked


def subject_of(namespace: str | None, namespaces: Sequence[str] | None) -> str | list[str]:
    """A namespace, or a selection in its canonical form."""
    if isinstance(namespaces, str | bytes):
        raise TypeError(f'namespaces: expected a list of names, got {type(namespaces).__name__}')
    with reading_arguments():
        subject: str | list[str] = parse_subject(namespace, None if namespaces is None else list(namespaces))
    if namespaces is None:
        require_namespace(subject)
    return subject


class Closes:
    """Counts a client's calls of `close`. Each stops the consumers that have started, with one exception: the end of a
    blocking client's `with` block spares those of its own thread, because it is not meant to interrupt them."""

    count = 0
    # All calls since this count have ended `with` blocks of this thread.
    _exits: tuple[int, int | None] = 0, None

    def add(self, exiting_thread: int | None) -> None:
        if exiting_thread != self._exits[1]:
            self._exits = self.count, exiting_thread
        self.count += 1

    def have_stopped(self, thread: int | None, count_before: int) -> bool:
        since, exiting_thread = self._exits
        is_spared = thread is not None and thread == exiting_thread and since <= count_before
        return self.count != count_before and not is_spared


class Reading:
    """Each page may be read on another event loop, as after a fork."""

    def __init__(
        self,
        trust: Trust,
        nodes: list[Node],
        closes: Closes,
        subject: str | list[str],
        cursor: Cursor | None,
        first: int | Literal['latest'],
        since: date | int | None,
        last: int | Literal['latest'] | None,
        until: date | int | None,
        senders: str | os.PathLike[str] | None,
    ) -> None:
        is_first_valid = first == 'latest' or (isinstance(first, int) and first >= 0)
        if not is_first_valid or not (last in (None, 'latest') or (isinstance(last, int) and last >= 0)):
            raise ValueError("first and last: expected block heights, or 'latest'")
        since, until = time_of(since or 0), until_of(until, since, last)
        if not isinstance(cursor, dict | None):
            raise TypeError(f"cursor: expected an item's cursor, got {type(cursor).__name__}; JSON needs json.loads")
        with reading_arguments():
            listed = None if senders is None else senders_in(os.fspath(senders))
        # The consumer starts later, and the caller may change its dict meanwhile.
        arguments = copy.deepcopy(cursor), first, math.inf if last is None else last, listed, trust._checkpoint
        warn = once_a_minute(_warn)
        self._start = partial(Consumer, trust._genesis, nodes, subject, *arguments, warn, since, until)
        self._consumer: Any = None
        self._request: asyncio.Task[None] | None = None
        self._expiry: asyncio.TimerHandle | None = None
        self._contact = wanted_contact.get()
        self._is_endless, self._closes, self._closes_before = last is None and until is None, closes, 0
        self.thread: int | None = None
        """The one that reads, for the blocking client."""

    def items_after(self, count: int) -> list[Item] | None:
        """The item after the first `count`, or none at the end; None if it needs `next_page`. The call may check
        the signatures of several items."""
        if self._consumer is None:
            return None
        if self._is_stopped():
            return []
        # Only an edit of the list of senders can be refused here.
        with reading_arguments():
            items = self._consumer.items_after(count)
        return items and [item_of(each) for each in items]

    async def next_page(self, calls: Calls, written_height: int) -> None:
        """Also returns if the request was cancelled. Only `items_after` decides whether the consumer has ended."""
        loop = asyncio.get_running_loop()
        if self._consumer is None:
            with checking():
                consumer = self._start(written_height)
            if self._contact:
                self._contact.attach(consumer)
            self._consumer, self._closes_before = consumer, self._closes.count
        if self._is_stopped():
            return
        if self._expiry:
            self._expiry.cancel()
        if self._request is None or self._request.get_loop() is not loop:
            self.cancel()
            self._request = calls.start_read(self._consumer.next_page())
        request = self._request
        try:
            await asyncio.wait([request])
        except asyncio.CancelledError:
            self._expiry = loop.call_later(_UNATTENDED_SECONDS, request.cancel)
            raise
        self._request = None
        # The event loop has already raised a KeyboardInterrupt or SystemExit that ended the request.
        if not request.cancelled() and isinstance(request.exception(), Exception):
            with checking():
                request.result()

    def cancel(self) -> None:
        """Cancels the request that an interrupted call has left running. Any thread may call it."""
        if request := self._request:
            if request.get_loop().is_running():
                request.get_loop().call_soon_threadsafe(request.cancel)
            elif not request.get_loop().is_closed():
                request.cancel()

    async def stop(self) -> None:
        """As `cancel`, and waits until the request has ended if it runs on this event loop."""
        if self._request and self._request.get_loop() is asyncio.get_running_loop():
            await stop([self._request])
        else:
            self.cancel()

    def _is_stopped(self) -> bool:
        """A range raises instead, because a quiet end would pass for its whole content."""
        is_closed = self._closes.have_stopped(self.thread, self._closes_before)
        if is_closed and not self._is_endless:
            raise aborted()
        return is_closed


def _warn(url: str, refusal: Refused) -> None:
    log(logging.WARNING, f'{url}: {sentence_of(refusal, *refusal.args)}')
